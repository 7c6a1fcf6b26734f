// Reads and writes restore points. A release's points have the data from just before the first start of a task
// that could migrate it. A service without a release keeps its last points itself.

import type { Service } from "../../gen/skep/v1/objects.ts";
import type { RestorePoint } from "../../gen/skep/v1/points.ts";
import type { Release, RollbackStep } from "../../gen/skep/v1/releases.ts";
import { stackOf } from "../../model/index.ts";
import type { Transaction } from "../draft.ts";
import { specOf } from "../joins.ts";
import { releasesOf } from "../releases.ts";
import type { View } from "../view.ts";
import type { RowChange } from "../watch.ts";

/** `taking`: a task waits. `uploading`: a consistent copy exists on the node. */
export type PointState = "taking" | "uploading" | "saved" | "failed";

/**
 * - `requested`: the node copies the data while the tasks keep writing.
 * - `prepared`: only the last changes are left to copy, for which the writers must be paused.
 * - `due`: a task waits for nothing else, so the writers are paused.
 */
export type PointPhase = "requested" | "prepared" | "due";

export interface OwnedPoint extends RestorePoint {
  /** The id of the release or the service that has the point. */
  readonly owner: string;
}

export interface StoredPoint extends RestorePoint {
  readonly release: Release;
}

/** `at` is set once the copy exists. A point is saved as a backup (`snapshot`), or as a set-aside copy (`aside`). */
export function pointStateOf({ at, snapshot, aside, error }: RestorePoint): PointState {
  if (error !== undefined) return "failed";
  if ((snapshot ?? aside) !== undefined) return "saved";
  return at ? "uploading" : "taking";
}

export const isOpenPoint = (point: RestorePoint): boolean => ["taking", "uploading"].includes(pointStateOf(point));

export const isDataStep = ({ kind }: RollbackStep): boolean => kind === "volume";

export function allPoints(view: View): readonly OwnedPoint[] {
  const services = [...view.table("service").all()].filter(({ ownPoints }) => ownPoints);
  return [...view.table("release").all(), ...services].flatMap(({ id: owner }) =>
    pointsOf(view, owner).map((each) => ({ ...each, owner })),
  );
}

/** The owner of the service's next points. It is the newest release, so that the points are in the order of their times. */
export function pointOwnerOf(view: View, service: Service): string {
  return releasesOf(view, stackOf(specOf(view, service)) ?? "")[0]?.id ?? service.id;
}

export function pointsOf(view: View, owner: string): readonly RestorePoint[] {
  return (view.table("release").get(owner) ?? view.table("service").get(owner)?.ownPoints)?.points ?? [];
}

export function putPoints(tx: Transaction, owner: string, points: readonly RestorePoint[]): void {
  const release = tx.table("release").get(owner);
  const service = tx.table("service").get(owner);
  if (release) tx.put("release", { ...release, points });
  else if (service) tx.put("service", { ...service, ownPoints: points.length > 0 ? { points } : undefined });
}

/** Changes the points of these volumes that were requested with `point`, unless they have their outcome. */
export function changePoints(
  tx: Transaction,
  { owner, request }: OwnedPoint,
  volumes: readonly string[],
  fields: Partial<RestorePoint>,
): void {
  const points = pointsOf(tx, owner);
  const matches = (each: RestorePoint): boolean =>
    each.request === request && volumes.includes(each.volume) && isOpenPoint(each);
  if (points.some(matches))
    putPoints(
      tx,
      owner,
      points.map((each) => (matches(each) ? { ...each, ...fields } : each)),
    );
}

/** The points of a row that was just written. */
export function pointsIn({ table, row }: RowChange): readonly RestorePoint[] {
  if (table === "release") return row?.points ?? [];
  return (table === "service" && row?.ownPoints?.points) || [];
}
