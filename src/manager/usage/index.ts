/**
 * Resource usage that workers report to the leader: the latest samples, one hour in the leader's memory, and 30 days
 * in files on every manager (past/). The store has the daily totals of each stack for 13 months (months/).
 *
 * Invariants:
 * U1  No sample is written to the store. A new leader starts with an empty hour.
 * U2  A sample counts only while it is recent and its task is running on the node that reported it.
 * U3  The hour uses bounded memory, and the files bounded space.
 * U4  The files show a value under the time at which it was measured, or a gap.
 * U5  Only a read of the history waits for its files, and their errors end nothing.
 *
 * Start at collector.ts, then past/rings.ts and past/history.ts.
 */
export { UsageCollector } from "./collector.ts";
export { MonthlyTotals } from "./months/loop.ts";
export { UsageCopy } from "./past/copy.ts";
export type { PastUsageReader } from "./past/history.ts";
export { pastUsageOf, swarmTimeOf } from "./past/leader.ts";
export type { SwarmTime } from "./past/time.ts";
