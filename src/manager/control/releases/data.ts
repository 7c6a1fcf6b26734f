// Tells whether the new tasks of a release may have written, so that a rollback would put their data at risk. Pure.

import { millis } from "../../../base/index.ts";
import { type Service, type Task, TaskState } from "../../../gen/skep/v1/objects.ts";
import { type ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import {
  type DataFacts,
  isTerminal,
  isUnhealthyError,
  replacesAllTasks,
  stateOf,
  statusAtMs,
  writtenDataOf,
} from "../../../model/index.ts";
import { taskSpecOf } from "../../../store/index.ts";
import { singleWriterData } from "../volumes/validation.ts";
import { isMinor, type Stack } from "./stack.ts";

/** Time after which a new database task is assumed to have written data. */
const writesAfterMs = 5_000;

/**
 * The volume or directory that makes a service count as a database: it has a single writer, which has written to it,
 * and no service with an HTTP route writes it.
 */
export function databaseOf(stack: Stack, spec: ServiceSpec, facts: DataFacts): string | undefined {
  const sites = [...stack.services.values()].map((each) => stack.specOf(each)).filter(({ sites }) => sites);
  const shared = sites.flatMap((each) => writtenDataOf(each)).map(({ id }) => id);
  return singleWriterData(spec, facts).find((id) => !shared.includes(id));
}

/** Whether the service's present spec has had the time to write. A program that exits at its start has not. */
export function mayHaveWritten(stack: Stack, service: Service, nowMs: number): boolean {
  const { view, lastGood } = stack;
  // At most its replicas have changed since the last deploy that worked, so this spec has been running since then.
  if (isMinor(stack.changesSince(lastGood, service.name))) return true;
  return [...view.table("task").by("service", service.id)].some(
    (task) => !replacesAllTasks(taskSpecOf(view, task), stack.specOf(service)) && hadTimeToWrite(task, nowMs),
  );
}

function hadTimeToWrite(task: Task, nowMs: number): boolean {
  const state = stateOf(task);
  const { restart, status } = task;
  if (state < TaskState.STARTING || state === TaskState.REJECTED) return false;
  // A live task counts at once, unless it is a retry after a crash, which must first last for `writesAfterMs`.
  if (!isTerminal(state)) return !restart?.backoffMs || Math.abs(nowMs - statusAtMs(task)) >= writesAfterMs;
  // It ran long enough to fail its health checks.
  if (isUnhealthyError(status?.err)) return true;
  // An ended task counts if it is known to have lasted long enough. For a retry, the end of its delay will do as start.
  const startedAt = restart?.runningSince ?? (restart?.backoffMs ? restart.notBefore : undefined);
  return startedAt !== undefined && statusAtMs(task) - millis(startedAt) >= writesAfterMs;
}
