// Reads and writes restore points. A release's points have the data from just before its first change.

import type { Release, RestorePoint, RollbackStep } from "../../gen/skep/v1/releases.ts";
import type { Transaction } from "../draft.ts";
import type { View } from "../view.ts";

/** `taking`: the deploy waits. `uploading`: a consistent copy exists on the node. */
export type PointState = "taking" | "uploading" | "saved" | "failed";

export interface StoredPoint extends RestorePoint {
  readonly release: Release;
}

export function pointStateOf({ at, snapshot, aside, error }: RestorePoint): PointState {
  if (error !== undefined) return "failed";
  if ((snapshot ?? aside) !== undefined) return "saved";
  return at ? "uploading" : "taking";
}

export const isOpenPoint = (point: RestorePoint): boolean => ["taking", "uploading"].includes(pointStateOf(point));

export const isDataStep = ({ kind }: RollbackStep): boolean => kind === "volume";

export function allPoints(view: View): readonly StoredPoint[] {
  return [...view.table("release").all()].flatMap((release) => release.points.map((each) => ({ ...each, release })));
}

/** Changes the points of these volumes, unless they have their outcome. */
export function changePoints(
  tx: Transaction,
  releaseId: string,
  volumes: readonly string[],
  fields: Partial<RestorePoint>,
): void {
  const release = tx.table("release").get(releaseId);
  const matches = (point: RestorePoint): boolean => volumes.includes(point.volume) && isOpenPoint(point);
  if (release?.points.some(matches))
    tx.put("release", {
      ...release,
      points: release.points.map((each) => (matches(each) ? { ...each, ...fields } : each)),
    });
}
