/**
 * The managers' image store. A row describes each image, and its blobs (configs and layers) are files on every manager.
 * Clients upload blobs to the leader, managers replicate them from each other, and nodes download them from any
 * manager.
 *
 * Invariants:
 * IM1 A blob file gets its final name only once it is complete, flushed and verified against its digest.
 * IM2 No service starts using an image before all of its blobs have reached a majority of the managers.
 * IM3 A row is retained while a revision references it, and a blob while a row references it.
 * IM4 Knowing a digest grants no access. A deployer can use only blobs that its stacks have or have uploaded. A node
 *     can read only the images of its tasks and of those that it stands by for, and the project files that it may need to load a dump.
 * IM5 Blobs never use up the free space on Raft's disk.
 *
 * Start at intake.ts for uploads, replica.ts for each manager's files, and keeper.ts for the leader's loop.
 */

export type { AskManager, Blobs } from "./blobs.ts";
export { Intake } from "./intake.ts";
export { ImageKeeper } from "./keeper.ts";
export { ImageReplica } from "./replica.ts";
