// Asks which nodes have the paths of a project, and whether this machine has them.

import { readdirSync, statSync } from "node:fs";
import type { PathPresence } from "../../../../docker/index.ts";
import { directoryMark, directoryPlaceholders, isDesktopMetadata, withParents } from "../../../../model/index.ts";
import type { Client } from "../../../client.ts";
import type { ProjectPath } from "./project-paths.ts";

/** Resolves with a function that gives the answers for a path, one for each set of constraints among its services. */
export async function locatePaths(
  paths: readonly ProjectPath[],
  client: Client,
  List?: true,
): Promise<(path: ProjectPath) => readonly PathPresence[]> {
  const asked = paths.flatMap((each) => {
    const lists = each.services.map(({ spec }) => spec.TaskTemplate.Placement?.Constraints ?? []);
    return [...new Map(lists.map((list) => [list.join("\n"), list])).values()].map((list) => ({ each, list }));
  });
  const Paths = asked.map(({ each, list }) => ({ Name: each.source, Constraints: list, ...(List && { List }) }));
  const answers = await locate(Paths, client);
  return (path) => answers.filter((_, at) => asked[at]?.each === path);
}

/** Asks all nodes about these paths. */
export async function locateSources(sources: readonly string[], client: Client) {
  const names = [...new Set(sources)];
  const answers = await locate(
    names.map((Name) => ({ Name, Constraints: [] })),
    client,
  );
  return new Map(names.map((name, at) => [name, answers[at]]));
}

async function locate(Paths: readonly object[], client: Client): Promise<readonly PathPresence[]> {
  if (Paths.length === 0) return [];
  return client.post<readonly PathPresence[]>("/skep/v1/folders/locate", { body: { Paths } });
}

/** The files that the path's nodes have in this directory. Undefined: a node gave no list. */
export async function listOnNodes(
  source: string,
  path: ProjectPath,
  client: Client,
): Promise<readonly string[] | undefined> {
  const asked = { ...path, source };
  const found = await locatePaths([asked], client, true);
  const names = [...new Set(found(asked).flatMap(({ Entries = [] }) => Entries))];
  return names.length === 0 && found(asked).some(({ Having, Unknown }) => Having + Unknown > 0) ? undefined : names;
}

/**
 * The read-only paths whose files on the nodes come from an earlier deploy, of the path or of a parent, and which no
 * stack keeps up to date. They must not be taken for a checkout on the server.
 */
export async function findLeftOver(
  paths: readonly ProjectPath[],
  found: (path: ProjectPath) => readonly PathPresence[],
  client: Client,
): Promise<readonly ProjectPath[]> {
  // `Having` counts the nodes that have files at the path. `Unknown` counts those that did not respond.
  const filled = paths.filter(
    (each) =>
      !each.isWritten && found(each).some(({ Having }) => Having > 0) && !isNodeDirectory(each.path, found(each)),
  );
  // Only the parents up to the project directory can have been mounted.
  const parentsOf = ({ source, shown }: ProjectPath) => withParents(source).slice(1, shown.split("/").length);
  const parents = await locateSources(filled.flatMap(parentsOf), client);
  return filled.filter((each) => {
    const tree = [...found(each), ...parentsOf(each).flatMap((parent) => parents.get(parent) ?? [])];
    // `Laid`: a deploy has synced project files into the directory. `Stacks`: the stacks that still do so.
    return tree.some(({ Laid }) => Laid) && tree.every(({ Stacks }) => Stacks.length === 0);
  });
}

/**
 * Whether the local directory is a node's very own, as when the deploy runs on that node. Its birth time or inode
 * tells.
 */
export function isNodeDirectory(path: string, found: readonly PathPresence[]): boolean {
  const mark = localKindOf(path) === "directory" && directoryMark(statSync(path, { bigint: true }));
  return found.some(({ Marks }) => mark && Marks?.includes(mark));
}

/** A directory that this user cannot read counts as filled. */
export function localContentOf(path: string): "file" | "directory" | "nothing" {
  try {
    const kind = localKindOf(path) ?? "nothing";
    const isContent = (name: string) => !directoryPlaceholders.has(name) && !isDesktopMetadata(name);
    return kind === "directory" && !readdirSync(path).some(isContent) ? "nothing" : kind;
  } catch {
    return "directory";
  }
}

export function filePathsOf(projectPaths: ReadonlyMap<string, string>): readonly string[] {
  return [...projectPaths.keys()].filter((path) => localKindOf(path) === "file");
}

export function localKindOf(path: string): "file" | "directory" | undefined {
  try {
    const stats = statSync(path);
    return stats.isDirectory() ? "directory" : stats.isFile() ? "file" : undefined;
  } catch {
    return undefined;
  }
}
