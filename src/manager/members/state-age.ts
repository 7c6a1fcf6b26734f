// Knows whether this manager's own store may be read, and how old its state is. A new manager replays the log from its
// first entry, so until it has caught up, its store is the swarm of some earlier day.

import { type Clock, millis, type Timer } from "../../base/index.ts";
import type { Meta } from "../../gen/skep/v1/objects.ts";
import { tableNames, type View } from "../../store/index.ts";
import { type Consensus, membersOf } from "./consensus.ts";

/** The time between two confirmations, and so the precision of the age. */
const confirmEveryMs = 1_000;

export interface StateAgeModules {
  readonly raftId: number;
  readonly store: View;
  readonly clock: Clock;
  readonly consensus: Pick<Consensus, "membership"> & { readIndex(): Promise<number> };
  readonly onFirstConfirmation: () => void;
}

export class StateAge {
  readonly #modules: StateAgeModules;
  readonly #startedAtMs: number;
  /** When the last successful ReadIndex round began. The store has everything that was committed before. */
  #confirmedAtMs: number | undefined;
  #lastWrite: { readonly version: number; readonly wallMs: number } | undefined;
  #timer: Timer | undefined;

  constructor(modules: StateAgeModules) {
    this.#modules = modules;
    this.#startedAtMs = modules.clock.monotonic();
  }

  /**
   * True once a leader has confirmed the state, or this member is in the membership that it has applied: the log entry
   * that adds it follows the whole history before its join, and survives a restart.
   */
  get hasCaughtUp(): boolean {
    const { consensus, raftId } = this.#modules;
    return this.#confirmedAtMs !== undefined || membersOf(consensus.membership).includes(raftId);
  }

  /**
   * The age of the state, as an upper bound. Until a leader has confirmed the state to this process, it is as old as
   * its last write.
   */
  get ms(): number | undefined {
    const { clock } = this.#modules;
    if (this.#confirmedAtMs !== undefined) return clock.monotonic() - this.#confirmedAtMs;
    if (!this.hasCaughtUp) return undefined;
    return Math.max(clock.now() - this.#lastWriteWallMs(), clock.monotonic() - this.#startedAtMs);
  }

  /**
   * Asks the leader for a confirmation every second. A heartbeat would not do: a follower that is behind gets them too,
   * as do the followers of a deposed leader.
   */
  start(): void {
    this.#timer = this.#modules.clock.after(confirmEveryMs, () => {
      void this.readIndex();
      this.start();
    });
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** Resolves once the store has everything that was acknowledged before the call. */
  readIndex(): Promise<number> {
    const { clock, consensus, onFirstConfirmation } = this.#modules;
    const askedAtMs = clock.monotonic();
    const confirm = (): void => {
      const isFirst = this.#confirmedAtMs === undefined;
      this.#confirmedAtMs = Math.max(askedAtMs, this.#confirmedAtMs ?? askedAtMs);
      if (isFirst) onFirstConfirmation();
    };
    const read = consensus.readIndex();
    read.then(confirm, () => undefined);
    return read;
  }

  #lastWriteWallMs(): number {
    const { store } = this.#modules;
    if (this.#lastWrite?.version !== store.version)
      this.#lastWrite = { version: store.version, wallMs: millis(newestMeta(store)?.updatedAt) };
    return this.#lastWrite.wallMs;
  }
}

/** By version, because an older row may have the later time of a clock that was ahead. */
function newestMeta(view: View): Meta | undefined {
  let newest: Meta | undefined;
  for (const name of tableNames)
    for (const { meta } of view.table(name).all())
      if (meta?.updatedAt && meta.version > (newest?.version ?? 0)) newest = meta;
  return newest;
}
