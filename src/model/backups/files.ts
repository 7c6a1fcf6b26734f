// The files in a snapshot of a volume.
//
// A name need not be UTF-8. In an *exact* path, each other byte is a lone surrogate: 0xE9 is U+DCE9. A listing shows
// U+FFFD for it, and a user may type either that or `\xe9`.

import { escapeControls, SwarmError, truncate } from "../../base/index.ts";

export interface SavedFile {
  /** Relative to the volume's root, which is "". Bytes that are not UTF-8 are replaced. */
  readonly path: string;
  readonly type: "file" | "directory" | "symlink" | "other";
  readonly bytes: number;
  /** The permission bits. */
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  readonly modifiedMs: number;
}

/** An entry of a saved directory. */
export interface SavedName {
  /** Exact. */
  readonly name: string;
  readonly type: SavedFile["type"];
  /** Of a symlink. */
  readonly target: string;
}

/** What a listing has of a directory. */
export type ListingDepth = "none" | "children" | "all";

/** @limit Backups: characters in the path of `backup files` or `backup restore` */
const pathLengthMax = 4_096;

/** Returns a user's path as `SavedFile` has it. @throws SwarmError unless it stays in the volume */
export function savedPathOf(text: string): string {
  const invalid = (rule: string) =>
    new SwarmError("InvalidArgument", `invalid path "${escapeControls(truncate(text, 80))}": ${rule}`);
  if (text.length > pathLengthMax) throw invalid(`it can have at most ${pathLengthMax} characters`);
  const names = text.split("/").filter((name) => name !== "" && name !== ".");
  if (names.includes("..") || text.includes("\0"))
    throw invalid('give a path from the root of the volume, without ".." or a NUL character');
  return names.join("/");
}

const strayByteBase = 0xdc00;

/** How an exact path has this byte, if it is not part of a UTF-8 sequence. */
export function exactByte(byte: number): string {
  return String.fromCharCode(byte < 0x80 ? byte : strayByteBase + byte);
}

export function bytesOfPath(exact: string): Buffer {
  const bytesOf = (char: string) => (char.isWellFormed() ? [...Buffer.from(char)] : char.charCodeAt(0) - strayByteBase);
  return Buffer.from(Array.from(exact, bytesOf).flat());
}

/** An exact path as a user can type it. */
export function typedPathOf(exact: string): string {
  return exact.replace(/\p{Cs}/gu, (char) => `\\x${(char.charCodeAt(0) - strayByteBase).toString(16)}`);
}

/** Whether a user's path may stand for names that are not UTF-8. */
export function mayBeInexact(path: string): boolean {
  return /\ufffd|\\x[89a-f]/.test(path);
}

/** The entries that a user may mean by a name. */
export function entriesNamed(entries: readonly SavedName[], typed: string): readonly SavedName[] {
  // Decoders differ in how many bytes they replace at once.
  const shown = (name: string): string => name.toWellFormed().replace(/\ufffd+/g, "\ufffd");
  const found = [(name: string) => name, typedPathOf, shown].map((spell) =>
    entries.filter(({ name }) => spell(name) === spell(typed)),
  );
  return found.find(({ length }) => length > 0) ?? [];
}
