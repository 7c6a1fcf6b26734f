// Decides which failed tasks lose their kept lines. Pure.

const keptMs = 7 * 24 * 3_600_000;
/** @limit Logs and dashboards: failed tasks whose logs a node retains */
const tasksMax = 1_000;
/** @limit Logs and dashboards: failed tasks per service whose logs a node retains */
const serviceTasksMax = 100;

export interface FailedTask {
  /** The wall time of the failure. */
  readonly atMs: number;
  readonly serviceId: string;
  readonly taskId: string;
}

/** Returns the tasks beyond the bounds. The service with the most tasks loses first, so a crash loop displaces no other. */
export function surplusOf<T extends FailedTask>(all: readonly T[], nowMs: number): readonly T[] {
  const isExpired = ({ atMs }: T): boolean => nowMs - atMs > keptMs;
  const surplus = all.filter(isExpired);
  const recent = all.filter((task) => !isExpired(task)).sort((a, b) => a.atMs - b.atMs);
  const services = [...Map.groupBy(recent, ({ serviceId }) => serviceId).values()].map((tasks) => [...tasks]);
  for (;;) {
    const largest = services.reduce((most, tasks) => (tasks.length > most.length ? tasks : most), []);
    if (largest.length <= serviceTasksMax && all.length - surplus.length <= tasksMax) return surplus;
    surplus.push(...largest.splice(quickestRepeat(largest), 1));
  }
}

/**
 * Returns the index of the failure that came soonest after the failure before it. The newest quarter is exempt. So the
 * first failure of a series stays, which often shows the cause.
 */
function quickestRepeat(tasks: readonly FailedTask[]): number {
  const older = tasks.slice(0, Math.floor(tasks.length * 0.75));
  const gaps = older.map(({ atMs }, at) => atMs - (older[at - 1]?.atMs ?? Number.NEGATIVE_INFINITY));
  return Math.max(0, gaps.indexOf(Math.min(...gaps)));
}
