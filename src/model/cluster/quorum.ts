// What a manager knows of all managers, including itself, while there may be no leader.

export interface Quorum {
  readonly hasLeader: boolean;
  /** 0 while there is a leader. */
  readonly noLeaderForMs: number;
  readonly managers: readonly QuorumManager[];
}

export interface QuorumManager {
  readonly nodeId: string;
  readonly hostname: string;
  readonly addr: string;
  readonly reachable: boolean;
  /** Wall time, milliseconds. */
  readonly unreachableSince?: number;
  /** Why it does not accept this manager. It is not lost then, and may belong to a swarm that works. */
  readonly refusal?: string;
}
