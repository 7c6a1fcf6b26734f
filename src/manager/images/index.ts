/**
 * The images that the managers store. A row in the store describes an image. Its blobs, which are its configs and
 * layers, are files on each manager. Clients upload blobs to the leader, managers fetch them from each other, and nodes
 * read them from any manager.
 *
 * What must stay true:
 * IM1 a blob's file has its name only when it is complete, flushed, and has the hash of that name.
 * IM2 no service starts to use an image before a majority of the managers has had all of its blobs.
 * IM3 a row stays while a revision names it, and a blob stays while a row names it.
 * IM4 a known hash unlocks nothing. A deployer can use a blob only if its stacks have it, or have uploaded it. A node
 *     reads only the images of its tasks, and the sent files with which it may have to load a dump.
 * IM5 blobs never take the last free space of the disk that Raft writes to.
 *
 * Start at intake.ts for uploads, replica.ts for each manager's files, and keeper.ts for the leader's loop.
 */

export type { AskManager, Blobs } from "./blobs.js";
export { Intake } from "./intake.js";
export { ImageKeeper } from "./keeper.js";
export { ImageReplica } from "./replica.js";
