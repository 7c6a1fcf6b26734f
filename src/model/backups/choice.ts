// Chooses the snapshot for a restore.

import { SwarmError } from "../../base/index.ts";
import { areRivals, type BackupSnapshot } from "./restic.ts";

/** Without a field: the latest snapshot. */
export interface SnapshotChoice {
  /** The start of an id. */
  readonly id?: string | undefined;
  /** The latest snapshot that was made by this time. */
  readonly atMs?: number | undefined;
}

export interface SnapshotRestoreRequest {
  readonly volume: string;
  readonly choice?: SnapshotChoice;
  /** The choice is a standby's snapshot from the list of lost volumes. */
  readonly isFromStandby?: boolean;
  /** The name of a new volume that gets the data instead. */
  readonly as?: string;
  /** `as` names an existing volume, whose data is replaced. */
  readonly isInto?: boolean;
  /** The plan for a dump names no node, even if a service could load it. */
  readonly wantsDump?: boolean;
  /** Absent: the leader chooses. */
  readonly nodeId?: string;
  /** The user has said that the host of a silent home is off. */
  readonly isHomeOff?: boolean;
  /** The user accepts that files under the volume's name are set aside. */
  readonly mayReplace?: boolean;
  /** Those files are deleted before the download, which then has their space. */
  readonly overwrites?: boolean;
  /** The restore fails unless the nodes say that the data is lost. */
  readonly isOnlyIfLost?: boolean;
  /** More volumes. No task starts on a part of them. */
  readonly companions?: readonly { readonly volume: string; readonly choice: SnapshotChoice }[];
}

const shortSnapshotIdLength = 8;

/**
 * `snapshots` are in the order of `Restic.snapshots`. `subject`: `volume db`. `listCommand` lists the snapshots.
 * `emptyHint` helps if there are none.
 * @throws SwarmError if none fits, or if the user must name the snapshot
 */
export function chooseSnapshot(
  snapshots: readonly BackupSnapshot[],
  { id, atMs }: SnapshotChoice,
  {
    subject,
    listCommand,
    emptyHint,
  }: { readonly subject: string; readonly listCommand?: string; readonly emptyHint?: string },
): BackupSnapshot {
  const refusal = (kind: "NotFound" | "FailedPrecondition", text: string): SwarmError =>
    new SwarmError(kind, listCommand ? `${text} ('${listCommand}' lists its snapshots)` : text);
  if (snapshots.length === 0)
    throw new SwarmError(
      "NotFound",
      `the backup target has no snapshot of ${subject}${emptyHint ? `: ${emptyHint}` : ""}`,
    );
  if (id !== undefined) {
    const [only, other] = snapshots.filter((each) => each.id.startsWith(id));
    if (only && !other) return only;
    throw refusal("NotFound", `${subject} has ${only ? "several snapshots" : "no snapshot"} with the id ${id}`);
  }
  // Users see the times in whole seconds.
  const early = snapshots.filter(({ timeMs }) => atMs === undefined || timeMs - (timeMs % 1_000) <= atMs);
  if (early.length === 0) {
    const first = snapshots.reduce((min, { timeMs }) => Math.min(min, timeMs), Number.POSITIVE_INFINITY);
    throw refusal("NotFound", `the oldest snapshot of ${subject} is from ${snapshotTime(first)}`);
  }
  // A snapshot is unconfirmed if the data was replaced or lost before it, and no user has accepted the new data.
  const confirmed = early.filter(({ isUnconfirmed }) => !isUnconfirmed);
  const latest = confirmed.at(-1);
  if (latest === undefined)
    throw refusal(
      "FailedPrecondition",
      `${subject} has only unconfirmed snapshots, taken after its data was replaced or lost: choose one with --snapshot`,
    );
  const rival = confirmed.find((each) => areRivals(each, latest));
  if (rival)
    throw refusal(
      "FailedPrecondition",
      `the snapshots ${shortSnapshotId(rival.id)} and ${shortSnapshotId(latest.id)} of ${subject} are from two clones of the swarm: choose one with --snapshot`,
    );
  const filled = confirmed.findLast(({ bytes }) => bytes > 0);
  if (filled === undefined || filled === latest) return latest;
  const text = `the snapshot ${shortSnapshotId(latest.id)} of ${subject} is empty, and ${shortSnapshotId(filled.id)} from ${snapshotTime(filled.timeMs)} is the last with data`;
  throw refusal("FailedPrecondition", `${text}: choose one with --snapshot`);
}

/**
 * The snapshots from which a restore of one volume takes the latest. An *incidental* snapshot was made only because a
 * user backed up another service of the group, which must not change this result. It counts only if its *generation*,
 * the series of snapshots of the same data, has no other.
 */
export function withoutIncidental<
  T extends Pick<BackupSnapshot, "generation" | "isIncidental"> & { readonly isUnconfirmed?: boolean },
>(snapshots: readonly T[]): readonly T[] {
  const covered = new Set(
    snapshots.flatMap((each) => (each.isIncidental || each.isUnconfirmed ? [] : each.generation)),
  );
  return snapshots.filter(({ isIncidental, generation }) => !isIncidental || !covered.has(generation));
}

/** @limit Backups: later generations of the state from which a restore takes the revocations */
const laterGenerationsMax = 10;

/**
 * The later backups of the swarm's state from which a restore learns which credentials were revoked after the chosen
 * one: the last of its generation, and of each later one.
 */
export function statesWithRevocations(
  states: readonly BackupSnapshot[],
  chosen: BackupSnapshot,
): readonly BackupSnapshot[] {
  return states
    .slice(states.indexOf(chosen) + 1)
    .filter(({ generation }, at, all) => all[at + 1]?.generation !== generation)
    .slice(-laterGenerationsMax);
}

export function shortSnapshotId(id: string): string {
  return id.slice(0, shortSnapshotIdLength);
}

/** As `--at` takes it. */
export function snapshotTime(timeMs: number): string {
  return new Date(timeMs).toISOString().replace(/\.\d+/, "");
}

/** Names one file or directory in a snapshot. */
export interface FileRequest {
  readonly volume: string;
  readonly choice: SnapshotChoice;
  /** From `savedPathOf`. */
  readonly path: string;
}

export interface FileRestoreRequest extends FileRequest {
  readonly mayReplace: boolean;
  readonly isDryRun: boolean;
}
