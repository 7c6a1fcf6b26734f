// The polling intervals of the commands that wait for a stack.
import { blindMaxMs, isPassing } from "../../progress/wait.js";
import type { World } from "../../world.js";

export const pollMs = 250;

/** A wait for a stack fails after this long without progress, plus the delays of its services. */
export const stackStandstillMaxMs = 2 * 60_000;

/** Repeats a read while the daemon restarts or the managers elect a leader. */
export async function despiteOutage<T>(read: () => Promise<T>, world: World, signal?: AbortSignal): Promise<T> {
  const startMs = world.monotonic();
  for (;;) {
    try {
      return await read();
    } catch (error) {
      if (!isPassing(error) || world.monotonic() - startMs > blindMaxMs) throw error;
    }
    await world.sleep(pollMs, signal);
  }
}
