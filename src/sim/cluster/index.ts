/**
 * Whole swarms in memory, on virtual time: real managers on simulated disks, the real worker on embedded engines, and
 * virtual lines between them. Must stay true: the same seed gives the same run, and no check uses the code that it
 * checks.
 *
 * Start at cluster.ts. host.ts and manager.ts are the machines, link.ts and raft-lines.ts the network. plan.ts and
 * run.ts turn a seed into a run, and checks/ has the rules that must always hold.
 */
export { SimCluster, type SimClusterOptions } from "./cluster.js";
export { drawDataPlan, drawPlan, drawPolicyPlan, type Plan } from "./plan.js";
export { runPlan, type SeedResult } from "./run.js";
export type { SimServiceOptions } from "./spec.js";
export { Totals } from "./totals.js";
