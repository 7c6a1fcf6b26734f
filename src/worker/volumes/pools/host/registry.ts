// Knows the pools of this host, and for each member its pool, its lock and the transfer that is under way.

import { join } from "node:path";
import { type Log, SwarmError } from "../../../../base/index.ts";
import type { TreeSize } from "../../../../gen/skep/v1/transfer.ts";
import { dataName } from "../../../../model/index.ts";
import { Semaphore } from "../../../tasks/semaphore.ts";
import type { PauseWriters, PoolMember } from "../pools.ts";
import { settle } from "./member.ts";
import { type Manifest, Pool, type StoredMember } from "./pool.ts";

const never = new AbortController().signal;

/** A move or a restore that has a copy. It ends with the daemon. */
export interface Transfer {
  readonly moveId: string;
  /** The pass that the copy of a move has. */
  base?: string;
  staged?: TreeSize;
  /** Ends the pass that is under way, and waits for its programs. */
  stop?(): Promise<unknown>;
}

export class Registry {
  readonly root: string;
  readonly pools = new Map<string, Pool>();
  readonly transfers = new Map<string, Transfer>();
  readonly #log: Log;
  readonly #pauseWriters: PauseWriters;
  readonly #locks = new Map<string, Semaphore>();

  constructor(root: string, log: Log, pauseWriters: PauseWriters) {
    this.root = root;
    this.#log = log;
    this.#pauseWriters = pauseWriters;
  }

  get members(): readonly PoolMember[] {
    return [...this.pools.values()].flatMap(({ name, members }) =>
      members.flatMap((member) => (member.phase === "copying" ? [] : { ...member, pool: name })),
    );
  }

  /** `manifest`: that of a pool which exists on the disk. */
  poolNamed(name: string, manifest?: Manifest): Pool {
    return this.pools.getOrInsertComputed(
      name,
      () => new Pool(join(this.root, name), manifest, this.#log, this.#pauseWriters),
    );
  }

  find(id: string): { readonly pool: Pool; readonly member: StoredMember } | undefined {
    for (const pool of this.pools.values())
      for (const member of pool.members) if (member.id === id) return { pool, member };
    return undefined;
  }

  require(id: string): { readonly pool: Pool; readonly member: StoredMember } {
    const found = this.find(id);
    if (found === undefined) throw new SwarmError("FailedPrecondition", `${dataName(id)} is not in a pool`);
    return found;
  }

  /** Ends the member's earlier transfer, whose leader is gone, and deletes its copy. */
  begin(id: string, moveId: string): Promise<Transfer> {
    return this.locked(id, async () => {
      await this.endTransfer(id);
      await this.settle(id);
      const transfer = { moveId };
      this.transfers.set(id, transfer);
      return transfer;
    });
  }

  /** A copy that still fills its directory could not be deleted. */
  async endTransfer(id: string): Promise<void> {
    await this.transfers.get(id)?.stop?.();
    this.transfers.delete(id);
  }

  async settle(id: string): Promise<void> {
    const pool = this.find(id)?.pool;
    if (pool) await settle(pool, id, this.transfers.has(id), this.#log);
  }

  async locked<T>(id: string, work: () => Promise<T>): Promise<T> {
    const lock = this.#locks.getOrInsertComputed(id, () => new Semaphore(() => 1));
    try {
      return await lock.run(0, work, never);
    } finally {
      if (!lock.isBusy && !lock.hasQueue) this.#locks.delete(id);
    }
  }
}
