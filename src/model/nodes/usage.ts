// The bounds of usage reports, which workers and the leader share.

/** The shortest time between two reports of a node, and the finest step of the history. */
export const usagePeriodMs = 10_000;
/**
 * The maximum number of tasks in one report. Further tasks of the node are not sampled.
 * @limit Logs and dashboards: sampled tasks per node
 */
export const usageTasksMax = 1_000;
