// The wait that all steps of a migration share.
import { pollMs } from "../../cli/progress/wait.js";
import type { World } from "../../cli/world.js";

interface PollOptions {
  readonly world: Pick<World, "monotonic" | "sleep">;
  readonly timeoutMs: number;
  readonly everyMs?: number;
}

/** Looks at least once. Returns the first value that is done, or the last value when the time is over. */
export async function pollUntil<T>(
  look: () => Promise<T>,
  isDone: (value: T) => boolean,
  { world, timeoutMs, everyMs = pollMs }: PollOptions,
): Promise<T> {
  const endMs = world.monotonic() + timeoutMs;
  for (;;) {
    const value = await look();
    if (isDone(value) || world.monotonic() >= endMs) return value;
    await world.sleep(everyMs);
  }
}
