/**
 * The rebalancer: it moves running tasks to other nodes, on a request or under `skep.rebalance=auto`.
 *
 * What must stay true:
 * RB1 a move begins only while each replica of its service runs, and no update is under way.
 * RB2 the old task stops only when the new task is on its target and has run for the update's monitor time. Under
 *     stop-first, it stops when the new task's container is created. A move that fails earlier removes only the new task.
 * RB3 a service has one move at a time, and the swarm has at most `movesMax`.
 * RB4 a task with a home, or with a local volume or folder that it writes, never moves.
 * RB5 `service.rebalance` holds the request and the move, so a new leader continues them. Only the waits begin again.
 *
 * Start at rebalancer.ts (the loop). The decisions are pure: subjects.ts (which tasks may move), survey.ts (which task
 * moves next, with scheduler/decide/balance.ts) and move.ts (the steps of one move).
 */

export { planRebalance, type RebalancePlan } from "./plan.js";
export { Rebalancer } from "./rebalancer.js";
export { obstacleOf, steadyMsOf } from "./subjects.js";
