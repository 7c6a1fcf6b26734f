// Keeps a crash-looping service from being reported as converged between two crashes. After repeated failures, a task
// must run longer than its slot's earlier tasks did. That time is its *probation*. For example, after restarts that
// each crashed 20 s after their start, the next one must run for 32 s.

import { millis, sortableMs } from "../../base/index.ts";
import { type Convergence, stableMs } from "../../docker/index.ts";
import { type Service, type Task, TaskState } from "../../gen/skep/v1/objects.ts";
import {
  createdAtMs,
  endedInOutage,
  hasFailed,
  isActive,
  ranPastBackoffReset,
  stateOf,
  statusAtMs,
} from "../../model/index.ts";
import { slotKeyOf, type View } from "../../store/index.ts";
import { isUpToDate } from "../control/index.ts";
import { slotName } from "./names.ts";

/** After this time a task counts as recovered, whatever its slot did before. */
const probationMaxMs = 5 * 60_000;
/** Lifetimes vary, and the report of a failure takes a moment. */
const lifetimeFactor = 1.5;
const reportMs = 2000;

/** Keeps the convergence status at `verifying` while such a task is too young, and says how long it must run. */
export function withProbation(view: View, service: Service, convergence: Convergence, nowMs: number): Convergence {
  const { State, MonitorLeftMs, Warnings = [] } = convergence;
  const looksHealthy = State === "converged" || State === "verifying";
  if (MonitorLeftMs === undefined || !looksHealthy) return convergence;
  const tasks = [...view.table("task").by("service", service.id)];
  if (!tasks.some(hasFailed)) return convergence;
  const current = tasks.filter((task) => isUpToDate(view, task));
  const [last] = [...Map.groupBy(current, slotKeyOf).values()]
    .flatMap((slot) => probationOf(slot, nowMs) ?? [])
    .sort((a, b) => b.leftMs - a.leftMs);
  if (last === undefined) return convergence;
  const name = slotName(view, service.name, last.task);
  const warning = `${name} has failed repeatedly, so it must run for ${last.seconds} seconds to count as stable.`;
  return {
    ...convergence,
    State: "verifying",
    Reason: "restarting",
    MonitorLeftMs: Math.max(MonitorLeftMs, last.leftMs),
    Warnings: [...Warnings, warning],
  };
}

function probationOf(slot: readonly Task[], nowMs: number) {
  const task = slot.find((each) => isActive(each) && stateOf(each) === TaskState.RUNNING && isRestart(each));
  if (task === undefined) return undefined;
  const newestFirst = slot
    .filter(hasFailed)
    .sort((a, b) => sortableMs(createdAtMs(b), nowMs) - sortableMs(createdAtMs(a), nowMs));
  let longestMs = 0;
  for (const failed of newestFirst) {
    // Only a restart that fails is a repeated failure. A long run ends the series.
    if (!isRestart(failed) || ranPastBackoffReset(failed) || endedInOutage(failed)) break;
    const since = failed.restart?.runningSince;
    if (since) longestMs = Math.max(longestMs, statusAtMs(failed) - millis(since));
  }
  const seconds = Math.ceil(Math.min(probationMaxMs, longestMs * lifetimeFactor + reportMs) / 1000);
  const leftMs = Math.round(seconds * 1000 - Math.abs(nowMs - statusAtMs(task)));
  const exceedsUsualWait = seconds * 1000 > stableMs;
  return exceedsUsualWait && leftMs > 0 ? { task, seconds, leftMs } : undefined;
}

function isRestart({ restart }: Task): boolean {
  return (restart?.backoffMs ?? 0) > 0;
}
