import type { Random } from "./random.js";

export interface BackoffOptions {
  readonly firstMs: number;
  readonly maxMs: number;
  /** The factor by which the wait grows per failure; 2 when absent. */
  readonly factor?: number;
}

/**
 * The wait before try `failures + 1`. It grows exponentially up to a bound. A random value from its upper half is used,
 * so that peers do not all retry at once.
 */
export function backoffMs(options: BackoffOptions, failures: number, random: Random): number {
  const full = Math.min(options.maxMs, options.firstMs * (options.factor ?? 2) ** Math.max(0, failures - 1));
  return full * (0.5 + random.next() / 2);
}
