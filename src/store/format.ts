// The levels of the stored format: what each one adds, and what may be written yet. docs/internals/stored-format.md
// says how to add one.

import { invariant, SwarmError } from "../base/index.ts";
import type { Cluster, Node } from "../gen/skep/v1/objects.ts";
import { downgraded, upgraded } from "./migrations/rows.ts";
import { anyManager, type Rows, type TableName } from "./schema.ts";
import type { View } from "./view.ts";

/**
 * The highest level this version reads. A manager announces it; the swarm's level is the lowest that a manager
 * announced.
 */
export const newestLevel = 11;

/**
 * The fields that a manager of `oldestRunningLevel` does not know, each with its level. A path is the table, then the
 * fields, as in `"cluster.spec.acme.dns": 11`. `enum TaskState.NAME` is a new value. `test/store/format.test.ts`
 * compares this with proto/.
 */
export const additions = {
  "backup.failure.isTooBusy": 11,
  "backup.isStoppedByDeployer": 11,
  "backup.restoredSnapshot": 11,
  "backup.revocationRequest": 11,
  "credential.isSuspended": 11,
  "cluster.exceptions": 11,
  "journalEvent.cause": 11,
  "journalEvent.origin": 11,
  "journalMark.began.cause": 11,
  "journalMark.began.origin": 11,
  "node.description.hasLeases": 11,
  "node.description.logsDeletedAt": 11,
  "node.description.hasOutdatedEngine": 11,
  "task.status.container.oomKills.isHostFull": 11,
  "node.description.overlay.firewall": 11,
  "node.description.usageDeletedAt": 11,
  "release.isKept": 11,
  "release.pending": 11,
  "release.points": 11,
  "release.unsent.uncreated.hasMovedTag": 11,
  "service.awaitedPoint": 11,
  "service.ownPoints": 11,
  "task.startHold": 11,
  "stackLock.deploy.skipsPoints": 11,
  "stackLock.deploy.services.hasMovedTag": 11,
  "stackLock.rollback.steps.starts": 11,
  "cluster.backups.schedule": 11,
  revocation: 11,
  tombstone: 11,
  erasure: 11,
  stackUsage: 11,
  "backup.size": 11,
  "backup.stack": 11,
  "backup.followsErasure": 11,
  "revision.spec.sharesVolumes": 11,
  "stackLock.deploy.replaced": 11,
  "task.drainedFrom": 11,
  "replicaCopies.copies": 11,
  "volume.copies": 11,
  "enum CopyRole.COPY_ROLE_UNCONFIRMED": 11,
  "enum LeaseState.LEASE_STATE_HELD": 11,
  "enum LeaseState.LEASE_STATE_OFFERED": 11,
  "enum LeaseState.LEASE_STATE_REVOKED": 11,
  "enum CopyRole.COPY_ROLE_HOME": 11,
  "enum CopyRole.COPY_ROLE_IN_USE": 11,
  "enum CopyRole.COPY_ROLE_STALE": 11,
  "volume.keptAt.followsSlot": 11,
  "volume.keptAt.hasImageFiles": 11,
  "volume.keptAt.prunedImage": 11,
  "volume.pool": 11,
  standby: 11,
  "revision.spec.hasStrictPorts": 11,
} as const satisfies Levels;

export type Addition = keyof typeof additions;
type Levels = Readonly<Record<string, number>>;

/** The level at which the swarm writes. Before there is a swarm, no other manager has to read it. */
export function clusterLevel(cluster: Cluster | undefined): number {
  return cluster?.level || newestLevel;
}

/** Whether every manager can read and keep this field. If not, the store leaves it out of its writes. */
export function mayWrite(view: View, addition: Addition): boolean {
  return clusterLevel(view.cluster) >= levelOfAddition(addition);
}

/**
 * Throws if some managers are too old for a field, and names them. For fields a user asked for: they must not vanish
 * silently.
 */
export function requireWritable(view: View, addition: Addition, what: string): void {
  requireLevel(view, levelOfAddition(addition), what);
}

/** The same check for something that has no stored field of its own, such as a label. */
export function requireLevel(view: View, level: number, what: string): void {
  if (clusterLevel(view.cluster) >= level) return;
  const old = [...view.table("node").by("manager", anyManager)].filter((node) => nodeLevel(node) < level);
  const names = old.map(({ id, description }) => description?.hostname || id).join(", ");
  throw new SwarmError(
    "FailedPrecondition",
    `${what} needs a newer Skep version on every manager: upgrade ${names === "" ? "all managers" : names} first`,
  );
}

/** The same check for all fields of a row: a write would leave out those above the swarm's level. */
export function requireAllFieldsWritable<T extends TableName>(view: View, table: T, row: Rows[T]): void {
  if (asStored(view, table, row) === row) return;
  const lost = Object.keys(additions).find((path) => {
    return (
      withoutNewerFields(table, row, clusterLevel(view.cluster), { [path]: levelOfAddition(path as Addition) }) !== row
    );
  });
  const field = lost?.split(".").at(-1) ?? "";
  requireWritable(view, lost as Addition, field.charAt(0).toUpperCase() + field.slice(1));
}

function levelOfAddition(addition: Addition): number {
  return (additions as Levels)[addition] ?? newestLevel;
}

/** The level that a node announced; 0: it has announced none yet. */
export function nodeLevel({ description }: Node): number {
  return description?.level ?? 0;
}

/** Why a node that reads up to `level` cannot be a manager of the swarm; undefined: it can. */
export function levelTooLowError(cluster: Cluster | undefined, level: number, node: string): SwarmError | undefined {
  const needed = clusterLevel(cluster);
  if (level >= needed) return undefined;
  return new SwarmError(
    "FailedPrecondition",
    `the swarm's data has format ${needed}, but ${node} supports formats up to ${level}: upgrade Skep on that node`,
  );
}

/** Fails with FailedPrecondition naming the format that is needed. */
export function checkFormat(what: string, format: number): void {
  invariant(format > 0, "stored data carries a format", { what });
  if (format <= newestLevel) return;
  throw new SwarmError(
    "FailedPrecondition",
    `the ${what} has format ${format}, but this version of Skep supports formats up to ${newestLevel}: upgrade Skep on this node`,
  );
}

/** The row as the store would write it now. */
export function asStored<T extends TableName>({ cluster }: View, table: T, row: Rows[T]): Rows[T] {
  return atLevel(table, row, clusterLevel(cluster));
}

/** The row as the managers read it, once it is written at this level. */
export function atLevel<T extends TableName>(table: T, row: Rows[T], level: number): Rows[T] {
  return level >= newestLevel ? row : upgraded(table, withoutNewerFields(table, downgraded(table, row, level), level));
}

/** The row without the fields added above the level; the same object if it has none. */
export function withoutNewerFields<T extends TableName>(
  table: T,
  row: Rows[T],
  level: number,
  added: Levels = additions,
): Rows[T] {
  if (level >= newestLevel) return row;
  let result: unknown = row;
  for (const [path, since] of Object.entries(added)) {
    const [first, ...fields] = path.split(".");
    if (first === table && since > level) result = withoutField(result, fields);
  }
  return result as Rows[T];
}

/** A copy without the field. The path leads through each element of a list, and into the oneof case that it names. */
function withoutField(value: unknown, [field = "", ...rest]: readonly string[]): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return mapIfChanged(value, (each) => withoutField(each, [field, ...rest]));
  if ("$case" in value && "value" in value) {
    if (value.$case !== field) return value;
    if (rest.length === 0) return undefined;
    const inner = withoutField(value.value, rest);
    return inner === value.value ? value : { ...value, value: inner };
  }
  const before = (value as Readonly<Record<string, unknown>>)[field];
  if (before === undefined || (Array.isArray(before) && before.length === 0)) return value;
  const after = rest.length > 0 ? withoutField(before, rest) : Array.isArray(before) ? [] : undefined;
  return after === before ? value : { ...value, [field]: after };
}

function mapIfChanged(list: readonly unknown[], by: (each: unknown) => unknown): readonly unknown[] {
  const after = list.map(by);
  return after.some((each, at) => each !== list[at]) ? after : list;
}
