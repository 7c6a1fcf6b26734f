/**
 * The Raft members: which managers are members, whether they are reachable, and the loop that reconciles their desired
 * roles.
 *
 * Must stay true: members of the consensus change one at a time, and only here. The raft id of a former member is never
 * used again. Start at role-manager.ts (the loop), then role-step.ts (its decisions). members.ts answers managers that
 * join and leave.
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
