// Decides which data a deploy saves first, and which restore points a rollback restores. Pure.
//
// The data of a release is in the first later point. For example:
//
// 1. Release 1 has `db` with the volume `rows`, and `app` with `uploads`.
// 2. Release 2 has a new image of `db`, and saves `rows` first.
// 3. Release 3 runs a migration, and saves both.
// 4. Release 4 is a rollback to 1 with data. It restores `rows` from 2, and `uploads` from 3. Its own points are the
//    data that it has replaced, so a rollback to 3 with data undoes it.

import { append, listSome, millis, parseImage, SwarmError } from "../../../base/index.ts";
import type { Service } from "../../../gen/skep/v1/objects.ts";
import { type Release, RestorePoint } from "../../../gen/skep/v1/releases.ts";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import {
  dataName,
  deepEqual,
  isBindDirectory,
  isJob,
  isWithin,
  localDataOf,
  scheduleSettingsOf,
  stackOf,
} from "../../../model/index.ts";
import {
  allPoints,
  type BackupPlan,
  backupPlansOf,
  isInPool,
  releasesOf,
  type StoredPoint,
  specOf,
  takesPoints,
  type View,
} from "../../../store/index.ts";
import { isJobInEffect } from "./history.ts";
import { memberOf, Stack } from "./stack.ts";

/** @limit Stacks: volumes in a restore point */
const pointsMax = 500;
const namedMax = 5;

/** A service that a deploy is about to send. Only the client can compare it with the present service. */
export interface SentService {
  /** Has at least the name, the mode, the image, the command and the mounts. */
  readonly spec: ServiceSpec;
  readonly isChanged: boolean;
  readonly hasNewImage: boolean;
}

interface Writer {
  readonly spec: ServiceSpec;
  readonly id: string;
}

/** Returns the backed-up data that the deploy may migrate, with the rest of its groups. */
export function dataToSave(stack: Stack, sent: readonly SentService[]): readonly string[] {
  // A first deploy has no release to return to.
  if (!takesPoints(stack.view) || stack.releases.length + stack.services.size === 0) return [];
  const risks = sent.map((each) => riskOf(stack, each));
  // A job may reach a database over any path, even through another service.
  const writers = risks.some(({ migrates }) => migrates)
    ? [...risks.flatMap(({ writers }) => writers), ...writersIn(stack, stack.releases[0]), ...writersIn(stack)]
    : risks.flatMap(({ upgrades, writers }) => (upgrades ? writers : []));
  if (writers.length === 0) return [];
  const plans = backupPlansOf(stack.view).filter((plan) => plan.row && isSaved(stack.view, plan));
  const written = writtenBy(stack.view, writers);
  const groups = new Set(plans.flatMap(({ id, group }) => (written.has(id) ? [group] : [])));
  return plans.flatMap(({ id, group }) => (groups.has(group) ? id : [])).sort();
}

/** `isSkipped`: the user deploys without them. They are listed all the same, so that no later point passes for them. */
export function newPoints(view: View, volumes: readonly string[], isSkipped: boolean): readonly RestorePoint[] {
  if (volumes.length > pointsMax && !isSkipped)
    throw new SwarmError(
      "FailedPrecondition",
      `a restore point can have at most ${pointsMax} volumes, and this one would have ${volumes.length}: use --no-restore-point`,
    );
  const error = isSkipped ? "the deploy had --no-restore-point" : undefined;
  const plans = volumes.length > 0 ? backupPlansOf(view).filter(({ id }) => volumes.includes(id)) : [];
  // A group is saved at one instant, so either its pool has all of it, or the backups do.
  const mixed = new Set(plans.flatMap(({ row, group }) => (isInPool(row) ? [] : [group])));
  const pooled = new Set(plans.flatMap(({ id, group }) => (mixed.has(group) ? [] : id)));
  return volumes
    .slice(0, pointsMax)
    .map((volume) => RestorePoint.fromPartial({ volume, error, ...(pooled.has(volume) && { isInPool: true }) }));
}

function isSaved(view: View, { row, pattern }: BackupPlan): boolean {
  return isInPool(row) || (view.cluster?.backups !== undefined && pattern !== undefined);
}

function riskOf(stack: Stack, { spec, isChanged, hasNewImage }: SentService) {
  const name = spec.annotations?.name ?? "";
  const present = stack.services.get(name);
  // After `compose down`, only a release knows the service.
  const known = present ?? stack.releases.map((each) => memberOf(each, name)).find(Boolean);
  const before = known && stack.specOf(known);
  const id = present?.id ?? "";
  const runsOnce = isJob(spec) ? scheduleSettingsOf(spec) === undefined : known !== undefined && stack.runsOnce(known);
  const differs = present
    ? isChanged || !isJobInEffect(stack.view, present)
    : !deepEqual(programOf(before), programOf(spec));
  return {
    migrates: runsOnce && differs,
    upgrades: present ? hasNewImage : !deepEqual(programOf(before).image, programOf(spec).image),
    writers: [spec, before ?? spec].map((each) => ({ spec: each, id })),
  };
}

function programOf(spec: ServiceSpec | undefined) {
  const { image = "", command, args, env, mounts = [] } = spec?.task?.container ?? {};
  const { tag = "latest", ...name } = parseImage(image) ?? {};
  return { image: { ...name, tag }, command, args, env, files: mounts.flatMap(({ files }) => files ?? []) };
}

/** The services of a release, or else the present ones. */
function writersIn(stack: Stack, release?: Release): readonly (Writer & { readonly name: string })[] {
  return (release?.services ?? [...stack.services.values()]).map((each) => ({
    name: each.name,
    spec: stack.specOf(each),
    id: "serviceId" in each ? each.serviceId : each.id,
  }));
}

function writtenBy(view: View, writers: readonly Writer[]): ReadonlySet<string> {
  const slots = new Set([...view.table("volume").all()].map(({ slot }) => Math.max(1, slot)));
  const data = [...slots.add(1)].flatMap((slot) => writers.flatMap(({ spec, id }) => localDataOf(spec, id, slot)));
  return new Set(data.flatMap(({ id, isWritten }) => (isWritten ? id : [])));
}

/** The first later point of each volume that the target writes, also if that point has failed. */
export function pointsAfter(stack: Stack, target: Release, except: readonly string[] = []): readonly StoredPoint[] {
  // A deploy that has ended before its first change has migrated nothing, and the application went on writing.
  const later = stack.releases.filter((each) => each.number > target.number && (each.rollbackTo || each.changed[0]));
  const all = later.flatMap((release) => release.points.map((point) => ({ ...point, release })));
  if (all.length === 0) return [];
  const writers = writersIn(stack, target);
  const kept = writers.filter(({ name }) => except.includes(name));
  const wanted = writtenBy(stack.view, writers).difference(writtenBy(stack.view, kept));
  const first = [...new Map(all.map((point) => [point.volume, point])).values()];
  const points = first.filter(({ volume }) => wanted.has(volume));
  // A directory comes back with the one that contains it.
  const isInner = ({ volume }: StoredPoint): boolean =>
    isBindDirectory(volume) && points.some((outer) => outer.volume !== volume && isWithin(volume, outer.volume));
  return points.filter((point) => !isInner(point));
}

/** The releases whose data each of a volume's snapshots is, newest first. */
export function releasesBySnapshot(view: View, volume: string): ReadonlyMap<string, readonly number[]> {
  const found = new Map<string, number[]>();
  const name = allPoints(view).find((point) => point.volume === volume)?.release.stack;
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
  const [replaced] = releases.flatMap(({ rollbackTo, points }) => (rollbackTo ? points : []));
  return (
    replaced !== undefined && millis(job.jobStatus.lastExecution) <= millis(replaced.at) && !isJobInEffect(view, job)
  );
}
