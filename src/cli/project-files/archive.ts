// Packs the files of one path as a single archive. Equal names, contents and modes give equal bytes on every machine.

import { createHash } from "node:crypto";
import { promisify } from "node:util";
import { gzip, gzipSync } from "node:zlib";
import { asBuffer, isRecord, singleChunk, tryParseJson } from "../../base/index.ts";
import { entriesInArchive, sentPlatform, sentRootName, tarEnd, tarHeaderOf, tarPaddingOf } from "../../model/index.ts";
import type { ImageSource, SourceBlob } from "../images/source.ts";
import { bytesOf } from "./content.ts";
import type { Entries, Entry } from "./entries.ts";
import type { Senders } from "./untracked.ts";

export interface Contents {
  readonly entries: Entries;
  /** For each file that Git does not track, the checkout or CI job that has sent it. Undefined: that is not known. */
  readonly senders: Senders | undefined;
  /** Whether the sender has told write permissions that a user has set with `chmod` from those of a lax umask. */
  readonly hasSetModes?: boolean;
}

export interface Archive extends ImageSource {
  /** Identifies the files, whoever has sent them. Viewers can read tags, so it is not the digest of a blob. */
  readonly tag: string;
}

/** The daemon takes a blob in pieces. */
const pieceBytes = 1024 * 1024;

/** `compressesAhead`: another core compresses the layer, while this one reads the next path. */
export function pack({ entries, senders, hasSetModes }: Contents, { compressesAhead = false } = {}): Archive {
  const layer = tarOf(entries);
  // With room for all of its output, zlib needs no turn of the event loop.
  const packed = compressesAhead ? promisify(gzip)(layer, { level: 1, chunkSize: layer.length }) : undefined;
  const layers = [digestOf(layer)];
  const image = {
    ...sentPlatform(entries.get("")?.type === "directory"),
    rootfs: { type: "layers", diff_ids: layers },
  };
  const record = { untracked: senders && Object.fromEntries(senders), ...(hasSetModes && { hasSetModes }) };
  const json = Buffer.from(JSON.stringify({ ...image, ...record }));
  const config = digestOf(json);
  const opened = {
    digests: [config, ...layers],
    blob: (digest: string) => Promise.resolve(digest === config ? blobOf(json) : blobOf(layer, packed)),
    close: () => Promise.resolve(),
  };
  const tag = digestOf(`skep files\n${digestOf(JSON.stringify(image))}`).slice(-16);
  return { config, layers, tag, open: () => Promise.resolve(opened) };
}

/** The reverse of `pack`. It writes nothing to the disk. */
export async function unpack(config: Buffer, layer: Buffer): Promise<Contents> {
  const entries = new Map<string, Entry>();
  for await (const parts of entriesInArchive(singleChunk(layer)))
    for (const { file, bytes } of parts) {
      const { name, type, mode, target } = file;
      const content = type === "file" ? asBuffer(bytes) : Buffer.from(target);
      if (type === "file" || type === "directory" || type === "symlink")
        entries.set(name.slice(sentRootName.length + 1).replace(/\/$/, ""), { type, mode, content });
    }
  const json = tryParseJson(config.toString());
  const untracked = isRecord(json) && isRecord(json["untracked"]) ? Object.entries(json["untracked"]) : undefined;
  const senders = untracked && new Map(untracked.map(([name, sender]) => [name, String(sender)]));
  return { entries, senders, ...(isRecord(json) && json["hasSetModes"] === true && { hasSetModes: true }) };
}

function tarOf(entries: Entries): Buffer {
  // Sorting with the slash as the lowest character puts a directory's entries straight after it.
  const sorted = [...entries].map(([name, entry]) => ({ entry, name, key: name.replaceAll("/", "\0") }));
  const chunks: Buffer[] = [];
  for (const { name, entry } of sorted.sort((a, b) => (a.key < b.key ? -1 : 1))) {
    const { type, mode } = entry;
    const bytes = bytesOf(entry.content);
    if (type !== "file") chunks.push(tarHeaderOf({ name, type, mode, target: bytes.toString() }));
    else chunks.push(tarHeaderOf({ name, type, mode, size: bytes.length }), bytes, tarPaddingOf(bytes.length));
  }
  return Buffer.concat([...chunks, tarEnd()]);
}

function blobOf(bytes: Buffer, packedAhead?: Promise<Buffer>): SourceBlob {
  return {
    length: bytes.length,
    unpackedBytes: bytes.length,
    async *gzip(onRead) {
      const packed = (await packedAhead) ?? gzipSync(bytes, { level: 1 });
      for (let at = 0; at < packed.length; at += pieceBytes) {
        yield packed.subarray(at, at + pieceBytes);
        onRead(bytes.length * Math.min(1, (at + pieceBytes) / packed.length));
      }
    },
  };
}

const digestOf = (bytes: Buffer | string): string => `sha256:${createHash("sha256").update(bytes).digest("hex")}`;
