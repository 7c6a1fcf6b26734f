// Reads the files below one path. It follows a symlink only in place of that path, as the engine would.

import { existsSync, lstatSync, readdirSync, readFileSync, readlinkSync, type Stats, statSync } from "node:fs";
import { join } from "node:path";
import { formatBytes } from "../../base/index.js";
import { folderPlaceholders, isDesktopMetadata, sentBytesMax, sentEntriesMax } from "../../model/index.js";

export interface Entry {
  readonly type: "file" | "directory" | "symlink";
  readonly mode: number;
  /** The target of a symlink, and nothing for a directory. */
  readonly content: Buffer;
}

/** By the name below the mounted path. "" is that path itself. */
export type Entries = ReadonlyMap<string, Entry>;

export const emptyDirectory: Entry = { type: "directory", mode: 0o755, content: Buffer.alloc(0) };

export class TooLarge extends Error {}

/**
 * Leaves out `.git`, sockets, pipes and devices. `skipped` names what `includes` has rejected, and a directory ends
 * with a slash. @throws TooLarge before it reads any file
 */
export function readEntries(root: string, includes: (name: string, stats: Stats) => boolean = () => true) {
  const found = new Map<string, Stats>();
  const skipped: string[] = [];
  let bytes = 0;
  const visit = (name: string, stats: Stats): void => {
    if (!stats.isFile() && !stats.isDirectory() && !stats.isSymbolicLink()) return;
    if (!includes(name, stats)) {
      if (!stats.isDirectory()) skipped.push(name);
      else if (hasFiles(join(root, name))) skipped.push(name && `${name}/`);
      return;
    }
    found.set(name, stats);
    bytes += stats.isFile() ? stats.size : 0;
    requireWithinLimits(found.size, bytes);
    for (const child of stats.isDirectory() ? readdirSync(join(root, name)).sort() : [])
      if (child !== ".git") visit(join(name, child), lstatSync(join(root, name, child)));
  };
  const stats = tryStat(root);
  if (stats) visit("", stats);
  return { entries: new Map([...found].map(([name, each]) => [name, read(join(root, name), each)])), skipped };
}

/** Undefined: the path does not exist, or this user cannot reach it. */
export function tryStat(path: string): Stats | undefined {
  return existsSync(path) ? statSync(path) : undefined;
}

export function requireWithinLimits(count: number, bytes: number): void {
  if (bytes > sentBytesMax) throw new TooLarge(`it has more than ${formatBytes(sentBytesMax, Math.round)}`);
  if (count > sentEntriesMax) throw new TooLarge(`it has more than ${sentEntriesMax} files`);
}

/** `a/b/c` → "", `a`, `a/b` */
export function parentsOf(name: string): readonly string[] {
  return name === "" ? [] : name.split("/").map((_, at, parts) => parts.slice(0, at).join("/"));
}

/** The names of files, symlinks and empty directories. */
export function leavesOf(entries: Entries): readonly string[] {
  const parents = new Set([...entries.keys()].flatMap(parentsOf));
  return [...entries.keys()].filter((name) => name !== "" && !parents.has(name));
}

/** Adds an entry with its missing parents. False: the name is taken, or a parent is not a directory. */
export function addEntry(
  entries: Map<string, Entry>,
  name: string,
  entryOf: (name: string) => Entry | undefined,
): boolean {
  const parents = parentsOf(name);
  if (entries.has(name) || parents.some((each) => (entries.get(each) ?? emptyDirectory).type !== "directory"))
    return false;
  for (const each of [...parents, name]) if (!entries.has(each)) entries.set(each, entryOf(each) ?? emptyDirectory);
  return true;
}

function read(path: string, stats: Stats): Entry {
  const mode = stats.mode & 0o777;
  if (stats.isDirectory()) return { ...emptyDirectory, mode };
  if (stats.isFile()) return { type: "file", mode, content: readFileSync(path) };
  return { type: "symlink", mode: 0o777, content: readlinkSync(path, "buffer") };
}

/** A container on this machine may have closed its directory to this user. */
function hasFiles(directory: string): boolean {
  try {
    return readdirSync(directory).some((name) => !folderPlaceholders.has(name) && !isDesktopMetadata(name));
  } catch {
    return true;
  }
}
