// Decides which *restore points*, copies of volumes that were saved just before a deploy, a rollback restores. Pure.
//
// A release's data is therefore in the first point that a later release has saved. For example:
//
// 1. Release 1 has `db` with the volume `rows`, and `app` with `uploads`.
// 2. Release 2 has a new image of `db`, and saves `rows` first.
// 3. Release 3 runs a migration, and saves both.
// 4. Release 4 is a rollback to 1 with data. It restores `rows` from 2, and `uploads` from 3. Its own points are the
//    data that it has replaced, so a rollback to 3 with data undoes it.

import { append, listSome, millis, SwarmError } from "../../../base/index.ts";
import type { Service } from "../../../gen/skep/v1/objects.ts";
import type { Release } from "../../../gen/skep/v1/releases.ts";
import { dataName, isBindDirectory, isWithin, stackOf } from "../../../model/index.ts";
import { backupPlansOf, releasesOf, type StoredPoint, specOf, type View } from "../../../store/index.ts";
import { isSaved, writersIn, writtenBy } from "./data-at-risk.ts";
import { isJobInEffect } from "./history.ts";
import { Stack } from "./stack.ts";

const namedMax = 5;

/** The first later point of each volume that the target writes, also if that point has failed. */
export function pointsAfter(stack: Stack, target: Release, except: readonly string[] = []): readonly StoredPoint[] {
  const later = stack.releases.filter(({ number }) => number > target.number);
  // Only a finished point counts. One that still has a `phase` may yet be withdrawn, while the application goes on
  // writing.
  const all = later.flatMap((release) => release.points.flatMap((point) => (point.phase ? [] : { ...point, release })));
  if (all.length === 0) return [];
  const writers = writersIn(stack, target);
  const kept = writers.filter(({ name }) => except.includes(name));
  const wanted = writtenBy(stack.view, writers).difference(writtenBy(stack.view, kept));
  // Releases are listed newest first and a later entry overwrites an earlier one, so each volume keeps its oldest
  // point.
  const first = [...new Map(all.map((point) => [point.volume, point])).values()];
  const points = first.filter(({ volume }) => wanted.has(volume));
  // A directory comes back with the one that contains it.
  const isInner = ({ volume }: StoredPoint): boolean =>
    isBindDirectory(volume) && points.some((outer) => outer.volume !== volume && isWithin(volume, outer.volume));
  return points.filter((point) => !isInner(point));
}

/** Maps each snapshot of the volume to the releases whose data it holds, newest first. */
export function releasesBySnapshot(view: View, volume: string): ReadonlyMap<string, readonly number[]> {
  const found = new Map<string, number[]>();
  const name = [...view.table("release").all()].find(({ points }) =>
    points.some((each) => each.volume === volume),
  )?.stack;
  const stack = new Stack(view, name ?? "");
  for (const release of name ? stack.releases : []) {
    const { snapshot } = pointsAfter(stack, release).find((point) => point.volume === volume) ?? {};
    if (snapshot) append(found, snapshot, release.number);
  }
  return found;
}

/** Returns the points to restore, and warnings. @throws unless they all are the data of the target */
export function planData(stack: Stack, target: Release, except: readonly string[]) {
  const points = pointsAfter(stack, target, except);
  const refusal = (reason: string) =>
    new SwarmError(
      "FailedPrecondition",
      `the data of release ${target.number} cannot be restored, because ${reason}. Nothing was changed. Roll back without --data, and choose a backup from 'skep backup snapshots ${stack.name}'`,
    );
  if (points.length === 0) throw refusal("no later release has a restore point");
  for (const { volume, error, release } of points) {
    if (error !== undefined)
      throw refusal(`${dataName(volume)} was not saved before release ${release.number}: ${error}`);
    const between = stack.releases.filter(({ number }) => number > target.number && number < release.number);
    // A release in between has left the history. It may have had an earlier point, so this one may have later data.
    if (between.length < release.number - target.number - 1)
      throw refusal("the releases after it are no longer stored");
  }
  const restored = new Set(points.map(({ volume }) => volume));
  const unsaved = backupPlansOf(stack.view).flatMap((plan) => (plan.row && !isSaved(stack.view, plan) ? plan.id : []));
  const left = [...writtenBy(stack.view, writersIn(stack, target)).intersection(new Set(unsaved)).difference(restored)];
  const warning = `Data without backups is not restored: ${listSome(left, namedMax)}.`;
  return { points, warnings: left.length > 0 ? [warning] : [] };
}

/** Whether a rollback has restored the data from before the job's last run, so that a deploy must run it again. */
export function isJobUndone(view: View, job: Service): boolean {
  if (job.jobStatus === undefined || job.schedule) return false;
  const releases = releasesOf(view, stackOf(specOf(view, job)) ?? "");
  // The points of a rollback hold the data that it replaced, so the newest one tells when data was last restored.
  const [replaced] = releases.flatMap(({ rollbackTo, points }) => (rollbackTo ? points : []));
  return (
    replaced !== undefined && millis(job.jobStatus.lastExecution) <= millis(replaced.at) && !isJobInEffect(view, job)
  );
}
