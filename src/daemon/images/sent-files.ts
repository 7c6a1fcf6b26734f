// Reads the archive of sent files from the managers.

import { createHash } from "node:crypto";
import { isDigest, SwarmError } from "../../base/index.js";
import { digestOf, type ManagerSource } from "./manager-source.js";

/** Ends with an error unless the bytes are those that the id was derived from. */
export async function* readSentFiles(
  source: ManagerSource,
  imageId: string,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  const [index = "", manifest = "{}"] = (await source.manifests(imageId, signal)).manifests;
  const { layers = [] } = JSON.parse(manifest) as { readonly layers?: readonly { readonly digest: unknown }[] };
  const digest = layers.length === 1 && index.includes(digestOf(manifest)) ? layers[0]?.digest : undefined;
  if (!isDigest(digest)) throw new SwarmError("InvalidArgument", "the image contains no project files");
  const hash = createHash("sha256");
  for await (const chunk of source.blob(imageId, digest, 0, signal)) {
    hash.update(chunk);
    yield chunk;
  }
  if (`sha256:${hash.digest("hex")}` !== digest) throw new SwarmError("Unknown", "a manager has sent damaged files");
}
