// Lets the starts of an update go before the stops of the tasks that it has replaced. A stop costs the engine
// almost as much as a start, and only the starts hold up the update.

import { type Clock, sleep } from "../base/index.js";
import type { Semaphore } from "./semaphore.js";

/** The next tasks of an update reach their nodes within this time. */
const quietMs = 250;
/** The longest delay of a stop. */
const stopDelayMaxMs = 2_000;

/** Resolves once this node has created and started no container for a moment. */
export async function yieldToStarts(starts: Semaphore, clock: Clock, signal: AbortSignal): Promise<void> {
  const endMs = clock.monotonic() + stopDelayMaxMs;
  for (let leftMs = stopDelayMaxMs; leftMs > 0; leftMs = endMs - clock.monotonic()) {
    const { finished } = starts;
    await sleep(clock, Math.ceil(Math.min(quietMs, leftMs)), signal);
    if (starts.isIdle && starts.finished === finished) return;
  }
}
