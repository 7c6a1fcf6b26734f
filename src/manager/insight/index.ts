/**
 * Read-only analysis of the cluster: whether a service has converged, why it is not in its desired state (`skep service
 * explain`), and what a change would do (`skep service plan`). It also provides the task counts of `skep system status`
 * and the dashboards' overview. problems/ maintains the problem list that all views share.
 *
 * Invariants:
 * I1  Nothing is committed: explanations read a view, and plans write to a draft that is discarded.
 * I2  No logic is duplicated. The scheduler decides whether a task fits a node, the model which tasks are replaced, the
 *     orchestrator which are created and removed, and the control API what is rejected.
 * I3  Every list is bounded, and reports how many entries it omits.
 *
 * Start at explain/explain.ts and plan/plan.ts.
 */

export { migrationWarnings } from "../../migration/insight/index.ts";
export { adminSockets } from "./access.ts";
export { convergenceOf } from "./convergence.ts";
export { explain } from "./explain/explain.ts";
export { createInsight } from "./insight.ts";
export { sizeText } from "./names.ts";
export { listPaths } from "./networks/paths.ts";
export { plan } from "./plan/plan.ts";
export { publicProblems, publicProblemsInTurns, webhookProblems } from "./problems/public-list.ts";
export { problemKinds, scan } from "./problems/scan.ts";
export { watchProblems } from "./problems/watch.ts";
export { releaseEvaluator } from "./releases.ts";
export { type AccessLogs, readAccessLogs } from "./sites/access-logs.ts";
export { SiteEvaluator } from "./sites/sites.ts";
export { failuresIn, summarizeTasks } from "./summary.ts";
export { exposeData, summarizeData } from "./volumes/data.ts";
export { measureVolumes } from "./volumes/sizes.ts";
