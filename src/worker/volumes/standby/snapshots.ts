// The interface to the snapshots of a worker's Btrfs *pools*, which hold volumes (*members*). The node with the live
// data, the *home*, sends them to a *standby* node that can take over.
// docs/internals/standby.md has the design.

import { childController, SwarmError } from "../../../base/index.ts";
import type { StandbySnapshot } from "../../../gen/skep/v1/transfer.ts";
import { Semaphore } from "../../tasks/semaphore.ts";
import type { Step } from "../transfer/files.ts";
import type { Contents, KeptSnapshot } from "./retention.ts";

export interface StandbyPools {
  /** The pools that send or receive snapshots, and so have an index. */
  readonly all: readonly PoolSnapshots[];
  find(id: string): PoolSnapshots | undefined;
  /** Undefined: this node has no such pool. */
  of(pool: string): PoolSnapshots | undefined;
  /** Makes a pool without members. */
  create(pool: string, index: SnapshotIndex): Promise<PoolSnapshots>;
  /** The space that standbys may still take on the disk. */
  roomBytes(): Promise<number>;
}

export interface SnapshotIndex {
  readonly id: string;
  /** The highest epoch that this node has seen. Each change of the home raises it. */
  readonly epoch: number;
  readonly isReceiving: boolean;
  /** All are complete and flushed. The oldest comes first. */
  readonly snapshots: readonly KeptSnapshot[];
  /** The images and the project files that a standby keeps for the tasks. */
  readonly needs?: { readonly images: readonly string[]; readonly files: readonly string[] } | undefined;
}

export function snapshotName({ epoch, sequence }: Pick<StandbySnapshot, "epoch" | "sequence">): string {
  return `${epoch}-${sequence}`;
}

/**
 * The pool for new volumes. It is `NAME@home` if the pool NAME receives snapshots as a standby, as on a former home,
 * because those must not reach the new data.
 */
export function nameForMembers(pools: StandbyPools, name: string): string {
  const isReceiving = pools.all.some(({ pool, index }) => pool === name && index?.isReceiving);
  return isReceiving ? nameForMembers(pools, `${name}@home`) : name;
}

/** Call the methods that read or change snapshots inside `exclusively`, apart from `measure`. */
export abstract class PoolSnapshots {
  /** The pool's name. */
  abstract readonly pool: string;
  abstract readonly index: SnapshotIndex | undefined;
  abstract readonly usedBytes: number;
  readonly #lock = new Semaphore(() => 1);
  #holder: AbortController | undefined;

  /** Writes the index, and then deletes the snapshots that it lacks. Undefined also deletes a pool without members. */
  abstract store(index: SnapshotIndex | undefined): Promise<void>;
  /** Whether the pool's files still equal a snapshot that this node has taken. */
  abstract isCurrent(snapshot: StandbySnapshot): Promise<boolean>;
  /** Returns the UUID. The snapshot lasts only if `store` lists it. */
  abstract take(name: string): Promise<string>;
  abstract send(snapshot: StandbySnapshot, base: StandbySnapshot | undefined, step: Step): Promise<void>;
  /** Throws unless this very snapshot has arrived completely, and is flushed. It lasts only if `store` lists it. */
  abstract receive(snapshot: StandbySnapshot, step: Step): Promise<void>;
  /** Whether the snapshot is on the disk, with a real directory for each member. */
  abstract isIntact(snapshot: StandbySnapshot): Promise<boolean>;
  /** `older` counts the files that were last written at `atMs` or before. */
  abstract measure(snapshot: StandbySnapshot, member: string, atMs: number, signal: AbortSignal): Promise<Contents>;
  /** Mounts the pool, and makes the index and the disk agree after a crash or a failure. */
  protected abstract open(): Promise<void>;

  /** Runs `work` while nothing else uses the snapshots. Its signal also ends at `interrupt`. */
  exclusively<T>(work: (signal: AbortSignal) => Promise<T>, signal: AbortSignal): Promise<T> {
    const run = async (): Promise<T> => {
      const holder = childController(signal);
      this.#holder = holder;
      try {
        await this.open();
        return await work(holder.signal);
      } catch (error) {
        throw holder.signal.aborted ? holder.signal.reason : error;
      } finally {
        holder.abort(new SwarmError("Aborted", "the step has ended"));
      }
    };
    return this.#lock.run(0, run, signal);
  }

  /** Ends a running send or receive. */
  interrupt(reason: Error): void {
    this.#holder?.abort(reason);
  }
}
