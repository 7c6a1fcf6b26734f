// Creates the data directory of a new single-member Raft cluster whose first snapshot holds a given state. A restored
// backup begins this way.

import { type LogModules, RaftLog } from "./log/log.ts";
import { raftDefaults } from "./options.ts";
import { Snapshots } from "./snapshot/snapshots.ts";

/** The snapshot replaces the first entry of a new log, which makes this member the only voter. */
const position = { index: 1, term: 1 };

export interface SeedOptions {
  readonly id: number;
  /**
   * Must be empty or absent. After a crash within `seedMember`, remove it: otherwise a member may start from it without
   * any state.
   */
  readonly directory: string;
}

/** Writes a member's first state durably. A RaftMember with the same id then starts from it. */
export async function seedMember(
  { id, directory }: SeedOptions,
  { disk, sealer, log }: LogModules,
  chunks: Iterable<Uint8Array>,
): Promise<void> {
  await disk.makeDirectory(directory);
  const meta = { position, membership: { voters: [id], learners: [] } };
  await new Snapshots(directory, { disk, sealer }).write(meta, chunks, new AbortController().signal);
  const { segmentBytes } = raftDefaults;
  const raftLog = new RaftLog({ directory: `${directory}/log`, segmentBytes }, { disk, sealer, log });
  await raftLog.open({ index: 0, term: 0 });
  raftLog.startAfter(position);
  await raftLog.append({ hardState: { term: position.term, vote: 0, commit: position.index }, entries: [] });
  await raftLog.close();
}
