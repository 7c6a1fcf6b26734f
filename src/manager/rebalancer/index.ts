/**
 * The rebalancer: it spreads running tasks again, on a request or under `skep.rebalance=auto`. Each step asks the
 * orchestrator to replace one task on another node. orchestrator/replacement/rebalance.ts upholds RB2.
 *
 * What must stay true:
 * RB1 a step begins only while each replica of its service runs, and no update is under way.
 * RB2 the old task stops only when the new task is on its target and has run for the update's monitor time. Under
 *     stop-first, it stops when the new task's container is created. A step that fails earlier removes only the new task.
 * RB3 a service has one step at a time, and the swarm has at most `stepsMax`.
 * RB4 a task with a home, or with a local volume or folder that it writes, is never rebalanced.
 * RB5 `service.rebalance` has the request and the step, so a new leader continues them. Only the waits begin again.
 *
 * Start at rebalancer.ts (the loop). The decisions are pure: subjects.ts (which tasks may be replaced),
 * survey.ts (which task is next, with scheduler/decide/balance.ts) and step.ts (how one step ends).
 */

export { planRebalance, type RebalancePlan } from "./plan.js";
export { Rebalancer } from "./rebalancer.js";
export { obstacleOf, steadyMsOf } from "./subjects.js";
