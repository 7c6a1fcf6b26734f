/**
 * The orchestrator: it makes the tasks that services ask for, and replaces those that ended or lost their host. It also
 * carries out updates and deletes old tasks.
 *
 * What must stay true:
 * O1  a slot has two wanted tasks only until the new task runs: under start-first, or while the old task's node is DOWN.
 *     Under stop-first it has two only until the new task has its addresses. A canary comes on top.
 * O2  a stop-first task starts only when no other task of its slot still runs on a host that can be reached. After a
 *     long enough wait, it starts all the same.
 * O3  all facts for a decision are in the rows, so a new leader continues where the old one stopped. Only the wait for
 *     a task to stop begins again, because no wall clock is reliable enough for it.
 * O4  after an event the orchestrator reads only the slots it concerns, unless the service itself changed.
 * O5  only the orchestrator starts and stops replacements. Other loops ask for one in a row of their own.
 *
 * Start at orchestrator.ts (the loop), change-filter.ts (what a change concerns), reconcile.ts (one transaction) and
 * slot-cache.ts (slots of large services). Then come the pure parts: restart/supervise.ts, replacement/rules.ts,
 * replicated/scale.ts, global/nodes.ts, jobs/replicated.ts and update/update.ts.
 * The numbered rules stand beside their tests in test/parity.
 */

export { dryRun, updateSkips } from "./dry-run.js";
export { Enforcer } from "./enforcer/enforcer.js";
export { rejections } from "./enforcer/violations.js";
export { Cron } from "./jobs/schedule/cron.js";
export { Orchestrator } from "./orchestrator.js";
export { Reaper } from "./reaper/reaper.js";
export { hasUpdate, isRollingBack, isUpdating } from "./service-context.js";
export { progressDeadlineMs } from "./update/deadline.js";
export { diskWaits } from "./update/disks.js";
