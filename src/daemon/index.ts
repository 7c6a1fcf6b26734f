/**
 * One node as a process. The daemon opens disks, sockets and clocks, and passes them to the other areas.
 *
 * What must stay true:
 * D1  one daemon per data folder; a second one says who uses it and changes nothing.
 * D2  all state of a node is in its data folder. The remains of an unfinished init, join or leave are removed at the
 *     next start.
 * D3  containers outlive the daemon, however it ends.
 *
 * Start at run.ts (the lifecycle of the process) and node.ts (the node's relation to a swarm). Then come member.ts (the
 * parts that run in a swarm) and managing/ (the further parts of a manager). The other folders are api/ (sockets
 * and status), connection/ (reaching a manager), identity/, keys/, process/ (systemd and health) and storage/ (the data
 * folder).
 */
export { daemonFlags } from "./flags.js";
export { runDaemon } from "./run.js";
