// Reads `since` and `until` of GET /events. Clients turn every time into seconds since 1970 with a fraction.
// Nanoseconds matter: a client that continues after its last event must not get that event twice.

import { printable } from "../decode/body.ts";
import type { Query } from "../decode/query.ts";
import { invalid } from "../texts.ts";

export interface Period {
  /** When absent, only new events count, unless `until` is set. 0 means all events that are kept. */
  readonly since: bigint | undefined;
  /** When absent, there is no end. */
  readonly until: bigint | undefined;
}

export function readPeriod(query: Query): Period {
  const since = readTime(query, "since");
  const until = readTime(query, "until");
  if (since !== undefined && until !== undefined && until < since) {
    const from = query.get("since");
    const to = query.get("until");
    throw invalid(`\`since\` time (${from}) cannot be after \`until\` time (${to})`);
  }
  return { since, until };
}

/** As in Docker, `until` alone also asks for earlier events, and `until` 0 sets no end. */
export function isWithin(at: bigint, { since, until }: Period, now: bigint): boolean {
  const from = since ?? (until === undefined ? now : 0n);
  const isEndless = until === undefined || until === 0n;
  if (at < from) return false;
  return isEndless || at <= until;
}

function readTime(query: Query, name: string): bigint | undefined {
  const text = query.get(name);
  if (text === "") return undefined;
  const [, sign, seconds = "", fraction = ""] = /^([+-]?)(\d{1,12})(?:\.(\d{0,9}))?$/.exec(text) ?? [];
  if (sign === undefined) throw invalid(`invalid value for ${name}: ${printable(text)}`);
  const nanoseconds = BigInt(seconds) * 1_000_000_000n + BigInt(fraction.padEnd(9, "0"));
  return sign === "-" ? -nanoseconds : nanoseconds;
}
