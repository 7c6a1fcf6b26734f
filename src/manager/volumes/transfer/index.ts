/**
 * Moves the bytes of volumes: from node to node, into an archive, and back. The leader gives the nodes one step after
 * the other, and passes their bytes on. Only a restore writes the store: it sets the home.
 *
 * What must stay true:
 * T1  no step changes the source, and no step deletes a copy other than a staging copy.
 * T2  a staging copy gets the volume's name only after it was verified and flushed, and only from a confirmed leader.
 * T3  a node gets only the bytes of the job that the leader gave it.
 * T4  the leader reads from one side only as fast as the other side takes the bytes.
 * T5  every step ends: a silent node, a pipe without bytes and a step without an end each have a bound.
 *
 * Start at copier.ts. orders.ts lists the steps, jobs.ts runs one step on one node, and pipes.ts connects the bytes.
 * archives.ts begins backups and restores.
 */

export { Archives } from "./archives.js";
export { Copier } from "./copier.js";
export type { ProgressReporter } from "./events.js";
export { requireUnconverted } from "./folder-restore.js";
export { TransferJobs } from "./jobs.js";
export type { VolumeLocks } from "./locks.js";
export type { Order, StepOrder } from "./orders.js";
export { type RestoreOrder, type RestoreSource, requireReplaceable, successorOf } from "./restore.js";
export { overwriteHint } from "./restore-room.js";
export { StagingSnapshot } from "./staging-snapshot.js";
