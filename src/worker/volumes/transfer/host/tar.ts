// Writes and reads the archive of a volume. It is a POSIX tar file with two marks that every tar ignores. The first
// header has a comment with the volume's facts, and a block after the end has the SHA-256 of all bytes before it.
//
// The comment is `skep-volume-1:HEX`, which is JSON with the volume's name, its labels, the user id mapping and the
// replicas' hostnames. An attachment follows that header. The last block is `skep-sha256:HEX`, and a failed backup
// lacks it.

import { createHash } from "node:crypto";
import { SwarmError } from "../../../../base/index.ts";
import { Quiesce } from "../../../../gen/skep/v1/transfer.ts";
import {
  AttachmentReader,
  archiveComment,
  archiveCommentStart,
  attachmentHeadersOf,
  paxCommentOf,
} from "../../../../model/index.ts";
import type { ArchiveFacts, Bytes, Step, StepResult } from "../files.ts";
import { type Exit, exitError, runOnPipe } from "./programs.ts";

const blockBytes = 512;
/** As much as one read of tar's output yields. */
const chunkBytes = 64 * 1024;
/** The comment is one argument of tar, and Linux allows 128 KiB for that. */
const headBytesMax = 128 * 1024;
const trailerStart = "skep-sha256:";
export const preserveFlags = ["--numeric-owner", "--acls", "--xattrs", "--xattrs-include=*"];
/** tar ends with this code if a file changed while it was read. */
export const changedCode = 1;

/** Writes the archive. An archive that failed gets no checksum, so no restore takes it. */
export async function pack(
  volume: string,
  { attachment, ...facts }: ArchiveFacts,
  { order, signal, pipe }: Step,
): Promise<void> {
  const comment = archiveCommentStart + Buffer.from(JSON.stringify({ volume: order.volume, ...facts })).toString("hex");
  const format = ["--format=posix", "--sparse", `--pax-option=delete=atime,delete=ctime,comment=${comment}`];
  // A file may change while it is read only in a live volume whose writers are neither stopped nor paused.
  const mayChange = !order.isFinal && !order.isSnapshot && order.quiesce === Quiesce.NONE;
  const isWhole = ({ code }: Exit): boolean => code === 0 || (code === changedCode && mayChange);
  async function* withChecksum(archive: Bytes, exit: Promise<Exit>): Bytes {
    const hash = createHash("sha256");
    if (attachment) {
      // The facts must come first, so tar's own header repeats them.
      const headers = Buffer.concat([paxCommentOf(comment), attachmentHeadersOf(attachment)]);
      hash.update(headers);
      for (let at = 0; at < headers.length; at += chunkBytes) yield headers.subarray(at, at + chunkBytes);
    }
    for await (const bytes of archive) {
      hash.update(bytes);
      yield bytes;
    }
    if (isWhole(await exit)) yield trailerOf(hash.digest("hex"));
  }
  const exit = await runOnPipe(
    ["tar", "-c", "-f", "-", ...format, ...preserveFlags, "--warning=no-file-ignored", "."],
    { directories: { volume }, signal },
    (archive, ended) => pipe(withChecksum(archive, ended)),
  );
  if (!isWhole(exit)) throw exitError("tar", exit);
}

/** tar refuses `..` in a path, and makes a link that points outside only after the last file. */
export async function unpack(copy: string, { signal, pipe }: Step): Promise<StepResult & Partial<ArchiveFacts>> {
  const check = new ArchiveCheck();
  async function* verifyChecksum(archive: Bytes): Bytes {
    for await (const bytes of archive) {
      check.add(bytes);
      yield bytes;
    }
    // tar would accept an archive that is cut off between two files. This invalid block makes it fail in that case.
    // After a proper end marker, tar never reads the block.
    yield Buffer.alloc(blockBytes, "x");
  }
  const keeps = [...preserveFlags, "--same-owner", "--same-permissions", "--delay-directory-restore"];
  const exit = await runOnPipe(
    ["tar", "-x", "-f", "-", ...keeps, "--warning=no-timestamp", "--warning=no-unknown-keyword"],
    { directories: { copy }, signal },
    (output) => verifyChecksum(pipe(output)),
  );
  if (exit.code !== 0) throw check.compressed() ?? corruptArchiveError(exitError("tar", exit).message);
  const facts = check.end();
  return { ...facts, isVerified: facts !== undefined, incomplete: exit.message };
}

/** Follows an archive's bytes, and keeps only its start and its last two blocks. */
export class ArchiveCheck {
  readonly #hash = createHash("sha256");
  readonly #attachment = new AttachmentReader();
  #head: Buffer = Buffer.alloc(0);
  /** Not hashed yet. */
  #tail: Buffer = Buffer.alloc(0);

  add(bytes: Uint8Array): void {
    this.#attachment.add(bytes);
    const room = headBytesMax - this.#head.length;
    if (room > 0) this.#head = Buffer.concat([this.#head, bytes.subarray(0, room)]);
    const rest = Buffer.concat([this.#tail, bytes]);
    this.#tail = rest.subarray(Math.max(0, rest.length - 2 * blockBytes));
    this.#hash.update(rest.subarray(0, rest.length - this.#tail.length));
  }

  /** Undefined: another program made the archive. Throws unless the archive is complete. */
  end(): ArchiveFacts | undefined {
    const tail = this.#tail;
    if (tail.length < 2 * blockBytes) throw corruptArchiveError("it is too short");
    const comment = archiveComment(this.#head);
    const trailer = tail.subarray(blockBytes);
    if (!trailer.toString("latin1").startsWith(trailerStart)) {
      if (comment === undefined && tail.every((byte) => byte === 0)) return undefined;
      throw corruptArchiveError("its end is missing");
    }
    const sum = this.#hash.update(tail.subarray(0, blockBytes)).digest("hex");
    if (!trailer.equals(trailerOf(sum))) throw corruptArchiveError("its checksum is wrong");
    return { ...parseArchiveFacts(comment ?? ""), attachment: this.#attachment.text };
  }

  compressed(): SwarmError | undefined {
    const start = this.#head.toString("hex", 0, 4);
    const program = Object.entries(magics).find(([, magic]) => start.startsWith(magic))?.[0];
    const text = `the archive is compressed: unpack it with "${program} -dc FILE", and restore from standard input`;
    return program === undefined ? undefined : new SwarmError("InvalidArgument", text);
  }
}

const magics = { gzip: "1f8b", bzip2: "425a68", xz: "fd377a58", zstd: "28b52ffd" } as const;

function parseArchiveFacts(comment: string): ArchiveFacts {
  try {
    const { labels, idMapping, replicaHostnames } = JSON.parse(Buffer.from(comment, "hex").toString()) as ArchiveFacts;
    if ([idMapping, replicaHostnames ?? "", ...Object.values(labels)].every((text) => typeof text === "string"))
      return { labels, idMapping, ...(replicaHostnames && { replicaHostnames }) };
  } catch {
    // Refused below.
  }
  throw corruptArchiveError("its first header is unreadable");
}

function trailerOf(sum: string): Buffer {
  const block = Buffer.alloc(blockBytes);
  block.write(`${trailerStart}${sum}\n`);
  return block;
}

function corruptArchiveError(reason: string): SwarmError {
  return new SwarmError("InvalidArgument", `the archive is truncated or damaged: ${reason}`);
}
