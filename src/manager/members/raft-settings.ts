// The Raft settings in the cluster's spec.

import type { SnapshotPolicy } from "../../raft/index.ts";
import type { View } from "../../store/index.ts";

/** Docker's ElectionTick and HeartbeatTick, as a user set them. They take effect at a manager's next start. */
export function raftTickSettings({
  cluster,
}: View): { readonly electionTicks: number; readonly heartbeatTicks: number } | undefined {
  const raft = cluster?.spec?.raft;
  return raft && { electionTicks: raft.electionTick, heartbeatTicks: raft.heartbeatTick };
}

/** The snapshot settings of `swarm update`, the same on every manager. They take effect at the next snapshot. */
export function snapshotSettings({ cluster }: View): SnapshotPolicy | undefined {
  const raft = cluster?.spec?.raft;
  if (raft === undefined) return undefined;
  const { snapshotInterval: entries = 0, keepOldSnapshots: kept = 0, logEntriesForSlowFollowers: trailing = 0 } = raft;
  return { entries, kept, trailing };
}
