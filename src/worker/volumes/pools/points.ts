// Names the restore points of a pool, and decides which of them stay. Pure.
//
// A point's name holds all that is known about it. The rules count points and not their age, so neither an idle project
// nor a jump of the clock expires anything.

import type { PoolPoint } from "../../../gen/skep/v1/copies.ts";

/** @limit Backups: newest restore points that a pool keeps */
const recentKept = 60;
/** @limit Backups: hours of which a pool keeps the first restore point */
const hoursKept = 24;
/** @limit Backups: deploys whose restore points a pool keeps */
const deploysKept = 5;
const hourMs = 3_600_000;

export type PointCause = "minute" | "backup" | "deploy";

export interface Point extends PoolPoint {
  /** Counts the points of a pool. */
  readonly number: number;
}

/** For example `00000042_2027-01-08T17:10:52.123Z_minute_3fa9c1d27b6e4a05`. */
export function pointName({ number, timeMs, cause, id }: Point): string {
  return [String(number).padStart(8, "0"), new Date(timeMs).toISOString(), cause, id].join("_");
}

/** The oldest point comes first. Other names are left out. */
export function parsePoints(names: readonly string[]): readonly Point[] {
  const points = names.flatMap((name) => {
    const [, number, time = "", cause = "", id = ""] =
      /^(\d{8,})_([\d:.TZ-]{24})_([a-z]+)_([0-9a-f]+)$/.exec(name) ?? [];
    const timeMs = Date.parse(time);
    return timeMs >= 0 ? { number: Number(number), timeMs, cause, id } : [];
  });
  return points.sort((a, b) => a.number - b.number);
}

export function expiredPoints(points: readonly Point[]): readonly Point[] {
  const hours = Map.groupBy(points, ({ timeMs }) => Math.floor(timeMs / hourMs));
  const kept = new Set([
    ...points.slice(-recentKept),
    ...[...hours.values()].slice(-hoursKept - 1).map(([first]) => first),
    ...points.filter(({ cause }) => cause === "deploy").slice(-deploysKept),
  ]);
  return points.filter((point) => !kept.has(point));
}

/**
 * The points that may be deleted to keep a pool small, the oldest first: all but the newest, those of deploys, and
 * those that are being read. The rest are deleted only if the pool cannot grow.
 */
export function sparePoints(points: readonly Point[], isRead: (point: Point) => boolean): readonly Point[] {
  return points.slice(0, -1).filter((point) => point.cause !== "deploy" && !isRead(point));
}

/** The point that gives way first. Those of deploys follow all others, and those that are being read come last. */
export function cheapestPoint(points: readonly Point[], isRead: (point: Point) => boolean): Point | undefined {
  const worthOf = (point: Point): number => 2 * Number(isRead(point)) + Number(point.cause === "deploy");
  return points.toSorted((a, b) => worthOf(a) - worthOf(b))[0];
}
