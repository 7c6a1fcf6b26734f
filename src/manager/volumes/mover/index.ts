/**
 * The mover: it carries volumes to another node, when a user asks for it or when their tasks must leave their home.
 *
 * What must stay true:
 * MV1 a home changes only after the last pass was verified and flushed, and no task of the volume ran since it began.
 * MV2 volumes that tasks use together change their home in one transaction.
 * MV3 a move never changes the source. After a failure the home is the same, and the tasks run there.
 * MV4 a move's phase is in the rows, so a new leader repeats the step at which the old leader stopped.
 * MV5 no task stops before the target has its image and folders. A task that cannot start there takes the data back.
 *
 * Start at move.ts (the steps of one move). mover.ts is the loop that begins moves. group.ts finds the volumes that
 * move together and target.ts chooses their node; both are pure. The orchestrator stops the tasks, and the scheduler
 * delays their replacements, by the rules in store/volumes/moves.ts.
 */
export { askForMoves, type MoveFacts, noFacts } from "./facts.js";
export { type Group, isLive, moveGroupOf } from "./group.js";
export { Mover } from "./mover.js";
export { nodeObstacle, plannedMove, rankedNodes } from "./target.js";
