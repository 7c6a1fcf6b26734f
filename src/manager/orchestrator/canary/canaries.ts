// Runs the canary phase of an update. It keeps the requested number of canaries running, and then
// pauses, promotes or rolls back. It touches no old task. Canaries that must first receive traffic are promoted by
// manager/traffic instead.

import { millis, truncate, wallTime } from "../../../base/index.ts";
import { type Task, UpdateState, type UpdateStatus } from "../../../gen/skep/v1/objects.ts";
import {
  canaryCount,
  canaryName,
  canaryNote,
  canaryPromoteAfter,
  canaryTraffic,
  deepEqual,
  effectiveUpdateConfig,
  healthyText,
  isRunning,
  type Note,
  newUpdateStatus,
  readSlot,
  statusAtMs,
  trafficNoteOf,
} from "../../../model/index.ts";
import { type Action, type Step, stopStep } from "../action.ts";
import { mayUpdate } from "../global/nodes.ts";
import { mayOverlap } from "../replacement/order.ts";
import { beginCanary } from "../replacement/rules.ts";
import type { Slot } from "../replicated/slots.ts";
import { isStopping, isTaskDirty, type ServiceContext } from "../service-context.ts";
import type { UpdateResult } from "../update/update.ts";

const causeMax = 400;

/** `context` has the new spec. `slots`: the slots of the old tasks, in order. */
export function decideCanaries(context: ServiceContext, status: UpdateStatus, slots: readonly Slot[]): UpdateResult {
  // `cause` is set once a canary has failed.
  if (status.cause !== undefined) return { steps: [rollBack(context, status.cause)], requeueAfterMs: undefined };
  const canaries = slots.flatMap(({ tasks }) => readSlot(tasks).canary ?? []);
  // The slots that could take a canary: a second task, with the new spec, that runs beside the old one.
  const free = slots.filter(
    (slot) => !readSlot(slot.tasks).canary && mayUpdate(context, slot) && mayOverlap(context, slot.tasks),
  );
  const wanted = Math.min(canaryCount.of(context.spec) ?? 0, canaries.length + free.length);
  // A dirty task does not have the new spec. Running canaries sort first, so any surplus is taken from the others.
  const current = canaries
    .filter((task) => !isTaskDirty(context, task))
    .sort((a, b) => Number(isRunning(b)) - Number(isRunning(a)));
  const missing = status.isPausedByUser ? 0 : Math.max(0, wanted - canaries.length);
  const taskSteps = [
    ...current.slice(wanted).map(stopStep),
    ...slotsWithRoom(context, free)
      .slice(0, missing)
      .map((slot) => beginCanary(context, slot)),
  ];
  // The slots that the update has to replace once the canaries are promoted.
  const total = slots.filter(({ replica }) => replica.every((task) => isTaskDirty(context, task))).length;
  const running = current.slice(0, wanted).filter(isRunning);
  const { step, requeueAfterMs } = evaluate(context, { ...status, total }, wanted, running);
  return { steps: step.length > 0 ? [...taskSteps, step] : taskSteps, requeueAfterMs };
}

/** The slots with only one container. Slots that the update will change come first. */
function slotsWithRoom(context: ServiceContext, free: readonly Slot[]): readonly Slot[] {
  const isDue = ({ replica }: Slot): boolean => replica.some((task) => isTaskDirty(context, task));
  const single = free.filter(
    ({ replica, tasks }) => replica.length === 1 && !tasks.some((task) => isStopping(context, task)),
  );
  return [...single.filter(isDue), ...single.filter((slot) => !isDue(slot))];
}

interface Assessment {
  readonly step: Step;
  readonly requeueAfterMs: number | undefined;
}

/**
 * The update pauses only after the canaries have run for `monitor`. A client that waits for it thus sees an early
 * failure. The times count from the youngest canary, so a replacement begins the wait again.
 */
function evaluate(context: ServiceContext, status: UpdateStatus, wanted: number, running: readonly Task[]): Assessment {
  const { id: serviceId, name } = context.service;
  const canary = { wanted, running: running.length, promoteAt: undefined };
  const write = (fields: Partial<UpdateStatus>, waiting?: Note, requeueAfterMs?: number): Assessment => ({
    step: statusStep(context, { ...status, canary, ...fields }, waiting),
    requeueAfterMs,
  });
  if (status.isPausedByUser)
    return write({}, canaryNote("waiting", "paused", "No canary is started or promoted while the update is paused."));
  const choice = `'skep service promote ${name}' continues the update, 'skep service rollback ${name}' ends it`;
  if (wanted === 0) {
    const note = canaryNote(
      "waiting",
      "no-slot",
      "No canary can start, because no task can be placed on a node that matches the new spec.",
    );
    return write({ state: UpdateState.PAUSED, message: `no canary can start: ${choice}` }, note);
  }
  const updating = { state: UpdateState.UPDATING };
  if (running.length < wanted) return write({ ...updating, message: "canaries are starting" });
  const promoteAfterMs = canaryPromoteAfter.of(context.spec);
  const waitMs = promoteAfterMs ?? effectiveUpdateConfig(context.spec, false).monitorMs;
  const dueMs = Math.max(...running.map(statusAtMs)) + waitMs;
  const leftMs = Math.max(0, waitMs - Math.min(...running.map((task) => context.ageMs(task, statusAtMs(task)))));
  const run = `${canariesText(wanted)} ${wanted === 1 ? "runs" : "run"}`;
  const asName = `${run} alongside the old tasks, as ${canaryName(name)}.`;
  const needsTraffic = canaryTraffic.of(context.spec) !== "optional";
  const trafficNote = needsTraffic ? trafficNoteOf(context.service) : undefined;
  // Without a time for automatic promotion, the update pauses after `monitor`, and waits for a user.
  if (promoteAfterMs === undefined) {
    if (leftMs > 0) return write({ ...updating, message: run }, trafficNote, leftMs);
    const note = canaryNote("waiting", "awaiting-promotion", `${asName} The update is waiting for manual promotion.`);
    return write({ state: UpdateState.PAUSED, message: `${run}: ${choice}` }, trafficNote ?? note);
  }
  const healthyFor = healthyText(context.spec);
  if (leftMs === 0 && !needsTraffic)
    return { step: [{ kind: "promote", serviceId, why: healthyFor, nowMs: context.nowMs }], requeueAfterMs: undefined };
  const message = trafficNote
    ? `${run}. ${trafficNote.message.slice(0, -1)}`
    : `${run}: the update continues ${healthyFor}`;
  const note = canaryNote("waiting", "watching", `${asName} The update continues ${healthyFor}.`);
  return write(
    { ...updating, message, canary: { ...canary, promoteAt: wallTime(dueMs) } },
    trafficNote ?? note,
    leftMs || undefined,
  );
}

/** Empty if the status and the note are stored already. */
function statusStep(context: ServiceContext, status: UpdateStatus, waiting: Note | undefined): Step {
  const { service, now } = context;
  if (deepEqual(status, service.updateStatus) && millis(status.startedAt) > 0) {
    const stored = service.notes.find(({ feature, kind }) => feature === "canary" && kind !== "action");
    if (stored?.message === waiting?.message) return [];
  }
  const started = `Started ${canariesText(status.canary?.wanted ?? 0)} of revision ${service.revision}.`;
  return [
    { kind: "updateStatus", serviceId: service.id, status: { ...status, startedAt: status.startedAt ?? now } },
    ...(status.startedAt ? [] : [noteAction(context, canaryNote("action", "started", started))]),
    noteAction(context, waiting),
  ];
}

function rollBack(context: ServiceContext, whole: string): Step {
  const cause = truncate(whole, causeMax);
  const status = newUpdateStatus(UpdateState.ROLLBACK_STARTED, context.now, `update rolled back: ${cause}`);
  return [
    { kind: "rollback", serviceId: context.service.id, status: { ...status, cause } },
    noteAction(context, canaryNote("action", "rolled-back", `Rolled back, because ${cause}`)),
  ];
}

function noteAction({ service, nowMs }: ServiceContext, note: Note | undefined): Action {
  return { kind: "canaryNote", serviceId: service.id, note, nowMs };
}

const canariesText = (count: number): string => (count === 1 ? "1 canary" : `${count} canaries`);
