/**
 * Resource usage that workers report to the leader: the latest samples, and one hour of history.
 *
 * Invariants:
 * U1  Usage is never written to the store. A new leader starts with an empty history.
 * U2  A sample counts only while it is recent and its task is running on the node that reported it.
 * U3  The history uses bounded memory, and no timer runs while it is empty.
 *
 * Start at collector.ts.
 */
export { UsageCollector } from "./collector.js";
