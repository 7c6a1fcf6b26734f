// The limits and types of the images that managers store, shared by the API and the nodes.

import type { UploadPiece } from "../base/index.ts";
import type { Image } from "../gen/skep/v1/images.ts";

/** @limit Images: uncompressed size of a stored layer */
export const layerBytesMax = 32 * 1024 ** 3;
/** @limit Images: platforms of a stored image */
export const imagePlatformsMax = 8;

/** The text whose hash is in a stored image's name. base/stored-image.ts says why it is not the index alone. */
export function imageHashInput(index: string): string {
  return `skep image\n${index}`;
}

/** The leader's side of an upload. */
export interface ImageIntake {
  /** Returns the digests that the uploader must send. The blobs that exist are kept until it has created its image. */
  missing(uploader: Uploader, digests: readonly string[]): Promise<readonly string[]>;
  /** Takes a piece of a blob in gzip, and resolves with the bytes taken so far. A repeated request adds nothing. */
  write(uploader: Uploader, upload: BlobUpload, piece: UploadPiece, signal: AbortSignal): Promise<number>;
  /** Resolves with true once the blob is stored, and with false if the caller must ask again. */
  finish(uploader: Uploader, upload: BlobUpload, length: number): Promise<boolean>;
  /** The row of an image with these configs. Throws unless the uploader has all of its blobs. */
  describe(uploader: Uploader, repository: string, configs: readonly string[]): Promise<NewImage>;
  /** A blob, in gzip, of project files that the stack has sent. NotFound: no manager has them. */
  readSentFiles(stack: string, imageId: string, wanted: SentBlob): Promise<AsyncIterable<Uint8Array>>;
  /** Any blob, in gzip. The caller has checked who may read it. */
  readBlob(digest: string): Promise<AsyncIterable<Uint8Array>>;
}

export interface SentBlob {
  readonly part: "config" | "layer";
  /** Chooses a layer of an indexed image; "" for none. */
  readonly digest: string;
  /** False: the client expects an archive, so an indexed image is refused. */
  readonly readsIndex: boolean;
}

export type NewImage = Pick<Image, "id" | "stack" | "platforms" | "manifests" | "blobs">;

export interface Uploader {
  /** The stack that gets the image; "" for none. */
  readonly stack: string;
  /** Whether the caller may read the blobs of a stack. */
  readonly manages: (stack: string) => boolean;
}

export interface BlobUpload {
  /** The client chooses it. */
  readonly id: string;
  readonly digest: string;
  /** The most bytes that the blob may have when it is decompressed. */
  readonly bytesMax: number;
}

/** A manager's blobs as whole directories, for backups. */
export interface BlobDirectories {
  /**
   * Calls `use` with a directory that has these blobs, and that nobody changes meanwhile. NotFound: a blob is missing.
   */
  lend<T>(digests: readonly string[], use: (directory: string) => Promise<T>): Promise<T>;
  /** Lets `fill` write up to `bytes` into a directory with the layout of `lend`, and stores the blobs in `digests`. */
  adopt(digests: readonly string[], bytes: number, fill: (directory: string) => Promise<void>): Promise<void>;
}
