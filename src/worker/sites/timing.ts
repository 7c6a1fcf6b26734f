// Lets HAProxy add up the response times of each backend. Its own average covers the last 512 requests, so on a quiet
// site it would show a slow release only after many minutes.
//
// One variable holds the count in its low bits, and the milliseconds above them. Threads may overwrite each other's
// additions. Then both parts lose the same responses, and the mean stays true.

import type { ResponseTimes } from "../../gen/skep/v1/sites.ts";

const countRange = 2n ** 24n;
/** The variable wraps around here, because HAProxy's additions would stop at 2^63. */
const range = 2n ** 62n;

/** Returns the rules for one backend. */
export function timingLines(backend: string): readonly string[] {
  const sum = variableOf(backend);
  return [
    "http-request set-var(txn.began) date(0,ms)",
    `http-response set-var(${sum}) int(0) unless { var(${sum}) -m found }`,
    `http-response set-var(${sum}) date(0,ms),sub(txn.began),mul(${countRange}),add(1),add(${sum}),and(${range - 1n})`,
  ];
}

/** Reads the variables of one HAProxy process. */
export class ResponseTimer {
  readonly #sums = new Map<string, bigint>();

  /** Returns the times since the last call. Undefined: no response was timed. */
  async take(backend: string, ask: (command: string) => Promise<string>): Promise<ResponseTimes | undefined> {
    const [, digits] = /value=<(\d+)>/.exec(await ask(`get var ${variableOf(backend)}`)) ?? [];
    if (digits === undefined) return undefined;
    const added = (BigInt(digits) - (this.#sums.get(backend) ?? 0n) + range) % range;
    this.#sums.set(backend, BigInt(digits));
    // The sum falls if a late thread overwrites it, or if the clock is set back.
    if (added === 0n || added >= range / 2n) return undefined;
    return { count: Number(added % countRange), totalMs: Number(added / countRange) };
  }
}

function variableOf(backend: string): string {
  return `proc.times_${backend.replace(/\W/g, "_")}`;
}
