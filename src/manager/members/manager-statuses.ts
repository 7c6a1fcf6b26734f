// The managers as the control API, the dispatcher and the API see them: their node rows, and whether they answer.

import type { ManagerStatus, ManagerStatuses } from "../control/index.ts";
import type { Consensus } from "./consensus.ts";
import { membersOf } from "./consensus.ts";
import type { Directory } from "./directory.ts";
import type { PeerActivity } from "./peer-activity.ts";

/** A member that was silent for this long is unreachable: Raft's election timeout and a little more. */
export const reachableMs = 1_500;

export interface ManagerStatusesModules {
  readonly raftId: number;
  readonly consensus: Consensus;
  readonly directory: Directory;
  readonly peerActivity: PeerActivity;
}

export function managerStatusesOf(modules: ManagerStatusesModules): ManagerStatuses {
  return {
    all: () => {
      const { consensus, directory } = modules;
      const { leader, role } = consensus.status;
      const { learners } = consensus.membership;
      const members = new Set(membersOf(consensus.membership));
      const managers = new Map<string, ManagerStatus>();
      for (const { raftId, nodeId, addr } of directory.all()) {
        if (!members.has(raftId)) continue;
        const reachability = reachabilityOf(raftId, role === "leader", modules);
        const place = learners.includes(raftId) ? { isLearner: true } : {};
        managers.set(nodeId, { addr, leader: raftId === leader, reachability, ...place });
      }
      return managers;
    },
  };
}

/** Evaluates a manager. A follower gets messages only from the leader, so it knows nothing about the other managers. */
function reachabilityOf(
  raftId: number,
  isLeader: boolean,
  { raftId: self, peerActivity }: ManagerStatusesModules,
): ManagerStatus["reachability"] {
  if (raftId === self || peerActivity.wasActiveWithin(raftId, reachableMs)) return "reachable";
  return isLeader ? "unreachable" : "unknown";
}
