// Decides which data a change of a service may migrate, and so gets a restore point. Pure.
//
// - A changed job may migrate all that its stack writes.
// - A new image may migrate what its service writes, and what the services on its networks write. Rails, Django and
//   Laravel commonly do that when they start. Only the services of the same stack count.

import { millis, parseImage } from "../../../base/index.ts";
import type { Service } from "../../../gen/skep/v1/objects.ts";
import { RestorePoint } from "../../../gen/skep/v1/points.ts";
import type { Release } from "../../../gen/skep/v1/releases.ts";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import {
  deepEqual,
  isJob,
  localDataOf,
  restorePointLabel,
  scheduleSettingsOf,
  sharesNetwork,
  stackOf,
} from "../../../model/index.ts";
import { type BackupPlan, backupPlansOf, isInPool, takesPoints, type View } from "../../../store/index.ts";
import { memberOf, type Stack } from "./stack.ts";

/** @limit Stacks: volumes in a restore point */
const pointsMax = 500;

export interface Writer {
  readonly spec: ServiceSpec;
  readonly id: string;
}

export interface Change extends Writer {
  /** Undefined: the service is new. */
  readonly before: ServiceSpec | undefined;
  /** It runs a job that has changed. */
  readonly migrates: boolean;
  readonly hasNewImage: boolean;
}

/** A service that a deploy would send. Only the client can compare it with the present service. */
export interface SentService {
  /** Has at least the name, the labels, the mode, the networks, the image, the command and the mounts. */
  readonly spec: ServiceSpec;
  readonly isChanged: boolean;
  readonly hasNewImage: boolean;
}

/**
 * Returns the volumes and directories that the changes may migrate, and that Skep can save. Each brings the rest of its
 * backup group, which is saved at one instant. `others`: the services that existed before.
 */
export function dataAtRisk(view: View, changes: readonly Change[], others: readonly Writer[]): readonly string[] {
  const writers = changes.flatMap((change) => {
    const { id, spec, before = spec, migrates, hasNewImage } = change;
    if (!migrates && !hasNewImage) return [];
    return [{ id, spec }, { id, spec: before }, ...others.filter((other) => mayReach(view, change, other))];
  });
  const written = writtenBy(view, writers);
  if (written.size === 0) return [];
  const plans = backupPlansOf(view).filter((plan) => isSaved(view, plan));
  const groups = new Set(plans.flatMap(({ id, group }) => (written.has(id) ? [group] : [])));
  return plans.flatMap(({ id, group }) => (groups.has(group) ? id : [])).sort();
}

/** Whether the changed service may migrate the data of `other`, such as its database. */
function mayReach(view: View, { spec, migrates }: Change, other: Writer): boolean {
  // A run of a schedule is no part of a deploy.
  if (scheduleSettingsOf(spec) !== undefined) return false;
  // A job may go through another service, and a sidecar has its owner's networks.
  if (stackOf(spec) !== undefined && (migrates || sharesNetwork(spec) || sharesNetwork(other.spec))) return true;
  const networksOf = ({ task }: ServiceSpec) =>
    new Set(task?.networks.map(({ target }) => view.table("network").get(target)?.name ?? target));
  return !networksOf(spec).isDisjointFrom(networksOf(other.spec));
}

/** Returns the data that a deploy would save, for its plan. */
export function dataToSave(stack: Stack, sent: readonly SentService[]): readonly string[] {
  // A first deploy has no release to return to.
  if (!takesPoints(stack.view) || stack.releases.length + stack.services.size === 0) return [];
  const changes = sent
    .filter(({ spec }) => restorePointLabel.of(spec) !== "off")
    .map((each) => changeOf(stack, each, stack.services.get(each.spec.annotations?.name ?? ""), stack.releases));
  return dataAtRisk(stack.view, changes, [...writersIn(stack, stack.releases[0]), ...writersIn(stack)]);
}

/** `present`: the service before the change. After `compose down`, only the `releases` know it. */
export function changeOf(
  stack: Stack,
  { spec, isChanged, hasNewImage }: SentService,
  present: Service | undefined,
  releases: readonly Release[],
): Change {
  const known = present ?? releases.map((each) => memberOf(each, spec.annotations?.name ?? "")).find(Boolean);
  const before = known && stack.specOf(known);
  const runsOnce = isJob(spec) ? scheduleSettingsOf(spec) === undefined : known !== undefined && stack.runsOnce(known);
  // A service that was removed can be compared only by its image, command, environment and project files.
  const differs = present
    ? isChanged || precedesRollback(stack, present)
    : !deepEqual(programOf(before), programOf(spec));
  return {
    id: present?.id ?? "",
    spec,
    before,
    migrates: runsOnce && differs,
    hasNewImage: present ? hasNewImage : !isSameImage(imageIn(before), imageIn(spec)),
  };
}

/** A rollback leaves a job's spec alone, so the same job may migrate the data again. */
function precedesRollback({ releases }: Stack, { jobStatus }: Service): boolean {
  const rollback = releases.find(({ rollbackTo }) => rollbackTo);
  return (
    rollback !== undefined &&
    jobStatus !== undefined &&
    millis(jobStatus.lastExecution) <= millis(rollback.meta?.createdAt)
  );
}

function programOf(spec: ServiceSpec | undefined) {
  const { command, args, env, mounts = [] } = spec?.task?.container ?? {};
  return { image: fullImage(imageIn(spec)), command, args, env, files: mounts.flatMap(({ files }) => files ?? []) };
}

export const imageIn = (spec: ServiceSpec | undefined): string => spec?.task?.container?.image ?? "";

export const isSameImage = (a: string, b: string): boolean => deepEqual(fullImage(a), fullImage(b));

function fullImage(image: string) {
  const { tag = "latest", ...name } = parseImage(image) ?? { image };
  return { ...name, tag };
}

/** The points of one request. */
export function newPoints(view: View, volumes: readonly string[]): readonly RestorePoint[] {
  const error = volumes.length > pointsMax ? `a restore point can have at most ${pointsMax} volumes` : undefined;
  const plans = backupPlansOf(view).filter(({ id }) => volumes.includes(id));
  // A group is saved at one instant, so either its pool has all of it, or the backups do.
  const mixed = new Set(plans.flatMap(({ row, group }) => (isInPool(row) ? [] : [group])));
  const pooled = new Set(plans.flatMap(({ id, group }) => (mixed.has(group) ? [] : id)));
  const shared = { error, request: view.version, phase: "requested" };
  return volumes
    .slice(0, pointsMax)
    .map((volume) => RestorePoint.fromPartial({ ...shared, volume, ...(pooled.has(volume) && { isInPool: true }) }));
}

/**
 * The points that a user has chosen to deploy without. They are listed all the same, so that a rollback does not
 * mistake a later point for the data from before this deploy.
 */
export function skippedPoints(volumes: readonly string[], error: string): readonly RestorePoint[] {
  return volumes.slice(0, pointsMax).map((volume) => RestorePoint.fromPartial({ volume, error }));
}

export function savedVolumesOf(view: View): ReadonlySet<string> {
  return new Set(backupPlansOf(view).flatMap((plan) => (isSaved(view, plan) ? plan.id : [])));
}

/** Whether Skep can save the data: it is in a storage pool, which takes local snapshots, or has scheduled backups. */
export function isSaved(view: View, { row, pattern }: BackupPlan): boolean {
  return row !== undefined && (isInPool(row) || (view.cluster?.backups !== undefined && pattern !== undefined));
}

/** The services of a release, or else the present ones. */
export function writersIn(
  stack: Stack,
  release?: Pick<Release, "services">,
): readonly (Writer & { readonly name: string })[] {
  return (release?.services ?? [...stack.services.values()]).map((each) => ({
    name: each.name,
    spec: stack.specOf(each),
    id: "serviceId" in each ? each.serviceId : each.id,
  }));
}

export function writtenBy(view: View, writers: readonly Writer[]): ReadonlySet<string> {
  if (writers.length === 0) return new Set();
  // A name such as `data-{{.Task.Slot}}` gives each slot its own volume, so every slot in use is tried.
  const slots = new Set([...view.table("volume").all()].map(({ slot }) => Math.max(1, slot)));
  const data = [...slots.add(1)].flatMap((slot) => writers.flatMap(({ spec, id }) => localDataOf(spec, id, slot)));
  return new Set(data.flatMap(({ id, isWritten }) => (isWritten ? id : [])));
}
