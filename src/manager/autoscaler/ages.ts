// Remembers when the running tasks of one service started, by the monotonic clock. So a wall clock that jumps ages no
// task that this leader saw start.

import type { Task } from "../../gen/skep/v1/objects.ts";
import { statusAtMs } from "../../model/index.ts";

export interface Starts {
  /** When the tasks were read. */
  readonly seenMs: number;
  /** By task. A container that starts again within its task has a new process, and is young again. */
  readonly tasks: ReadonlyMap<string, { readonly pid: number | undefined; readonly startedMs: number }>;
}

export function startsOf(
  before: Starts | undefined,
  running: readonly Task[],
  now: { readonly wallMs: number; readonly monotonicMs: number },
): Starts {
  const ageMaxMs = now.monotonicMs - (before?.seenMs ?? Number.NEGATIVE_INFINITY);
  const startOf = (task: Task) => {
    const known = before?.tasks.get(task.id);
    const pid = task.status?.container?.pid;
    if (known !== undefined && known.pid === pid) return known;
    // The age comes from the status's wall time. But this process was not there at the last reading, so it cannot be
    // older than that reading.
    return { pid, startedMs: now.monotonicMs - Math.min(ageMaxMs, Math.max(0, now.wallMs - statusAtMs(task))) };
  };
  return { seenMs: now.monotonicMs, tasks: new Map(running.map((task) => [task.id, startOf(task)])) };
}
