// Writes and reads the tar archive of project files. Its bytes decide the image's digest, so they must never change.
// A library with a stream for each entry would take longer than the disk does for small files.

import { asBuffer } from "../base/index.ts";
import type { FileChunk } from "./file-index.ts";
import { sentRootName } from "./project-files.ts";

export interface ArchiveEntry {
  /** Relative to the mounted path. "" is that path itself. */
  readonly name: string;
  readonly type: "file" | "directory" | "symlink";
  readonly mode: number;
  readonly size?: number;
  readonly target?: string;
}

export const tarBlockBytes = 512;
const typeFlags = { file: "0", symlink: "2", directory: "5" } as const;
const typesByFlag: Readonly<Record<string, TarHeader["type"]>> = { 0: "file", 2: "symlink", 5: "directory", x: "pax" };
const nameLengthMax = 100;
const prefixLengthMax = 155;
const paxBytesMax = 64 * 1024;

/** The bytes before an entry's content. Names that do not fit a ustar header go into a pax header before it. */
export function tarHeaderOf({ name, type, mode, size = 0, target = "" }: ArchiveEntry): Buffer {
  const path = name === "" ? sentRootName : `${sentRootName}/${name}`;
  const fields = { flag: typeFlags[type], mode: mode || (type === "directory" ? 0o755 : 0o644), size, target };
  // ustar splits a long path at a slash, into a prefix of up to 155 characters and a name of up to 100.
  const cut = path.length > nameLengthMax ? path.indexOf("/", path.length - nameLengthMax - 1) : -1;
  const fits = path.length - cut - 1 <= nameLengthMax && cut <= prefixLengthMax;
  if (fits && Buffer.byteLength(path) === path.length && Buffer.byteLength(target) <= nameLengthMax)
    return ustarBlock(path.slice(0, Math.max(0, cut)), path.slice(cut + 1), fields);
  const records = Buffer.from(paxRecord("path", path) + (target && paxRecord("linkpath", target)));
  return withPaxHeader(records, { ...fields, target: target && "PaxHeader" });
}

/**
 * The whole entry of a file that is one hole, in GNU tar's sparse format 0.1. Each character of `name` is one byte, so
 * it need not be UTF-8.
 */
export function tarHoleOf(name: string, length: number): Buffer {
  const sparse = { size: length, numblocks: 1, map: `${length},0`, name };
  const text = Object.entries(sparse).map(([key, value]) => paxRecord(`GNU.sparse.${key}`, String(value), "latin1"));
  return withPaxHeader(Buffer.from(text.join(""), "latin1"), {
    flag: typeFlags.file,
    mode: 0o600,
    size: 0,
    target: "",
  });
}

/** A global pax header that has only a comment. */
export function paxCommentOf(comment: string): Buffer {
  const record = Buffer.from(paxRecord("comment", comment));
  const header = ustarBlock("", "pax_global_header", { flag: "g", mode: 0o644, size: record.length, target: "" });
  return Buffer.concat([header, record, tarPaddingOf(record.length)]);
}

/** The bytes after a content of this size. */
export const tarPaddingOf = (size: number): Buffer => Buffer.allocUnsafe(-size & (tarBlockBytes - 1)).fill(0);

export const tarEnd = (): Buffer => Buffer.alloc(2 * tarBlockBytes);

export interface TarHeader {
  /** As the archive has it, so it may point anywhere. */
  readonly name: string;
  readonly type: ArchiveEntry["type"] | "pax" | "other";
  readonly mode: number;
  readonly size: number;
  readonly target: string;
}

/** Yields the parts of the entries in each chunk of an archive. Every entry has at least one part. */
export async function* entriesInArchive(archive: AsyncIterable<Uint8Array>): AsyncGenerator<FileChunk<TarHeader>[]> {
  const reader = new TarReader();
  for await (const chunk of archive) yield reader.read(chunk);
  if (!reader.isBetweenEntries) throw new Error("the archive is truncated");
}

class TarReader {
  #rest: Buffer = Buffer.alloc(0);
  #open: { readonly file: TarHeader; done: number } | undefined;
  #pax: Partial<TarHeader> | undefined;

  get isBetweenEntries(): boolean {
    return !this.#open && !this.#pax && this.#rest.length === 0;
  }

  read(chunk: Uint8Array): FileChunk<TarHeader>[] {
    this.#rest = this.#rest.length === 0 ? asBuffer(chunk) : Buffer.concat([this.#rest, chunk]);
    const parts: FileChunk<TarHeader>[] = [];
    while (this.#open ? this.#readContent(this.#open, parts) : this.#readHeader());
    return parts;
  }

  /** False: it needs more bytes. */
  #readHeader(): boolean {
    if (this.#rest.length < tarBlockBytes) return false;
    const header = parseUstar(this.#take(tarBlockBytes));
    if (header?.type === "pax" && header.size > paxBytesMax) throw invalidHeader();
    this.#open = header && { file: { ...header, ...this.#pax }, done: 0 };
    this.#pax = undefined;
    return true;
  }

  /** Takes whole blocks. False: it needs more bytes. */
  #readContent(open: { readonly file: TarHeader; done: number }, parts: FileChunk<TarHeader>[]): boolean {
    const { file, done } = open;
    const available = this.#rest.length - (this.#rest.length % tarBlockBytes);
    const isLast = file.size - done <= available;
    if (!isLast && (available === 0 || file.type === "pax")) return false;
    const bytes = this.#take(Math.min(file.size - done, available));
    if (file.type === "pax") this.#pax = parsePax(bytes);
    else parts.push({ file, bytes, isFirst: done === 0, isLast });
    open.done += bytes.length;
    if (isLast) this.#open = undefined;
    return true;
  }

  /** Also drops the padding. */
  #take(length: number): Buffer {
    const bytes = this.#rest.subarray(0, length);
    this.#rest = this.#rest.subarray(Math.ceil(length / tarBlockBytes) * tarBlockBytes);
    return bytes;
  }
}

/** Undefined: a block of zeros, as at the end. */
function parseUstar(block: Buffer): TarHeader | undefined {
  let checksum = 0;
  for (let at = 0; at < tarBlockBytes; at++) checksum += at >= 148 && at < 156 ? 0x20 : (block[at] ?? 0);
  if (checksum === 8 * 0x20) return undefined;
  const text = (start: number, length: number): string => {
    let end = start;
    while (end < start + length && block[end] !== 0) end++;
    return block.toString("utf8", start, end);
  };
  const number = (start: number, length: number): number => Number.parseInt(text(start, length), 8);
  const mode = number(100, 8);
  const size = number(124, 12);
  const prefix = text(345, prefixLengthMax);
  if (checksum !== number(148, 8) || !(mode >= 0 && size >= 0)) throw invalidHeader();
  const name = (prefix && `${prefix}/`) + text(0, nameLengthMax);
  return { name, type: typesByFlag[text(156, 1)] ?? "other", mode, size, target: text(157, nameLengthMax) };
}

function parsePax(records: Buffer): Partial<TarHeader> {
  const fields: { name?: string; target?: string } = {};
  for (let at = 0; at < records.length;) {
    const end = at + Number.parseInt(records.toString("latin1", at, at + 8), 10);
    const [, key, value] = /^\d+ ([^=]+)=(.*)\n$/s.exec(end > at ? records.toString("utf8", at, end) : "") ?? [];
    if (value === undefined) throw invalidHeader();
    if (key === "path") fields.name = value;
    if (key === "linkpath") fields.target = value;
    at = end;
  }
  return fields;
}

const invalidHeader = () => new Error("the archive has an invalid header");

interface UstarFields {
  readonly flag: string;
  readonly mode: number;
  readonly size: number;
  readonly target: string;
}

/** The header of an entry whose name is among its pax records. */
function withPaxHeader(records: Buffer, fields: UstarFields): Buffer {
  return Buffer.concat([
    ustarBlock("", "PaxHeader", { ...fields, flag: "x", size: records.length }),
    records,
    tarPaddingOf(records.length),
    ustarBlock("", "PaxHeader", fields),
  ]);
}

/** Owners, times and device numbers are zero. */
function ustarBlock(prefix: string, name: string, fields: UstarFields) {
  const { flag, mode, size, target } = fields;
  const block = Buffer.allocUnsafe(tarBlockBytes).fill(0);
  let checksum = 0;
  const put = (start: number, text: string): void => {
    const end = start + block.write(text, start);
    for (let at = start; at < end; at++) checksum += block[at] ?? 0;
  };
  put(0, name);
  // At 100: mode, uid, gid, size, mtime, checksum (spaces while it is being computed), type and link target. At 257:
  // the magic and version. At 329: the device numbers and the path's prefix.
  put(100, `${octal(mode & 0o7777, 6)}\x00000000 \x00000000 \0${octal(size, 11)}00000000000         ${flag}${target}`);
  put(257, "ustar\x0000");
  put(329, `000000 \x00000000 \0${prefix}`);
  put(148, `${octal(checksum, 6)}\0`);
  return block;
}

const octal = (value: number, digits: number): string => `${value.toString(8).padStart(digits, "0")} `;

/** A record begins with its length, which includes those digits. */
function paxRecord(key: string, value: string, encoding: BufferEncoding = "utf8"): string {
  const rest = ` ${key}=${value}\n`;
  const length = Buffer.byteLength(rest, encoding);
  return `${length + String(length + String(length).length).length}${rest}`;
}
