/**
 * The leader keeps the usage that workers report: the newest samples, and the last hour.
 *
 * What must stay true:
 * U1  usage is never written to the store. A new leader starts with an empty history.
 * U2  a sample counts only while it is recent, and while its task runs on the node that reported it.
 * U3  the memory of the history is bounded, and no timer runs while the history is empty.
 *
 * Start at collector.ts.
 */
export { UsageCollector } from "./collector.js";
