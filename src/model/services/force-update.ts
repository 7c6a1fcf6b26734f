// `ForceUpdate` is a 64-bit token, of which only a change matters. Ansible sets it to the time, with 17 digits.

/** The largest prime below 2^53. Tokens that differ by a round number, or by less than this, stay different. */
const modulus = 9_007_199_254_740_881n;

/**
 * Reduces a token to a number that the store and JavaScript clients hold exactly. A client that rounded the token would
 * replace the tasks with every update, and never with `--force`.
 */
export function forceUpdateOf(token: bigint): number {
  return Number(token > BigInt(Number.MAX_SAFE_INTEGER) ? token % modulus : token);
}

export function nextForceUpdate(current: number): number {
  return forceUpdateOf(BigInt(current) + 1n);
}
