// Packs lines into messages of bounded size, and sends them at a bounded speed. While there are no lines, it sends
// empty messages as keepalives.

import { atMost, type Clock, sleep } from "../../base/index.ts";
import type { LogBatch, LogFailure, LogLine, LogSubscription } from "../../gen/skep/v1/logs.ts";
import { inLogBatches, logLineBytes } from "../../model/index.ts";

// Docker has the same bound.
/** @limit Logs and dashboards: logs per second, node and request */
const bytesPerSecondMax = 10 * 1024 * 1024;
/** Waits that are shorter than this are added up before the reader pauses. */
const pauseMinMs = 50;
/** Time between two keepalives. The leader gives up a node after five without one. */
const keepaliveMs = 1_000;
/** If the engine sends nothing for this long, no more lines are expected. */
const engineIdleTimeoutMs = 10_000;

/** A line, or the reason why there is none. */
export interface LogItem {
  readonly timestamp: string;
  readonly line?: LogLine;
  readonly failure?: LogFailure;
}

export function failureItem(message: string, taskId = ""): LogItem {
  return { timestamp: "", failure: { taskId, message } };
}

/** With `--follow`, a silent engine is normal, so there are no keepalives and no idle timeout. */
export async function* toBatches(
  items: AsyncGenerator<readonly LogItem[], void, void>,
  { id, options }: LogSubscription,
  clock: Clock,
  signal: AbortSignal,
): AsyncGenerator<LogBatch, void, void> {
  // The time at which the lines so far would have been sent at the maximum speed.
  let freeAtMs = 0;
  try {
    yield { subscriptionId: id, lines: [], failures: [] };
    for await (const some of options?.follow ? items : withKeepalives(items, clock)) {
      const failures = some.flatMap(({ failure }) => failure ?? []);
      if (failures.length > 0 || some.length === 0) yield { subscriptionId: "", lines: [], failures };
      for (const batch of inLogBatches(some.flatMap(({ line }) => line ?? []))) {
        yield batch;
        const bytes = batch.lines.reduce((sum, line) => sum + logLineBytes(line), 0);
        const nowMs = clock.monotonic();
        freeAtMs = Math.max(freeAtMs, nowMs) + (bytes / bytesPerSecondMax) * 1000;
        if (freeAtMs - nowMs >= pauseMinMs) await sleep(clock, freeAtMs - nowMs, signal);
      }
    }
  } finally {
    // The iterator may be waiting for a silent engine, so its end is not awaited.
    void items.return().then(undefined, () => undefined);
  }
}

/** Adds an empty item from time to time while no line comes. If the engine stays silent, the last item says so. */
async function* withKeepalives(items: AsyncIterator<readonly LogItem[], void, void>, clock: Clock) {
  let next = items.next();
  for (let silentMs = 0; silentMs < engineIdleTimeoutMs;) {
    const step = await atMost(clock, keepaliveMs, next);
    if (step?.done) return;
    yield step?.value ?? [];
    silentMs = step ? 0 : silentMs + keepaliveMs;
    if (step) next = items.next();
  }
  yield [failureItem(`the engine sent no log lines for ${engineIdleTimeoutMs / 1000} s`)];
}
