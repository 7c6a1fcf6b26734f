// Resolves the paths of `--send-untracked`, whose files a deploy uploads even if Git does not track them. Directories
// inside them that tasks have written are left out, so that local files never overwrite live data by accident.

import { relative, resolve } from "node:path";
import { escapeControls, listSome } from "../../../../base/index.ts";
import type { Stack } from "../../../../compose/index.ts";
import { mountsOf, type Service } from "../../../../docker/index.ts";
import { type ProjectLayout, pathRoleOf, pathsOverlap } from "../../../../model/index.ts";
import type { Client } from "../../../client.ts";
import { CliError } from "../../../errors.ts";
import type { UntrackedPath } from "../../../project-files/index.ts";
import { localKindOf, locateSources } from "./path-presence.ts";

/** A path whose untracked files the user wants to send. */
export interface SentPath {
  readonly path: string;
  /** What the user has named: the path, or a directory above it. */
  readonly named: string;
}

/** The directories strictly inside the path that some service mounts without `:ro`. */
export function dataInside(path: string, layout: ProjectLayout): readonly string[] {
  return pathRoleOf(path, layout).dataInside.filter((each) => localKindOf(each) !== "file");
}

/** Exempts the directories that tasks have written, and to which no deploy has sent files. */
export async function withoutLiveData(
  paths: readonly SentPath[],
  stack: Stack,
  members: readonly Service[],
  client: Client,
): Promise<readonly UntrackedPath[]> {
  const mounted = members.flatMap(({ Spec }) => mountsOf(Spec)).map(({ Source = "" }) => Source);
  // A service may keep the directory of an earlier checkout.
  const sourcesOf = (path: string) => {
    // The part of the path that is the same in every checkout.
    const tail = stack.directories.get(path);
    return [path, ...mounted.filter((each) => tail && each.startsWith("/") && each.endsWith(tail))];
  };
  const found = await locateSources(paths.flatMap(({ named }) => dataInside(named, stack)).flatMap(sourcesOf), client);
  // `Having` counts the nodes with files there, and `Unknown` those that did not respond.
  const isLive = (source: string) => {
    const { Having = 0, Unknown = 0 } = found.get(source) ?? {};
    // A node that is down says nothing about a directory that no service mounts.
    return Having > 0 || (Unknown > 0 && mounted.includes(source));
  };
  // `Laid`: some deploy has synced project files into the directory.
  const isSynced = (source: string) => found.get(source)?.Laid || found.get(source)?.Stacks.includes(stack.name);
  const isExempt = (path: string) => sourcesOf(path).some(isLive) && !sourcesOf(path).some(isSynced);
  return paths.map(({ path, named }) => ({ path, except: dataInside(named, stack).filter(isExempt) }));
}

/** Takes a path of any profile as the Compose file writes it, or else relative to the working directory. */
export function mountedPathOf(given: string, { projectPaths, allProjectPaths }: Stack, flag: string): string {
  const paths = new Map([...projectPaths, ...allProjectPaths]);
  const inFile = [...paths].flatMap(([path, shown]) =>
    pathsOverlap(resolve(given), resolve(shown)) ? resolve(path, relative(shown, given)) : [],
  );
  const [found] = [...inFile, resolve(given)].filter((each) =>
    [...paths.keys()].some((path) => pathsOverlap(each, path)),
  );
  if (given !== "" && found !== undefined) return found;
  const choice =
    paths.size === 0
      ? "this stack mounts no project files"
      : `name a mounted path, such as ${listSome([...paths.values()], 5)}`;
  throw new CliError(escapeControls(`invalid argument "${given}" for "${flag}" flag: ${choice}`), 125);
}
