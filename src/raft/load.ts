// Loads a member from its disk at the start: the snapshot into the state machine, and the log into the core's first
// state.

import { type Disk, type Log, SwarmError } from "../base/index.ts";
import {
  ConfChange,
  ConfChangeKind,
  type Entry,
  EntryKind,
  type Membership,
  type SnapshotMeta,
} from "../gen/skep/raft/v1/raft.ts";
import { emptyMembership } from "./core/conf.ts";
import type { CoreState } from "./core/types.ts";
import { forcedBatch } from "./force-new-cluster.ts";
import { LogDamagedError } from "./log/errors.ts";
import type { LoadedLog, RaftLog } from "./log/log.ts";
import type { Snapshots } from "./snapshot/snapshots.ts";
import type { StateMachine } from "./types.ts";

export interface Storage {
  readonly disk: Disk;
  readonly log: Log;
  readonly directory: string;
  readonly raftLog: RaftLog;
  readonly snapshots: Snapshots;
}

export interface LoadOptions {
  readonly id: number;
  readonly bootstrap: boolean;
  readonly join: boolean;
  readonly forceNewCluster: boolean;
  readonly trailingEntries: number;
}

export interface Loaded {
  readonly state: CoreState;
  readonly snapshotIndex: number;
}

export async function load(options: LoadOptions, storage: Storage, stateMachine: StateMachine): Promise<Loaded> {
  await storage.disk.makeDirectory(storage.directory);
  await storage.snapshots.clean();
  const meta = await restoreSnapshot(storage.snapshots, stateMachine);
  const position = meta?.position ?? { index: 0, term: 0 };
  const found = await storage.raftLog.open(position);
  if (found.isNew && meta) throw new LogDamagedError(storage.directory, 0, "there is a Raft snapshot but no Raft log");
  const membership = meta?.membership ?? emptyMembership;
  const initialLog = found.isNew ? await bootstrapLog(options, storage) : found;
  const log = options.forceNewCluster
    ? await forceSingleMember(options.id, storage, initialLog, membership, position.index)
    : initialLog;
  const state = {
    hardState: log.hardState,
    base: log.base,
    entries: log.entries,
    applied: position.index,
    membership,
    snapshot: meta,
  };
  return { state: withoutOldEntries(state, options.trailingEntries), snapshotIndex: position.index };
}

/** Loads the snapshot on disk into the state machine; undefined when there is none. */
export async function restoreSnapshot(
  snapshots: Snapshots,
  stateMachine: StateMachine,
): Promise<SnapshotMeta | undefined> {
  const snapshot = await snapshots.open();
  if (!snapshot) return undefined;
  let isComplete = false;
  async function* verified(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    yield* chunks;
    isComplete = true;
  }
  try {
    await stateMachine.restore(verified(snapshot.chunks));
  } finally {
    await snapshot.close();
  }
  if (!isComplete) throw new Error("the state machine did not read the whole snapshot");
  return snapshot.meta;
}

type InitialLog = Pick<LoadedLog, "hardState" | "base" | "entries">;

/** Removes all other members, on disk, before anything else happens. */
async function forceSingleMember(
  id: number,
  storage: Storage,
  initialLog: InitialLog,
  membership: Membership,
  applied: number,
): Promise<InitialLog> {
  const batch = forcedBatch(id, initialLog, membership, applied);
  if (!batch) return initialLog;
  await storage.raftLog.append(batch);
  // @log Someone ran `swarm init --force-new-cluster`.
  storage.log.warn("raft cluster reset to this member only", { id, removed: batch.entries.length });
  return { base: initialLog.base, hardState: batch.hardState, entries: [...initialLog.entries, ...batch.entries] };
}

/**
 * Writes the start of a new log. The first entry of a new log makes this member the only voter, and counts as
 * committed. A member that joins begins with an empty log.
 */
async function bootstrapLog(options: LoadOptions, storage: Storage): Promise<InitialLog> {
  if (options.join) {
    const emptyBatch = { hardState: { term: 0, vote: 0, commit: 0 }, entries: [] };
    await storage.raftLog.append(emptyBatch);
    storage.log.info("empty raft log created, waiting for the leader", { id: options.id });
    return { ...emptyBatch, base: { index: 0, term: 0 } };
  }
  if (!options.bootstrap) throw new SwarmError("FailedPrecondition", `there is no Raft log in ${storage.directory}`);
  const change = ConfChange.encode({ kind: ConfChangeKind.ADD_VOTER, member: options.id }).finish();
  const entry: Entry = { term: 1, index: 1, kind: EntryKind.CONF_CHANGE, data: Buffer.from(change) };
  const batch = { hardState: { term: 1, vote: 0, commit: 1 }, entries: [entry] };
  await storage.raftLog.append(batch);
  storage.log.info("raft log created", { id: options.id });
  return { ...batch, base: { index: 0, term: 0 } };
}

/** Segments are dropped as a whole, so the disk may have more entries than are worth keeping in memory. */
function withoutOldEntries(state: CoreState, trailingEntries: number): CoreState {
  const surplus = state.applied - trailingEntries - state.base.index;
  const base = state.entries[surplus - 1];
  if (!base) return state;
  return { ...state, base: { index: base.index, term: base.term }, entries: state.entries.slice(surplus) };
}
