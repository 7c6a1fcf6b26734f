// Packs the files of one path as a single archive. Equal names, contents and modes give equal bytes on every machine.

import { createHash } from "node:crypto";
import { once } from "node:events";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import tar from "tar-stream";
import { isRecord, tryParseJson } from "../../base/index.js";
import { sentPlatform, sentRootName } from "../../model/index.js";
import type { ImageSource, SourceBlob } from "../images/source.js";
import { bytesOf } from "./content.js";
import type { Entries, Entry } from "./entries.js";
import type { Senders } from "./untracked.js";

export interface Contents {
  readonly entries: Entries;
  /** Undefined: it is not known which files are untracked. */
  readonly senders: Senders | undefined;
  /** Whether the sender has looked for write permissions that were set although its umask gives them anyway. */
  readonly hasSetModes?: boolean;
}

export interface Archive extends ImageSource {
  /** Identifies the files, whoever has sent them. Viewers can read tags, so it is not the digest of a blob. */
  readonly tag: string;
}

/** The daemon takes a blob in pieces. */
const pieceBytes = 1024 * 1024;

export async function pack({ entries, senders, hasSetModes }: Contents): Promise<Archive> {
  const layer = await tarOf(entries);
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
    blob: (digest: string) => Promise.resolve(blobOf(digest === config ? json : layer)),
    close: () => Promise.resolve(),
  };
  const tag = digestOf(`skep files\n${digestOf(JSON.stringify(image))}`).slice(-16);
  return { config, layers, tag, open: () => Promise.resolve(opened) };
}

/** The reverse of `pack`. It writes nothing to the disk. */
export async function unpack(config: Buffer, layer: Buffer): Promise<Contents> {
  const entries = new Map<string, Entry>();
  const extract = tar.extract().on("entry", ({ name, type, mode = 0, linkname }, stream, next) => {
    const chunks: Buffer[] = [Buffer.from(linkname ?? "")];
    stream
      .on("data", (chunk: Buffer) => chunks.push(chunk))
      .on("end", () => {
        if (type === "file" || type === "directory" || type === "symlink")
          entries.set(name.slice(sentRootName.length + 1).replace(/\/$/, ""), {
            type,
            mode,
            content: Buffer.concat(chunks),
          });
        next();
      });
  });
  const finished = once(extract, "finish");
  extract.end(layer);
  await finished;
  const json = tryParseJson(config.toString());
  const untracked = isRecord(json) && isRecord(json["untracked"]) ? Object.entries(json["untracked"]) : undefined;
  const senders = untracked && new Map(untracked.map(([name, sender]) => [name, String(sender)]));
  return { entries, senders, ...(isRecord(json) && json["hasSetModes"] === true && { hasSetModes: true }) };
}

async function tarOf(entries: Entries): Promise<Buffer> {
  const archive = tar.pack();
  // A directory's entries come straight after it.
  const sorted = [...entries].map(([name, entry]) => ({ ...entry, name, key: name.replaceAll("/", "\0") }));
  for (const { name, type, mode, content } of sorted.sort((a, b) => (a.key < b.key ? -1 : 1))) {
    const header = { name: join(sentRootName, name), type, mode, mtime: new Date(0), uid: 0, gid: 0 };
    if (type === "file") archive.entry(header, bytesOf(content));
    else archive.entry({ ...header, linkname: bytesOf(content).toString() });
  }
  archive.finalize();
  const chunks: Buffer[] = [];
  for await (const chunk of archive) chunks.push(chunk as Buffer);
  return Buffer.concat(chunks);
}

function blobOf(bytes: Buffer): SourceBlob {
  return {
    length: bytes.length,
    unpackedBytes: bytes.length,
    async *gzip(onRead) {
      const packed = gzipSync(bytes, { level: 1 });
      for (let at = 0; at < packed.length; at += pieceBytes) {
        yield packed.subarray(at, at + pieceBytes);
        onRead(bytes.length * Math.min(1, (at + pieceBytes) / packed.length));
      }
    },
  };
}

const digestOf = (bytes: Buffer | string): string => `sha256:${createHash("sha256").update(bytes).digest("hex")}`;
