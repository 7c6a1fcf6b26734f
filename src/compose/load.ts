// From the command line to one merged Compose file: finds the files, the variables, the name and the profiles.
import { Budget } from "./budget.js";
import { ComposeError, quoted, refuse, suggestion, Warnings } from "./messages.js";
import { folderOf, resolvePath } from "./paths.js";
import { type Quirk, withoutIgnoredKeys } from "./quirks.js";
import { mergeDocuments, parseFiles, type ReadContext, readDotenvFiles, withDotenv } from "./read/documents.js";
import { Files, type ReadFile } from "./read/files.js";
import { Includes } from "./read/includes.js";
import { interpolate, type Lookup } from "./read/interpolate.js";
import { normalize } from "./read/normalize.js";
import { checkSources } from "./schema/project.js";
import { child, entriesOf, itemsOf, mapChildren, scalarText, type Tree, withKeys } from "./tree.js";

export interface LoadOptions {
  /** Empty: `COMPOSE_FILE`, otherwise the usual file names in the working folder. */
  readonly paths: readonly string[];
  readonly workingFolder: string;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly name?: string | undefined;
  readonly envFiles?: readonly string[] | undefined;
  readonly profiles?: readonly string[] | undefined;
  readonly skipsInterpolation?: boolean | undefined;
}

export interface ReloadOptions {
  readonly quirks: ReadonlySet<Quirk>;
  readonly shortensRanges: boolean;
  readonly skipsOverride: boolean;
}

export interface Project {
  readonly name: string | undefined;
  /** In the long form, with only the services that the profiles switch on. */
  readonly tree: Tree;
  /** The keys of the other services. */
  readonly inactive: readonly string[];
  /** Those of them that have `build`, which another build may use. */
  readonly inactiveBuilds: Tree | undefined;
  readonly reading: ReadContext;
  /** The override file, if it was read without being named. */
  readonly override: string | undefined;
  /** Reads the same bytes again as the stock CLI would, and prints no warnings. */
  readonly reload: (rereading: ReloadOptions) => Promise<Project>;
}

/** @throws ComposeError */
export async function loadProject(
  options: LoadOptions,
  { read, warnings }: { readonly read: ReadFile; readonly warnings: Warnings },
  again?: ReloadOptions & { readonly parsed: Includes["parsed"] },
): Promise<Project> {
  const { workingFolder, env } = options;
  const quirks = again?.quirks;
  const budget = new Budget();
  const start: ReadContext = {
    files: new Files(workingFolder, { read, budget }),
    budget,
    warnings,
    folder: workingFolder,
    lookup: (name) => (Object.hasOwn(env, name) ? env[name] : undefined),
    interpolates: options.skipsInterpolation !== true,
    quirks,
    shortensRanges: again?.shortensRanges,
    includers: [],
    includes: new Includes(again?.parsed),
    isActive: () => true,
  };
  const sourceOf = (path: string) => ({ path: path === "-" ? path : resolvePath(workingFolder, path) });
  const envFiles = (options.envFiles ?? []).map(sourceOf);
  const paths = options.paths.length > 0 ? options.paths : await defaultPaths(await withDotenv(envFiles, start), start);
  const sources = paths.map(sourceOf);
  const folder = folderOf(resolvePath(workingFolder, paths[0] ?? "-"));
  const lookup = await withDotenv(envFiles, { ...start, folder });
  const documents = await parseFiles(sources, start);
  const name = options.name ?? (lookup("COMPOSE_PROJECT_NAME") || projectNameIn(documents, { ...start, lookup }));
  const profiles = options.profiles ?? lookup("COMPOSE_PROFILES")?.match(/[^\s,]+/g) ?? [];
  const reading: ReadContext = {
    ...start,
    folder,
    chosenValues: await readDotenvFiles(envFiles, start),
    lookup: (variable) => (variable === "COMPOSE_PROJECT_NAME" ? name : lookup(variable)),
    isActive: (service) => isActive(activeProfiles(service), profiles),
  };
  const merged = await mergeDocuments(documents, reading);
  // `docker stack config` prints a file of version 3 without this check.
  if (child(merged, "version") === undefined) checkSources(merged);
  warnOfUnknown(profiles, merged, warnings);
  const all = child(merged, "services");
  const active = all && mapChildren(all, (service) => (reading.isActive(service) ? service : undefined));
  const services = active && quirks?.has("ignoredKey") ? mapChildren(active, withoutIgnoredKeys) : active;
  const inactive = entriesOf(all).flatMap(([key]) => (child(services, key) ? [] : [key]));
  const inactiveBuilds =
    all && mapChildren(all, (each) => (child(each, "build") && !reading.isActive(each) ? each : undefined));
  const override = options.paths.length === 0 && overrideNames.includes(paths[1] ?? "") ? paths[1] : undefined;
  const reload = (rereading: ReloadOptions): Promise<Project> =>
    loadProject(
      { ...options, paths: rereading.skipsOverride ? paths.filter((path) => path !== override) : paths },
      { read: (path) => start.files.again(path), warnings: new Warnings() },
      { ...rereading, parsed: start.includes.parsed },
    );
  return {
    name,
    tree: normalize(withKeys(merged, { services }), name),
    inactive,
    inactiveBuilds,
    reading,
    override,
    reload,
  };
}

const defaultFileNames = ["compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml"];
const overrideNames = defaultFileNames.map((name) => name.replace(".", ".override."));

async function defaultPaths(lookup: Lookup, { files, folder }: ReadContext): Promise<readonly string[]> {
  const listed = lookup("COMPOSE_FILE");
  if (listed) return listed.split(":");
  const firstOf = async (names: readonly string[]): Promise<readonly string[]> => {
    for (const name of names) if (await files.exists(resolvePath(folder, name))) return [name];
    return [];
  };
  const main = await firstOf(defaultFileNames);
  if (main.length === 0)
    throw new ComposeError(`${folder} has no compose.yaml: specify a Compose file with --compose-file`);
  return [...main, ...(await firstOf(overrideNames))];
}

function projectNameIn(documents: readonly Tree[], reading: ReadContext): string | undefined {
  const given = documents.map((document) => child(document, "name")).findLast((name) => name !== undefined);
  const name = given && interpolate(scalarText(given) ?? "", given.place, reading);
  if (given === undefined || !name) return undefined;
  if (/^[a-zA-Z0-9][\w-]*$/.test(name)) return name;
  // Compose makes the same name, so the stack finds the volumes of the project.
  const fitted = name
    .toLowerCase()
    .replace(/[^\w-]/g, "")
    .replace(/^[_-]+/, "");
  return fitted || refuse(given.place, `must consist of letters, digits, _ and -, not ${quoted(name)}`);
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
