// Reads project files from the managers.

import { createHash } from "node:crypto";
import { json } from "node:stream/consumers";
import { isDigest, SwarmError } from "../../base/index.ts";
import type { Platform } from "../../gen/skep/v1/specs.ts";
import { holdsIndexedFiles, indexBytesMax, indexedLayersOf } from "../../model/index.ts";
import type { SentImage } from "../../worker/host/index.ts";
import { digestOf, type ManagerSource } from "./manager-source.ts";

interface Descriptor {
  readonly digest: unknown;
  readonly size: number;
}

/** Each layer ends with an error unless its bytes are those that the id was derived from. */
export async function openSentFiles(source: ManagerSource, imageId: string, signal: AbortSignal): Promise<SentImage> {
  const [index = "", manifest = "{}"] = (await source.manifests(imageId, signal)).manifests;
  if (!index.includes(digestOf(manifest))) throw noFiles();
  const { manifests } = JSON.parse(index) as { readonly manifests: readonly { readonly platform: Platform }[] };
  const { config, layers } = JSON.parse(manifest) as { config: Descriptor; layers: readonly Descriptor[] };
  async function* layer(digest: unknown): AsyncGenerator<Uint8Array> {
    if (!isDigest(digest)) throw noFiles();
    const hash = createHash("sha256");
    for await (const chunk of source.blob(imageId, digest, 0, signal)) {
      hash.update(chunk);
      yield chunk;
    }
    if (`sha256:${hash.digest("hex")}` !== digest) throw new SwarmError("Unknown", "a manager has sent damaged files");
  }
  // Project files are stored as an image. A small set is one layer with an archive. A large set has *index* layers,
  // which list the files, and *packs* with their contents.
  if (!holdsIndexedFiles({ platforms: manifests.map(({ platform }) => platform) }))
    return { archive: layer(layers.length === 1 ? layers[0]?.digest : undefined) };
  const indexed = indexedLayersOf(await json(layer(config.digest)));
  if (indexed === undefined) throw noFiles();
  if (layers.slice(0, indexed.indexes.length).reduce((sum, { size }) => sum + size, 0) > indexBytesMax)
    throw new SwarmError("InvalidArgument", "the index of the project files is too large");
  return { ...indexed, layer, pack: (digest) => source.blob(imageId, digest, 0, signal) };
}

const noFiles = () => new SwarmError("InvalidArgument", "the image contains no project files");
