// The format of project files that are too large to send whole each time. The image's first layers are its index, with a
// line of JSON for each entry. The others are packs, which are the contents of files joined together. A new version
// keeps the layers of the last, and adds a pack and an index layer with its changes.

import { isDigest, isRecord, SwarmError, tryParseJson } from "../base/index.ts";
import { sentEntriesMax } from "./project-files.ts";

/** @limit Stacks: size of the file index of one mount */
export const indexBytesMax = 96 * 1024 * 1024;
/** For a mount within the limits of an archive. The leader reads such an index to serve the mount as an archive. */
export const smallIndexBytesMax = 8 * 1024 * 1024;
const lineLengthMax = 64 * 1024;

/** The digests of an image's layers. */
export interface IndexedLayers {
  readonly indexes: readonly string[];
  readonly packs: readonly string[];
}

interface Listed {
  /** Relative to the mounted path. "" is that path itself. */
  readonly name: string;
  readonly mode: number;
  /** For a file that Git does not track: the checkout that sent it. */
  readonly sender?: string | undefined;
}

export interface IndexedFile extends Listed {
  readonly type: "file";
  readonly size: number;
  /** SHA-256, in hexadecimal. */
  readonly hash: string;
  /** The position of its pack among the packs. */
  readonly pack: number;
  readonly offset: number;
  readonly isLfsPointer?: true | undefined;
}

export type IndexEntry =
  | IndexedFile
  | (Listed & { readonly type: "directory" })
  | (Listed & { readonly type: "symlink"; readonly target: string });

/** A line replaces any earlier line with its name. */
export type IndexLine = IndexEntry | { readonly name: string; readonly type: "removed" };

/** Reads an image's config. Undefined: the image has a single archive. */
export function indexedLayersOf(config: unknown): IndexedLayers | undefined {
  if (!isRecord(config) || !isCount(config["indexLayers"])) return undefined;
  const layers = isRecord(config["rootfs"]) ? config["rootfs"]["diff_ids"] : undefined;
  if (!Array.isArray(layers) || !layers.every(isDigest)) throw invalid("its config lists no layers");
  return { indexes: layers.slice(0, config["indexLayers"]), packs: layers.slice(config["indexLayers"]) };
}

/** Resolves with the entries by name, and with the size of the index. It does not validate the names. */
export async function readFileIndex(
  { indexes, packs }: IndexedLayers,
  read: (digest: string) => AsyncIterable<Uint8Array>,
): Promise<{ readonly entries: ReadonlyMap<string, IndexEntry>; readonly bytes: number }> {
  const entries = new Map<string, IndexEntry>();
  const apply = (text: string): void => {
    const line = tryParseJson(text);
    if (!isIndexLine(line, packs.length)) throw invalid("it has a malformed line");
    if (line.type === "removed") entries.delete(line.name);
    else entries.set(line.name, line);
  };
  const decoder = new TextDecoder();
  let bytes = 0;
  let rest = "";
  for (const digest of indexes)
    for await (const chunk of read(digest)) {
      const lines = (rest + decoder.decode(chunk, { stream: true })).split("\n");
      rest = lines.pop() ?? "";
      lines.forEach(apply);
      bytes += chunk.length;
      if (bytes > indexBytesMax || rest.length > lineLengthMax || entries.size > sentEntriesMax)
        throw invalid("it is too large");
    }
  if (rest !== "") throw invalid("it is truncated");
  return { entries, bytes };
}

export interface FileChunk<File> {
  readonly file: File;
  readonly bytes: Uint8Array;
  readonly isFirst: boolean;
  readonly isLast: boolean;
}

/** Yields, for each chunk of a pack, the parts that belong to these files. */
export async function* filesInPack<File extends Pick<IndexedFile, "offset" | "size">>(
  pack: AsyncIterable<Uint8Array>,
  files: readonly File[],
): AsyncGenerator<FileChunk<File>[]> {
  // Sorted backwards, so that the next file of the pack can be popped off the end.
  const waiting = files.toSorted((a, b) => b.offset - a.offset || b.size - a.size);
  if (waiting.some(({ offset, size }, at) => offset + size > (waiting[at - 1]?.offset ?? Number.POSITIVE_INFINITY)))
    throw invalid("two files overlap");
  let position = 0;
  let isFirst = true;
  const split = (chunk: Uint8Array): FileChunk<File>[] => {
    const parts: FileChunk<File>[] = [];
    for (let file = waiting.at(-1); file && file.offset <= position + chunk.length; file = waiting.at(-1)) {
      const end = file.offset + file.size - position;
      const isLast = end <= chunk.length;
      parts.push({ file, bytes: chunk.subarray(Math.max(0, file.offset - position), end), isFirst, isLast });
      isFirst = isLast;
      if (!isLast) break;
      waiting.pop();
    }
    position += chunk.length;
    return parts;
  };
  for await (const chunk of pack) yield split(chunk);
  // A pack of empty files has no chunk.
  yield split(new Uint8Array());
  if (waiting.length > 0) throw invalid("a file lies outside its pack");
}

function isIndexLine(line: unknown, packCount: number): line is IndexLine {
  if (!isRecord(line) || typeof line["name"] !== "string") return false;
  const { type, mode, sender = "", target, size, hash, pack, offset } = line;
  if (type === "removed") return true;
  if (!isCount(mode) || typeof sender !== "string") return false;
  if (type !== "file") return type === "directory" || (type === "symlink" && typeof target === "string");
  return isCount(size) && isCount(offset) && isCount(pack) && pack < packCount && typeof hash === "string";
}

const isCount = (value: unknown): value is number => Number.isSafeInteger(value) && (value as number) >= 0;

const invalid = (reason: string) => new SwarmError("InvalidArgument", `invalid index of project files: ${reason}`);
