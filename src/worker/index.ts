/**
 * The worker runs a host's tasks. An agent holds a session with the leader. Each task is driven through the engine one
 * step at a time, and its status is stored here before a leader hears of it.
 *
 * What must stay true:
 * W1  no task ever has two containers: the container has the task's name, and an existing one is taken over.
 * W2  a status is stored here before it is reported, unless the disk is unusable. A reported status never goes back.
 * W3  without a leader nothing is removed and no new task is started; running tasks continue. A container that ends is
 *     started again by its restart policy, but never after its end was reported.
 * W4  after a leader's first whole set, containers of tasks that are not in it are stopped and removed. So are those
 *     of a node that was removed from the swarm. Nothing else on the engine is touched.
 * W5  a stop never waits for a start, and a heartbeat waits for neither.
 * W6  secrets and configs never reach the disk, and they leave the node when their task ends.
 * W7  a task does not start while a container that it succeeds can write its data, unless its order is start-first.
 *
 * Start at tasks/step.ts (the next step of a task, pure) and container/config.ts (a task's container, pure). tasks/run.ts
 * drives one task, and features join it in task-steps/. tasks/tasks.ts has all tasks, agent/agent.ts talks to the leader, and
 * worker.ts puts everything together.
 */

export { type Connection, SessionRefused } from "./agent/session.js";
export type { ApiSocket } from "./container/api-socket.js";
export type { HostDisks } from "./disks.js";
export type { WorkerHost } from "./host-modules.js";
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
} from "./network/index.js";
export { bridgeName } from "./network/index.js";
export { MemoryFolder, type PayloadFolder } from "./payloads/folder.js";
export type { ProbeRequest, ProbeResult } from "./probe/probe.js";
export { MemoryProxy } from "./sites/memory.js";
export { type LocalContent, type LocalState, MemoryState } from "./state.js";
export type { Leftover } from "./tasks/other-containers.js";
export { Semaphore } from "./tasks/semaphore.js";
export type { TaskSummary } from "./tasks/summary.js";
export type { HostFiles } from "./volumes/copies.js";
export { removeOnPurpose, unreadableMarks, type VolumeMarks } from "./volumes/marks.js";
export type { VolumeFiles } from "./volumes/transfer/files.js";
export { memoryVolumeFiles } from "./volumes/transfer/memory.js";
export { timerPauseGuard } from "./volumes/transfer/pause-guard.js";
export { Worker } from "./worker.js";
