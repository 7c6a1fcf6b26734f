// Waits for changes that the cluster makes by itself.

export interface EventuallyOptions {
  /** Names the awaited event in the error message. */
  readonly what: string;
  readonly withinMs: number;
  /** The shortest pause between two polls; 50 ms when absent. */
  readonly everyMs?: number;
}

const usualPauseMs = 50;
const backoffMsMax = 3_000;

/**
 * Polls until `look` neither throws nor returns false, null or undefined. Returns its result and the elapsed time.
 * After the time limit it fails with the result of the last poll.
 */
export async function eventually<T>(
  look: () => Promise<T> | T,
  { what, withinMs, everyMs = usualPauseMs }: EventuallyOptions,
): Promise<{ readonly value: NonNullable<T>; readonly tookMs: number }> {
  const from = performance.now();
  for (;;) {
    let last: unknown;
    const pollFrom = performance.now();
    try {
      const value = await look();
      last = value;
      if (value !== undefined && value !== null && value !== false) return { value, tookMs: performance.now() - from };
    } catch (error) {
      last = error;
    }
    if (performance.now() - from > withinMs) {
      const said = last instanceof Error ? last.message : JSON.stringify(last);
      throw new Error(`not within ${withinMs} ms: ${what}; last seen: ${said}`, { cause: last });
    }
    const now = performance.now();
    await new Promise((resolve) => setTimeout(resolve, pauseMs(everyMs, now - pollFrom, now - from)));
  }
}

/**
 * Returns a longer pause after a costly poll, because a loop of commands takes a whole core from the hosts. That adds at
 * most a quarter to the wait. Benchmarks, and tests that poll quickly to meet a short moment, keep their pace.
 */
function pauseMs(everyMs: number, pollMs: number, waitedMs: number): number {
  if (!process.env["VITEST"] || everyMs < usualPauseMs) return everyMs;
  return Math.max(everyMs, Math.min(4 * pollMs, waitedMs / 4, backoffMsMax));
}
