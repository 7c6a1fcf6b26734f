// Lets a command wait for the end of Skep's own pause of its container, in which the engine refuses to start one. A pool
// pauses its writers every minute, so `exec`, hooks and dumps would otherwise fail at random.

import { type Clock, isKind, sleep } from "../../base/index.ts";
import { pauseMsMax } from "../../model/index.ts";
import type { QuiescedVolumes } from "./quiesced.ts";

const pollMs = 50;
/** Freezing and resuming take time too. */
const waitMsMax = 2 * pauseMsMax;

export interface PauseModules {
  readonly clock: Clock;
  readonly quiesced: Pick<QuiescedVolumes, "lastPause">;
}

/** Repeats `start` while it is refused during such a pause. A refused call has started nothing. */
export async function pastOwnPause<T>(
  containerId: string,
  start: () => Promise<T>,
  { clock, quiesced }: PauseModules,
  signal: AbortSignal,
): Promise<T> {
  for (const endMs = clock.monotonic() + waitMsMax; ; await sleep(clock, pollMs, signal)) {
    const before = quiesced.lastPause(containerId);
    try {
      return await start();
    } catch (error) {
      const hasMetPause = before?.isOver === false || quiesced.lastPause(containerId) !== before;
      if (!hasMetPause || !isKind(error, "FailedPrecondition") || clock.monotonic() >= endMs) throw error;
    }
  }
}
