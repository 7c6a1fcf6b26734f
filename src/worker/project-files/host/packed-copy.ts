// Downloads uploaded project files without unpacking them, if they will only be merged into a writable directory. The
// merge reads from the packs (model/file-index.ts), so each file is created only once.

import { stat } from "node:fs/promises";
import { join } from "node:path";
import { formatBytes } from "../../../base/index.ts";
import { type IndexedFile, sentBytesMax } from "../../../model/index.ts";
import { addIndex, addLayer, closestCopy, type IndexedImage, layersName, listLayers } from "./layers.ts";
import type { NewCopy } from "./new-copy.ts";

/** The CLI repacks an image whose packs have twice the size of its files. */
const packBytesMax = 2 * sentBytesMax;

/**
 * A *pack* is an image layer with the content of many files, and the *index* says where each file lies. `others`: the
 * node's complete downloads of this kind, whose layers are reused. Resolves with the names that it has written.
 */
export async function keepPacks(
  image: IndexedImage,
  copy: NewCopy,
  others: readonly string[],
  onProgress: (text: string) => void,
): Promise<readonly string[]> {
  const earlier = await closestCopy(image, others);
  const { files } = await addIndex(image, copy, earlier);
  const packs = Map.groupBy(files, ({ pack }) => image.packs[pack] ?? "");
  const total = [...packs].reduce((sum, [digest, own]) => sum + (earlier?.packs.includes(digest) ? 0 : endOf(own)), 0);
  let done = 0;
  async function* download(digest: string): AsyncGenerator<Uint8Array> {
    for await (const chunk of image.pack(digest)) {
      done += chunk.length;
      if (done > packBytesMax) throw new Error(`the packs have more than ${formatBytes(packBytesMax)}`);
      onProgress(`${formatBytes(done)} of ${formatBytes(Math.max(done, total))}`);
      yield chunk;
    }
  }
  for (const [digest, own] of packs) {
    await addLayer(digest, () => download(digest), copy, earlier);
    if ((await stat(join(copy.directory, digest))).size < endOf(own)) throw new Error("a file lies outside its pack");
  }
  await listLayers(copy, { ...image, isPacked: true });
  return [...image.indexes, ...packs.keys(), layersName];
}

/** The size that a pack needs to hold these files. */
const endOf = (files: readonly IndexedFile[]): number =>
  files.reduce((end, { offset, size }) => Math.max(end, offset + size), 0);
