// Turns an engine's log stream into lines.
//
// The engine stores a line in pieces of 16 KiB. Each piece begins with a timestamp, and with the driver's details if
// asked for. A piece without a line break is continued only if it is full: a shorter one is the last output of a run.
// Without a terminal, each piece has a frame. With a terminal, only the next timestamp shows where such a piece ends.

import { asBuffer, readFrames, SwarmError } from "../../base/index.ts";
import { logLineBytesMax } from "../bounds.ts";
import type { LogLine } from "../engine.ts";

const pieceBytes = 16 * 1024;
const newline = 0x0a;
const carriageReturn = 0x0d;
const timestamps = /\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{9}Z/g;
/** A frame of this stream contains an error of the engine itself, and is always the last one. */
const errorStream = 3;
/** The beginning of that error. Without frames, only this distinguishes it from a line. */
const errorPrefix = "Error grabbing logs: ";

type Chunks = AsyncIterable<Uint8Array>;

interface Frame {
  readonly stream: "stdout" | "stderr";
  readonly payload: Uint8Array;
}

export function framedLines(chunks: Chunks, hasDetails = false): AsyncGenerator<LogLine, void, undefined> {
  return joined(frames(chunks), hasDetails);
}

/** The lines of a container with a terminal, without their carriage returns. All belong to its standard output. */
export async function* rawLines(chunks: Chunks, hasDetails = false): AsyncGenerator<LogLine, void, undefined> {
  for await (const read of joined(terminalPieces(chunks, hasDetails), hasDetails))
    yield read.line.at(-1) === carriageReturn ? { ...read, line: read.line.subarray(0, -1) } : read;
}

export async function* frames(chunks: Chunks): AsyncGenerator<Frame, void, undefined> {
  for await (const { kind, payload } of readFrames(chunks, checkHeader)) {
    if (kind === errorStream) throw engineError(asBuffer(payload).toString());
    yield { stream: kind === 2 ? "stderr" : "stdout", payload };
  }
}

function checkHeader(kind: number, length: number): void {
  if (kind <= errorStream && length <= logLineBytesMax) return;
  throw new SwarmError("Unavailable", "the engine's log stream is malformed: a frame header is missing");
}

/** A second try would give the same error: the log itself cannot be read. */
function engineError(text: string): SwarmError {
  return new SwarmError("Unknown", text.trim().replace(errorPrefix, ""));
}

async function* terminalPieces(chunks: Chunks, hasDetails: boolean): AsyncGenerator<Frame, void, undefined> {
  let rest = "";
  const take = (length: number): Frame => {
    if (rest.startsWith(errorPrefix)) throw engineError(rest);
    const payload = Buffer.from(rest.slice(0, length), "latin1");
    rest = rest.slice(length);
    return { stream: "stdout", payload };
  };
  for await (const chunk of chunks) {
    rest += asBuffer(chunk).toString("latin1");
    for (let length = pieceLength(rest, hasDetails); length > 0; length = pieceLength(rest, hasDetails))
      yield take(length);
    if (rest.length > logLineBytesMax) yield take(rest.length);
  }
  if (rest !== "") yield take(rest.length);
}

/**
 * The length of the first piece, or 0 if its end has yet to come. A time that the program has printed begins no piece,
 * because it is earlier than the piece's own, or lacks the details.
 */
function pieceLength(text: string, hasDetails: boolean): number {
  const end = text.indexOf("\n") + 1;
  const line = end > 0 ? text.slice(0, end) : text;
  const [time = "", details] = line.split(" ", 2);
  const suffix = hasDetails ? ` ${details} ` : " ";
  const beginsPiece = ({ 0: found, index }: RegExpExecArray): boolean =>
    index > time.length && found >= time && line.startsWith(suffix, index + found.length);
  return line.matchAll(timestamps).find(beginsPiece)?.index ?? end;
}

/** Joins the pieces of each line. A line that is longer than the bound comes in parts. */
async function* joined(pieces: AsyncIterable<Frame>, hasDetails: boolean): AsyncGenerator<LogLine, void, undefined> {
  const unfinished = new Map<Frame["stream"], LogLine>();
  for await (const { stream, payload } of pieces) {
    const piece = asBuffer(payload);
    const timeEnd = piece.indexOf(" ");
    const prefixEnd = hasDetails ? piece.indexOf(" ", timeEnd + 1) : timeEnd;
    const isEnded = piece.at(-1) === newline;
    const text = piece.subarray(prefixEnd + 1, isEnded ? -1 : undefined);
    const first = unfinished.get(stream) ?? {
      stream,
      timestamp: piece.toString("utf8", 0, timeEnd),
      line: new Uint8Array(),
      ...(hasDetails && { details: piece.toString("utf8", timeEnd + 1, prefixEnd) }),
    };
    const read = { ...first, line: Buffer.concat([first.line, text]) };
    unfinished.delete(stream);
    if (isEnded || text.length < pieceBytes || read.line.length > logLineBytesMax) yield read;
    else unfinished.set(stream, read);
  }
  yield* unfinished.values();
}
