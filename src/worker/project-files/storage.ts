// The interface through which project files are written to the node's file system.

import type { Semaphore } from "../tasks/semaphore.ts";
import type { Claimant, Owner, User } from "./ownership.ts";

/** The node's immutable copies of the files that deploys have sent. */
export interface SentCopies {
  /** Fetches the files unless the node has them, and resolves with their path. Without `owner`, only a sync can read it. */
  provide(imageId: string, owner: Owner | undefined, signal: AbortSignal, options?: FetchOptions): Promise<string>;
  /** Restores the modes in the image's copies, if they were made private. */
  repair(imageId: string, signal: AbortSignal, options?: FetchOptions): Promise<void>;
  /** Lists the other images that the managers store for the same path of the project. */
  otherVersions(imageId: string, signal: AbortSignal): Promise<readonly string[]>;
  /** Removes the copies of all other images. `keptIds` is called when the removal has its turn. */
  keepOnly(keptIds: () => readonly string[]): Promise<void>;
}

export interface FetchOptions {
  /** Bounds the downloads of one task. */
  readonly turns?: Semaphore;
  /** Gets a text such as `1 MiB of 8 MiB`. */
  readonly onProgress?: (text: string) => void;
}

/** The bind mounts that hold both project files and what tasks write. */
export interface SyncedDirectories {
  /** Absent: the host has no files. */
  readonly made?: MadePaths;
  /** Resolves with the conflicts: paths that changed in the project, but keep a change made on the node. */
  sync(request: SyncRequest): Promise<readonly string[]>;
  /** Creates a directory unless the path exists. With `claims`, the owner also gets a directory that is unclaimed. */
  create(path: string, owner: Claimant, claims: boolean, writingService?: string): Promise<void>;
  /** Creates the missing parents of a directory that is about to arrive, so that a later mount of one can claim it. */
  createParents?(path: string): Promise<void>;
  /** Whether the node created the directory, and no older task has needed to own it. */
  mayClaim?(path: string, seniority: string | undefined): Promise<boolean>;
  /** Describes the deleted and modified project files and their owner. Undefined: the path has no project files. */
  exportState?(path: string): Promise<string | undefined>;
  /** That text, or else a less exact one that fits into the label of a backup. */
  shortenState?(list: string): string;
  /** Applies it to `staging`, which is about to be renamed to `path`. */
  importState?(path: string, staging: string, list: string): Promise<void>;
}

/** The directories and files that Skep has made on this host. */
export interface MadePaths {
  /** Records a directory that a move or a restore has just put in place. */
  noteInstalled(path: string): Promise<void>;
  /** The paths that were created or synced for these services. */
  pathsOf(services: ReadonlySet<string>): Promise<readonly string[]>;
  /** The set-aside and staging copies beside a path. */
  copiesOf(path: string): Promise<readonly string[]>;
  /** Why the path must stay, or "" if it may be deleted. Undefined: it does not exist. */
  obstacleOf(path: string): Promise<string | undefined>;
  /** Deletes the path, and then all that the node remembers of it. */
  erase(path: string, signal: AbortSignal): Promise<void>;
}

export interface SyncRequest {
  /** A path from `SentCopies`. */
  readonly source: string;
  /** A directory or a single file. */
  readonly path: string;
  readonly user: User;
  /** Limits the sync to a path that is missing or empty, or to one that has content. */
  readonly onlyIf?: "empty" | "filled" | undefined;
  /** The names below the path at which the project wins a conflict. "." is the path itself. */
  readonly replaced?: readonly string[] | undefined;
  /** Whether a task that started with another version still runs. */
  readonly hasOlderTasks: boolean;
  /** Yields a copy of each other version. It identifies the project's files in a restored directory. */
  otherVersions(): AsyncIterable<string>;
}
