// Reads a stored image from any manager that has it. A broken transfer goes on at the next manager.

import { createHash } from "node:crypto";
import { pipeline, Readable } from "node:stream";
import { createGunzip } from "node:zlib";
import { childController, messageOf, readAll, SwarmError } from "../../base/index.ts";
import { ImageManifests, type ImageRequest } from "../../gen/skep/v1/images.ts";
import { imageHashInput } from "../../model/index.ts";

type Bytes = AsyncIterable<Uint8Array>;

const manifestsBytesMax = 4 * 1024 * 1024;

export interface Managers {
  /** The likeliest first. */
  addresses(): readonly string[];
  ask(addr: string, request: ImageRequest, signal: AbortSignal): Bytes;
}

export class ManagerSource {
  readonly #managers: Managers;
  /** The managers whose last answer broke off. They are asked last. */
  readonly #failing = new Set<string>();

  constructor(managers: Managers) {
    this.#managers = managers;
  }

  /** Reads an image's manifests. The first is its index, whose hash must match the digest in `imageId`. */
  async manifests(imageId: string, signal: AbortSignal): Promise<ImageManifests> {
    const tooLong = (): SwarmError => new SwarmError("Unknown", "the manifests are too large");
    const reasons: string[] = [];
    for (const addr of this.#inOrder()) {
      try {
        const answer = this.#managers.ask(addr, { request: { $case: "manifests", value: imageId } }, signal);
        const found = ImageManifests.decode(await readAll(answer, manifestsBytesMax, tooLong));
        if (!imageId.endsWith(`@${digestOf(imageHashInput(found.manifests[0] ?? ""))}`))
          throw new SwarmError("Unknown", "the manager sent a different image");
        this.#failing.delete(addr);
        return found;
      } catch (error) {
        signal.throwIfAborted();
        reasons.push(this.#failed(addr, error));
      }
    }
    throw unavailable(imageId, reasons);
  }

  /** The unpacked bytes from `offset` on. The engine checks their hash. */
  async *blob(imageId: string, digest: string, offset: number, signal: AbortSignal): Bytes {
    const reasons: string[] = [];
    let sent = offset;
    for (const addr of this.#inOrder()) {
      try {
        for await (const chunk of skipping(sent, this.#unpacked(addr, imageId, digest, signal))) {
          sent += chunk.length;
          yield chunk;
        }
        return;
      } catch (error) {
        signal.throwIfAborted();
        reasons.push(this.#failed(addr, error));
        // `Z_…` is an error of zlib, so the manager's file is corrupt. After any other error, the next manager resumes.
        if (!(error as NodeJS.ErrnoException).code?.startsWith("Z_")) continue;
        await this.#reportDamage(addr, imageId, digest, signal);
        // The bytes so far may be wrong, so the engine must begin again.
        if (sent > offset) break;
      }
    }
    throw unavailable(imageId, reasons);
  }

  #unpacked(addr: string, imageId: string, digest: string, signal: AbortSignal): Bytes {
    const packed = this.#managers.ask(addr, blobRequest(imageId, digest, false), signal);
    return pipeline(Readable.from(packed, { objectMode: false }), createGunzip({ chunkSize: 256 * 1024 }), () => {});
  }

  /** The manager checks its file before it answers, and replaces a damaged file. */
  async #reportDamage(addr: string, imageId: string, digest: string, signal: AbortSignal): Promise<void> {
    const stop = childController(signal);
    const answer = this.#managers.ask(addr, blobRequest(imageId, digest, true), stop.signal)[Symbol.asyncIterator]();
    await Promise.allSettled([answer.next()]);
    stop.abort();
  }

  #inOrder(): readonly string[] {
    const all = [...new Set(this.#managers.addresses())];
    return all.sort((a, b) => Number(this.#failing.has(a)) - Number(this.#failing.has(b)));
  }

  #failed(addr: string, error: unknown): string {
    this.#failing.add(addr);
    return `${addr}: ${messageOf(error)}`;
  }
}

export function digestOf(text: string): string {
  return `sha256:${createHash("sha256").update(text).digest("hex")}`;
}

function blobRequest(imageId: string, digest: string, isSuspect: boolean): ImageRequest {
  return { request: { $case: "blob", value: { imageId, digest, isSuspect } } };
}

async function* skipping(bytes: number, chunks: Bytes): Bytes {
  let left = bytes;
  for await (const chunk of chunks) {
    if (left < chunk.length) yield chunk.subarray(left);
    left = Math.max(0, left - chunk.length);
  }
}

function unavailable(imageId: string, reasons: readonly string[]): SwarmError {
  const name = imageId.split("@", 1)[0];
  return new SwarmError(
    "NotFound",
    `cannot pull the image ${name} from any manager (${reasons.join("; ") || "none is known"})`,
  );
}
