// Finds the files of a project, its directory and its variables.
import { ComposeError } from "../messages.js";
import { folderOf, resolvePath } from "../paths.js";
import { type ReadContext, withDotenv } from "./documents.js";
import type { Lookup } from "./interpolate.js";

interface Location {
  readonly paths: readonly string[];
  readonly envFiles?: readonly string[] | undefined;
  readonly findsProject?: boolean;
  readonly projectFolder?: string | undefined;
}

/** In order of preference, which differs between `stack deploy` and Docker Compose. */
const stackNames = ["compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml"];
const composeNames = ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];
const overrideOf = (name: string): string => name.replace(".", ".override.");

/** `start.folder` is the working directory. */
export async function locateProject(given: Location, start: ReadContext) {
  const { findsProject, projectFolder } = given;
  const sourceOf = (path: string) => ({ path: path === "-" ? path : resolvePath(start.folder, path) });
  const setting = (name: string) => (findsProject ? start.lookup(name) : undefined);
  const envFiles = (given.envFiles ?? setting("COMPOSE_ENV_FILES")?.match(/[^,]+/g) ?? []).map(sourceOf);
  const skipsDotenv = envFiles.length === 0 && /^(1|true)$/i.test(setting("COMPOSE_DISABLE_ENV_FILE") ?? "");
  const variablesIn = async (folder: string, lookup: Lookup) =>
    skipsDotenv ? lookup : withDotenv(envFiles, { ...start, folder, lookup });
  const base = resolvePath(start.folder, projectFolder ?? ".");
  const early = given.paths.length > 0 ? start.lookup : await variablesIn(base, start.lookup);
  const listed = early("COMPOSE_FILE") || undefined;
  const named =
    given.paths.length > 0 ? given.paths : listed?.split((findsProject && early("COMPOSE_PATH_SEPARATOR")) || ":");
  const paths = named ?? (await defaultPaths(base, findsProject === true, start));
  const folder = projectFolder === undefined ? folderOf(resolvePath(start.folder, paths[0] ?? "-")) : base;
  const lookup = await variablesIn(folder, findsProject ? early : start.lookup);
  const override =
    given.paths.length === 0 && stackNames.map(overrideOf).includes(paths[1] ?? "") ? paths[1] : undefined;
  return { paths, override, sources: paths.map(sourceOf), envFiles, folder, lookup };
}

async function defaultPaths(base: string, findsProject: boolean, { files }: ReadContext): Promise<readonly string[]> {
  const firstOf = async (folder: string, names: readonly string[]): Promise<readonly string[]> => {
    for (const path of names.map((name) => resolvePath(folder, name)))
      if (await files.exists(path)) return [files.name(path)];
    return [];
  };
  const names = findsProject ? composeNames : stackNames;
  for (let folder = base; ; folder = folderOf(folder)) {
    const main = await firstOf(folder, names);
    if (main.length > 0) return [...main, ...(await firstOf(folder, names.map(overrideOf)))];
    if (!findsProject)
      throw new ComposeError(`${folder} has no compose.yaml: specify a Compose file with --compose-file`);
    if (folder === "/") throw new ComposeError("no configuration file provided: not found");
  }
}
