// Lists the entries of a tree, and finds the entries that changed between two listings. The listings are files, so
// memory does not grow with the tree.
//
// No program can set a ctime, so the listing finds a write that kept size and mtime. A write through a memory mapping
// changes the ctime only if the page was clean. So a scan beside running tasks also flushes the file system. tmpfs has
// no clean pages, and such a write can go unnoticed there. A changed hard link makes the pass compare the whole tree,
// because only that finds the link's other names.

import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { appendFile, rm, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { SavedTree, TreeSize } from "../../../../gen/skep/v1/transfer.ts";
import { inside } from "./jail.ts";
import { type Command, run } from "./programs.ts";

/** Keeps every byte of a name that is not UTF-8. */
export const encoding = "latin1";
/** The format in which `find` prints an `Entry`: type, link count, length, inode, ctime, mtime and path. */
export const recordFormat = "%y %n %s %i %C@ %Ts %p\\0";
const blockBytes = 512;
/** A file system may keep a tiny file without a block. */
const holeBytesMin = 4_096;

export interface Place {
  /** The root of the tree. */
  readonly volume: string;
  /** The directory of the listings. */
  readonly notes: string;
  readonly signal: AbortSignal;
  /** Entries may vanish while they are listed. */
  readonly isLive: boolean;
}

export interface Measure extends TreeSize {
  /** The bytes of files that take no space. */
  readonly holeBytes: number;
}

/** `filesAndParents`: the files, and their directories. */
export type NameList = "files" | "others" | "filesAndParents";

/** One record of a listing. */
export interface Entry {
  readonly record: string;
  readonly isFile: boolean;
  readonly hasOtherNames: boolean;
  readonly length: number;
  readonly inode: string;
  /** In whole seconds. */
  readonly mtime: string;
  readonly name: string;
}

export interface Changes {
  readonly files: number;
  readonly fileBytes: number;
  /** Directories, links and special files. */
  readonly others: number;
  readonly hasHardLinks: boolean;
}

export function listingName(pass: string): string {
  return `listing-${pass}`;
}

/**
 * Writes the sorted listing. Each change of a file's content or attributes changes its ctime, which no program can set.
 * A file that came with a renamed directory has another inode at its path.
 */
export async function list(name: string, place: Place, alsoDo: readonly string[] = []): Promise<Measure> {
  const size = await measure(place, ["-fprintf", join(inside.notes, name), recordFormat, ...alsoDo]);
  const path = join(place.notes, name);
  await run([...sort(path), "--output", path], place);
  return size;
}

export async function measure(place: Omit<Place, "notes">, alsoDo: readonly string[] = []): Promise<Measure> {
  const sum = { bytes: 0, files: 0, holeBytes: 0 };
  const add = (record: string): void => {
    const [type, links, blocks, length] = record.split(" ");
    // A file with several hard links is listed once for each name, so each name counts for its share.
    const share = type === "d" ? 1 : 1 / Math.max(1, Number(links));
    const bytes = Number(blocks) * blockBytes;
    sum.bytes += bytes * share;
    sum.files += share;
    if (type === "f" && Number(length) - bytes >= holeBytesMin) sum.holeBytes += Number(length) - bytes;
  };
  const records = splitter();
  const find: Command = ["find", ".", "-ignore_readdir_race", "-printf", "%y %n %b %s\\0", ...alsoDo];
  await run(find, { directories: place, signal: place.signal, tolerated: place.isLive ? 1 : undefined }, (chunk) =>
    records(chunk).forEach(add),
  );
  return { bytes: Math.round(sum.bytes), files: Math.round(sum.files), holeBytes: sum.holeBytes };
}

/** Writes the names of the new and changed entries to a file for each `NameList`, as rsync reads them. */
export async function compare(basePath: string, path: string, signal: AbortSignal): Promise<Changes> {
  const changes = { files: 0, fileBytes: 0, others: 0, hasHardLinks: false };
  const lists: readonly NameList[] = ["files", "others", "filesAndParents"];
  for (const each of lists) await writeFile(`${path}.${each}`, "");
  const records = splitter();
  await run(["comm", "-z", "-13", basePath, path], { signal }, async (chunk) => {
    const names = { files: "", others: "", filesAndParents: "" };
    const parents = new Set<string>();
    for (const record of records(chunk)) {
      const [type, links, length] = record.split(" ", 3);
      const name = record.slice(record.indexOf(" .") + 1);
      const kind = type === "f" ? "files" : "others";
      // With the slash, rsync also compares the directory's entries.
      names[kind] += type === "d" ? `${name}/\0` : `${name}\0`;
      changes[kind] += 1;
      if (type === "f") {
        changes.fileBytes += Number(length);
        parents.add(`${dirname(name)}\0`);
      }
      changes.hasHardLinks ||= type !== "d" && links !== "1";
    }
    names.filesAndParents = [...parents].join("") + names.files;
    for (const each of lists) await appendFile(`${path}.${each}`, names[each], encoding);
  });
  return changes;
}

/** Reads a listing in pieces. */
export async function* entriesOf(path: string, signal: AbortSignal): AsyncIterable<readonly Entry[]> {
  const records = splitter();
  for await (const chunk of createReadStream(path, { signal })) yield records(chunk as Buffer).map(entryOf);
}

/** Passes on, in pieces, the files that two listings have in common, or those that only the second listing has. */
export function selectFiles(
  which: "unchanged" | "changed",
  listings: readonly [string, string],
  signal: AbortSignal,
  take: (files: readonly Entry[]) => Promise<void> | void,
): Promise<void> {
  const records = splitter();
  return run(["comm", "-z", which === "unchanged" ? "-12" : "-13", ...listings], { signal }, (chunk) =>
    take(
      records(chunk)
        .map(entryOf)
        .filter(({ isFile }) => isFile),
    ),
  );
}

function entryOf(record: string): Entry {
  const [type, links, length, inode = "", , mtime = ""] = record.split(" ", 6);
  const name = record.slice(record.indexOf(" .") + 1);
  return { record, isFile: type === "f", hasOtherNames: links !== "1", length: Number(length), inode, mtime, name };
}

/** `name`: a scratch file among the notes. */
export async function digestOf(name: string, place: Omit<Place, "isLive">): Promise<string> {
  await run(["find", ".", ...printDigestTo(name)], { directories: place, signal: place.signal });
  return hashOf(join(place.notes, name), place.signal);
}

/** Leaves out what differs between file systems: the size and link count of a directory, and parts of a second. */
export function printDigestTo(name: string): readonly string[] {
  const print = (format: string): string[] => ["-fprintf", join(inside.notes, name), `%p %y %m %U %G %Ts${format}\\0`];
  return ["(", "-type", "d", ...print(""), "-o", ...print(" %n %s %l"), ")"];
}

/** Measures a tree for its backup. The digest leaves out sockets, which restic skips, and link counts and times. */
export async function describe(name: string, place: Place): Promise<SavedTree> {
  const print = (format: string): string[] => ["-fprintf", join(inside.notes, name), `%p %y %m %U %G${format}\\0`];
  const each = ["(", "-type", "s", "-o", "-type", "f", ...print(" %s"), "-o", ...print(" %l"), ")"];
  const { bytes: diskBytes, files } = await measure(place, each);
  return { diskBytes, files, digest: await hashOf(join(place.notes, name), place.signal) };
}

/** Turns a file of `printDigestTo` into the digest, and removes the file. */
export async function hashOf(path: string, signal: AbortSignal): Promise<string> {
  const hash = createHash("sha256");
  await run(sort(path), { signal }, (chunk) => void hash.update(chunk));
  await rm(path);
  return hash.digest("hex");
}

function sort(path: string): Command {
  return ["sort", "-z", "--buffer-size=32M", "--temporary-directory", dirname(path), path];
}

/** Returns the records that each further chunk completes. */
function splitter(): (chunk: Buffer) => string[] {
  let rest = "";
  return (chunk) => {
    const records = (rest + chunk.toString(encoding)).split("\0");
    rest = records.pop() ?? "";
    return records;
  };
}
