/**
 * Saves the state and the volumes to the backup target, on a schedule and on request. Requests and outcomes are in the
 * table `backup`, so a new leader repeats what its predecessor left open.
 *
 * What must stay true:
 * B1  data that does not continue a volume's backups gets a generation of its own, and is not the latest backup until a
 *     user confirms it.
 * B2  snapshots are forgotten only after a successful run, and only in that run's generation. A user may forget other
 *     generations, but not the latest backup of a volume in the swarm.
 * B3  the swarm writes to a target only while the target's newest claim is its own.
 * B4  a run never stops a task, and a copy gives its room back before a task lacks it.
 * B5  the recovery key reaches no node, no log and no answer.
 *
 * Start at loop.ts. due.ts, generation.ts and retention.ts decide, and volume-run.ts gives the nodes their steps.
 * check.ts proves the backups.
 */

export { ImageRestorer } from "./images.js";
export { KeptBackups } from "./kept.js";
export { BackupLoop } from "./loop.js";
export type { SaveState } from "./modules.js";
