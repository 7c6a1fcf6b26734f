// Decides the layers of the image in which a large directory of project files is uploaded, so that a deploy sends only
// what has changed. Pure. An *index* layer lists files, and a *pack* holds their contents (model/file-index.ts).
//
// 1. The first deploy writes one index, and packs of about 64 MiB.
// 2. The next deploy has changed one file. It keeps all layers, and adds an index with one line and a pack with that
//    file.
// 3. After 50 such changes, or once the packs have twice the size of the files, it writes a whole new index. It then
//    keeps only the full packs of which three quarters are still in use.

import {
  type IndexEntry,
  type IndexedFile,
  type IndexedLayers,
  type IndexLine,
  indexBytesMax,
  smallIndexBytesMax,
} from "../../model/index.ts";
import type { Contents } from "./archive.ts";
import { bytesOf, hashOf, holdsLfsPointer, sizeOf } from "./content.ts";
import { type Entry, fitsArchive, totalBytesOf } from "./entries.ts";

/** An indexed image that the managers have. */
export interface Base extends IndexedLayers {
  readonly entries: ReadonlyMap<string, IndexEntry>;
  readonly indexBytes: number;
  readonly packBytes: readonly number[];
}

export interface Layout {
  readonly kept: Omit<Base, "entries">;
  /** The new index layer. */
  readonly lines: readonly IndexLine[];
  /** The new packs. */
  readonly packs: readonly { readonly names: string[]; bytes: number }[];
}

/** A pack is closed at this size. */
const fullPackBytes = 64 * 1024 * 1024;
/** After this many changes, a deploy compacts the layers. */
const changesMax = 50;

const noBase: Base = { indexes: [], packs: [], entries: new Map(), indexBytes: 0, packBytes: [] };

/**
 * An image stays within twice the size of its files. That is at most 64 full packs, so with a small pack and an index
 * layer for each change, it also stays within the 200 layers that a manager accepts.
 * Undefined: the index would be too large.
 */
export function layoutOf(contents: Contents, base = noBase): Layout | undefined {
  const fitsIndex = (layout: Layout): boolean =>
    indexBytesOf(layout) <= (fitsArchive(contents.entries) ? smallIndexBytesMax : indexBytesMax);
  const added = extend(contents, base, base);
  const stored = sum(base.packBytes) + sum(added.packs.map(({ bytes }) => bytes));
  const isCompact = base.indexes.length <= changesMax && stored <= 2 * totalBytesOf(contents.entries);
  const isUnchanged = added.lines.length === 0;
  const needsNoCompaction = isCompact || isUnchanged;
  if (needsNoCompaction && fitsIndex(added)) return added;
  const compacted = extend(contents, base, { ...noBase, ...wellUsedPacks(contents, base) });
  return fitsIndex(compacted) ? compacted : undefined;
}

export const textOf = (line: IndexLine): string => `${JSON.stringify(line)}\n`;

/** `kept`: the part of `base` that the new image has too. */
function extend({ entries, senders }: Contents, base: Base, kept: Base): Layout {
  const removed = [...kept.entries.keys()].filter((name) => !entries.has(name));
  const lines = removed.map((name): IndexLine => ({ name, type: "removed" }));
  const packs: Layout["packs"][number][] = [];
  // Where each pack of `base` is in the new image, or -1 if it is dropped.
  const positions = base.packs.map((digest, at) => (kept === base ? at : kept.packs.indexOf(digest)));
  const place = (name: string, entry: Entry): Pick<IndexedFile, "pack" | "offset"> => {
    const old = unchangedIn(base, name, entry);
    if (old) {
      const pack = positions[old.pack] ?? -1;
      // Two equal packs may hold different files, which must not end up in one place.
      const isSamePack = kept === base || positions.indexOf(pack) === old.pack;
      if (pack >= 0 && isSamePack) return { pack, offset: old.offset };
    }
    const last = packs.at(-1);
    const open = last && last.bytes < fullPackBytes ? last : { names: [], bytes: 0 };
    if (open !== last) packs.push(open);
    const offset = open.bytes;
    open.names.push(name);
    open.bytes += sizeOf(entry.content);
    return { pack: kept.packs.length + packs.length - 1, offset };
  };
  const lineOf = (name: string, entry: Entry): IndexEntry => {
    const { type, mode, content } = entry;
    const sender = senders?.get(name);
    if (type === "directory") return { name, type, mode, sender };
    if (type === "symlink") return { name, type, mode, sender, target: bytesOf(content).toString() };
    const { pack, offset } = place(name, entry);
    const hash = hashOf(content);
    const isLfsPointer = holdsLfsPointer(content) || undefined;
    return { name, type, mode, sender, size: sizeOf(content), hash, pack, offset, isLfsPointer };
  };
  // A directory sorts before its entries.
  for (const [name, entry] of [...entries].sort(([a], [b]) => (a < b ? -1 : 1))) {
    const line = lineOf(name, entry);
    const old = kept.entries.get(name);
    if (old === undefined || textOf(old) !== textOf(line)) lines.push(line);
  }
  return { kept, lines, packs };
}

/** The full packs of which three quarters are still in use. */
function wellUsedPacks({ entries }: Contents, base: Base): Pick<Base, "packs" | "packBytes"> {
  const used = new Map<number, number>();
  for (const [name, entry] of entries) {
    const old = unchangedIn(base, name, entry);
    if (old) used.set(old.pack, (used.get(old.pack) ?? 0) + old.size);
  }
  const isKept = (_: unknown, at: number): boolean => {
    const bytes = base.packBytes[at] ?? 0;
    const isFirst = base.packs.indexOf(base.packs[at] ?? "") === at;
    return isFirst && bytes >= fullPackBytes && (used.get(at) ?? 0) >= 0.75 * bytes;
  };
  return { packs: base.packs.filter(isKept), packBytes: base.packBytes.filter(isKept) };
}

function unchangedIn(base: Base, name: string, { type, content }: Entry): IndexedFile | undefined {
  const old = base.entries.get(name);
  if (type !== "file" || old?.type !== "file") return undefined;
  return old.hash === hashOf(content) ? old : undefined;
}

const indexBytesOf = ({ kept, lines }: Layout): number =>
  lines.reduce((bytes, line) => bytes + Buffer.byteLength(textOf(line)), kept.indexBytes);

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);
