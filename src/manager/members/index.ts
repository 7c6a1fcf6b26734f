/**
 * Raft membership: which managers are members, whether they are reachable, and the loop that reconciles desired roles.
 *
 * Invariants: membership changes one member at a time, and only here. A former member's Raft ID is never reused.
 *
 * Start at role-manager.ts (the loop), then role-step.ts (its decisions). members.ts handles join and leave requests.
 */
export { asStoreError, type Consensus } from "./consensus.js";
export { Directory, type KnownManager } from "./directory.js";
export { managerStatusesOf } from "./manager-statuses.js";
export { Members } from "./members.js";
export { PeerActivity } from "./peer-activity.js";
export { QuorumWatch } from "./quorum.js";
export { raftTickSettings, snapshotSettings } from "./raft-settings.js";
export { removeOtherMembers } from "./remove-others.js";
export { RoleManager, raiseLevel, retireRaftIds } from "./role-manager.js";
export { StateAge } from "./state-age.js";
