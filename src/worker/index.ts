/**
 * The worker runs a node's tasks. Its agent holds a session with the leader. Each task is driven through the engine one
 * step at a time, and its status is persisted locally before it is reported.
 *
 * Invariants:
 * W1  A task never has two containers: the container is named after the task, and an existing one is adopted.
 * W2  A status is persisted before it is reported, unless the disk is unusable. Reported statuses never move backwards.
 * W3  Without a leader, running tasks continue, nothing is removed and no new task starts. A container that exits is
 *     restarted according to its restart policy, but never after its exit has been reported.
 * W4  After a leader's first complete assignment set, containers of tasks outside that set are stopped and removed, as
 *     are those of a node that was removed from the swarm. Nothing else on the engine is touched.
 * W5  A stop never waits for a start, and a heartbeat waits for neither.
 * W6  Secrets and configs are never written to disk, and are removed from the node when their task ends.
 * W7  A task does not start while its predecessor's container can write to its data, unless its order is start-first.
 *
 * Start at tasks/step.ts (a task's next step, pure) and container/config.ts (its container config, pure). tasks/run.ts
 * drives one task, and features hook into it from task-steps/. tasks/tasks.ts manages all tasks, agent/agent.ts talks
 * to the leader, and worker.ts wires everything together.
 */

export { type Connection, SessionRefused } from "./agent/session.ts";
export type { ApiSocket } from "./container/api-socket.ts";
export type { HostDisks } from "./disks.ts";
export type { WorkerHost } from "./host-modules.ts";
export type {
  Balancer,
  BalancerChange,
  BalancerInterface,
  BalancerRules,
  Change,
  DataPath,
  FirewallRules,
  GatewayChange,
  GatewayTables,
  IngressIsolation,
  Kernel,
  NetworkTable,
  SendProbes,
  Tables,
} from "./network/index.ts";
export { bridgeName, refuseHostGateways } from "./network/index.ts";
export { MemoryDirectory, type PayloadDirectory } from "./payloads/directory.ts";
export type { ProbeRequest, ProbeResult } from "./probe/probe.ts";
export { MemoryProxy } from "./sites/memory.ts";
export { type LocalContent, type LocalState, MemoryState } from "./state.ts";
export type { Leftover } from "./tasks/other-containers.ts";
export { Semaphore } from "./tasks/semaphore.ts";
export type { TaskSummary } from "./tasks/summary.ts";
export type { HostFiles } from "./volumes/copies.ts";
export { removeOnPurpose, unreadableMarks, type VolumeMarks } from "./volumes/marks.ts";
export type { Pools } from "./volumes/pools/pools.ts";
export type { VolumeFiles } from "./volumes/transfer/files.ts";
export { memoryVolumeFiles } from "./volumes/transfer/memory.ts";
export { timerPauseGuard } from "./volumes/transfer/pause-guard.ts";
export { Worker } from "./worker.ts";
