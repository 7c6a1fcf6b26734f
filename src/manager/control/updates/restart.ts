// A rolling restart: an update that changes nothing, and replaces every task.

import { SwarmError } from "../../../base/index.ts";
import { type Service, UpdateState } from "../../../gen/skep/v1/objects.ts";
import { UpdateOrder } from "../../../gen/skep/v1/specs.ts";
import {
  effectiveUpdateConfig,
  fallbackRevisionOf,
  isJob,
  isScheduled,
  isStaged,
  isStopped,
  isUpdating,
  isWanted,
  nextForceUpdate,
  stagedText,
  stoppedText,
} from "../../../model/index.ts";
import { canRollBack, revisionOf, specOf, type Transaction, type View } from "../../../store/index.ts";
import { isMinor, releaseChanges } from "../releases/stack.ts";
import { putSpec } from "./update.ts";

/** `isInPlace`: restart the existing containers, as Compose does, even if the service's updates are start-first. */
export function restartService(tx: Transaction, service: Service, isInPlace = false): void {
  const refusal = refusalOf(tx, service);
  if (refusal) throw new SwarmError("FailedPrecondition", refusal);
  const spec = specOf(tx, service);
  const task = spec.task && { ...spec.task, forceUpdate: nextForceUpdate(spec.task.forceUpdate) };
  // A start-first update needs a second container, so it cannot restart the existing one.
  const isRestart = isInPlace || effectiveUpdateConfig(spec, false).order !== UpdateOrder.START_FIRST;
  // The spec is the same apart from `forceUpdate`, so it needs no canaries.
  putSpec(tx, service, spec, { ...spec, task }, undefined, { hasCanaries: false, isRestart });
}

function refusalOf(view: View, service: Service): string | undefined {
  const { name } = service;
  const spec = specOf(view, service);
  if (isStopped(service)) return stoppedText(spec);
  if (isStaged(service)) return `service ${name} is ${stagedText}`;
  if (isJob(spec))
    return `service ${name} is a job: 'skep ${isScheduled(service) ? "job run" : "service update --force"} ${name}' runs it again`;
  if (!hasOpenChange(view, service)) return undefined;
  const back = canRollBack(view, service) ? `, or use 'skep service rollback ${name}'` : "";
  return `service ${name} has an unfinished update, which a restart would roll out to all tasks: finish it${back}`;
}

/** Whether an update still keeps tasks of the spec before it. An earlier restart does not count. */
function hasOpenChange(view: View, service: Service): boolean {
  const { id, updateStatus } = service;
  if (updateStatus?.canary) return true;
  // The last good revision; undefined once the current revision has worked.
  const good = fallbackRevisionOf(service);
  if (good === undefined || !(isUpdating(service) || updateStatus?.state === UpdateState.PAUSED)) return false;
  // Since that revision, the service was only restarted or scaled.
  if (isMinor(releaseChanges(revisionOf(view, id, good).spec, specOf(view, service)))) return false;
  return [...view.table("task").by("service", id)].some((task) => isWanted(task) && task.revision !== service.revision);
}
