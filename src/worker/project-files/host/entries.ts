// Describes files by their content, so that a sync can tell its own files from those that a task wrote.

import { createHash } from "node:crypto";
import { type BigIntStats, createReadStream } from "node:fs";
import { lstat, readdir, readFile, readlink } from "node:fs/promises";
import { join } from "node:path";
import { sentRootName } from "../../../model/index.js";

export interface Entry {
  /** `folder`, `link:TARGET` or `file:HASH`. Anything else on the node is `other`. */
  readonly content: string;
  readonly mode: number;
  /** Of a file or link: its `stampOf` when it was last known to have that content. */
  readonly stamp?: string | undefined;
}

/** By names such as `files/rules/up.yml`. A directory comes before its entries. */
export type Entries = ReadonlyMap<string, Entry>;

/** A stream costs more than it saves for a file up to this size. */
export const smallFileBytes = 256 * 1024;

export const directoryContent = "folder";
export const linkContent = (target: string): string => `link:${target}`;
export const isFileContent = (content: string): boolean => content.startsWith("file:");

export async function fileContent(bytes: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): Promise<string> {
  const hash = createHash("sha256");
  for await (const chunk of bytes) hash.update(chunk);
  return `file:${hash.digest("hex")}`;
}

/** Changes with each write. */
export const stampOf = ({ size, mtimeNs }: BigIntStats): string => `${size}:${mtimeNs}`;

/** Reads a copy of sent files, which no task can change. */
export async function entriesOf(copy: string): Promise<Entries> {
  const entries = new Map<string, Entry>();
  const add = async (path: string, name: string): Promise<void> => {
    const stats = await lstat(path);
    const mode = stats.mode & 0o777;
    if (stats.isDirectory()) {
      entries.set(name, { content: directoryContent, mode });
      for (const child of (await readdir(path)).sort()) await add(join(path, child), `${name}/${child}`);
    } else if (stats.isSymbolicLink()) entries.set(name, { content: linkContent(await readlink(path)), mode });
    else {
      const bytes = stats.size <= smallFileBytes ? [await readFile(path)] : createReadStream(path);
      entries.set(name, { content: await fileContent(bytes), mode });
    }
  };
  await add(copy, sentRootName);
  return entries;
}

export function ignoring(...codes: readonly string[]): (error: NodeJS.ErrnoException) => undefined {
  return (error) => {
    if (!codes.includes(error.code ?? "")) throw error;
    return undefined;
  };
}
