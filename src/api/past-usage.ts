// What the history routes share when they get `since`.

import type { Service } from "../gen/skep/v1/objects.js";
import { findService } from "../manager/control/index.js";
import type { PastRange } from "../model/index.js";
import type { LeaderCall } from "./call.js";
import type { Query } from "./decode/query.js";
import { readPeriod } from "./events/period.js";
import { invalid } from "./texts.js";
import { leaderPart } from "./to-leader.js";

const pointsDefault = 360;
/** The days of a month, and one more at each end. */
const pointsMin = 32;
/** @limit History: periods in one response of the API */
const pointsMax = 1_500;

/** Undefined: the request asks for the last hour, as before 0.10. */
export function pastRangeOf(query: Query): PastRange | undefined {
  if (query.get("since") === "") return undefined;
  const { since = 0n, until } = readPeriod(query);
  const text = query.get("points") || String(pointsDefault);
  const points = /^\d{1,4}$/.test(text) ? Number(text) : 0;
  if (points < pointsMin || points > pointsMax)
    throw invalid(`points must be a whole number from ${pointsMin} to ${pointsMax}`);
  return { sinceMs: Number(since / 1_000_000n), untilMs: until ? Number(until / 1_000_000n) : Infinity, points };
}

/** A removed service is still found by its name. */
export async function pastService(call: LeaderCall): Promise<{ readonly name: string; readonly service?: Service }> {
  try {
    const service = findService(call.control.view, call.id);
    return { name: service.name, service };
  } catch (error) {
    if (await leaderPart(call, "pastUsage").hasService(call.id)) return { name: call.id };
    throw error;
  }
}
