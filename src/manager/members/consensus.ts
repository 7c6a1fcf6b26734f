// The part of the Raft member that this area needs, and its refusals as errors of the store.

import type { ConfChange, Membership } from "../../gen/skep/raft/v1/raft.ts";
import {
  type ConfChangeRejection,
  NotLeaderError,
  type ProgressStatus,
  type RaftStatus,
  UnknownOutcomeError,
} from "../../raft/index.ts";
import { NotLeader, UnknownOutcome } from "../../store/index.ts";

export interface Consensus {
  readonly status: RaftStatus;
  /** The members as of the last entry applied here. */
  readonly membership: Membership;
  /** What the leader knows of the other members. */
  readonly peers: readonly ProgressStatus[];
  /** Resolves once the change is applied here, or with the reason why it cannot be made now. */
  proposeConfChange(change: ConfChange, term: number): Promise<ConfChangeRejection | undefined>;
  /** True once this member no longer leads. */
  handOver(to?: number): Promise<boolean>;
}

/** All members of the Raft cluster, voters first. */
export function membersOf({ voters, learners }: Membership): readonly number[] {
  return [...voters, ...learners];
}

export function asStoreError(error: unknown): never {
  if (error instanceof NotLeaderError) throw new NotLeader();
  if (error instanceof UnknownOutcomeError) throw new UnknownOutcome();
  throw error;
}
