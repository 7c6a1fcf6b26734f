// Packs the files of one path as an image. Equal names, contents and modes give equal bytes on every machine.

import { createHash } from "node:crypto";
import { readFileSync, readlinkSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import tar from "tar-stream";
import { sentPlatform, sentRootName } from "../../model/index.js";
import type { ImageSource, SourceBlob } from "../images/source.js";
import type { Entry } from "./entries.js";

export interface Archive extends ImageSource {
  /** Stands for the content. Viewers read tags, so it is no digest of a blob. */
  readonly tag: string;
}

/** The daemon takes a blob in pieces. */
const pieceBytes = 1024 * 1024;

export async function pack(root: string, entries: readonly Entry[]): Promise<Archive> {
  const layer = await tarOf(root, entries);
  const layers = [digestOf(layer)];
  const platform = sentPlatform(entries[0]?.stats.isDirectory() === true);
  const json = Buffer.from(JSON.stringify({ ...platform, rootfs: { type: "layers", diff_ids: layers } }));
  const config = digestOf(json);
  const opened = {
    digests: [config, ...layers],
    blob: (digest: string) => Promise.resolve(blobOf(digest === config ? json : layer)),
    close: () => Promise.resolve(),
  };
  const tag = digestOf(Buffer.from(`skep files\n${config}`)).slice(-16);
  return { config, layers, tag, open: () => Promise.resolve(opened) };
}

async function tarOf(root: string, entries: readonly Entry[]): Promise<Buffer> {
  const archive = tar.pack();
  for (const { name, stats } of entries) {
    const path = join(root, name);
    const header = { name: join(sentRootName, name), mode: stats.mode & 0o777, mtime: new Date(0), uid: 0, gid: 0 };
    if (stats.isDirectory()) archive.entry({ ...header, type: "directory" });
    else if (stats.isFile()) archive.entry({ ...header, type: "file" }, readFileSync(path));
    else archive.entry({ ...header, type: "symlink", mode: 0o777, linkname: readlinkSync(path) });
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
      const packed = gzipSync(bytes);
      for (let at = 0; at < packed.length; at += pieceBytes) {
        yield packed.subarray(at, at + pieceBytes);
        onRead(bytes.length * Math.min(1, (at + pieceBytes) / packed.length));
      }
    },
  };
}

const digestOf = (bytes: Buffer): string => `sha256:${createHash("sha256").update(bytes).digest("hex")}`;
