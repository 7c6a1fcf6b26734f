// Scheduled jobs. Start at runs.ts; manager/orchestrator/jobs/schedule decides when a run starts and ends.

export * from "./changes.js";
export { dueAfter, lastDueUntil } from "./due-times.js";
export type { CronPattern } from "./pattern.js";
export * from "./runs.js";
export * from "./settings.js";
