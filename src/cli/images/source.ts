// The interface through which a push reads an image, from an engine or from a directory.

import { CliError } from "../errors.ts";

export interface ImageSource {
  /** The digest of its config, or a guess, which `open` corrects. */
  readonly config: string;
  /** The digests of its unpacked layers. */
  readonly layers: readonly string[];
  /** `unwanted`: the layers that nobody will ask for. The caller must close the result. */
  open(unwanted: ReadonlySet<string>): Promise<OpenImage>;
}

export interface OpenImage {
  /** The digest of the config, and then those of the layers. */
  readonly digests: readonly string[];
  /** Undefined: the blob was not wanted. */
  blob(digest: string): Promise<SourceBlob | undefined>;
  close(): Promise<void>;
}

/** A config or a layer, named by the digest of its unpacked bytes. */
export interface SourceBlob {
  /** Its length in the source. */
  readonly length: number;
  /** Absent: the source has it in gzip. */
  readonly unpackedBytes: number | undefined;
  /** `onRead` gets the bytes of the source that were read. */
  gzip(onRead: (bytes: number) => void): AsyncIterable<Uint8Array>;
}

/** The source lacks something that the leader needs. Another build can bring it. */
export class SourceLost extends CliError {}
