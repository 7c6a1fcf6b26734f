/**
 * Read-only analysis of the cluster: whether a service has converged, why it is not in its desired state (`skep service
 * explain`), and what a change would do (`skep service plan`). It also provides the task counts of `skep system status`
 * and the dashboards' overview. problems/ maintains the problem list that all views share.
 *
 * Invariants:
 * I1  Nothing is committed: explanations read a view, and plans write to a draft that is discarded.
 * I2  No logic is duplicated. The scheduler decides whether a task fits a node, the model which tasks are replaced, the
 *     orchestrator which are created and removed, and control what is rejected.
 * I3  Every list is bounded, and reports how many entries it omits.
 *
 * Start at explain/explain.ts and plan/plan.ts.
 */

export { migrationWarnings } from "../../migration/insight/index.js";
export { adminSockets } from "./access.js";
export { convergenceOf } from "./convergence.js";
export { explain } from "./explain/explain.js";
export { createInsight } from "./insight.js";
export { sizeText } from "./names.js";
export { listPaths } from "./networks/paths.js";
export { plan } from "./plan/plan.js";
export { publicProblems, webhookProblems } from "./problems/public-list.js";
export { problemKinds, scan } from "./problems/scan.js";
export { watchProblems } from "./problems/watch.js";
export { releaseEvaluator } from "./releases.js";
export { AccessLogs } from "./sites/access-logs.js";
export { SiteEvaluator } from "./sites/sites.js";
export { failuresIn, summarizeTasks } from "./summary.js";
export { exposeData, summarizeData } from "./volumes/data.js";
export { measureVolumes } from "./volumes/sizes.js";
