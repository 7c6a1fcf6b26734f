/**
 * Backs up the cluster state and volumes to the backup target, on a schedule and on demand. Requests and results are
 * stored in the `backup` table, so a new leader retries unfinished work.
 *
 * Invariants:
 * B1  Data that is not a continuation of a volume's earlier backups starts a new generation, which does not count as
 *     the latest backup until a user confirms it.
 * B2  Snapshots expire only after a successful run, and only within that run's generation. A user can delete other
 *     generations, but not the latest backup of a volume that is still in the swarm.
 * B3  The swarm writes to a target only while it holds the target's most recent claim.
 * B4  A run stops a task only if its backup is overdue, and a pause is too short for it. A scratch copy frees its disk
 *     space before a task runs out.
 * B5  The recovery key is never sent to a node, logged or returned in a response.
 * B6  A manager starts no task that writes data once it knows that a restored swarm has replaced its own.
 * B7  A restore point has the data from before the first start of a task of its release that could migrate it, or an
 *     error. It does not expire while its release is stored.
 *
 * Start at loop.ts. due.ts, generation.ts and retention.ts decide, volume-run/ sends the steps to the nodes, and
 * check.ts verifies the backups.
 */

export { ClaimCheck, claimWaitMs, dataHoldOf } from "./claim-check.ts";
export { removeDeadLocks } from "./dead-locks.ts";
export { StackBackups } from "./erasure.ts";
export { ImageRestorer } from "./images.ts";
export { KeptBackups } from "./kept.ts";
export { BackupLoop } from "./loop.ts";
export type { SaveState } from "./modules.ts";
export { PoolPointTaker } from "./points/in-pools.ts";
export { DataRollbacks } from "./points/rollbacks.ts";
export { HeldStarts } from "./points/start-loop.ts";
export { measureBackups } from "./sizes.ts";
