// Packs lines into messages of bounded size, and sends them at a bounded speed. While there are no lines, it sends
// empty messages as keepalives.

import { atMost, type Clock, sleep } from "../../base/index.ts";
import type { LogBatch, LogFailure, LogLine } from "../../gen/skep/v1/logs.ts";

/** The size of a message; a single longer line travels alone. */
const batchBytesMax = 32 * 1024;
/**
 * The speed at which an agent reads for one subscription. It is Docker's own bound.
 * @limit Logs and dashboards: logs per second, node and request
 */
const bytesPerSecondMax = 10 * 1024 * 1024;
/** Waits that are shorter than this are added up before the reader pauses. */
const pauseMinMs = 50;
/** Time between two keepalives. The leader gives up a node after five without one. */
const keepaliveMs = 1_000;
/** If the engine sends nothing for this long, no more lines are expected. */
const engineIdleTimeoutMs = 10_000;
/** Memory that a line takes besides its bytes: ids, time, the object. */
const lineOverheadBytes = 128;

/** A line, or the reason why there is none. */
export interface LogItem {
  readonly timestamp: string;
  readonly line?: LogLine;
  readonly failure?: LogFailure;
}

export function failureItem(message: string, taskId = ""): LogItem {
  return { timestamp: "", failure: { taskId, message } };
}

export interface BatchesOptions {
  readonly subscriptionId: string;
  /** Whether the subscription follows, so that silence of the engine means nothing. */
  readonly isFollowing: boolean;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

export function itemBytes({ line }: LogItem): number {
  return lineOverheadBytes + (line === undefined ? 0 : line.data.length + line.details.length);
}

export async function* toBatches(
  items: AsyncGenerator<readonly LogItem[], void, void>,
  { subscriptionId, isFollowing, clock, signal }: BatchesOptions,
): AsyncGenerator<LogBatch, void, void> {
  let freeAtMs = 0;
  try {
    yield { subscriptionId, lines: [], failures: [] };
    for await (const some of isFollowing ? items : withKeepalives(items, clock)) {
      for (const batch of packBatches(some)) {
        yield batch;
        const bytes = batch.lines.reduce((sum, line) => sum + itemBytes({ timestamp: "", line }), 0);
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
async function* withKeepalives(
  items: AsyncIterator<readonly LogItem[], void, void>,
  clock: Clock,
): AsyncGenerator<readonly LogItem[], void, void> {
  let silentMs = 0;
  let next = items.next();
  for (;;) {
    const step = await atMost(clock, keepaliveMs, next);
    if (step === undefined) {
      silentMs += keepaliveMs;
      if (silentMs >= engineIdleTimeoutMs)
        return yield [failureItem(`the engine sent no log lines for ${engineIdleTimeoutMs / 1000} s`)];
      yield [];
      continue;
    }
    if (step.done) return;
    silentMs = 0;
    yield step.value;
    next = items.next();
  }
}

/** Yields at least one message. */
function* packBatches(items: readonly LogItem[]): Generator<LogBatch, void, void> {
  let lines: LogLine[] = [];
  let failures: LogFailure[] = [];
  let bytes = 0;
  for (const item of items) {
    const size = itemBytes(item);
    if (bytes > 0 && bytes + size > batchBytesMax) {
      yield { subscriptionId: "", lines, failures };
      [lines, failures, bytes] = [[], [], 0];
    }
    bytes += size;
    if (item.line) lines.push(item.line);
    if (item.failure) failures.push(item.failure);
  }
  yield { subscriptionId: "", lines, failures };
}
