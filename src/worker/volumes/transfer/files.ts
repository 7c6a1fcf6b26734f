// The interface through which a worker reaches the files of its volumes.

import type { EngineVolume } from "../../../engine/index.ts";
import type {
  SavedTree,
  TransferOrder,
  TransferProgress,
  TransferResult,
  TreeSize,
  VolumeEntry,
} from "../../../gen/skep/v1/transfer.ts";
import { type HostDirectories } from "./directories.ts";

export type Bytes = AsyncIterable<Uint8Array>;
/** Sends `outgoing` to the leader and yields the leader's bytes. Throws when the connection breaks. */
export type OpenPipe = (jobId: string, outgoing: Bytes, signal: AbortSignal) => Bytes;

export type StepResult = Partial<TransferResult>;
/** Names all that a node keeps for one volume in one move. */
export type TransferKey = Pick<TransferOrder, "volume" | "moveId">;

/** The facts about a volume that its archive keeps beside the files. */
export interface ArchiveFacts extends Pick<TransferResult, "labels" | "idMapping" | "replicaHostnames"> {
  /** The whole state of a synced path, if its label has only a part. */
  readonly attachment?: string | undefined;
}

export interface Step {
  readonly order: TransferOrder;
  readonly signal: AbortSignal;
  /** Works once. */
  readonly pipe: (outgoing: Bytes) => Bytes;
  /** The next report carries it. */
  readonly onProgress?: (progress: TransferProgress) => void;
}

/** Runs `work` once, while the volume's writers are as still as the step's request demands. */
export type WhileStill = <T>(work: (signal: AbortSignal) => Promise<T>) => Promise<T>;

export interface Installation {
  readonly staging: EngineVolume;
  readonly target: EngineVolume;
  /** Takes the target's files. Undefined: the target is empty. */
  readonly aside: EngineVolume | undefined;
}

/** A staging copy in which placeholders stand for the files that have not changed since a snapshot. */
export interface SparseCopy {
  readonly parentId: string;
  /** Counts the names. All other files have their content. */
  readonly unchangedFiles: number;
  /** The space that the volume's files take. */
  readonly diskBytes: number;
  /** A changed file may have the length and the mtime that it has in the parent. */
  readonly hasLookalikes: boolean;
  /** Runs `work` with the path of a tree that lacks the changed files. */
  withoutChanges<T>(work: (path: string) => Promise<T>): Promise<T>;
}

/** What a node knows about the last backup of each volume. */
export interface Increments {
  /** Whether the node can tell which files have changed since this snapshot. */
  knows(volume: string, snapshotId: string | undefined): Promise<boolean>;
  /** Undefined: the copy has the content of all files. */
  sparseCopyOf(staging: EngineVolume, step: Step): Promise<SparseCopy | undefined>;
  /** Notes the files of a new snapshot: those of `staging`, or else those of the step's `base` and `pass`. */
  remember(volume: EngineVolume, snapshotId: string, step: Step, staging?: EngineVolume): Promise<void>;
  /**
   * Compares a sample of the step's snapshot, restored at `path`, with the live files that are unchanged since. Returns
   * the names that differ. Without the snapshot's listing, no file is known to be unchanged.
   */
  compareSample(path: string, step: Step): Promise<readonly string[]>;
  forget(volume: string): Promise<void>;
}

/** The methods from `prepare` to `unpack` carry out the steps of proto/skep/v1/transfer.proto. */
export interface VolumeFiles {
  /** Absent: the host has no bind-mounted directories. */
  readonly directories?: HostDirectories;
  /** Absent: each backup reads all files. */
  readonly increments?: Increments;
  /** Absent: the host has no bind-mounted directories. */
  readonly checkouts?: CheckoutFiles;
  /** Absent: volumes have no files. */
  readonly entries?: VolumeEntries;
  /** Throws if this host lacks a program, a right, or the volume's directory. */
  check(volume: EngineVolume | undefined): Promise<void>;
  /** The space for volumes below an engine's data root. Undefined: the host cannot tell. */
  freeBytes(dataRoot: string): Promise<number | undefined>;
  /** The top directory of a new copy gets the owner and the mode of `like`. */
  prepare(staging: EngineVolume, step: Step, like?: EngineVolume): Promise<StepResult>;
  scan(volume: EngineVolume, step: Step): Promise<StepResult>;
  snapshot(volume: EngineVolume, staging: EngineVolume, step: Step, whileStill: WhileStill): Promise<StepResult>;
  send(volume: EngineVolume, step: Step): Promise<StepResult>;
  digest(volume: EngineVolume, step: Step): Promise<StepResult>;
  receive(staging: EngineVolume, step: Step): Promise<StepResult>;
  commit(staging: EngineVolume, step: Step): Promise<StepResult>;
  pack(volumeOrStaging: EngineVolume, facts: ArchiveFacts, step: Step): Promise<StepResult>;
  unpack(staging: EngineVolume, step: Step): Promise<StepResult & Partial<ArchiveFacts>>;
  /** The directory of a staging copy. Throws unless a snapshot has filled it. */
  snapshotPath(staging: EngineVolume): Promise<string>;
  /** Lets `write` replace the empty directory of a staging copy, and ends it before the disk is full. */
  fill(staging: EngineVolume, write: (path: string, signal: AbortSignal) => Promise<void>, step: Step): Promise<void>;
  /** What is free on the volume's disk. Undefined: the host cannot tell. */
  room(volume: EngineVolume): Promise<TreeSize | undefined>;
  /** Whether a copy of the volume would share its blocks. */
  canClone(volume: EngineVolume, staging: EngineVolume, signal: AbortSignal): Promise<boolean>;
  /** Measures the files in a volume's directory, or in a path that `snapshotPath` or `fill` gave. */
  describe(path: string, step: Step): Promise<SavedTree>;
  /** Gives a new ctime to the files that the `scan` of this step found changed. Their content and mtime stay. */
  touchChanged(volume: EngineVolume, step: Step): Promise<void>;
  /** Lets a container fill the empty staging copy through a mount of its volume. Absent: containers have no files. */
  whileMountable?(staging: EngineVolume, work: () => Promise<void>): Promise<void>;
  /** Counts the files, and those that were last written before a wall time. Absent: files have no times. */
  ages?(volume: EngineVolume, atMs: number, signal: AbortSignal): Promise<TransferResult["ages"]>;
  isEmpty(volume: EngineVolume): Promise<boolean>;
  /** Deletes all files. A bind-mounted directory goes as a whole, because its tasks would start on a part of it. */
  erase(volume: EngineVolume, staging: EngineVolume, signal: AbortSignal): Promise<void>;
  /** Moves all files into an empty volume. */
  setAside(volume: EngineVolume, aside: EngineVolume): Promise<void>;
  /** Like `setAside`, but leaves hard links in the volume, unless they cannot be made in time. */
  setAsideWithLinks?(volume: EngineVolume, aside: EngineVolume): Promise<void>;
  /** Deletes those links. A file without another name stays. */
  removeLinks?(volume: EngineVolume, signal: AbortSignal): Promise<void>;
  /** Moves all files into a volume that may be in use. False: a name is in both, so nothing has moved. */
  merge?(volume: EngineVolume, target: EngineVolume): Promise<boolean>;
  install(installation: Installation, step: Step): Promise<void>;
  /** Undefined unless the volume's files came from this move. */
  installed(volume: EngineVolume, key: TransferKey): Promise<{ pass: string; aside: string } | undefined>;
  /** Removes the notes of a transfer, and the files of its staging copy. */
  discard(key: TransferKey, staging: EngineVolume | undefined, signal: AbortSignal): Promise<void>;
  /** Removes the notes of all transfers but those of these moves. */
  forgetAllBut(isKept: (moveId: string) => boolean): Promise<void>;
}

/** The files of a staging copy lie beside its volume's directory, where no mount reaches them. */
export function stagingTreePath(mountpoint: string): string {
  return mountpoint.replace(/[^/]*$/, "tree");
}

export interface VolumeEntries {
  /** Whether the volume has the path. Throws if the entry cannot be put there. */
  check(volume: EngineVolume, entry: VolumeEntry): Promise<boolean>;
  /** Copies the entry from a staging copy that has nothing else. It deletes nothing that the entry lacks. */
  putBack(staging: EngineVolume, volume: EngineVolume, entry: VolumeEntry, signal: AbortSignal): Promise<void>;
}

export interface PathSurvey {
  readonly content: "none" | "files" | "too much";
  /** Without symlinks. */
  readonly realPath: string;
  /** The names inside the path that its archive leaves out. */
  readonly skipped: readonly string[];
  /** Those of them that are mount points or Btrfs subvolumes. The archive has them as empty directories. */
  readonly foreign: readonly ForeignDirectory[];
}

export interface ForeignDirectory {
  readonly name: string;
  readonly isEmpty: boolean;
  /** Root cannot open it, as on NFS with `root_squash`. The archive lacks it. */
  readonly isUnreadable?: boolean;
}

export interface CheckoutFiles {
  /** `apart`: the directories whose files do not count. */
  survey(path: string, apart: readonly string[], signal: AbortSignal): Promise<PathSurvey>;
  /** The members are named after `path`, without its first slash. */
  pack(path: string, survey: PathSurvey, signal: AbortSignal): Bytes;
  /** The outermost paths that the archives hold. */
  roots(archives: Bytes, signal: AbortSignal): Promise<readonly string[]>;
  /**
   * Adds the archives' files at and below `path`, and replaces none. It adds nothing to the directories in `spared`, and
   * resolves with those for which the archives have files. Undefined: the archives lack the path.
   */
  unpack(path: string, spared: readonly string[], archives: Bytes, step: Step): Promise<readonly string[] | undefined>;
}
