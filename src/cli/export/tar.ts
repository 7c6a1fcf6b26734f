// The archive of an export: a tar file with one top directory, whose last entry lists the checksums of its files.
//
// A tar header comes before the content and has its size. The size of a volume's archive is known only at its end, so
// it is stored as numbered *parts*, which `cat` joins.

import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { PassThrough, Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import tar from "tar-stream";
import { drained, messageOf } from "../../base/index.ts";
import { tarBlockBytes } from "../../model/index.ts";
import { CliError } from "../errors.ts";

export type Bytes = AsyncIterable<Uint8Array>;
export type Header = Partial<tar.Header> & Pick<tar.Header, "name">;
export interface Entry {
  /** Its name is relative to the top directory. */
  readonly header: Header;
  /** With a stream, the header has the size. */
  readonly content?: Bytes | Uint8Array | string;
}

const sumsName = "SHA256SUMS";
const partBytes = 16 * 1024 * 1024;
/** A larger size does not fit a plain tar header. */
const plainBytesMax = 8 ** 11 - 1;
/** @limit Stacks: files in an exported archive, where each 16 MiB of data count as one */
const entriesMax = 1_000_000;

/** Adds the directories above each entry. Only the owner may enter the top directory, which protects all files. */
export async function* packEntries(top: string, entries: AsyncIterable<Entry>, mtime: Date): Bytes {
  const pack = tar.pack();
  const output = pack.on("error", () => {}).pipe(new PassThrough());
  const sums: string[] = [];
  const directories = new Set<string>();
  const add = async ({ header, content = "" }: Entry): Promise<void> => {
    const parent = header.name.split("/").slice(0, -1).join("/");
    if (parent !== "" && !directories.has(parent)) await add({ header: { name: parent, type: "directory" } });
    if (header.type === "directory") directories.add(header.name);
    if (sums.length + directories.size > entriesMax) throw new CliError(`the stack has more than ${entriesMax} files`);
    if (output.writableNeedDrain) await drained(output);
    if (output.destroyed) throw new CliError("the archive was closed");
    const bytes = typeof content === "string" ? Buffer.from(content) : content;
    const size = bytes instanceof Uint8Array ? bytes.length : (header.size ?? 0);
    const pax = size > plainBytesMax && { pax: { size: String(size) } };
    const linkname = header.type === "link" && { linkname: `${top}/${header.linkname}` };
    const whole = { mtime, ...header, name: `${top}/${header.name}`, size, ...pax, ...linkname };
    const hash = createHash("sha256");
    async function* hashed(): Bytes {
      for await (const chunk of bytes instanceof Uint8Array ? [bytes] : bytes) {
        hash.update(chunk);
        yield chunk;
      }
    }
    if ((header.type ?? "file") !== "file") return void pack.entry(whole, "").on("error", () => {});
    await pipeline(hashed, pack.entry(whole));
    sums.push(sumLine(header.name, hash.digest("hex")));
  };
  const addAll = async (): Promise<void> => {
    await add({ header: { name: "", type: "directory", mode: 0o700 } });
    for await (const entry of entries) await add(entry);
    await add({ header: { name: sumsName }, content: sums.join("") });
    pack.finalize();
  };
  addAll().catch((error: Error) => output.destroy(error));
  try {
    yield* output;
  } finally {
    pack.destroy();
  }
}

export async function* partsOf(directory: string, archive: Bytes): AsyncGenerator<Entry> {
  let chunks: Uint8Array[] = [];
  let size = 0;
  let count = 0;
  const part = (): Entry => {
    const header = { name: `${directory}/${String(++count).padStart(7, "0")}`, size, mode: 0o600 };
    const content = Readable.from(chunks);
    [chunks, size] = [[], 0];
    return { header, content };
  };
  for await (const chunk of archive) {
    chunks.push(chunk);
    size += chunk.length;
    if (size >= partBytes) yield part();
  }
  if (size > 0) yield part();
}

/** Each entry must be read before the next. `offset` is where its content begins. */
export async function* entriesOf(
  archive: Bytes,
): AsyncGenerator<{ header: tar.Header; offset: number; content: Bytes }> {
  const extract = tar.extract();
  pipeline(archive, extract).catch(() => undefined);
  for await (const entry of extract)
    yield { header: entry.header, offset: entry.offset + tarBlockBytes, content: entry as Bytes };
}

/** An archive on the disk whose files all match their checksums. */
export class VerifiedArchive {
  readonly #path: string;
  /** In the archive's order, by the name below the top directory. */
  readonly entries = new Map<string, tar.Header & { readonly offset: number }>();

  private constructor(path: string) {
    this.#path = path;
  }

  static async open(path: string): Promise<VerifiedArchive> {
    const archive = new VerifiedArchive(path);
    await archive.#verify().catch((error: unknown) => {
      if (error instanceof Error && "syscall" in error) throw error;
      const hint = "It must be an uncompressed archive of 'skep stack export'";
      throw new CliError(`${path} is truncated or damaged: ${messageOf(error).replace(/\..*/, "")}. ${hint}`);
    });
    return archive;
  }

  async *read(...names: readonly string[]): Bytes {
    for (const name of names) {
      const { offset: start = 0, size = 0 } = this.entries.get(name) ?? {};
      if (size > 0) yield* createReadStream(this.#path, { start, end: start + size - 1, highWaterMark: 1024 * 1024 });
    }
  }

  async #verify(): Promise<void> {
    const sums = createHash("sha256");
    let stored: string | undefined;
    let top: string | undefined;
    const file = createReadStream(this.#path, { highWaterMark: 1024 * 1024 });
    for await (const { header, offset, content } of entriesOf(file)) {
      const [first, ...parts] = header.name.replace(/\/$/, "").split("/");
      const name = parts.join("/");
      top ??= first;
      const isOdd = first !== top || parts.some((part) => ["", ".", ".."].includes(part)) || this.entries.has(name);
      if (isOdd || stored !== undefined || this.entries.size > entriesMax + 1)
        throw new Error("it has an unexpected entry");
      const hash = createHash("sha256");
      for await (const chunk of content) hash.update(chunk);
      if (name === sumsName) stored = hash.digest("hex");
      else if (header.type === "file") sums.update(sumLine(name, hash.digest("hex")));
      this.entries.set(name, { ...header, offset });
    }
    if (stored === undefined) throw new Error("its checksums are missing");
    if (stored !== sums.digest("hex")) throw new Error("a checksum is wrong");
  }
}

/** As `sha256sum` prints it. */
function sumLine(name: string, sum: string): string {
  const escaped = name.replaceAll("\\", "\\\\").replaceAll("\n", "\\n").replaceAll("\r", "\\r");
  return `${escaped === name ? "" : "\\"}${sum}  ${escaped}\n`;
}
