// Reads the files below one path. It follows a symlink only in place of that path, as the engine would.

import { existsSync, lstatSync, readdirSync, readFileSync, readlinkSync, type Stats, statSync } from "node:fs";
import { formatBytes } from "../../base/index.ts";
import {
  archiveBytesMax,
  archiveEntriesMax,
  directoryPlaceholders,
  isDesktopMetadata,
  sentBytesMax,
  sentEntriesMax,
} from "../../model/index.ts";
import { type Content, isSameContent, LocalFile, sizeOf } from "./content.ts";

export interface Entry {
  readonly type: "file" | "directory" | "symlink";
  readonly mode: number;
  /** The target of a symlink, and nothing for a directory. */
  readonly content: Content;
}

/** By the name below the mounted path. "" is that path itself. */
export type Entries = ReadonlyMap<string, Entry>;

export const emptyDirectory: Entry = { type: "directory", mode: 0o755, content: Buffer.alloc(0) };

export class TooLarge extends Error {}

/**
 * Leaves out `.git`, sockets, pipes and devices. `skipped` names what `includes` has rejected, and a directory ends
 * with a slash. @throws TooLarge before it reads any file
 */
export function readEntries(
  root: string,
  includes: (name: string, stats: Stats) => boolean = () => true,
  stats = tryStat(root),
) {
  const found = new Map<string, Entry>();
  const skipped: string[] = [];
  let bytes = 0;
  const visit = (name: string, path: string, stats: Stats): void => {
    if (!stats.isFile() && !stats.isDirectory() && !stats.isSymbolicLink()) return;
    if (!includes(name, stats)) {
      if (!stats.isDirectory()) skipped.push(name);
      else if (hasFiles(path)) skipped.push(name && `${name}/`);
      return;
    }
    found.set(name, entryAt(path, stats));
    bytes += stats.isFile() ? stats.size : 0;
    requireWithinLimits(found.size, bytes);
    for (const child of stats.isDirectory() ? readdirSync(path).sort() : [])
      if (child !== ".git") visit(name ? `${name}/${child}` : child, `${path}/${child}`, lstatSync(`${path}/${child}`));
  };
  if (stats) visit("", root, stats);
  // Files that fit into one archive are read into memory now. Those of a larger path are read when they are needed.
  for (const [name, { type, mode }] of fitsArchive(found) ? found : [])
    if (type === "file") found.set(name, { type, mode, content: readFileSync(name ? `${root}/${name}` : root) });
  return { entries: found, skipped };
}

export function totalBytesOf(entries: Entries): number {
  let bytes = 0;
  for (const { content } of entries.values()) bytes += sizeOf(content);
  return bytes;
}

export const fitsArchive = (entries: Entries): boolean =>
  entries.size <= archiveEntriesMax && totalBytesOf(entries) <= archiveBytesMax;

export function isSameEntries(entries: Entries, others: Entries | undefined): boolean {
  if (entries.size !== others?.size) return false;
  for (const [name, { type, mode, content }] of entries) {
    const other = others.get(name);
    if (other?.type !== type || other.mode !== mode || !isSameContent(other.content, content)) return false;
  }
  return true;
}

/** Undefined: the path does not exist, or this user cannot reach it. */
export function tryStat(path: string): Stats | undefined {
  return existsSync(path) ? statSync(path) : undefined;
}

export function requireWithinLimits(count: number, bytes: number): void {
  if (bytes > sentBytesMax) throw new TooLarge(`it has more than ${formatBytes(sentBytesMax)}`);
  if (count > sentEntriesMax) throw new TooLarge(`it has more than ${sentEntriesMax} files`);
}

/** `a/b/c` → "", `a`, `a/b` */
export function parentsOf(name: string): readonly string[] {
  return name === "" ? [] : name.split("/").map((_, at, parts) => parts.slice(0, at).join("/"));
}

/** The `parentsOf` all names, each once. */
export function directoriesAbove(names: Iterable<string>): Set<string> {
  const directories = new Set<string>();
  for (let name of names)
    while (name !== "") {
      name = name.slice(0, Math.max(0, name.lastIndexOf("/")));
      if (directories.has(name)) break;
      directories.add(name);
    }
  return directories;
}

/** The names of files, symlinks and empty directories. */
export function leavesOf(entries: Entries): readonly string[] {
  const parents = directoriesAbove(entries.keys());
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

function entryAt(path: string, stats: Stats): Entry {
  const mode = stats.mode & 0o777;
  if (stats.isDirectory()) return { ...emptyDirectory, mode };
  if (stats.isFile()) return { type: "file", mode, content: new LocalFile(path, stats.size) };
  return { type: "symlink", mode: 0o777, content: readlinkSync(path, "buffer") };
}

/** A container on this machine may have closed its directory to this user. */
function hasFiles(directory: string): boolean {
  try {
    return readdirSync(directory).some((name) => !directoryPlaceholders.has(name) && !isDesktopMetadata(name));
  } catch {
    return true;
  }
}
