// Follows the merged log of a service for a dashboard.

import { type Client, segment } from "../client.ts";
import { logFrames } from "../commands/service/log-frames.ts";
import { parseTimeMs } from "../words.ts";
import { splitLines } from "./lines.ts";

export interface LogEntry {
  readonly atMs: number;
  readonly taskId: string;
  readonly isStderr: boolean;
  /** Unchanged, so it may contain control characters. */
  readonly text: string;
}

interface FollowOptions {
  /** The earlier lines of each task. */
  readonly tail: number;
  readonly signal: AbortSignal;
  /** Called when the daemon has answered, before the first line. */
  readonly onOpen?: () => void;
}

/** Throws when the stream breaks or `signal` aborts. */
export async function* followLog(
  client: Client,
  serviceId: string,
  { tail, signal, onOpen }: FollowOptions,
): AsyncGenerator<LogEntry, void> {
  const query = { details: 1, follow: 1, stderr: 1, stdout: 1, tail, timestamps: 1 };
  const path = `/services/${segment(serviceId)}/logs`;
  const { headers, body } = await client.stream(path, { query, signal, isEndless: true });
  onOpen?.();
  // The log of a service with a TTY is plain text, without frames that tell stdout from stderr.
  if (headers["skep-log-framed"] === "false") {
    for await (const lines of splitLines(body)) for (const line of lines) yield parseLogEntry(line, false);
    return;
  }
  const decoder = new TextDecoder();
  for await (const { stream, payload } of logFrames(body))
    yield parseLogEntry(decoder.decode(payload), stream === "stderr");
}

/** `line` is `timestamp details text`, or an error of the daemon. */
function parseLogEntry(line: string, isStderr: boolean): LogEntry {
  const [head = "", time, taskId = ""] = /^(\S+) \S*?com\.docker\.swarm\.task\.id=(\w+)\S* /.exec(line) ?? [];
  return { atMs: parseTimeMs(time), taskId, isStderr, text: line.slice(head.length).replace(/\r?\n$|\r$/, "") };
}
