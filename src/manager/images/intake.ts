// Receives image uploads on the leader. A blob comes in pieces, each an ordinary request, so any manager or task socket
// can forward them. An upload ends with its leader, and the client then asks again which blobs are missing.

import {
  atMost,
  childController,
  type Environment,
  SwarmError,
  type Timer,
  Upload,
  type UploadPiece,
} from "../../base/index.ts";
import type { ImageBlob } from "../../gen/skep/v1/images.ts";
import {
  type BlobUpload,
  holdsIndexedFiles,
  holdsSentFiles,
  type ImageIntake,
  type NewImage,
  type SentBlob,
  type Uploader,
} from "../../model/index.ts";
import type { View } from "../../store/index.ts";
import type { Bytes } from "./blobs.ts";
import { describeImage, parseConfig } from "./manifests.ts";
import type { ImageReplica } from "./replica.ts";

/** @limit Images: concurrent layer uploads per stack */
const uploadsMax = 8;
/** The idle timeout of an upload. */
const idleMs = 120_000;
/** Shorter than the time in which a forwarded request must be answered. */
const answerMs = 10_000;
/** @limit Images: size of a stored image's config */
const configBytesMax = 4 * 1024 * 1024;
/** The number of uploaded blobs whose stack the leader remembers. */
const proofsMax = 50_000;

export interface IntakeModules extends Pick<Environment, "clock"> {
  readonly store: View;
  readonly replica: ImageReplica;
  /** Aborts when this leadership ends. */
  readonly signal: AbortSignal;
}

interface OpenUpload {
  readonly stack: string;
  readonly pieces: Upload;
  readonly stop: AbortController;
  readonly stored: Promise<void>;
  idle: Timer | undefined;
}

export class Intake implements ImageIntake {
  readonly #modules: IntakeModules;
  readonly #uploads = new Map<string, OpenUpload>();
  /** `STACK DIGEST` of each finished upload, the oldest first. An upload proves that the stack has the content. */
  readonly #proofs = new Set<string>();

  constructor(modules: IntakeModules) {
    this.#modules = modules;
  }

  async missing(uploader: Uploader, digests: readonly string[]): Promise<readonly string[]> {
    const { replica, clock } = this.#modules;
    const usable = await this.#usableBlobs(uploader, digests);
    replica.lease([...usable.keys()]);
    const present = new Set(usable.keys());
    const verifyAll = async (): Promise<void> => {
      for (const digest of usable.keys()) if (!(await replica.blobs.verify(digest))) present.delete(digest);
    };
    // A check that takes longer goes on, and the image does not get ready if it fails.
    await atMost(clock, answerMs, verifyAll());
    return digests.filter((digest) => !present.has(digest));
  }

  async write({ stack }: Uploader, upload: BlobUpload, piece: UploadPiece, signal: AbortSignal): Promise<number> {
    const key = keyOf(stack, upload);
    if (piece.offset === 0 && !this.#uploads.has(key)) this.#open(key, stack, upload);
    const { pieces, stored } = this.#touch(key);
    const written = pieces.write(piece, signal);
    // If storing the blob fails, reject with that error instead of waiting for a write that nobody reads.
    return Promise.race([stored.then(() => written), written]);
  }

  async finish({ stack }: Uploader, upload: BlobUpload, length: number): Promise<boolean> {
    const key = keyOf(stack, upload);
    const { pieces, stored } = this.#touch(key);
    pieces.end(length);
    const ended = stored.then(() => true).finally(() => this.#close(key));
    return (await atMost(this.#modules.clock, answerMs, ended)) ?? false;
  }

  async describe(uploader: Uploader, repository: string, digests: readonly string[]): Promise<NewImage> {
    const { blobs } = this.#modules.replica;
    const configs = [];
    const usable = new Map(await this.#usableBlobs(uploader, digests));
    for (const digest of digests) {
      requireBlob(usable, digest);
      configs.push(parseConfig(digest, await blobs.readText(digest, configBytesMax)));
    }
    const layers = configs.flatMap((config) => config.layers);
    for (const [digest, bytes] of await this.#usableBlobs(uploader, layers)) usable.set(digest, bytes);
    const blobOf = (digest: string): ImageBlob => requireBlob(usable, digest);
    return describeImage({ repository, stack: uploader.stack }, configs, blobOf, (text) => blobs.digestOf(text));
  }

  /** Reads project files that a deploy has uploaded. They are stored as an image, whose first blob is its config. */
  async readSentFiles(stack: string, imageId: string, { part, digest, readsIndex }: SentBlob): Promise<Bytes> {
    const image = this.#modules.store.table("image").get(imageId);
    const blob =
      part === "config" ? image?.blobs[0] : image?.blobs.slice(1).find((each) => [each.digest, ""].includes(digest));
    if (!blob || image?.stack !== stack || !holdsSentFiles(image) || image.holders.length === 0)
      throw new SwarmError("NotFound", "the managers have no such project files for this stack");
    if (holdsIndexedFiles(image) && !readsIndex)
      throw new SwarmError(
        "InvalidArgument",
        "these project files are an indexed image: request them with indexed=true",
      );
    if (holdsIndexedFiles(image) && part === "layer" && digest === "")
      throw new SwarmError("InvalidArgument", "invalid digest: name a layer of the indexed image");
    return this.readBlob(blob.digest, "the project files");
  }

  async readBlob(digest: string, what = "a stored image"): Promise<Bytes> {
    const { blobs } = this.#modules.replica;
    if (await blobs.verify(digest)) return blobs.read(digest);
    throw new SwarmError("Unavailable", `the leader has not yet copied ${what} from the other managers`);
  }

  /** The lengths of those blobs that this manager has and the uploader may use (IM4). */
  async #usableBlobs({ stack, manages }: Uploader, digests: readonly string[]): Promise<ReadonlyMap<string, number>> {
    const { store, replica } = this.#modules;
    const files = await replica.blobs.list(digests);
    const asked = new Set(digests);
    // Knowing a digest is not enough. The uploader must manage every stack (`manages("")`), have uploaded the blob, or
    // manage a stack with an image that contains it.
    const own = new Set(digests.filter((digest) => manages("") || this.#proofs.has(`${stack} ${digest}`)));
    for (const image of own.size < asked.size ? store.table("image").all() : [])
      for (const { digest } of manages(image.stack) ? image.blobs : []) if (asked.has(digest)) own.add(digest);
    return new Map([...own].flatMap((digest) => (files.has(digest) ? [[digest, files.get(digest)?.bytes ?? 0]] : [])));
  }

  #open(key: string, stack: string, { digest, bytesMax }: BlobUpload): void {
    const { clock, replica, signal } = this.#modules;
    // A client that was killed leaves its upload open, and must not lock out its own next try.
    const [oldest, ...others] = [...this.#uploads].filter(([, each]) => each.stack === stack);
    if (oldest && others.length + 1 >= uploadsMax) this.#close(oldest[0]);
    const pieces = new Upload(clock);
    const stop = childController(signal);
    const stored = replica.blobs
      .put(
        digest,
        pieces.read(() => {}, stop.signal),
        bytesMax,
      )
      .then(() => this.#noteStored(stack, digest));
    // The client's next request gets the error.
    stored.catch(() => pieces.close());
    this.#uploads.set(key, { stack, pieces, stop, stored, idle: undefined });
  }

  #noteStored(stack: string, digest: string): void {
    this.#modules.replica.lease([digest]);
    this.#proofs.add(`${stack} ${digest}`);
    for (const oldest of this.#proofs) {
      if (this.#proofs.size <= proofsMax) break;
      this.#proofs.delete(oldest);
    }
  }

  /** Moves the upload to the end, and gives it more time. */
  #touch(key: string): OpenUpload {
    const upload = this.#uploads.get(key);
    if (upload === undefined) throw uploadEnded();
    this.#uploads.delete(key);
    this.#uploads.set(key, upload);
    upload.idle?.cancel();
    upload.idle = this.#modules.clock.after(idleMs, () => this.#close(key));
    return upload;
  }

  #close(key: string): void {
    const upload = this.#uploads.get(key);
    this.#uploads.delete(key);
    upload?.idle?.cancel();
    upload?.stop.abort(uploadEnded());
  }
}

function keyOf(stack: string, { id, digest }: BlobUpload): string {
  return `${stack} ${id} ${digest}`;
}

function uploadEnded(): SwarmError {
  return new SwarmError("Unavailable", "the upload was aborted, because it timed out or the leader has changed");
}

function requireBlob(usable: ReadonlyMap<string, number>, digest: string): ImageBlob {
  const bytes = usable.get(digest);
  if (bytes === undefined)
    throw new SwarmError("NotFound", `the leader is missing the layer or config ${digest}: upload it`);
  return { digest, bytes };
}
