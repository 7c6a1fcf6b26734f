// The interface to restic, which stores the backups. `src/restic` implements it.
//
// The state and each volume have a repository of their own. The recovery key opens all of them, and stays on managers.
// A node gets a second password, which opens only one volume's repository.

import type { Repository, SavedTree, UploadedSnapshot } from "../../gen/skep/v1/transfer.ts";
import { isBindDirectory } from "../volumes/data.ts";
import { directoryKey } from "../volumes/directories.ts";
import type { SavedFile, SavedName } from "./files.ts";
import type { BackupTarget } from "./target.ts";

/** The first release with `--stdin-from-command`, and with exit codes that tell failures apart. */
export const resticVersionMin = "0.17";

/** Each method ends with its signal or when the target stalls. It throws a SwarmError that names the remedy. */
export interface Restic {
  /**
   * Throws unless this host has the programs for the target, and mounts the target's directory. Uses no network.
   * With the `name` of a volume's repository, that directory must hold the state's repository.
   */
  requireUsable(target: BackupTarget & { readonly name?: string }, signal: AbortSignal): Promise<void>;
  /** The password that nodes get for a repository. It tells nothing about the recovery key or other passwords. */
  nodePassword(recoveryKey: string, name: string): string;
  /**
   * Makes a repository unless it exists, and adds the nodes' password to a volume's repository. It can be repeated.
   * The state's repository must be the first of a target.
   * @param repository has the recovery key as its password
   */
  create(repository: Repository, signal: AbortSignal): Promise<CreatedRepository>;
  /** Skep's snapshots, sorted by `bySnapshotOrder`. Writes nothing. @throws NotFound without a repository */
  snapshots(repository: Repository, signal: AbortSignal): Promise<readonly BackupSnapshot[]>;
  /** Saves a directory that nobody changes. A failure leaves no snapshot. */
  saveDirectory(repository: Repository, path: string, facts: SnapshotFacts, call: SaveCall): Promise<UploadedSnapshot>;
  /** Saves a volume's directory in a restore point, whose inodes and ctimes are those of the volume's earlier points. */
  savePoint(repository: Repository, path: string, facts: SnapshotFacts, call: PointCall): Promise<UploadedSnapshot>;
  /** Saves a volume's own directory as a draft: a snapshot that `snapshots` leaves out. */
  saveDraft(repository: Repository, path: string, pass: DraftPass, call: ResticCall): Promise<SavedDraft>;
  /**
   * Makes a draft a backup, which keeps the draft's time and host. Resolves with its id. Forgets all other drafts too,
   * unless this is the only draft of its run.
   */
  publishDraft(
    repository: Repository,
    draftId: string,
    facts: SnapshotFacts,
    signal: AbortSignal,
    options?: { readonly isOnlyDraft?: boolean },
  ): Promise<string>;
  /** Lets the calls on this repository share their cache until `work` ends. */
  withCache<T>(repository: Repository, work: () => Promise<T>): Promise<T>;
  /** Saves bytes as one file. A source that throws or is empty leaves no snapshot. */
  saveStream(
    repository: Repository,
    source: AsyncIterable<Uint8Array>,
    facts: SnapshotFacts,
    call: ResticCall,
  ): Promise<UploadedSnapshot>;
  /** Replaces the empty directory `path` with a saved directory, and resolves with its attachment. Writes nothing to the target. */
  restoreDirectory(
    repository: Repository,
    snapshotId: string,
    path: string,
    call: RestoreCall,
  ): Promise<string | undefined>;
  /** The bytes of `saveStream`. Throws at the end unless they were complete. Writes nothing. */
  readStream(repository: Repository, snapshotId: string, signal: AbortSignal): AsyncIterable<Uint8Array>;
  /** The entries of a saved directory. This method and the next two take an exact path. */
  listNames(
    repository: Repository,
    snapshotId: string,
    path: string,
    signal: AbortSignal,
  ): Promise<readonly SavedName[]>;
  /** Yields a path of a saved directory first, and then what it contains. Yields nothing if the snapshot lacks it. */
  listFiles(repository: Repository, snapshotId: string, path: string, call: ListCall): AsyncIterable<SavedFile>;
  /**
   * A saved file's bytes, or a tar archive of what a directory contains, below the directory's name. Downloads only
   * their own data, and throws at the end unless they were complete.
   */
  readFile(repository: Repository, snapshotId: string, path: string, signal: AbortSignal): AsyncIterable<Uint8Array>;
  /** Fails while a snapshot is being saved. */
  forget(repository: Repository, snapshotIds: readonly string[], signal: AbortSignal): Promise<void>;
  /**
   * Frees the space of forgotten snapshots and of drafts. No snapshot can be saved meanwhile. Unless it
   * `isExact`, up to 5% of the repository stays unused, which saves downloads.
   */
  prune(repository: Repository, signal: AbortSignal, isExact?: boolean): Promise<void>;
  /** The space that all snapshots need together. It reads no file's content, and writes nothing. */
  storedBytes(repository: Repository, signal: AbortSignal): Promise<number>;
  /** The repositories that this host may have locked before its last boot, until those locks are gone or stale. */
  interruptedRepositories(): Promise<readonly string[]>;
  /** Removes those locks, and never that of a process that may be alive. Throws if one remains. */
  removeDeadLocks(repository: Repository, signal: AbortSignal): Promise<void>;
  /** Checks the structure, and reads part `part` (from 1) of the data, if any. Must not run beside `forget` or `prune`. */
  check(
    repository: Repository,
    subset: { part: number; parts: number } | undefined,
    signal: AbortSignal,
  ): Promise<void>;
}

export interface ResticCall {
  readonly signal: AbortSignal;
  /** `totalBytes` is 0 for a stream. */
  readonly onProgress?: ((progress: { doneBytes: number; totalBytes: number }) => void) | undefined;
}

export interface ListCall {
  readonly signal: AbortSignal;
  readonly recurses: boolean;
}

export interface SaveCall extends ResticCall {
  /**
   * A file that has the same length and mtime in this snapshot gets its content from there. The call fails unless that
   * holds for exactly `unchangedFiles` names. The new snapshot is a draft. Absent: all files are read.
   */
  readonly parent?: { readonly id: string; readonly unchangedFiles: number };
  /** Is saved as a file beside the directory, whose parent must be writable. */
  readonly attachment?: string | undefined;
}

export interface RestoreCall extends ResticCall {
  /** The length of the files, and the space that they should take at most. Less space makes the restore keep each hole. */
  readonly size?: { readonly lengthBytes: number; readonly diskBytesMax: number } | undefined;
  /** Reads the restored files again, and compares their content with the snapshot. */
  readonly verifies?: boolean;
  /** Restores only this path from the volume's root, and the directories that lead to it. */
  readonly only?: Uint8Array;
}

export interface DraftPass extends Pick<SnapshotFacts, "timeMs" | "hostname"> {
  /** An earlier snapshot. Only the files whose ctime differs from it are read. */
  readonly parentId: string | undefined;
  /** Tasks write meanwhile, so a file that vanishes is no failure. */
  readonly isLive: boolean;
  /** Is saved as a file beside the directory. */
  readonly attachment?: string | undefined;
}

export type PointCall = ResticCall & Pick<DraftPass, "parentId" | "attachment">;

export interface SavedDraft extends UploadedSnapshot {
  /** restic has read every file that it listed. */
  readonly isComplete: boolean;
}

export interface CreatedRepository {
  readonly isNew: boolean;
  /** `Repository.keyId` for the nodes' password. Empty unless the repository is a volume's. */
  readonly nodeKeyId: string;
}

/** What a snapshot's time, host and tags say. */
export interface SnapshotFacts {
  readonly kind: "files" | "dump" | "state" | "claim";
  /** By the leader's clock. */
  readonly timeMs: number;
  readonly hostname: string;
  readonly generation: number;
  /** Counts the snapshots of a repository, so that their order needs no clock. */
  readonly number: number;
  /** Nobody has confirmed that the data continues the earlier snapshots. */
  readonly isUnconfirmed: boolean;
  /** The id of whoever ordered the snapshot, or "". */
  readonly writer: string;
  /** The same for the snapshots that one run made of a group. Absent: the snapshot is below format 8. */
  readonly run?: string | undefined;
  /** It was made only because a user asked for a backup of another service in its group. */
  readonly isIncidental?: boolean | undefined;
  /** As in `NewSnapshot`. Absent: no Compose replica wrote the files, or the snapshot is below format 10. */
  readonly replicaHostnames?: string | undefined;
  /** The labels of the engine's volume. */
  readonly labels: Readonly<Record<string, string>>;
  /** As in `TransferResult`. */
  readonly idMapping: string;
  /** Absent: the snapshot has no volume's files, or it has format 4. */
  readonly tree?: SavedTree | undefined;
}

export interface BackupSnapshot extends SnapshotFacts {
  readonly id: string;
  /** The length of its files. */
  readonly bytes: number;
  /** Set for a restore point in a pool on this node. Unlike a backup, it has no size and no generation. */
  readonly poolNodeId?: string;
}

/** restic lists snapshots of one instant in any order, so the ID decides, and every listing has the same latest one. */
export function bySnapshotOrder(a: BackupSnapshot, b: BackupSnapshot): number {
  return a.generation - b.generation || a.number - b.number || a.timeMs - b.timeMs || a.id.localeCompare(b.id);
}

/** Whether two clones of a swarm have each made one of the snapshots. A swarm uses each number for only one instant. */
export function areRivals(a: SnapshotFacts, b: SnapshotFacts): boolean {
  const isSamePlace = a.writer === b.writer && a.generation === b.generation && a.number === b.number;
  return isSamePlace && a.number > 0 && a.timeMs !== b.timeMs;
}

export function isVolumeRepository(name: string): boolean {
  return name.startsWith(volumeRepositoryName(""));
}

export const stateRepositoryName = "state";

/** Names a volume's repository. A REST server allows only two levels of directories, so the names are flat. */
export function volumeRepositoryName(volume: string): string {
  return `volume-${isBindDirectory(volume) ? directoryKey(volume) : volume}`;
}

/** Opens a repository with the recovery key. The result must never go to a node. */
export function managerRepository({ url, env }: BackupTarget, name: string, recoveryKey: string): Repository {
  return { url, env: { ...env }, name, password: recoveryKey, keyId: "" };
}

/** What a node gets in an order. `keyId` is from `Restic.create`, and may be empty or outdated. */
export function nodeRepository(
  restic: Pick<Restic, "nodePassword">,
  { url, env, name, password: recoveryKey }: Repository,
  keyId = "",
): Repository {
  return { url, env, name, password: restic.nodePassword(recoveryKey, name), keyId };
}
