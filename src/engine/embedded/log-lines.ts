// Filters the log lines of an embedded container by the options of a logs request.

import type { LogLine, LogOptions } from "../engine.ts";
import type { EventBuffer } from "./event-buffer.ts";
import type { EngineRun } from "./process.ts";

/** The lines of a container that match the options. */
export async function* readLogLines(
  log: EventBuffer<LogLine>,
  options: LogOptions,
  engineRun: EngineRun,
  signal: AbortSignal,
): AsyncGenerator<LogLine, void, undefined> {
  const since = sortableTime(options.since ?? "0");
  const from = options.tail === undefined ? 0 : Math.max(0, log.next - options.tail);
  for await (const line of log.read(from, options.follow, engineRun, signal)) {
    if (
      sortableTime(`${Date.parse(`${line.timestamp.slice(0, 19)}Z`) / 1000}${line.timestamp.slice(19, -1)}`) >= since
    ) {
      yield line;
    }
  }
}

/** Seconds since 1970 with a fraction, as text that sorts by time: a Number cannot hold nanoseconds. */
function sortableTime(seconds: string): string {
  const [whole = "", fraction = ""] = seconds.split(".");
  return `${whole.padStart(18, "0")}.${fraction.padEnd(9, "0")}`;
}
