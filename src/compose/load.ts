// From the command line to one merged Compose file: finds the files, the variables, the name and the profiles.

import { textOrEmpty } from "../base/index.ts";
import { Budget } from "./budget.ts";
import { ComposeError, quoted, refuse, suggestion, Warnings } from "./messages.ts";
import { outlineOf, type ServiceOutline } from "./outline.ts";
import { type Quirk, withoutIgnoredKeys } from "./quirks.ts";
import { mergeDocuments, parseFiles, type ReadContext, readDotenvFiles, type Source } from "./read/documents.ts";
import { Files, type ReadFile } from "./read/files.ts";
import { Includes } from "./read/includes.ts";
import { interpolate } from "./read/interpolate.ts";
import { manualJobName } from "./read/jobs.ts";
import { locateProject } from "./read/locate.ts";
import { normalize } from "./read/normalize.ts";
import { checkSources } from "./schema/project.ts";
import {
  child,
  entriesOf,
  itemsOf,
  mapChildren,
  mapTexts,
  type Plain,
  scalarText,
  type Tree,
  toTree,
  withKeys,
} from "./tree.ts";

export interface LoadOptions {
  /** Empty: `COMPOSE_FILE`, otherwise the usual file names in the working directory. */
  readonly paths: readonly string[];
  readonly workingDirectory: string;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly name?: string | undefined;
  readonly envFiles?: readonly string[] | undefined;
  readonly profiles?: readonly string[] | undefined;
  readonly skipsInterpolation?: boolean | undefined;
  /** Follows Docker Compose: searches the parent directories, and names the project after its directory. */
  readonly findsProject?: boolean;
  readonly projectDirectory?: string | undefined;
  /** Keeps the networks and volumes that no service uses. */
  readonly allResources?: boolean | undefined;
  /** Services that the command line names. Their profiles are enabled. */
  readonly targets?: readonly string[];
  /** Keys from flags, by service. They are merged like a last file. */
  readonly overrides?: ReadonlyMap<string, Plain>;
  /**
   * Chooses the keys of the services whose inputs are read: their env files, label files, secrets and configs. The other
   * services lack those parts, and must not be deployed. By default, all inputs are read.
   */
  readonly chooseInputs?: ((services: ReadonlyMap<string, ServiceOutline>) => readonly string[]) | undefined;
}

/** The file of the values that `overrides` adds. */
export const commandLine = "the command line";

export interface ReloadOptions {
  readonly quirks: ReadonlySet<Quirk>;
  readonly shortensRanges: boolean;
  readonly skipsOverride: boolean;
}

export interface Project {
  readonly name: string | undefined;
  readonly isNamedAfterDirectory: boolean;
  /** The absolute paths of its Compose files, or `-` for standard input. */
  readonly paths: readonly string[];
  readonly allResources: boolean;
  /** In the long form, with only the services that the profiles switch on. */
  readonly tree: Tree;
  /** The same without its implied parts. */
  readonly merged: Tree;
  readonly allServices: Tree | undefined;
  /** The keys of the other services. */
  readonly inactive: readonly string[];
  /** Those of them that have `build`, which another build may use. */
  readonly inactiveBuilds: Tree | undefined;
  /** The result of `chooseInputs`. */
  readonly withInputs: ReadonlySet<string> | undefined;
  readonly reading: ReadContext;
  /** The override file, if it was read without being named. */
  readonly override: string | undefined;
  /** Reads the same bytes again as the Docker CLI would, and prints no warnings. */
  readonly reload: (rereading: ReloadOptions) => Promise<Project>;
}

interface LoadModules {
  readonly read: ReadFile;
  readonly warnings: Warnings;
  /** Gets the project's name as soon as it is known, which may be before an error. */
  readonly onName?: ((name: string) => void) | undefined;
}

/** @throws ComposeError */
export async function loadProject(
  options: LoadOptions,
  { read, warnings, onName }: LoadModules,
  again?: ReloadOptions & { readonly parsed: Includes["parsed"] },
): Promise<Project> {
  const { workingDirectory, env } = options;
  const quirks = again?.quirks;
  const budget = new Budget();
  const start: ReadContext = {
    files: new Files(workingDirectory, { read, budget }),
    budget,
    warnings,
    directory: workingDirectory,
    lookup: (name) => (Object.hasOwn(env, name) ? env[name] : undefined),
    interpolates: options.skipsInterpolation !== true,
    quirks,
    shortensRanges: again?.shortensRanges,
    includers: [],
    includes: new Includes(again?.parsed),
    isActive: () => true,
    needsInputs: () => true,
  };
  if (options.name) onName?.(options.name);
  const { paths, override, sources, envFiles, directory, lookup } = await locateProject(options, start);
  const given = options.name ?? (lookup("COMPOSE_PROJECT_NAME") || undefined);
  const fallback = options.findsProject ? fittedName(directory.split("/").at(-1) ?? "") : undefined;
  if (onName) {
    const likely = given ?? (await nameLineIn(sources, start.files)) ?? fallback;
    if (likely) onName(likely);
  }
  const documents = await parseFiles(sources, start);
  const named = given ?? projectNameIn(documents, { ...start, lookup });
  const name = named ?? fallback;
  if (name) onName?.(name);
  const profiles = [...(options.profiles ?? lookup("COMPOSE_PROFILES")?.match(/[^\s,]+/g) ?? [])];
  const chosenJobs = new Set<string | undefined>();
  const reading: ReadContext = {
    ...start,
    directory,
    chosenValues: await readDotenvFiles(envFiles, start),
    lookup: (variable) => (variable === "COMPOSE_PROJECT_NAME" ? name : lookup(variable)),
    isActive: (service) =>
      isActive(activeProfiles(service), profiles) &&
      (manualJobName(service) === undefined || chosenJobs.has(manualJobName(service))),
    needsInputs: () => options.chooseInputs === undefined,
  };
  let merged = await mergeDocuments(documents, reading);
  const { targets = [], overrides = new Map<string, Plain>() } = options;
  // A service that the command line names is switched on together with its profiles. A job that runs only on request is
  // switched on by its name, and so are the jobs that it depends on.
  const needed = [...targets, ...overrides.keys()]
    .map((key) => serviceIn(merged, key))
    .filter((service) => !reading.isActive(service));
  for (const key of targets) chosenJobs.add(key);
  for (const key of chosenJobs)
    for (const [other] of entriesOf(child(child(child(merged, "services"), key ?? ""), "depends_on")))
      chosenJobs.add(other);
  profiles.push(...needed.flatMap(activeProfiles));
  const chosen = options.chooseInputs?.(
    outlineOf({ name, tree: normalize(merged, name), allServices: child(merged, "services") }).services,
  );
  const withInputs = chosen && new Set(chosen);
  // The first merge has told which services there are. A second one applies the added profiles and the flags, and reads
  // the env files of the chosen services.
  if (needed.length + overrides.size + (withInputs?.size ?? 0) > 0)
    merged = await mergeDocuments(overrides.size > 0 ? [...documents, documentOf(overrides)] : documents, {
      ...reading,
      // The included files were merged without the inputs that are needed now.
      includes: new Includes(start.includes.parsed),
      needsInputs: (key) => withInputs?.has(key) ?? true,
    });
  // `docker stack config` prints a file of version 3 without this check.
  if (child(merged, "version") === undefined) checkSources(merged);
  warnOfUnknown(profiles, merged, warnings);
  const all = child(merged, "services");
  const active = all && mapChildren(all, (service) => (reading.isActive(service) ? service : undefined));
  const services = active && quirks?.has("ignoredKey") ? mapChildren(active, withoutIgnoredKeys) : active;
  const inactive = entriesOf(all).flatMap(([key]) => (child(services, key) ? [] : [key]));
  const inactiveBuilds =
    all && mapChildren(all, (each) => (child(each, "build") && !reading.isActive(each) ? each : undefined));
  const reload = (rereading: ReloadOptions): Promise<Project> =>
    loadProject(
      { ...options, paths: rereading.skipsOverride ? paths.filter((path) => path !== override) : paths },
      { read: (path) => start.files.again(path), warnings: new Warnings() },
      { ...rereading, parsed: start.includes.parsed },
    );
  return {
    name,
    isNamedAfterDirectory: named === undefined,
    allResources: options.allResources === true,
    paths: sources.map(({ path }) => path),
    tree: normalize(withKeys(merged, { services }), name),
    merged: withKeys(merged, { services }),
    allServices: all,
    inactive,
    inactiveBuilds,
    withInputs,
    reading,
    override,
    reload,
  };
}

function serviceIn(project: Tree, key: string): Tree {
  const service = child(child(project, "services"), key);
  if (service === undefined) throw new ComposeError(`no such service: ${key}`);
  return service;
}

function documentOf(overrides: ReadonlyMap<string, Plain>): Tree {
  const tree = toTree({ file: commandLine, line: 0, key: "" }, { services: Object.fromEntries(overrides) });
  return mapTexts(tree, (text) => text.split("$").join("$$"));
}

/** Finds the key `name` without parsing, because a file with a syntax error belongs to a project too. */
async function nameLineIn(sources: readonly Source[], files: Files): Promise<string | undefined> {
  for (const { path } of sources.toReversed()) {
    const line = /^name:[ \t]*["']?([^\s"']*)/m.exec(textOrEmpty(await files.peek(path)));
    if (line) return line[1];
  }
  return undefined;
}

function projectNameIn(documents: readonly Tree[], reading: ReadContext): string | undefined {
  const given = documents.map((document) => child(document, "name")).findLast((name) => name !== undefined);
  const name = given && interpolate(scalarText(given) ?? "", given.place, reading);
  if (given === undefined || !name) return undefined;
  if (/^[a-zA-Z0-9][\w-]*$/.test(name)) return name;
  return fittedName(name) || refuse(given.place, `must consist of letters, digits, _ and -, not ${quoted(name)}`);
}

/** Compose makes the same name, so the stack finds the volumes of the project. */
function fittedName(name: string): string {
  return name
    .toLowerCase()
    .replace(/[^\w-]/g, "")
    .replace(/^[_-]+/, "");
}

const activeProfiles = (service: Tree): string[] =>
  itemsOf(child(service, "profiles")).flatMap((item) => scalarText(item) ?? []);

function isActive(own: readonly string[], chosen: readonly string[]): boolean {
  return own.length === 0 || chosen.includes("*") || own.some((profile) => profile === "" || chosen.includes(profile));
}

function warnOfUnknown(chosen: readonly string[], project: Tree, warnings: Warnings): void {
  const known = [...new Set(entriesOf(child(project, "services")).flatMap(([, service]) => activeProfiles(service)))];
  for (const profile of chosen.filter((each) => each !== "*" && !known.includes(each))) {
    warnings.add(
      { ...project.place, line: 0 },
      `no service has the profile ${quoted(profile)}.${suggestion(profile, known)}`,
      { kind: "unknown profile", subject: quoted(profile) },
    );
  }
}
