// The interface through which a worker reaches the pools of its host. docs/internals/pools.md has the design.

import type { EngineVolume } from "../../../engine/index.ts";
import type { PoolPoint, PoolStatus } from "../../../gen/skep/v1/copies.ts";
import type { StandbySnapshot, TreeSize } from "../../../gen/skep/v1/transfer.ts";
import { directoryKey, isBindDirectory } from "../../../model/index.ts";
import type { StandbyPools } from "../standby/snapshots.ts";
import type { Step } from "../transfer/files.ts";
import type { PointCause } from "./points.ts";

/**
 * A volume or a directory whose files are in a *pool*: a file system whose snapshots, the *restore points*, cover all
 * its members at once. The member's usual path is a symlink into the pool.
 */
export interface PoolMember {
  /** The volume's name, or the directory's path in a mount. */
  readonly id: string;
  /** Where its symlink is. */
  readonly path: string;
  readonly pool: string;
  /** It holds the files that a restore has replaced, and leaves the pool soon. */
  readonly isAside?: boolean | undefined;
  /** What recreates a volume whose name the engine has pruned. */
  readonly mark?: string | undefined;
  readonly labels?: EngineVolume["labels"] | undefined;
  /** Its files have come from a standby's snapshot. `aside`: the new name of the node's older copy. */
  readonly promotion?: { readonly id: string; readonly aside?: string | undefined } | undefined;
}

/** The directory of a member below `live`, and below each snapshot. */
export function keyOf(id: string): string {
  return isBindDirectory(id) ? directoryKey(id) : id;
}

/** What a transfer changes. An empty `pool` moves the member out. */
export type PoolMove = PoolMember & { readonly moveId: string };

export type PauseWriters = (pool: string, until: Promise<void>) => Promise<unknown>;

export interface PoolPromotion {
  /** The same for a repeated request. It has only letters, digits and hyphens. */
  readonly id: string;
  readonly pool: string;
  readonly snapshot: StandbySnapshot;
  readonly members: readonly PromotedMember[];
}

export interface PromotedMember extends Omit<PoolMember, "pool"> {
  /** It gets the files that the node had under this name. If they were in no pool, it has them already. */
  readonly aside?: Pick<PoolMember, "id" | "path"> | undefined;
}

export interface Pools {
  /** Pauses the tasks that write a pool which could fill up while restore points are being deleted to make space. */
  pauseWriters?: PauseWriters | undefined;
  /** Those whose files are in a pool, or may be after a crash. */
  readonly members: readonly PoolMember[];
  /** The ids of the data that has moved out, and whose restore points are still kept. */
  readonly former: readonly string[];
  expireFormer(nowMs: number): Promise<void>;
  readonly standbys: StandbyPools;
  /** Why this host cannot make a pool, or "". */
  obstacle(): Promise<string>;
  /** Why a directory cannot move into a pool, or "". */
  obstacleOf(path: string): Promise<string>;
  /** Mounts the member's pool, and restores its symlink. Throws unless a container may start on it. */
  repair(id: string): Promise<void>;
  /** Undefined: the data is neither in a pool nor a former member. */
  status(id: string, listsPoints: boolean): Promise<PoolStatus | undefined>;
  /** The directory of a mounted pool's present files, and the bytes that they and the restore points take together. */
  contentOf(pool: string): { readonly live: string; readonly bytes: number } | undefined;

  /** Copies the files while containers may write them. False: they take more than `bytesMax`, and were not copied. */
  copy(move: PoolMove, signal: AbortSignal, bytesMax?: number): Promise<boolean>;
  /**
   * Copies the rest, and gives the copy the member's path unless `requireIdle` throws. With `keepsPoints`, a member that
   * moves out becomes a former one.
   */
  switch(id: string, requireIdle: () => Promise<void>, signal: AbortSignal, keepsPoints?: boolean): Promise<void>;
  /** Copies a directory beside the member's files, for `install`. */
  stage(id: string, source: string, moveId: string, signal: AbortSignal): Promise<void>;
  /** Undefined: this transfer has staged nothing. */
  stagedSize(id: string, moveId: string): TreeSize | undefined;
  /** Replaces the member's files with the staged ones. `aside` gets them, and is absent only if there are none. */
  install(id: string, moveId: string, aside: Pick<PoolMember, "id" | "path"> | undefined): Promise<void>;
  /** The name of the set-aside copy, or "". Undefined: the files are not from this transfer. */
  installed(id: string, moveId: string): Promise<string | undefined>;
  /** Makes a standby's snapshot the files of the pool's members. Its earlier members become set-aside copies. */
  promote(promotion: PoolPromotion): Promise<void>;
  /** Deletes the copy of an unfinished move or restore. */
  discard(id: string, moveId: string): Promise<void>;
  discardAllBut(isKept: (moveId: string) => boolean): Promise<void>;
  /** Lets the engine remove a volume, which it refuses for a symlink. The files go only if the volume does. */
  whileRemovable<T>(id: string, remove: () => Promise<T>): Promise<T>;
  /** Deletes the files and the symlink of a member, or forgets a former one. Throws if an unused pool stays. */
  erase(id: string): Promise<void>;

  /** Flushes the pool, and returns whether it differs from a restore point, by default the newest. */
  hasChanged(pool: string, pointId?: string): Promise<boolean>;
  /** `whileStill` keeps the writers paused, and calls `take` meanwhile. If it throws, no restore point stays. */
  takePoint(
    pool: string,
    cause: PointCause,
    whileStill: (take: () => Promise<void>) => Promise<void>,
  ): Promise<PoolPoint>;
  /** Runs `work` with the member's directory in a restore point. Throws if the point was deleted meanwhile. */
  withPoint<T>(id: string, pointId: string, work: (path: string) => Promise<T>): Promise<T>;
  /** Copies a directory of `withPoint` into an empty one, or only one path of it. */
  copyTree(source: string, target: string, signal: AbortSignal, only?: Uint8Array): Promise<void>;
  /** Sends the entry of the step's order from a directory of `withPoint`. */
  sendEntry(root: string, step: Step): Promise<void>;
}
