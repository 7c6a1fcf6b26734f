/**
 * Transfers volume data between nodes, and to and from archives. The leader sends the nodes one step at a time and
 * relays their data. Only a restore writes to the store, to set the home.
 *
 * Invariants:
 * T1  No step modifies the source, except to restore a path that a user has named, or deletes anything but a staging copy.
 * T2  A staging copy takes the volume's name only once verified and flushed, and only at a confirmed leader's request.
 * T3  A node receives data only for the job that the leader assigned to it.
 * T4  The leader reads from the sender only as fast as the receiver consumes the data.
 * T5  Every step terminates: an unresponsive node, a stalled pipe and the step as a whole each have a timeout.
 *
 * Start at copier.ts. orders.ts lists the steps, jobs.ts runs one step on one node, and pipes.ts connects the streams.
 * archives.ts starts backups and restores.
 */

export { Archives } from "./archives.ts";
export { hostnamesForBackup } from "./backup.ts";
export { Copier } from "./copier.ts";
export { requireUnconverted } from "./directory-restore.ts";
export type { ProgressReporter } from "./events.ts";
export { TransferJobs } from "./jobs.ts";
export type { VolumeLocks } from "./locks.ts";
export type { Order, StandbyStep, StepOrder } from "./orders.ts";
export { type Bytes, Pipes } from "./pipes.ts";
export { relay } from "./relay.ts";
export { type RestoreOrder, type RestoreSource, requireReplaceable, requireSameIds, successorOf } from "./restore.ts";
export { overwriteHint } from "./restore-room.ts";
export { StagingSnapshot } from "./staging-snapshot.ts";
