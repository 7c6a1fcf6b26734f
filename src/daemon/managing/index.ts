/**
 * The components that run only while a node is a manager: Raft, the connections to other managers, and the listener.
 *
 * Invariants:
 * M1  They start and stop independently of the worker, so a role change affects no container.
 * M2  A Raft ID belongs to one log. A node gets a new ID when it is promoted again or its log has been discarded.
 * M3  Work interrupted by a crash is resumed, so the membership record is persisted before anything that depends on it.
 *
 * Start at supervisor.ts (when they run), then runtime.ts (what runs) and announce.ts (how other managers find out).
 */

export { findManager, findOriginal } from "./original.ts";
export type { Bootstrap, ManagerRuntime } from "./runtime.ts";
export { ManagerSupervisor, newRaftId } from "./supervisor.ts";
