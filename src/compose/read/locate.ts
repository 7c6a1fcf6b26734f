// Finds the files of a project, its directory and its variables.
import { ComposeError } from "../messages.ts";
import { directoryOf, resolvePath } from "../paths.ts";
import { type ReadContext, withDotenv } from "./documents.ts";
import type { Lookup } from "./interpolate.ts";

interface Location {
  readonly paths: readonly string[];
  readonly envFiles?: readonly string[] | undefined;
  /** True: follows Docker Compose, which also searches the parent directories. Otherwise it follows `stack deploy`. */
  readonly findsProject?: boolean;
  readonly projectDirectory?: string | undefined;
}

/** In order of preference, which differs between `stack deploy` and Docker Compose. */
const stackNames = ["compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml"];
const composeNames = ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];
const overrideOf = (name: string): string => name.replace(".", ".override.");

/** `start.directory` is the working directory. */
export async function locateProject(given: Location, start: ReadContext) {
  const { findsProject, projectDirectory } = given;
  const sourceOf = (path: string) => ({ path: path === "-" ? path : resolvePath(start.directory, path) });
  const setting = (name: string) => (findsProject ? start.lookup(name) : undefined);
  const envFiles = (given.envFiles ?? setting("COMPOSE_ENV_FILES")?.match(/[^,]+/g) ?? []).map(sourceOf);
  const skipsDotenv = envFiles.length === 0 && /^(1|true)$/i.test(setting("COMPOSE_DISABLE_ENV_FILE") ?? "");
  const variablesIn = async (directory: string, lookup: Lookup) =>
    skipsDotenv ? lookup : withDotenv(envFiles, { ...start, directory, lookup });
  const base = resolvePath(start.directory, projectDirectory ?? ".");
  // `.env` is read twice: first in the starting directory, where it may set COMPOSE_FILE, and then in the project's
  // directory, which is known only once the files are.
  const early = given.paths.length > 0 ? start.lookup : await variablesIn(base, start.lookup);
  const listed = early("COMPOSE_FILE") || undefined;
  const named =
    given.paths.length > 0 ? given.paths : listed?.split((findsProject && early("COMPOSE_PATH_SEPARATOR")) || ":");
  const paths = named ?? (await defaultPaths(base, findsProject === true, start));
  const directory = projectDirectory === undefined ? directoryOf(resolvePath(start.directory, paths[0] ?? "-")) : base;
  const lookup = await variablesIn(directory, findsProject ? early : start.lookup);
  // The override file, if it was picked up without being named on the command line.
  const override =
    given.paths.length === 0 && stackNames.map(overrideOf).includes(paths[1] ?? "") ? paths[1] : undefined;
  return { paths, override, sources: paths.map(sourceOf), envFiles, directory, lookup };
}

async function defaultPaths(base: string, findsProject: boolean, { files }: ReadContext): Promise<readonly string[]> {
  const firstOf = async (directory: string, names: readonly string[]): Promise<readonly string[]> => {
    for (const path of names.map((name) => resolvePath(directory, name)))
      if (await files.exists(path)) return [files.name(path)];
    return [];
  };
  const names = findsProject ? composeNames : stackNames;
  for (let directory = base; ; directory = directoryOf(directory)) {
    const main = await firstOf(directory, names);
    if (main.length > 0) return [...main, ...(await firstOf(directory, names.map(overrideOf)))];
    if (!findsProject)
      throw new ComposeError(`${directory} has no compose.yaml: specify a Compose file with --compose-file`);
    if (directory === "/") throw new ComposeError("no configuration file provided: not found");
  }
}
