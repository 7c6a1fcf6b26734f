// The updater reconciles one service: which slots change next, and how far the update is (R-401 to R-416). All its
// facts are in the rows: which tasks the update made, since when they run, and how many ended too early.

import { millis } from "../../../base/index.ts";
import { type Task, UpdateState, type UpdateStatus } from "../../../gen/skep/v1/objects.ts";
import { UpdateFailureAction } from "../../../gen/skep/v1/specs.ts";
import { effectiveUpdateConfig, newUpdateStatus } from "../../../model/index.ts";
import { type Step, stopStep } from "../action.ts";
import { beginUpdate } from "../replacement/rules.ts";
import type { Slot } from "../replicated/slots.ts";
import { isRollingBack, isUpdating, type ServiceContext } from "../service-context.ts";
import { failureStep } from "./failure.ts";
import { markCompleted, markRunning } from "./last-good.ts";
import { waitsForMove } from "./moves.ts";
import { type SlotProgress, type UpdateProgress, updateProgressOf } from "./progress.ts";

export interface UpdateResult {
  /** Each slot's step is made only when it is taken: one reconcile takes a few hundred, however many slots are due. */
  readonly steps: Iterable<Step>;
  /** When to reconcile again, in milliseconds from now, if nothing happens before. */
  readonly requeueAfterMs: number | undefined;
}

interface NextSlots {
  readonly slots: readonly Slot[];
  /** Whether a slot was passed over, because its node's disk is unusable. */
  readonly waitsForNode: boolean;
}

/** Capacity on another node sends no event, so an update that waits for a node looks again after this time. */
const nodeRetryMs = 5_000;

const nothing: UpdateResult = { steps: [], requeueAfterMs: undefined };

/** Decides about the slots of a service, in order. */
export function update(context: ServiceContext, slots: readonly SlotProgress[]): UpdateResult {
  if (isPaused(context)) return rest(context, slots);
  const progress = updateProgressOf(context, slots);
  if (!isUpdating(context.service)) {
    return pendingSlotCount(progress) === 0 ? rest(context, slots) : { ...nothing, steps: [start(context, progress)] };
  }
  const backdated = backdate(context);
  if (backdated) return { ...nothing, steps: [backdated] };
  const failure = failureStep(context, slots);
  if (failure) return { ...nothing, steps: [failure] };
  return advance(context, progress, slots);
}

/** The steps while no update runs. No slot changes, but the revision may prove to be good. */
function rest(context: ServiceContext, slots: readonly SlotProgress[]): UpdateResult {
  const { step, requeueAfterMs } = markRunning(context, slots);
  return { steps: step.length > 0 ? [step] : [], requeueAfterMs };
}

/** Whether an update or a rollback was paused. It continues only with `service resume` or an update (R-410). */
function isPaused({ service }: ServiceContext): boolean {
  const state = service.updateStatus?.state;
  return state === UpdateState.PAUSED || state === UpdateState.ROLLBACK_PAUSED;
}

/**
 * Moves the start of the update back if the wall clock was set back. The update knows its own tasks by their age, so it
 * would otherwise count neither their slots nor their failures.
 */
function backdate(context: ServiceContext): Step | undefined {
  const status = currentStatus(context);
  if (millis(status.startedAt) <= millis(context.now)) return undefined;
  return [{ kind: "updateStatus", serviceId: context.service.id, status: { ...status, startedAt: context.now } }];
}

function pendingSlotCount({ todoDown, todoUp, deferred }: UpdateProgress): number {
  return todoDown.length + todoUp.length + deferred;
}

function start(context: ServiceContext, progress: UpdateProgress): Step {
  const started = newUpdateStatus(UpdateState.UPDATING, context.now, "update in progress");
  const status = { ...started, total: pendingSlotCount(progress) };
  return [{ kind: "updateStatus", serviceId: context.service.id, status }];
}

/**
 * Starts as many slots as `parallelism` allows and counts the progress. The update ends when all slots are changed and
 * were monitored.
 */
function advance(context: ServiceContext, progress: UpdateProgress, slots: readonly SlotProgress[]): UpdateResult {
  const isMonitored = progress.remaining === 0 && progress.monitorLeftMs === 0;
  const ends = isMonitored && progress.busy === 0;
  // A command calls the service converged before the delay after its last slot is over.
  const marked = isMonitored ? markCompleted(context, slots) : [];
  const next = nextSlots(context, progress);
  const retryMs = next.waitsForNode ? nodeRetryMs : 0;
  function* steps(): Iterable<Step> {
    yield* nextStops(context, progress).map(stopStep);
    for (const slot of next.slots) yield beginUpdate(context, slot);
    if (marked.length > 0) yield marked;
    yield* ends ? [complete(context)] : progressSteps(context, progress);
  }
  return { steps: steps(), requeueAfterMs: earliest(progress.nextFreeInMs, progress.monitorLeftMs, retryMs) };
}

/**
 * The slots to change next. Slots in which nothing runs come first, and wait for no other slot that is down (R-404,
 * R-413). Only `max_failure_ratio` limits these slots.
 */
function nextSlots(context: ServiceContext, progress: UpdateProgress): NextSlots {
  const { busy } = progress;
  // `todoDown` are the slots to change in which nothing runs, and `todoUp` those with a running task. A slot whose
  // volume must first move to another node is left out of both.
  const todoDown = progress.todoDown.filter((slot) => !waitsForMove(context, slot));
  // The owner's update replaces these sidecars anyway, and two updates at once would take twice as many pods down.
  const owner = context.group?.owner;
  const todoUp = (owner && isUpdating(owner) ? [] : progress.todoUp).filter((slot) => !waitsForMove(context, slot));
  const { parallelism } = effectiveUpdateConfig(context.spec, isRollingBack(context.service));
  if (parallelism === 0) return withRunningSlots(context, todoDown, todoUp, todoUp.length);
  const free = Math.max(0, parallelism - busy);
  const nextDown = todoDown.slice(0, free);
  return withRunningSlots(context, nextDown, todoUp, free - nextDown.length - delayingSlots(context, progress));
}

/**
 * The old tasks to stop now, under stop-first. Another slot may have gone down while their replacements were being
 * prepared (R-413).
 */
function nextStops(context: ServiceContext, progress: UpdateProgress): readonly Task[] {
  const { parallelism } = effectiveUpdateConfig(context.spec, isRollingBack(context.service));
  if (parallelism === 0) return progress.outgoing;
  const free = parallelism - (progress.busy - progress.preparing) - delayingSlots(context, progress);
  return progress.outgoing.slice(0, Math.max(0, free));
}

/**
 * The number of slots that are down, and so use up `parallelism`. If failures can end the update, one slot per counted
 * failure is ignored, because `max_failure_ratio` already limits those.
 */
function delayingSlots(context: ServiceContext, { down }: UpdateProgress): number {
  const { failureAction } = effectiveUpdateConfig(context.spec, isRollingBack(context.service));
  return Math.max(0, down - (failureAction === UpdateFailureAction.CONTINUE ? 0 : currentStatus(context).failed));
}

/** Adds up to `count` slots that may lose their task. It reads only the nodes of the slots that it tries. */
function withRunningSlots(
  context: ServiceContext,
  first: readonly Slot[],
  running: readonly Slot[],
  count: number,
): NextSlots {
  const slots = [...first];
  let waitsForNode = false;
  for (const slot of running) {
    if (slots.length >= first.length + count) break;
    if (slot.replica.some(context.waitsForDisk)) waitsForNode = true;
    else slots.push(slot);
  }
  return { slots, waitsForNode };
}

function complete(context: ServiceContext): Step {
  const rollingBack = isRollingBack(context.service);
  const status = currentStatus(context);
  return [
    {
      kind: "updateStatus",
      serviceId: context.service.id,
      status: {
        ...status,
        state: rollingBack ? UpdateState.ROLLBACK_COMPLETED : UpdateState.COMPLETED,
        message: `${rollingBack ? "rollback" : "update"} completed${status.cause ? `: ${status.cause}` : ""}`,
        completedAt: context.now,
        done: status.total,
      },
    },
  ];
}

/**
 * The progress counts, if they changed. A rollback begins without them, since the control API and the failure action do
 * not count slots.
 */
function progressSteps(context: ServiceContext, progress: UpdateProgress): readonly Step[] {
  const status = currentStatus(context);
  const total = status.total > 0 ? status.total : progress.remaining;
  const done = Math.max(0, total - progress.remaining);
  if (total === status.total && done === status.done) return [];
  return [[{ kind: "updateStatus", serviceId: context.service.id, status: { ...status, total, done } }]];
}

function currentStatus({ service, now }: ServiceContext): UpdateStatus {
  return service.updateStatus ?? newUpdateStatus(UpdateState.UPDATING, now, "");
}

function earliest(...waits: readonly number[]): number | undefined {
  const positive = waits.filter((wait) => wait > 0);
  return positive.length > 0 ? Math.min(...positive) : undefined;
}
