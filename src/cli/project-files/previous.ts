// Downloads the files that an earlier deploy has sent.

import { pipeline } from "node:stream";
import { createGunzip, gunzipSync } from "node:zlib";
import { isRecord, readAll, tryParseJson } from "../../base/index.ts";
import { archiveBytesMax, filesInPack, type IndexedFile, indexedLayersOf } from "../../model/index.ts";
import type { CommandContext } from "../command.ts";
import { CliError, DaemonError } from "../errors.ts";
import { retryDuringOutage } from "../progress/wait.ts";
import { type Contents, unpack } from "./archive.ts";
import { isStored } from "./content.ts";
import type { Entries } from "./entries.ts";
import { unpackIndexed } from "./indexed.ts";
import type { Base } from "./layout.ts";

/** Leaves room for the archive's headers. */
const blobBytesMax = 2 * archiveBytesMax;
const chunkSize = 256 * 1024;

export interface SentImage {
  /** Its ID. */
  readonly name: string;
  readonly stack: string;
}

export interface Downloaded extends Contents {
  readonly image: SentImage;
  /** Present for an *indexed* image: only its list of files is downloaded. Their content stays in layers (*packs*). */
  readonly base?: Base;
}

/** Undefined: no manager has the image any more. */
export async function downloadContents(image: SentImage, context: CommandContext): Promise<Downloaded | undefined> {
  const download = async (part: "config" | "layer", digest?: string): Promise<Buffer> => {
    const tooLarge = () => new CliError(`the image ${image.name} is too large`);
    const packed = await readAll(await open(image, { part, digest }, context), blobBytesMax, tooLarge);
    return gunzipSync(packed, { maxOutputLength: blobBytesMax });
  };
  async function* indexLayer(digest: string): AsyncGenerator<Uint8Array> {
    const bytes = await download("layer", digest);
    for (let at = 0; at < bytes.length; at += chunkSize) yield bytes.subarray(at, at + chunkSize);
  }
  const read = async (): Promise<Contents> => {
    // Only the config tells the format. A plain image has a single layer, so asking for that at once saves a round
    // trip. For an indexed image the leader refuses that request, and the error is ignored.
    const config = download("config");
    const archive = download("layer");
    archive.catch(() => undefined);
    const json = tryParseJson(String(await config));
    const layers = indexedLayersOf(json);
    return layers && isRecord(json) ? unpackIndexed(json, layers, indexLayer) : unpack(await config, await archive);
  };
  try {
    return { ...(await retryDuringOutage(read, context.io)), image };
  } catch (error) {
    if (error instanceof DaemonError && error.status === 404) return undefined;
    throw error;
  }
}

/** Downloads the content of the named files that only the managers have, such as another checkout's untracked files. */
export async function withStoredContent(
  entries: Entries,
  names: readonly string[],
  from: Downloaded | undefined,
  context: CommandContext,
): Promise<Entries> {
  const stored = names.flatMap((name) => {
    const content = entries.get(name)?.content;
    return content && isStored(content) ? content : [];
  });
  if (stored.length === 0 || from === undefined) return entries;
  const filled = new Map(entries);
  const chunks: Buffer[] = [];
  for await (const { file, bytes, isLast } of storedChunks(stored, from, context)) {
    chunks.push(Buffer.from(bytes));
    if (isLast) filled.set(file.name, { type: "file", mode: file.mode, content: Buffer.concat(chunks.splice(0)) });
  }
  return filled;
}

/** Streams the content of files of an indexed image, one file after the other. */
export async function* storedChunks(stored: readonly IndexedFile[], from: Downloaded, context: CommandContext) {
  for (const [pack, files] of Map.groupBy(stored, (file) => file.pack)) {
    const packed = await open(from.image, { part: "layer", digest: from.base?.packs[pack] }, context);
    const unpacked = pipeline(packed, createGunzip({ chunkSize }), () => {});
    for await (const parts of filesInPack(unpacked, files)) yield* parts;
  }
}

async function open(image: SentImage, blob: { part: string; digest: string | undefined }, { client }: CommandContext) {
  return (await client.stream("/skep/v1/images/files", { query: { ...image, ...blob, indexed: true } })).body;
}
