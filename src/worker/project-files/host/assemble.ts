// Builds the copy of an indexed image that tasks mount. The files that an earlier copy has become hard links, and only
// the packs of the others are downloaded.

import { createHash, hash as hashOnce } from "node:crypto";
import { setImmediate } from "node:timers/promises";
import { formatBytes } from "../../../base/index.ts";
import { type FileChunk, filesInPack, type IndexedFile, type IndexedLayers } from "../../../model/index.ts";
import {
  addIndex,
  closestCopy,
  type IndexedCopy,
  type IndexedImage,
  indexIn,
  layersName,
  listLayers,
  nameInCopy,
} from "./layers.ts";
import { entriesPerBatch, type NewCopy, safeModeOf } from "./new-copy.ts";
import type { Write } from "./operations.ts";
import { onThread } from "./thread.ts";

/** `others`: the complete copies with the same owner. Resolves with the names that it has written. */
export async function assemble(
  image: IndexedImage,
  copy: NewCopy,
  others: readonly string[],
  onProgress: (text: string) => void,
): Promise<readonly string[]> {
  const { indexes, packs } = image;
  const earlier = await closestCopy(image, others);
  const { entries, files } = await addIndex(image, copy, earlier);
  await copy.write(
    entries.flatMap((entry) =>
      entry.type === "file" ? [] : { ...entry, name: nameInCopy(entry), mode: safeModeOf(entry.type, entry.mode) },
    ),
  );
  const missing = earlier ? await linkUnchanged(files, image, earlier, copy) : files;
  const total = missing.reduce((sum, { size }) => sum + size, 0);
  let done = 0;
  for (const [pack, wanted] of Map.groupBy(missing, (file) => file.pack))
    await extractPack(image.pack(packs[pack] ?? ""), wanted, copy, (bytes) => {
      done += bytes;
      onProgress(`${formatBytes(done)} of ${formatBytes(total)}`);
    });
  await listLayers(copy, image);
  return [...copy.names, ...indexes, layersName];
}

/**
 * Resolves with the files that must be downloaded. An equal hash is not enough for a link: only the pack proves that this
 * stack may read the content.
 */
async function linkUnchanged(files: IndexedFile[], { packs }: IndexedLayers, earlier: IndexedCopy, copy: NewCopy) {
  // The earlier copy may be removed at any moment.
  const had = await indexIn(earlier.directory, earlier).catch(() => undefined);
  const isUnchanged = ({ name, pack, offset, size, hash }: IndexedFile): boolean => {
    const old = had?.get(name);
    if (old?.type !== "file" || earlier.packs[old.pack] !== packs[pack]) return false;
    return old.offset === offset && old.size === size && old.hash === hash;
  };
  const unchanged = files.filter(isUnchanged);
  const missing = files.filter((file) => !isUnchanged(file));
  for (let at = 0; at < unchanged.length; at += entriesPerBatch) {
    const batch = unchanged.slice(at, at + entriesPerBatch);
    const links = batch.map((file) => [nameInCopy(file), safeModeOf("file", file.mode)] as const);
    const isLinked = await onThread("linkAll", copy.directory, earlier.directory, links, earlier.writtenMs);
    missing.push(...batch.filter((_, each) => !isLinked[each]));
  }
  return missing;
}

async function extractPack(
  pack: AsyncIterable<Uint8Array>,
  files: readonly IndexedFile[],
  copy: NewCopy,
  onWritten: (bytes: number) => void,
): Promise<void> {
  let hash = createHash("sha256");
  const writeOf = ({ file, bytes, isFirst, isLast }: FileChunk<IndexedFile>): Write => {
    const isWhole = isFirst && isLast;
    if (!isWhole) hash = (isFirst ? createHash("sha256") : hash).update(bytes);
    if (isLast && (isWhole ? hashOnce("sha256", bytes) : hash.digest("hex")) !== file.hash)
      throw new Error("a file does not match its hash");
    return { type: "file", name: nameInCopy(file), mode: safeModeOf("file", file.mode), bytes, isFirst, isLast };
  };
  // The thread writes one chunk while the next is downloaded and hashed.
  let writing = Promise.resolve();
  try {
    for await (const parts of filesInPack(pack, files)) {
      const writes = parts.map(writeOf);
      await writing;
      writing = copy.write(writes).then(() => onWritten(parts.reduce((sum, { bytes }) => sum + bytes.length, 0)));
      writing.catch(() => undefined);
      // The thread gets its work only in the next turn of the event loop.
      await setImmediate();
    }
  } finally {
    await writing;
  }
}
