// The part of the replicated log that the store needs. It is declared here, so the store knows nothing of Raft.

/** The entry was certainly not written: this member does not lead, or the term is over. */
export class NotLeader extends Error {
  override readonly name = "NotLeader";
  constructor(message = "this node does not lead the swarm") {
    super(message);
  }
}

/** The entry was proposed, then this member lost leadership: the entry may yet be committed. */
export class UnknownOutcome extends Error {
  override readonly name = "UnknownOutcome";
  /** `cause`: the error that ended leadership, such as the disk's. Absent after a mere election. */
  constructor(
    message = "leadership was lost while the change was in progress: it may or may not have happened",
    options?: { readonly cause: unknown },
  ) {
    super(message, options);
  }
}

export interface ReplicatedLog {
  /**
   * Replicates one entry in the given term. Resolves after this member's state machine has applied it; rejects with
   * NotLeader or UnknownOutcome.
   */
  propose(data: Uint8Array, term: number): Promise<void>;
}

/** Whether the error means that leadership is lost, or may be. */
export function isLeadershipLost(error: unknown): boolean {
  return error instanceof NotLeader || error instanceof UnknownOutcome;
}
