// Tells what a rollback would do to the data of a service. Pure.

import { millis } from "../../../base/index.js";
import { type Service, type Task, TaskState } from "../../../gen/skep/v1/objects.js";
import { type Mount, type ServiceSpec } from "../../../gen/skep/v1/specs.js";
import {
  isTerminal,
  isUnhealthyError,
  replacesAllTasks,
  singleWriterDataOf,
  stateOf,
  statusAtMs,
  writtenDataOf,
} from "../../../model/index.js";
import { taskSpecOf } from "../../../store/index.js";
import { isMinor, type Stack } from "./stack.js";

/** @limit Stacks: time after which a new task of a database counts as having written */
const writesAfterMs = 5_000;

/** The volume or folder of a service that counts as a database: it has one writer, and no site has those files. */
export function databaseOf(stack: Stack, spec: ServiceSpec): string | undefined {
  const source = spec.sites ? undefined : singleWriterDataOf(spec);
  if (source === undefined) return undefined;
  const sites = [...stack.services.values()].map((each) => stack.specOf(each)).filter(({ sites }) => sites);
  const shared = sites.flatMap(dataMounts).map((mount) => mount.source);
  return dataMounts(spec).find((mount) => !shared.includes(mount.source))?.source;
}

/** A volume or folder that the service writes now, and that the other spec replaces with other data. */
export function swappedData(present: ServiceSpec, wanted: ServiceSpec): { from: string; to: string } | undefined {
  const onlyIn = (one: ServiceSpec, other: ServiceSpec): string | undefined =>
    dataMounts(one).find(({ source }) => !dataMounts(other).some((each) => each.source === source))?.source;
  const from = onlyIn(present, wanted);
  return from === undefined ? undefined : { from, to: onlyIn(wanted, present) ?? "the container's own files" };
}

/** Whether the service's present spec has had the time to write. A program that exits at its start has not. */
export function mayHaveWritten(stack: Stack, service: Service, nowMs: number): boolean {
  const { view, lastGood } = stack;
  if (isMinor(stack.changesSince(lastGood, service.name))) return true;
  return [...view.table("task").by("service", service.id)].some(
    (task) => !replacesAllTasks(taskSpecOf(view, task), stack.specOf(service)) && hasWorked(task, nowMs),
  );
}

export function dataMounts(spec: ServiceSpec): readonly Mount[] {
  return writtenDataOf(spec).map(({ mount }) => mount);
}

function hasWorked(task: Task, nowMs: number): boolean {
  const [state, { restart, status }] = [stateOf(task), task];
  if (state < TaskState.STARTING || state === TaskState.REJECTED) return false;
  if (!isTerminal(state)) return !restart?.backoffMs || Math.abs(nowMs - statusAtMs(task)) >= writesAfterMs;
  if (isUnhealthyError(status?.err)) return true;
  const startedAt = restart?.runningSince ?? (restart?.backoffMs ? restart.notBefore : undefined);
  return startedAt !== undefined && statusAtMs(task) - millis(startedAt) >= writesAfterMs;
}
