// The interfaces through which a manager stores the layers of images as files, and fetches them from other managers.

import type { ImageRequest } from "../../gen/skep/v1/images.ts";
import type { BlobDirectories } from "../../model/index.ts";

export type Bytes = AsyncIterable<Uint8Array>;

/** Blobs are named by the digest of their unpacked bytes, and are stored and sent in gzip. */
export interface Blobs extends BlobDirectories {
  /** Reads the directory. With `digests`, the result may lack the other blobs. */
  list(digests?: readonly string[]): Promise<ReadonlyMap<string, StoredBlob>>;
  /**
   * Resolves when the blob survives a power cut (IM1). Refuses other bytes than those of the digest, more than `bytesMax`
   * unpacked bytes, and a nearly full disk (IM5).
   */
  put(digest: string, gzip: Bytes, bytesMax: number): Promise<void>;
  /** Whether the file is there and undamaged. Removes a damaged file. Without `again`, a recent result counts. */
  verify(digest: string, again?: boolean): Promise<boolean>;
  /** The bytes in gzip. NotFound: the file is missing or damaged. */
  read(digest: string): Bytes;
  /** The unpacked bytes of a small blob. */
  readText(digest: string, bytesMax: number): Promise<string>;
  remove(digest: string): Promise<void>;
  /** `sha256:…` */
  digestOf(text: string): string;
}

export interface StoredBlob {
  /** Unpacked. */
  readonly bytes: number;
  /** Wall time. */
  readonly writtenAtMs: number;
}

/** Throws if the manager refuses, or stops answering. */
export type AskManager = (addr: string, request: ImageRequest, signal: AbortSignal) => Bytes;

export interface ManagerAddress {
  readonly nodeId: string;
  readonly addr: string;
}
