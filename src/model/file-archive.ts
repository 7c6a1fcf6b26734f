// Writes the tar archive of project files. Its bytes decide the image's digest, so a change here would replace tasks.

import { sentRootName } from "./project-files.js";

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
const nameLengthMax = 100;
const prefixLengthMax = 155;

/** The bytes before an entry's content. Names that do not fit a ustar header go into a pax header before it. */
export function tarHeaderOf({ name, type, mode, size = 0, target = "" }: ArchiveEntry): Buffer {
  const path = name === "" ? sentRootName : `${sentRootName}/${name}`;
  const fields = { flag: typeFlags[type], mode: mode || (type === "directory" ? 0o755 : 0o644), size, target };
  const cut = path.length > nameLengthMax ? path.indexOf("/", path.length - nameLengthMax - 1) : -1;
  const fits = path.length - cut - 1 <= nameLengthMax && cut <= prefixLengthMax;
  if (fits && Buffer.byteLength(path) === path.length && Buffer.byteLength(target) <= nameLengthMax)
    return ustarBlock(path.slice(0, Math.max(0, cut)), path.slice(cut + 1), fields);
  const records = Buffer.from(paxRecord("path", path) + (target && paxRecord("linkpath", target)));
  const replaced = { ...fields, target: target && "PaxHeader" };
  return Buffer.concat([
    ustarBlock("", "PaxHeader", { ...replaced, flag: "x", size: records.length }),
    records,
    tarPaddingOf(records.length),
    ustarBlock("", "PaxHeader", replaced),
  ]);
}

/** The bytes after a content of this size. */
export const tarPaddingOf = (size: number): Buffer => Buffer.allocUnsafe(-size & (tarBlockBytes - 1)).fill(0);

export const tarEnd = (): Buffer => Buffer.alloc(2 * tarBlockBytes);

/** Owners, times and device numbers are zero. */
function ustarBlock(
  prefix: string,
  name: string,
  fields: { flag: string; mode: number; size: number; target: string },
) {
  const { flag, mode, size, target } = fields;
  const block = Buffer.allocUnsafe(tarBlockBytes).fill(0);
  let checksum = 0;
  const put = (start: number, text: string): void => {
    const end = start + block.write(text, start);
    for (let at = start; at < end; at++) checksum += block[at] ?? 0;
  };
  put(0, name);
  // The checksum counts its own field as spaces.
  put(100, `${octal(mode & 0o7777, 6)}\x00000000 \x00000000 \0${octal(size, 11)}00000000000         ${flag}${target}`);
  put(257, "ustar\x0000");
  put(329, `000000 \x00000000 \0${prefix}`);
  put(148, `${octal(checksum, 6)}\0`);
  return block;
}

const octal = (value: number, digits: number): string => `${value.toString(8).padStart(digits, "0")} `;

/** A record begins with its length, which includes those digits. */
function paxRecord(key: string, value: string): string {
  const rest = ` ${key}=${value}\n`;
  const length = Buffer.byteLength(rest);
  return `${length + String(length + String(length).length).length}${rest}`;
}
