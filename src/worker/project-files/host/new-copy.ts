// Writes a copy of project files. A deployer chooses the entries, so nothing may land outside the new directory.

import { dirname, join } from "node:path";
import { formatBytes, truncate } from "../../../base/index.ts";
import { sentBytesMax, sentEntriesMax, sentRootName } from "../../../model/index.ts";
import type { Owner } from "../ownership.ts";
import { flushAll } from "./flush.ts";
import type { Write } from "./operations.ts";
import { onThread } from "./thread.ts";

interface Header {
  readonly name: string;
  readonly type: string | null | undefined;
  readonly size: number;
}

export const entriesPerBatch = 1_000;

export class NewCopy {
  readonly directory: string;
  readonly #owner: Owner | undefined;
  readonly #kinds = new Map<string, Header["type"]>();
  #bytes = 0;

  /** Only this process can write `directory`. */
  constructor(directory: string, owner: Owner | undefined) {
    this.directory = directory;
    // A daemon without root cannot give files away.
    this.#owner = process.getuid?.() === 0 ? owner : undefined;
  }

  /** Call it for each entry before it is written. */
  validate(entry: Header): void {
    this.#bytes += entry.size;
    const error = boundsError(this.#kinds.size + 1, this.#bytes) ?? entryError(entry, this.#kinds);
    if (error) throw new Error(`the entry ${JSON.stringify(truncate(entry.name, 200))} ${error}`);
    this.#kinds.set(entry.name, entry.type);
  }

  async write(writes: readonly Write[]): Promise<void> {
    for (let at = 0; at < writes.length; at += entriesPerBatch)
      await onThread("writeAll", this.directory, writes.slice(at, at + entriesPerBatch), this.#owner);
  }

  /** The names of the validated entries. */
  get names(): readonly string[] {
    return [...this.#kinds.keys()];
  }

  /** Resolves when these names in the directory survive a power failure. */
  async flush(names = this.names): Promise<void> {
    if (this.#kinds.size === 0) throw new Error("the archive is empty");
    await flushAll(this.directory, [...names, ""], (name) => onThread("fsync", join(this.directory, name)));
  }
}

/** Drops setuid and setgid, so that no file of a deployer runs with the rights of its owner. */
export const safeModeOf = (type: Header["type"], mode: number): number =>
  (mode & 0o777) | (type === "directory" ? 0o700 : 0o400);

function boundsError(entries: number, bytes: number): string | undefined {
  if (entries > sentEntriesMax) return `exceeds the limit of ${sentEntriesMax} entries`;
  return bytes <= sentBytesMax ? undefined : `exceeds the limit of ${formatBytes(sentBytesMax)}`;
}

/** Each entry is in a directory that an earlier entry has created, so no path goes through a symlink. */
function entryError({ name, type, size }: Header, kinds: ReadonlyMap<string, unknown>): string | undefined {
  const isRoot = name === sentRootName;
  // The engine would follow a link in the place of the mounted path.
  const isInnerLink = type === "symlink" && !isRoot;
  if (type !== "file" && type !== "directory" && !isInnerLink) return "is not a file or directory";
  const hasValidSize = type === "file" ? Number.isSafeInteger(size) && size >= 0 : size === 0;
  if (!hasValidSize) return "has an invalid size";
  if (kinds.has(name)) return "appears twice";
  // No segment is empty, `.` or `..`. Two names with lone surrogates would be one name on the disk.
  const isPlain = !/(^|\/)\.{0,2}(\/|$)|\p{Surrogate}/u.test(name);
  const isInside = isPlain && kinds.get(dirname(name)) === "directory";
  return isRoot || isInside ? undefined : "is outside the directories of the archive";
}
