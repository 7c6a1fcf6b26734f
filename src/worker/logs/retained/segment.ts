// One file of retained lines: its name, which is the only index, and its content.
//
// The content is a series of blocks. Each has a magic number, its length, and a gzipped `LogBatch`. A reader that meets
// a damaged block continues at the next magic number.

import { gunzipSync, gzipSync } from "node:zlib";
import { asBuffer } from "../../../base/index.ts";
import { LogBatch, type LogLine } from "../../../gen/skep/v1/logs.ts";

/** Why lines are missing. Each completes "… are missing, because". */
export const losses = {
  age: "they are older than --log-retention",
  space: "they were deleted to free disk space",
  queued: "their container was removed while the copy of its log was pending",
  uncopied: "they could not be copied before their container was removed",
  length: "their container's log was too long to copy",
  rotated: "their container's log is full, and the engine has probably rotated them away",
  unsaved: "the host stopped while they were only in memory",
  unwritten: "the disk was not writable",
  rate: "the request rate was too high",
  corrupt: "their file is corrupt",
} as const;
export type Loss = keyof typeof losses;

/** The source of a service's requests. */
export const requestsSource = "requests";

export interface Origin {
  readonly serviceId: string;
  /** The ID of a container, or `requestsSource`. */
  readonly source: string;
  /** Empty for requests. */
  readonly taskId: string;
  readonly slot: number;
}

export interface Segment extends Origin {
  /** Rises with each file, so the order does not depend on the clock. */
  readonly number: number;
  /** The times of the oldest and the newest line. */
  readonly fromMs: number;
  readonly toMs: number;
  readonly lines: number;
  readonly bytes: number;
  /** Present: this is a gap. Its file is empty, and only records that lines are missing. */
  readonly loss?: Loss | undefined;
}

/**
 * Whether a gap is provisional, which means stored before its lines can be lost. Either it lasts until a queued log is
 * copied, or it has only a start so far.
 */
export const isOpen = ({ loss, fromMs, toMs }: Segment): boolean => loss === "queued" || toMs < fromMs;

export function nameOf({ number, serviceId, source, taskId, slot, fromMs, toMs, lines, bytes, loss }: Segment): string {
  return [number, serviceId, source, taskId, slot, fromMs, toMs, lines, bytes, loss ?? "gz"].join(".");
}

/** Undefined: the name is not that of a segment. */
export function parseName(name: string): Segment | undefined {
  const [number, serviceId = "", source = "", taskId = "", ...rest] = name.split(".");
  const count = (text = ""): number => (/^\d{1,15}$/.test(text) ? Number(text) : 0);
  const [slot = 0, fromMs = 0, toMs = 0, lines = 0, bytes = 0] = rest.map(count);
  const loss = (Object.keys(losses) as Loss[]).find((each) => each === rest[5]);
  const segment = { number: count(number), serviceId, source, taskId, slot, fromMs, toMs, lines, bytes, loss };
  return nameOf(segment) === name ? segment : undefined;
}

/** The uncompressed size at which a writer ends a block. */
export const blockBytes = 128 * 1024;
/** A block can end with the longest line of an engine. */
const blockBytesMax = 4 * 1024 * 1024;
const magic = Buffer.from("f3534b4c", "hex");
const headerBytes = 8;

export const bytesOfLine = ({ data, details }: LogLine): number => 40 + data.length + details.length;

export function encodeBlock(lines: readonly LogLine[]): Uint8Array {
  const body = gzipSync(LogBatch.encode({ subscriptionId: "", lines: [...lines], failures: [] }).finish());
  const block = Buffer.concat([magic, Buffer.alloc(4), body]);
  block.writeUInt32BE(body.length, magic.length);
  return block;
}

/** Yields the lines of each block whose checksum is right. */
export function* decodeBlocks(content: Uint8Array): Generator<readonly LogLine[], void, void> {
  const bytes = asBuffer(content);
  for (let at = bytes.indexOf(magic); at >= 0;) {
    let next = at + 1;
    try {
      const end = at + headerBytes + bytes.readUInt32BE(at + magic.length);
      const body = gunzipSync(bytes.subarray(at + headerBytes, end), { maxOutputLength: blockBytesMax });
      const { lines } = LogBatch.decode(body);
      next = end;
      yield lines;
    } catch {
      // The caller finds fewer lines than the name says.
    }
    at = bytes.indexOf(magic, next);
  }
}
