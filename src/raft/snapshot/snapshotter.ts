// Decides when a snapshot is made, and which log entries can be dropped afterwards.

import { InvariantError, type Log, messageOf } from "../../base/index.ts";
import type { Entry, SnapshotMeta } from "../../gen/skep/raft/v1/raft.ts";
import type { RaftCore } from "../core/core.ts";
import type { RaftLog } from "../log/log.ts";
import type { SnapshotPolicy } from "../options.ts";
import type { StateMachine } from "../types.ts";
import type { Snapshots } from "./snapshots.ts";

export interface SnapshotterOptions {
  readonly snapshotEntries: number;
  readonly snapshotLogBytes: number;
  readonly trailingEntries: number;
  readonly laggingEntriesMax: number;
  readonly keptBytesMax: number;
  readonly snapshots: () => SnapshotPolicy | undefined;
}

export interface SnapshotterModules {
  readonly snapshots: Snapshots;
  readonly raftLog: RaftLog;
  readonly stateMachine: StateMachine;
  readonly log: Log;
  /** Called after a bug: the member cannot continue. */
  readonly onBug: (error: InvariantError) => void;
}

export class Snapshotter {
  readonly #options: SnapshotterOptions;
  readonly #modules: SnapshotterModules;
  #abort = new AbortController();
  #isStopped = false;
  #core: RaftCore | undefined;
  #snapshotIndex = 0;
  /** The index of the last try. After a failure the next try waits for as many new entries. */
  #lastAttemptIndex = 0;
  #appliedBytes = 0;
  /** The size of the last snapshot that this process made. */
  #snapshotBytes = 0;
  #writing: Promise<void> | undefined;

  constructor(options: SnapshotterOptions, modules: SnapshotterModules) {
    this.#options = options;
    this.#modules = modules;
  }

  /** The last entry in the snapshot on disk. */
  get snapshotIndex(): number {
    return this.#snapshotIndex;
  }

  begin(core: RaftCore, snapshotIndex: number): void {
    this.#core = core;
    this.#snapshotIndex = this.#lastAttemptIndex = snapshotIndex;
    this.#appliedBytes = 0;
    this.#abort = new AbortController();
    this.#isStopped = false;
  }

  /** Counts an applied entry. */
  applied(bytes: number): void {
    this.#appliedBytes += bytes;
  }

  /** Begins a snapshot of the current state, if one is due and none is under way. */
  maybeSnapshot(): void {
    // The log must grow by at least the size of the last snapshot. Otherwise the total cost of snapshots would grow
    // with the square of the state.
    const snapshotLogBytes = Math.max(this.#options.snapshotLogBytes, this.#snapshotBytes);
    const snapshotEntries = this.#options.snapshots()?.entries || this.#options.snapshotEntries;
    const core = this.#core;
    if (!core || this.#writing || this.#isStopped) return;
    const index = core.applied;
    if (index - this.#lastAttemptIndex < snapshotEntries && this.#appliedBytes < snapshotLogBytes) return;
    const term = core.termOf(index);
    if (term === undefined) return;
    const { membership } = core.status;
    this.#lastAttemptIndex = index;
    this.#appliedBytes = 0;
    // References are collected now, while the state is the one after `index`.
    const chunks = this.#modules.stateMachine.snapshot();
    this.#writing = this.#write(core, { position: { index, term }, membership }, chunks).finally(() => {
      this.#writing = undefined;
    });
  }

  /** Makes no more snapshots until `begin`, and gives up the current one. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#abort.abort(new Error("the member is stopping or receiving another snapshot"));
    await this.#writing;
  }

  async #write(core: RaftCore, meta: SnapshotMeta, chunks: Iterable<Uint8Array>): Promise<void> {
    const { snapshots, raftLog, log, onBug } = this.#modules;
    const index = meta.position?.index ?? 0;
    try {
      await this.#keepOld();
      await snapshots.write(meta, this.#countBytes(chunks), this.#abort.signal);
      this.#snapshotIndex = index;
      core.snapshotted(meta);
      const through = this.#compactionIndex(core, index);
      core.compact(through);
      await raftLog.dropThrough(through);
      log.info("raft snapshot written", { index });
    } catch (error) {
      if (error instanceof InvariantError) return onBug(error);
      // The old snapshot and the whole log still exist: only disk space is lost.
      // @log The log grows until a snapshot succeeds. No data is lost. Check the free space.
      if (!this.#abort.signal.aborted) log.error("raft snapshot failed", { index, error: messageOf(error) });
    }
  }

  *#countBytes(chunks: Iterable<Uint8Array>): Iterable<Uint8Array> {
    let bytes = 0;
    for (const chunk of chunks) {
      bytes += chunk.length;
      yield chunk;
    }
    this.#snapshotBytes = bytes;
  }

  /** Keeps the old snapshot. A failure here is not serious: an old snapshot is optional, but the new one is needed. */
  async #keepOld(): Promise<void> {
    const { snapshots, log } = this.#modules;
    try {
      await snapshots.keepOld(this.#snapshotIndex, this.#options.snapshots()?.kept ?? 0);
    } catch (error) {
      // @log The file system refused an extra snapshot for `--max-snapshots`. The current snapshot is good.
      log.warn("keeping an old raft snapshot failed", { error: messageOf(error) });
    }
  }

  /** Where to cut the log. A slow follower's entries stay, within a bound, so that it need not get the whole state. */
  #compactionIndex(core: RaftCore, index: number): number {
    const { laggingEntriesMax, keptBytesMax } = this.#options;
    const trailingEntries = this.#options.snapshots()?.trailing || this.#options.trailingEntries;
    const trailing = index - trailingEntries;
    // The last `trailingEntries` stay, and up to `laggingEntriesMax` more if a follower still needs them. The byte
    // limit overrides both.
    const needed = Math.min(trailing, Math.max(core.neededFrom(trailing - laggingEntriesMax) - 1, 0));
    return Math.max(needed, lastIndexOverBudget(core.entriesFrom(0), index, keptBytesMax));
  }
}

/** The last entry beyond the bound: the later ones up to `index` have at most `bytesMax`. 0 when there is none. */
function lastIndexOverBudget(entries: readonly Entry[], index: number, bytesMax: number): number {
  let bytes = 0;
  return (
    entries.findLast((entry) => {
      if (entry.index <= index) bytes += entry.data.length;
      return bytes > bytesMax;
    })?.index ?? 0
  );
}
