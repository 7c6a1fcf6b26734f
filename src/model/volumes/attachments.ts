// An attachment is a text that a backup stores beside the files, because it is too long for a label. In a tar archive,
// it is a series of comments in global pax headers before the first file, which every tar ignores. Pure.

import { paxCommentOf, tarBlockBytes } from "../file-archive.ts";

/**
 * A node and the leader exchange it in one message.
 * @limit Stacks: compressed names of the deleted project files that a move or a backup records individually; about 400,000 names
 */
export const attachmentBytesMax = 3 * 1024 * 1024;
/** libarchive and Go refuse a header above 1 MiB. */
const chunkBytes = 512 * 1024;
/** Leaves space for the headers, and for the comment with the volume's facts. */
const startBytesMax = attachmentBytesMax + 256 * 1024;
const commentStart = "skep-attachment-1:";

/** `text`: one line of ASCII. */
export function attachmentHeadersOf(text: string): Buffer {
  const headers: Buffer[] = [];
  for (let at = 0; at < text.length; at += chunkBytes)
    headers.push(paxCommentOf(commentStart + text.slice(at, at + chunkBytes)));
  return Buffer.concat(headers);
}

/** Keeps the start of an archive that passes by, to find its attachment. */
export class AttachmentReader {
  readonly #chunks: Buffer[] = [];
  #length = 0;

  add(bytes: Uint8Array): void {
    if (this.#length >= startBytesMax) return;
    this.#chunks.push(Buffer.from(bytes.subarray(0, startBytesMax - this.#length)));
    this.#length += bytes.length;
  }

  /** Undefined: the archive has no attachment, or one that is too long. */
  get text(): string | undefined {
    const start = Buffer.concat(this.#chunks);
    let text = "";
    // In a tar header, byte 156 is the type (`g`: a global pax header), and bytes 124 to 135 are the size in octal.
    for (let at = 0; start.toString("latin1", at + 156, at + 157) === "g";) {
      const size = Number.parseInt(start.toString("latin1", at + 124, at + 136), 8);
      const end = at + tarBlockBytes + size;
      if (!(size >= 0 && end < start.length)) return undefined;
      const record = start.toString("latin1", at + tarBlockBytes, end);
      text += new RegExp(`^\\d+ comment=${commentStart}(.*)\n$`).exec(record)?.[1] ?? "";
      at = Math.ceil(end / tarBlockBytes) * tarBlockBytes;
    }
    return text === "" || text.length > attachmentBytesMax ? undefined : text;
  }
}
