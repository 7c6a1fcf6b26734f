// Packs a large path as an indexed image, and reads such an image. model/file-index.ts describes the format.

import { createHash } from "node:crypto";
import { type IndexEntry, type IndexedLayers, readFileIndex, sentPlatform } from "../../model/index.ts";
import type { ImageSource, SourceBlob } from "../images/source.ts";
import type { Contents } from "./archive.ts";
import { chunksOf, hashOf, newScratch } from "./content.ts";
import { type Entries, type Entry, emptyDirectory } from "./entries.ts";
import { gzipMember } from "./gzip.ts";
import { type Base, type Layout, textOf } from "./layout.ts";

const batchesAhead = 2;

/** Depends only on the files, whereas the layers depend on the earlier versions too. */
export function indexedTagOf(entries: Entries): string {
  const hash = createHash("sha256").update("skep indexed files\n");
  for (const [name, { type, mode, content }] of [...entries].sort(([a], [b]) => (a < b ? -1 : 1)))
    hash.update(`${name}\0${type} ${mode} ${hashOf(content)}\0`);
  return hash.digest("hex").slice(-16);
}

/**
 * Reuses the `kept` layers of the last version, and adds an index layer with the new `lines`, and a layer of file
 * contents for each of `packs`. `onRead` gets the length of each chunk of the new layers.
 */
export async function packIndexed(
  { entries, senders, hasSetModes }: Contents,
  { kept, lines, packs }: Layout,
  onRead: (bytes: number) => Promise<void>,
): Promise<ImageSource> {
  const blobs = new Map<string, SourceBlob>();
  const add = async (chunks: () => Iterable<Buffer>): Promise<string> => {
    const hash = createHash("sha256");
    let length = 0;
    for (const batch of batched(chunks())) {
      hash.update(batch);
      length += batch.length;
      await onRead(batch.length);
    }
    const digest = `sha256:${hash.digest("hex")}`;
    blobs.set(digest, blobOf(chunks, length));
    return digest;
  };
  function* index(): Generator<Buffer> {
    for (const line of lines) yield Buffer.from(textOf(line));
  }
  function* pack(names: readonly string[]): Generator<Buffer> {
    const scratch = newScratch();
    for (const name of names) yield* chunksOf((entries.get(name) ?? emptyDirectory).content, scratch);
  }
  const indexes = [...kept.indexes, ...(lines.length > 0 ? [await add(index)] : [])];
  const layers = [...indexes, ...kept.packs];
  for (const { names } of packs) layers.push(await add(() => pack(names)));
  const json = JSON.stringify({
    ...sentPlatform(entries.get("")?.type === "directory", true),
    rootfs: { type: "layers", diff_ids: layers },
    indexLayers: indexes.length,
    packBytes: [...kept.packBytes, ...packs.map(({ bytes }) => bytes)],
    hasSenders: senders !== undefined,
    hasSetModes,
  });
  const config = await add(() => [Buffer.from(json)]);
  const opened = {
    digests: [config, ...layers],
    blob: (digest: string) => Promise.resolve(blobs.get(digest)),
    close: () => Promise.resolve(),
  };
  return { config, layers, open: () => Promise.resolve(opened) };
}

/** The reverse of `packIndexed`. It reads only the index. */
export async function unpackIndexed(
  config: Readonly<Record<string, unknown>>,
  layers: IndexedLayers,
  read: (digest: string) => AsyncIterable<Uint8Array>,
): Promise<Contents & { readonly base: Base }> {
  const index = await readFileIndex(layers, read);
  const entries = new Map<string, Entry>();
  const senders = new Map<string, string>();
  for (const [name, listed] of index.entries) {
    entries.set(name, { type: listed.type, mode: listed.mode, content: contentOf(listed) });
    if (listed.sender !== undefined) senders.set(name, listed.sender);
  }
  const sizes: readonly unknown[] = Array.isArray(config["packBytes"]) ? config["packBytes"] : [];
  const packBytes = layers.packs.map((_, at) => Number(sizes[at]));
  return {
    entries,
    senders: config["hasSenders"] === true ? senders : undefined,
    ...(config["hasSetModes"] === true && { hasSetModes: true }),
    base: { ...layers, entries: index.entries, indexBytes: index.bytes, packBytes },
  };
}

function contentOf(entry: IndexEntry): Entry["content"] {
  if (entry.type === "file") return entry;
  return entry.type === "symlink" ? Buffer.from(entry.target) : emptyDirectory.content;
}

/** Each batch is a gzip member of its own, so other cores can compress the next ones meanwhile. */
function blobOf(chunks: () => Iterable<Buffer>, length: number): SourceBlob {
  return {
    length,
    unpackedBytes: length,
    async *gzip(onRead) {
      const members: Promise<Buffer>[] = [];
      let read = 0;
      for (const batch of batched(chunks(), batchesAhead + 1)) {
        members.push(gzipMember(batch));
        yield* members.splice(0, members.length - batchesAhead);
        read += batch.length;
        onRead(read);
      }
      yield* members;
    },
  };
}

/** Yields at least one batch. They take turns in `count` buffers, so each overwrites an earlier one. */
function* batched(chunks: Iterable<Buffer>, count = 1): Generator<Buffer> {
  const used: Buffer[] = [];
  let batch = newScratch();
  let bytes = 0;
  for (const chunk of chunks)
    for (let at = 0; at < chunk.length;) {
      if (bytes === batch.length) {
        yield batch;
        used.push(batch);
        batch = (used.length === count && used.shift()) || newScratch();
        bytes = 0;
      }
      const copied = chunk.copy(batch, bytes, at);
      at += copied;
      bytes += copied;
    }
  yield batch.subarray(0, bytes);
}
