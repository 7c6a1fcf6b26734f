// The client of a project's record: what the managers remember between commands. docs/internals/project-record.md
// describes it.

import { shortestImageName } from "../../base/index.ts";
import type { ServiceOutline } from "../../compose/index.ts";
import {
  type ImageBuild,
  imageOf,
  type Payload,
  type Service,
  type ServiceSpec,
  type StackRecord,
  type StackRecordRequest,
  type StackSource,
  stackImageLabel,
  withContainer,
  withTemplate,
} from "../../docker/index.ts";
import { projectLabel } from "../../model/index.ts";
import type { Client } from "../client.ts";
import type { CommandContext } from "../command.ts";
import { warn } from "../io.ts";
import { stackPath } from "../releases/path.ts";
import { listStackObjects } from "./read/members.ts";

export interface ProjectRecord
  extends Pick<StackRecord, "Builds" | "Images" | "FormerProject" | "RemovedFiles" | "RemovedImages"> {
  /** The absolute paths whose untracked files the user has agreed to send. */
  readonly sent: readonly string[];
  /** The unsent files and unsupported keys that the user has accepted. */
  readonly accepted: readonly string[];
  /** Whether the services that `down` removed had Compose's defaults. A later `stack deploy` restores them. */
  readonly hadDefaults: boolean;
  /** What the file of the last deploy declares as the project's own. Undefined: its client did not tell. */
  readonly ownVolumes: readonly string[] | undefined;
  readonly externalVolumes: readonly string[];
  /** The external networks, secrets and configs of that file, such as `network proxy`. */
  readonly externalObjects: readonly string[];
  /** The services of that file, by key. Empty: its client did not tell. */
  readonly services: ReadonlyMap<string, Omit<ServiceOutline, "isActive" | "isAlwaysBuilt">>;
  readonly source: StackSource | undefined;
}

export interface RecordChange {
  /** Specs whose images become the current builds of their tags. */
  readonly chosen?: readonly ServiceSpec[];
  readonly sent?: readonly string[];
  readonly accepted?: readonly string[];
  /** The project's services are about to be removed, and its record must outlast them. */
  readonly keep?: true;
  /** Forgets the chosen images of these services, given by their names in the swarm. Undefined: of all services. */
  readonly forget?: { readonly services: readonly string[] | undefined; readonly images: "all" | "local" };
}

/** `directory`: the ID of the project directory, for `FormerProject`. */
export async function readRecord(project: string, client: Client, directory?: string): Promise<ProjectRecord> {
  const { Sent, Accepted, HadDefaults, Declared, ExternalVolumes, ...rest } = await client.get<StackRecord>(
    stackPath(project, "record"),
    { query: { directory } },
  );
  const services = (Declared?.Services ?? []).map(
    ({ Key, Name, DependsOn, Awaits, RestartsWith }) =>
      [Key, { name: Name, dependencies: DependsOn, awaits: Awaits, restartsWith: RestartsWith }] as const,
  );
  return {
    ...rest,
    sent: Sent,
    accepted: Accepted,
    hadDefaults: HadDefaults,
    ownVolumes: Declared?.Volumes.flatMap(({ Name, External }) => (External ? [] : Name)),
    externalVolumes: ExternalVolumes,
    externalObjects: Declared?.ExternalObjects ?? [],
    services: new Map(services),
    source: Declared?.Source,
  };
}

export async function changeRecord(
  project: string,
  { chosen = [], sent = [], accepted = [], keep, forget }: RecordChange,
  { client, io }: Pick<CommandContext, "client" | "io">,
): Promise<void> {
  const body: StackRecordRequest = {
    Chosen: chosen.map(buildOf),
    Sent: sent,
    Accepted: accepted,
    Keep: keep === true,
    ...(forget && {
      Forget: { Local: forget.images === "local", ...(forget.services && { Services: forget.services }) },
    }),
  };
  const answer = await client.post<{ Warnings: string[] }>(stackPath(project, "record"), { body });
  warn(answer.Warnings, io);
}

/**
 * Returns a spec with the exact image that the project has chosen for this spec's tag, its *current build*, or
 * undefined if there is none. A choice for this very service comes first, then one for the tag, and then the image that
 * a service with that tag runs.
 */
export function currentBuildOf(
  spec: ServiceSpec,
  members: readonly Service[],
  { Builds, Images }: ProjectRecord,
): ServiceSpec | undefined {
  const { Tag } = buildOf(spec);
  const users = members.map(({ Spec }) => Spec).filter((each) => buildOf(each).Tag === Tag);
  const running = users.find(({ Name }) => Name === spec.Name) ?? users[0];
  const own = Builds.find((each) => each.Service === spec.Name && each.Tag === Tag);
  // `Replaces` lists the images that ran when the choice was made. A service with any other image got it later, and
  // keeps it.
  const shared = Images.find((each) => each.Tag === Tag && (!running || each.Replaces.includes(imageOf(running))));
  const build = own ?? shared;
  if (build === undefined || (running && imageOf(running) === build.Image)) return running;
  return withTemplate(withContainer(spec, { Image: build.Image }), { Placement: { Platforms: [...build.Platforms] } });
}

/** The config that stands for the record. Removing it makes the managers forget the project. */
export async function findConfig(project: string, client: Client): Promise<Payload | undefined> {
  return (await listStackObjects(project, "configs", client, { filters: { label: [projectLabel] } }))[0];
}

function buildOf(spec: ServiceSpec): ImageBuild {
  const Tag = shortestImageName(spec.Labels?.[stackImageLabel] ?? "");
  return { Tag, Image: imageOf(spec), Platforms: spec.TaskTemplate.Placement?.Platforms ?? [] };
}
