// Stores the image layers of uploaded project files (model/file-index.ts) beside their unpacked copy on the node. Later
// versions share unchanged layers through hard links.

import { createReadStream } from "node:fs";
import { link, readFile, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { tryParseJson } from "../../../base/index.ts";
import {
  type IndexEntry,
  type IndexedFile,
  type IndexedLayers,
  readFileIndex,
  sentRootName,
} from "../../../model/index.ts";
import type { NewCopy } from "./new-copy.ts";

/** An image with two kinds of layers: `indexes` list the files, and `packs` hold their contents. */
export interface IndexedImage extends IndexedLayers {
  /** It ends with an error if its bytes are wrong. */
  layer(digest: string): AsyncIterable<Uint8Array>;
  /** Its reader must compare each file with its hash in the index. */
  pack(digest: string): AsyncIterable<Uint8Array>;
}

interface Listed extends IndexedLayers {
  /** It has the packs instead of the files. */
  readonly isPacked?: boolean;
}

export interface IndexedCopy extends Listed {
  readonly directory: string;
  readonly writtenMs: number;
}

/** The file that lists a copy's layers. It is written last, so a file with a later time was edited on the node. */
export const layersName = "layers.json";

/** Puts the index into the new copy, and resolves with its validated entries. */
export async function addIndex(image: IndexedImage, copy: NewCopy, earlier: IndexedCopy | undefined) {
  for (const digest of new Set(image.indexes)) await addLayer(digest, () => image.layer(digest), copy, earlier);
  const entries = [...(await indexIn(copy.directory, image)).values()];
  for (const entry of entries)
    copy.validate({ name: nameInCopy(entry), type: entry.type, size: entry.type === "file" ? entry.size : 0 });
  return { entries, files: entries.filter((entry): entry is IndexedFile => entry.type === "file") };
}

/** Hard-links the layer from the earlier copy, or downloads it if that fails. */
export async function addLayer(
  digest: string,
  download: () => AsyncIterable<Uint8Array>,
  { directory }: NewCopy,
  earlier: IndexedCopy | undefined,
): Promise<void> {
  const write = () => writeFile(join(directory, digest), download());
  await (earlier ? link(join(earlier.directory, digest), join(directory, digest)).catch(write) : write());
}

/** Completes the copy. */
export function listLayers({ directory }: NewCopy, { indexes, packs, isPacked }: Listed): Promise<void> {
  return writeFile(join(directory, layersName), JSON.stringify({ indexes, packs, isPacked }));
}

/** The copy that shares the most layers with the image. */
export async function closestCopy(image: IndexedLayers, directories: readonly string[]) {
  const layers = new Set([...image.indexes, ...image.packs]);
  const shared = (copy: IndexedCopy | undefined) =>
    copy ? [...copy.indexes, ...copy.packs].filter((digest) => layers.has(digest)).length : 0;
  let closest: IndexedCopy | undefined;
  for (const directory of directories) {
    const copy = await readCopy(directory);
    if (shared(copy) > shared(closest)) closest = copy;
  }
  return closest;
}

/** Undefined: the copy was unpacked from an archive. */
export async function readCopy(directory: string): Promise<IndexedCopy | undefined> {
  const path = join(directory, layersName);
  const stats = await stat(path).catch(() => undefined);
  const layers = stats && (tryParseJson(await readFile(path, "utf8").catch(() => "")) as Listed | undefined);
  return stats && layers && { ...layers, directory, writtenMs: stats.mtimeMs };
}

export async function indexIn(directory: string, layers: IndexedLayers): Promise<ReadonlyMap<string, IndexEntry>> {
  return (await readFileIndex(layers, (digest) => createReadStream(join(directory, digest)))).entries;
}

export const nameInCopy = ({ name }: IndexEntry): string => (name === "" ? sentRootName : `${sentRootName}/${name}`);
