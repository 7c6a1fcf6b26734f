// Counts the tasks of services. The summary of the status, the problems, `service explain` and the dashboards share it.

import type { ExplainedFailure, Explanation } from "./insight.ts";

type Counted = Pick<Explanation, "Running" | "Desired" | "Job" | "Waits" | "LeftOut">;

/** Counts the tasks that run, and the tasks that should run now. A job that has ended wants none. */
export function countTasks(services: readonly Counted[]): { readonly running: number; readonly wanted: number } {
  const total = { running: 0, wanted: 0 };
  for (const { Running, Desired, Job, Waits, LeftOut } of services) {
    total.running += Running;
    total.wanted += Job ? Waits.reduce((sum, { TaskCount }) => sum + TaskCount, Running + LeftOut.Waits) : Desired;
  }
  return total;
}

/** Counts the slots of one service that fail. A slot that runs again after a single failure does not count. */
export function countFailing(failures: readonly ExplainedFailure[], leftOut: number): number {
  return failures.filter(({ Recovered }) => !Recovered).length + leftOut;
}
