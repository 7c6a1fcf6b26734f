/**
 * The scheduler: it gives each PENDING task a node, or says why no node takes the task.
 *
 * What must stay true:
 * SC1 a placement is written only if the task still waits and its node still takes tasks (write.ts).
 * SC2 a task holds its node's resources from the decision on, until its observed state has passed RUNNING or its row is
 *     gone.
 * SC3 nothing is written about a waiting task while its reason stays the same.
 * SC4 an event leads to a new try only for the groups it can help.
 * SC5 a task is placed away from the home of its data only under `prefer`, and the same transaction records that.
 * SC6 a placement is written only if the required affinity rules hold in its transaction (affinity/recheck.ts).
 *
 * decide/ is pure and synchronous: needs.ts (the needs of a revision), filters.ts, scorers.ts and place.ts. Start at
 * place.ts. scheduler.ts is the loop, cluster.ts its view of the cluster. dry-run.ts tells other areas why a task waits
 * and where it would go; it writes nothing. homes/ keeps tasks with their data; start at placement.ts.
 * affinity/ has the rules about other services; start at affinity.ts.
 */

export { ruleName } from "./affinity/affinity.js";
export { replacingOn } from "./affinity/slot.js";
export { Balance, type RebalanceStep, type Subject } from "./decide/balance.js";
export { type FilterResult, firstFilterFailure, runFilters } from "./decide/filter-failure.js";
export { explain as explainRefusals, type FilterName } from "./decide/filters.js";
export type { Needs, PlacementRequest } from "./decide/needs.js";
export { acceptsTasks, type NodeInfo } from "./decide/node-info.js";
export type { NodeSet } from "./decide/node-set.js";
export { reserveOnNode } from "./decide/place.js";
export * from "./dry-run.js";
export { rejoinedNodes } from "./homes/rejoin.js";
export type { DataWait } from "./homes/waits.js";
export { answerWaitIn } from "./homes/waits.js";
export { Scheduler } from "./scheduler.js";
