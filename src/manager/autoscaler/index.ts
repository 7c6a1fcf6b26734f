/**
 * The autoscaler sets the number of replicas of the services that have the label `skep.autoscale.max`.
 *
 * What must stay true:
 * AS1  it writes only `service.autoscaledReplicas` and its notes. So scaling makes no revision.
 * AS2  it removes replicas only after it has seen the whole service with a low load for the whole waiting time. A new
 *      leader, a new spec and a gap in the samples begin that time again.
 * AS3  it adds only replicas that the scheduler would place, and removes none during an update. While canaries wait,
 *      it measures and adds old tasks. It adds none after a failure has paused the update.
 * AS4  a sample counts only if it began after its task's warm-up.
 *
 * Start at decide.ts. load.ts turns samples into a load, and autoscaler.ts is the loop.
 */
export { Autoscaler } from "./autoscaler.js";
export type { HttpGet } from "./prometheus.js";
