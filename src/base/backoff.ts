// Exponential backoff, with or without jitter.

import type { Random } from "./random.ts";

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
  return exponentialMs(options, failures) * (0.5 + random.next() / 2);
}

/** The same wait without the random part. */
export function exponentialMs({ firstMs, maxMs, factor = 2 }: BackoffOptions, failures: number): number {
  return Math.min(maxMs, firstMs * factor ** Math.max(0, failures - 1));
}
