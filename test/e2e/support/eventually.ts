// Waits for changes that the cluster makes by itself.

export interface EventuallyOptions {
  /** Names the awaited event in the error message. */
  readonly what: string;
  readonly withinMs: number;
  /** The pause between two polls; 50 ms when absent. */
  readonly everyMs?: number;
}

/**
 * Polls until `look` neither throws nor returns false, null or undefined. Returns its result and the elapsed time.
 * After the time limit it fails with the result of the last poll.
 */
export async function eventually<T>(
  look: () => Promise<T> | T,
  { what, withinMs, everyMs = 50 }: EventuallyOptions,
): Promise<{ readonly value: NonNullable<T>; readonly tookMs: number }> {
  const from = performance.now();
  for (;;) {
    let last: unknown;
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
    await new Promise((resolve) => setTimeout(resolve, everyMs));
  }
}
