// What the control API needs to know of the managers: which ones take part in the Raft cluster, and whether they
// answer.

export interface ManagerStatus {
  /** The host:port at which the manager is reached. */
  readonly addr: string;
  readonly leader: boolean;
  readonly reachability: "unknown" | "unreachable" | "reachable";
  /** True while the manager catches up and has no vote yet. */
  readonly isLearner?: boolean;
}

export interface ManagerStatuses {
  /** Members of the Raft cluster by node id, as the leader sees them now. */
  all(): ReadonlyMap<string, ManagerStatus>;
}
