/**
 * The mover transfers volumes to another node, on request or when their tasks must leave their home.
 *
 * Invariants:
 * MV1 A home changes only after the final pass is verified and flushed, and only if no task used the volume since that
 *     pass began.
 * MV2 Volumes that tasks use together change their home in one transaction.
 * MV3 A move never modifies the home. After a failure the home is unchanged, and the tasks run there.
 * MV4 A move's phase is stored, so a new leader retries the interrupted step.
 * MV5 No task stops before the target has its image and bind mount sources. If the task cannot start there, the data is
 *     moved back.
 * MV6 A directory never replaces files that Skep does not know. Once its move is over, only the home has it at its path.
 *
 * Start at move.ts (the steps of one move), and standby.ts for a move to a standby.
 * mover.ts is the loop that starts moves. group.ts finds the volumes that
 * move together and target.ts chooses their node; both are pure. The orchestrator stops the tasks and the scheduler
 * delays their replacements, according to store/volumes/moves.ts.
 */
export { askForMoves, askForRoom, type MoveFacts, noFacts, targetBlocker } from "./facts.ts";
export { type Group, groupToMove, isLive, movesWith, mustLeave } from "./group.ts";
export { Mover } from "./mover.ts";
export { nodeBlocker, plannedMove, rankedNodes } from "./target.ts";
