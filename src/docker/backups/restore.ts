// The results of the routes that read the backup target. They come in the frames of docker/volumes/archive.ts.

import type { BackupSnapshot, SavedFile } from "../../model/index.ts";
import type { VolumeNode } from "../volumes/volume.ts";

export interface SnapshotInfo {
  readonly ID: string;
  readonly Time: string;
  /** `files`, `dump`, `state`, `standby`, or `local` for a restore point in a pool, which has no generation and no size. */
  readonly Kind: string;
  readonly Generation: number;
  /** The length of its files. */
  readonly Size: number;
  readonly Hostname: string;
  /** Unknown data had taken the volume's name, so the snapshot is restored only by its id. */
  readonly Unconfirmed: boolean;
  /** In a list: the releases of the volume's stack whose restore point it is. */
  readonly Releases?: readonly number[];
}

export interface SnapshotList {
  /** Oldest first. */
  readonly Snapshots: readonly SnapshotInfo[];
  /** The id of the snapshot that a restore takes by default. */
  readonly Latest?: string;
}

export interface SavedFileInfo {
  /** From the root of the volume, which is "". */
  readonly Path: string;
  /** `file`, `directory`, `symlink` or `other`. */
  readonly Type: string;
  readonly Size: number;
  /** The permission bits. */
  readonly Mode: number;
  readonly UID: number;
  readonly GID: number;
  readonly ModifiedAt: string;
}

export interface FoundFile {
  readonly Snapshot: SnapshotInfo;
  readonly File: SavedFileInfo;
}

export interface RestoredFile extends FoundFile {
  readonly Node: VolumeNode;
  /** The volume already had the path. */
  readonly Replaces: boolean;
}

/** Snapshots that never expire, because the volume is gone or has other data now. */
export interface KeptGeneration {
  readonly Name: string;
  readonly Generation: number;
  readonly Snapshots: number;
  readonly Last: SnapshotInfo;
  /** The swarm has no such volume. */
  readonly Removed: boolean;
  /** Why the generation cannot be forgotten. */
  readonly Needed?: string;
}

export interface RestorePlan {
  readonly Snapshot: SnapshotInfo;
  /** Absent: the snapshot is a dump, and is not loaded. */
  readonly Node?: VolumeNode;
  /** The swarm has data under the name, which the snapshot replaces. */
  readonly Replaces?: boolean;
  /** The name of a home that may only be cut off. */
  readonly SilentHome?: string;
  readonly Warnings: readonly string[];
}

export interface LostVolume {
  readonly Name: string;
  /** Absent: Skep cannot restore the volume by itself. */
  readonly Plan?: RestorePlan;
  /** With a plan: the same for the volumes that must be restored in one request. */
  readonly Group?: string;
  /** Without a plan: why not. */
  readonly Message?: string;
  /** Without a plan: what a user does, in this order. */
  readonly Steps?: readonly string[];
}

export interface RestoredSwarm {
  readonly NodeID: string;
  readonly Snapshot: SnapshotInfo;
  readonly UnmetConstraints: readonly UnmetConstraint[];
  /** The secrets whose values may not fit the saved data, or were revoked. */
  readonly Warnings?: readonly string[];
  /** The target marks the original swarm as replaced, so its manager starts no task that writes data. */
  readonly Replaced?: true;
  /** Why that mark could not be written. */
  readonly ReplaceError?: string;
  /** This swarm has also taken over the target, and backs up to it. */
  readonly BackupsResumed?: true;
  /** Why it has not, although the original is marked. */
  readonly ResumeError?: string;
}

/** What services ask of a node, and the restored manager lacks. */
export interface UnmetConstraint {
  /** `node.labels.disk==ssd` */
  readonly Constraint: string;
  readonly Services: readonly string[];
  /** The names of the nodes that met it. */
  readonly FormerNodes: readonly string[];
}

export function encodeSnapshot(snapshot: BackupSnapshot): SnapshotInfo {
  return {
    ID: snapshot.id,
    Time: new Date(snapshot.timeMs).toISOString(),
    Kind: snapshot.poolNodeId ? "local" : snapshot.kind,
    Generation: snapshot.generation,
    Size: snapshot.bytes,
    Hostname: snapshot.hostname,
    Unconfirmed: snapshot.isUnconfirmed,
  };
}

export function encodeSavedFile({ path, type, bytes, mode, uid, gid, modifiedMs }: SavedFile): SavedFileInfo {
  const ModifiedAt = new Date(modifiedMs).toISOString();
  return { Path: path, Type: type, Size: bytes, Mode: mode, UID: uid, GID: gid, ModifiedAt };
}
