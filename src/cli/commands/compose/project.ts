// Finds the project of a command line: its files, its name, and its services in the swarm.
import {
  ComposeError,
  type Defaults,
  type LoadOptions,
  loadProject,
  outlineOf,
  type Project,
  type ServiceOutline,
  type VolumeOutline,
  Warnings,
} from "../../../compose/index.js";
import { composeServiceLabel, type Service, type ServiceSpec, stackLabel } from "../../../docker/index.js";
import { preStartOfLabel } from "../../../model/index.js";
import type { Client } from "../../client.js";
import { CliError } from "../../errors.js";
import type { Io } from "../../io.js";
import { defaultsOf } from "../stack/defaults.js";
import { checkStackName, convertProject, type ReadStack, withProject } from "../stack/files.js";
import { byName, listStackObjects } from "../stack/members.js";
import type { ComposeCall } from "./flags.js";

type Source = Pick<ComposeCall, "flags" | "io">;

export interface ProjectOutline {
  readonly name: string;
  /** By key, including those of inactive profiles. Undefined: only the project's name was given. */
  readonly services: ReadonlyMap<string, ServiceOutline> | undefined;
  readonly volumes: readonly VolumeOutline[] | undefined;
  readonly isSet: (variable: string) => boolean;
}

export interface ReadProject extends ProjectOutline {
  readonly services: ReadonlyMap<string, ServiceOutline>;
  readonly stack: ReadStack;
}

export function loadWith<T>(
  { flags, io }: Source,
  options: Partial<LoadOptions>,
  use: (project: Project) => Promise<T>,
) {
  const files = { ...flags, "compose-file": flags.file ?? [] };
  const all = { ...options, findsProject: true, projectFolder: flags["project-directory"] };
  return withProject({ loadProject, Warnings, ComposeError }, flags["project-name"] || undefined, files, io, use, all);
}

interface ReadOptions extends Pick<LoadOptions, "targets" | "overrides" | "chooseInputs"> {
  readonly defaults?: (project: string) => Promise<Defaults>;
}

/** Only an `up` of the whole project changes the defaults of an existing stack, because it lists all that follows. */
export async function defaultsForPart(project: string, client: Client): Promise<Defaults> {
  const members = await listMembers(project, client);
  return members.length > 0 ? defaultsOf(members) : "compose";
}

/** Converts the files. Naming a service in `targets` enables its profile. */
export async function readProject(source: Source, { defaults, ...options }: ReadOptions): Promise<ReadProject> {
  const compose = await import("../stack/converter.js");
  return loadWith(source, options, async (project) => ({
    ...describe(project),
    stack: await convertProject(project, false, defaults ?? "compose", compose),
  }));
}

/** For commands that act on what already runs. As in Compose, a project name without --file needs no files. */
export async function findProject({ flags, io }: Source): Promise<ProjectOutline> {
  const byNameAlone = (name: string): ProjectOutline => {
    checkStackName(name);
    return { name, services: undefined, volumes: undefined, isSet: () => false };
  };
  if (flags["project-name"] && !flags.file) return byNameAlone(flags["project-name"]);
  const fallback = flags.file ? undefined : io.env["COMPOSE_PROJECT_NAME"];
  return loadWith({ flags, io: withoutWarnings(io) }, { chooseInputs: () => [] }, async (project) =>
    describe(project),
  ).catch((error: unknown) => (fallback && error instanceof CliError ? byNameAlone(fallback) : Promise.reject(error)));
}

export const withoutWarnings = (io: Io): Io => ({ ...io, stderr: { ...io.stderr, write: () => {} } });

function describe(project: Project) {
  const { name = "", reading } = project;
  checkStackName(name);
  const isSet = (variable: string): boolean => /^(1|true|y)$/i.test(reading.lookup(variable) ?? "");
  const { services, volumes } = outlineOf(project);
  return { name, services, volumes, isSet };
}

export async function listMembers(project: string, client: Client): Promise<readonly Service[]> {
  return byName(await listStackObjects(project, "services", client, { status: true })).filter(
    ({ OneOffOf }) => !OneOffOf,
  );
}

/** The service's name in the Compose file. */
export function keyOf({ Name = "", Labels, TaskTemplate }: ServiceSpec): string {
  return TaskTemplate.ContainerSpec?.Labels?.[composeServiceLabel] ?? Name.slice(`${Labels?.[stackLabel]}_`.length);
}

/** The members with these keys, or else those that the file and its active profiles have. */
export function chooseMembers({ services }: ProjectOutline, members: readonly Service[], keys: readonly string[]) {
  const unknown = keys.find((key) => !services?.has(key) && !members.some(({ Spec }) => keyOf(Spec) === key));
  if (unknown !== undefined) throw new CliError(`no such service: ${unknown}`);
  const isChosen = (key: string) => (keys.length > 0 ? keys.includes(key) : !services || services.get(key)?.isActive);
  return members.filter(({ Spec }) => isChosen(keyOf(Spec)) || isChosen(ownerKeyOf(Spec, services)));
}

/** The key of the service or, for a `pre_start` step, of its owner. Only the file knows a key that the swarm's name alters. */
export function ownerKeyOf(spec: ServiceSpec, services?: ProjectOutline["services"]): string {
  const owner = spec.Labels?.[preStartOfLabel] ?? spec.Name?.replace(stepSuffix, "");
  const [key] = [...(services ?? [])].find(([, { name }]) => name === spec.Name || name === owner) ?? [];
  return key ?? keyOf(spec).replace(stepSuffix, "");
}

const stepSuffix = /-pre-start-\d+$/;

/** Adds every key that `next` reaches from them. */
export function closureOf(
  keys: readonly string[],
  next: (key: string) => readonly string[] | undefined,
): readonly string[] {
  const all = new Set(keys);
  for (const key of all) for (const other of next(key) ?? []) all.add(other);
  return [...all];
}

/** The part of the stack with these services. No keys means all of them. */
export function selectServices(
  { stack, services: all }: ReadProject,
  keys: readonly string[],
  withDependencies: boolean,
): ReadStack {
  if (keys.length === 0) return stack;
  const chosen = withDependencies ? closureOf(keys, (key) => all.get(key)?.dependencies) : keys;
  return { ...stack, services: stack.services.filter(({ spec }) => chosen.includes(ownerKeyOf(spec, all))) };
}

export function warnOfTimeout(timeout: number | undefined, io: Io): void {
  if (timeout !== undefined)
    io.stderr.write(
      "WARNING: --timeout is ignored. Each task gets the stop_grace_period of its service, 10s by default\n",
    );
}
