// Shared code of the usage routes for requests with `since`: parses the time range, finds the service, and reports
// which part of the range the history covers.

import { millis } from "../base/index.ts";
import type { Coverage } from "../docker/index.ts";
import { type Control, findNode, findService } from "../manager/control/index.ts";
import { logTimeText, type PastRange } from "../model/index.ts";
import type { LeaderCall } from "./call.ts";
import type { Query } from "./decode/query.ts";
import { readPeriod } from "./events/period.ts";
import { invalid } from "./texts.ts";
import { leaderPart } from "./to-leader.ts";

const pointsDefault = 360;
/** The days of a month, and one more at each end. */
const pointsMin = 32;
/** @limit History: periods in one response of the API */
const pointsMax = 1_500;
/** The most that two clocks differ when nothing is wrong. */
export const skewMaxMs = 60_000;
/** A new swarm has begun its history within this time. */
export const foundingMs = 60_000;

export function pastRangeOf(query: Query): PastRange {
  const text = query.get("points") || String(pointsDefault);
  const points = /^\d{1,4}$/.test(text) ? Number(text) : 0;
  if (points < pointsMin || points > pointsMax)
    throw invalid(`points must be a whole number from ${pointsMin} to ${pointsMax}`);
  return { ...periodOf(query), points };
}

export function periodOf(query: Query): PastRange {
  const { since = 0n, until } = readPeriod(query);
  return { sinceMs: Number(since / 1_000_000n), untilMs: until ? Number(until / 1_000_000n) : Infinity };
}

/** The key of a node's or a service's history. A key that the history has comes first, because its object may be gone. */
export async function pastKey(call: LeaderCall, table: "node" | "service"): Promise<string> {
  const past = leaderPart(call, "pastUsage");
  const keys = [...(await past.keys(table)), ...(table === "service" ? await past.keys("site") : [])];
  if (keys.includes(call.id)) return call.id;
  return table === "node" ? findNode(call.control.view, call.id).id : findService(call.control.view, call.id).name;
}

/** The time before the swarm was created does not count as a gap. */
export function coverageOf(control: Control, sinceMs: number, gaps: readonly string[]): Coverage {
  const nowMs = control.swarmTime();
  const createdMs = millis(control.view.cluster?.meta?.createdAt);
  const early = `The period begins after the swarm's present time, ${logTimeText(nowMs)}. Check this host's clock.`;
  return {
    Incomplete: sinceMs > nowMs + skewMaxMs ? [early] : gaps,
    ...(sinceMs > 0 && sinceMs < createdMs && { SwarmCreatedAt: logTimeText(createdMs) }),
  };
}
