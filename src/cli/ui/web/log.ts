// The lines of the log page. They stay when the stream breaks.
//
// Each new stream begins with the last lines of every task. The page remembers how far it got in each output of each
// task, and skips up to there. For example, after `a b` and a break, the stream `a b c` adds only `c`. If it begins with
// `c` instead, lines may lie between, and a notice says so.

import type { LogEntry } from "../../board/log.ts";
import { type LogMessage, logLinesMax } from "../messages.ts";

export interface Log {
  /** An entry without a task is a notice. */
  readonly entries: readonly LogEntry[];
  /** Why no lines come at the moment. */
  readonly error?: string | undefined;
  /** By task and output. */
  readonly reached: ReadonlyMap<string, Position>;
  /** What the present stream has yet to repeat. */
  readonly repeats: ReadonlyMap<string, Position>;
  /** The tasks with lines on the page, and none in the present stream yet. */
  readonly awaited: ReadonlySet<string>;
}

/** The time of the last line, and the number of lines with that time. Equal lines are no repeats of each other. */
interface Position {
  readonly atMs: number;
  readonly count: number;
}

export const emptyLog: Log = { entries: [], reached: new Map(), repeats: new Map(), awaited: new Set() };

const breakText = "The log was interrupted here.";
const gapText = "Lines may be missing here.";

export function withMessage(log: Log, { isFirst, entries: received, error }: LogMessage): Log {
  const entries = [...log.entries];
  const reached = new Map(log.reached);
  const repeats = new Map(isFirst ? reached : log.repeats);
  const awaited = new Set(isFirst ? entries.map(({ taskId }) => taskId) : log.awaited);
  const notify = (text: string): void => {
    const said = entries.slice(entries.findLastIndex(({ taskId }) => taskId !== "") + 1);
    if (!said.some((each) => each.text === text)) entries.push({ atMs: 0, taskId: "", isStderr: false, text });
  };
  if (isFirst && log.error !== undefined && entries.length > 0) notify(breakText);
  for (const entry of received) {
    const { atMs, taskId, isStderr, text } = entry;
    if (taskId === "") {
      notify(text);
      continue;
    }
    const key = `${taskId} ${isStderr}`;
    const due = repeats.get(key);
    const isTasksFirst = awaited.delete(taskId);
    // After the last repeat, an earlier time is that of a clock that was set back.
    if (due && due.count > 0 && atMs <= due.atMs) {
      repeats.set(key, { ...due, count: due.count - Number(atMs === due.atMs) });
      continue;
    }
    // The task's first line in this stream repeats nothing, so lines may have been lost in between.
    if (isTasksFirst) notify(gapText);
    repeats.delete(key);
    const last = reached.get(key);
    reached.set(key, { atMs, count: last?.atMs === atMs ? last.count + 1 : 1 });
    entries.push(entry);
  }
  return { entries: entries.slice(-logLinesMax), error, reached, repeats, awaited };
}
