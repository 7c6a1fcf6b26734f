// Decides when a revision has worked, and so becomes the last good revision, to which a failed update falls back. A
// task is *dirty* if it does not have the service's current spec.

import type { Task } from "../../../gen/skep/v1/objects.ts";
import {
  effectiveUpdateConfig,
  fallbackRevisionOf,
  isPausedByFailure,
  isRunning,
  statusAtMs,
} from "../../../model/index.ts";
import type { Decision, Step } from "../action.ts";
import { hasTooManyFailures } from "../replacement/fallback.ts";
import { isTaskDirty, type ServiceContext } from "../service-context.ts";
import type { SlotProgress } from "./progress.ts";

/** The time that a restarted task must run, before the revision of a failed update counts as good. */
const recoveredMs = 60_000;

/** Marks the revision of an update that completes, unless it went on past its failures or none of its tasks runs. */
export function markCompleted(context: ServiceContext, slots: readonly SlotProgress[]): Step {
  const runs = slots.some(({ slot }) => slot.replica.some((task) => isRunning(task) && !isTaskDirty(context, task)));
  return runs && !hasTooManyFailures(context) ? mark(context, context.service.revision) : [];
}

/**
 * Marks a revision that runs in all slots although no update has proven it. Its tasks may have recovered after a failure,
 * or the service had no replicas when it changed.
 */
export function markRunning(context: ServiceContext, slots: readonly SlotProgress[]): Decision {
  const { service, spec } = context;
  // There is something to mark only if the current revision has not worked yet, or a failed update has no good one.
  const isUnknown = service.lastGoodRevision === undefined && isPausedByFailure(service);
  if (!isUnknown && fallbackRevisionOf(service) === undefined) return { step: [] };
  const tasks = slots.flatMap(({ slot }) => slot.replica);
  // An old task that still serves shows what worked before the update, if no row says so.
  const old = isUnknown ? tasks.find((task) => isRunning(task) && isTaskDirty(context, task)) : undefined;
  const runsEverywhere = tasks.length > 0 && tasks.every((task) => isRunning(task) && !isTaskDirty(context, task));
  if (old === undefined && !runsEverywhere) return { step: [] };
  const { monitorMs } = effectiveUpdateConfig(spec, false);
  // Each task must first run for the update's monitor time, and for at least `recoveredMs` if it was restarted.
  const leftMs = (task: Task): number =>
    Math.max(monitorMs, task.restart?.backoffMs ? recoveredMs : 0) - context.ageMs(task, statusAtMs(task));
  const requeueAfterMs = (old ? [old] : tasks).reduce((most, task) => Math.max(most, leftMs(task)), 0);
  if (requeueAfterMs > 0) return { step: [], requeueAfterMs };
  return { step: mark(context, old?.revision ?? service.revision) };
}

function mark({ service }: ServiceContext, revision: number): Step {
  return revision !== service.lastGoodRevision ? [{ kind: "lastGood", serviceId: service.id, revision }] : [];
}
