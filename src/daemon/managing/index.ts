/**
 * The parts that a node has only while it is a manager: the consensus, the links to other managers, the port.
 *
 * What must stay true:
 * M1  they begin and end without any effect on the worker: a change of the role touches no container.
 * M2  a raft id belongs to one log. A node takes a new one when it becomes a manager again, or when its log was given
 *     up.
 * M3  work that a crash cut short is continued. So the record of the membership is on disk before anything that depends
 *     on it happens.
 *
 * Start at supervisor.ts (when it runs), then runtime.ts (what runs) and announce.ts (how the others learn of it).
 */
export type { Bootstrap, ManagerRuntime } from "./runtime.js";
export { ManagerSupervisor, newRaftId } from "./supervisor.js";
