// Reconciles a replicated job: it runs a limited number of tasks at a time until enough of them
// completed. Each completion is a slot of its own. One pass over the job's tasks must be enough, because each task that
// ends causes a pass.
//
// Rows number job slots from 1, because slot 0 means that the node is the slot.

import { type Task, TaskState } from "../../../gen/skep/v1/objects.ts";
import { endedByItself, isBetweenRuns, isWanted, stateOf } from "../../../model/index.ts";
import { removeStep, type Step } from "../action.ts";
import { newSlotTask } from "../new-task.ts";
import { isFromEarlierIteration, isLastAttempt, isStopping, type ServiceContext } from "../service-context.ts";
import { numberedSlot } from "../slot-ref.ts";

export interface JobLimits {
  /** The maximum number of tasks at a time. */
  readonly maxConcurrent: number;
  readonly totalCompletions: number;
}

/**
 * The steps of the current execution. Tasks of earlier ones stay as history in slots that are used again. Without
 * `mayGrow`, it creates no tasks.
 */
export function* runJob(
  context: ServiceContext,
  tasks: readonly Task[],
  limits: JobLimits,
  mayGrow = true,
): Iterable<Step> {
  // A scheduled job has no tasks to run until its next run begins.
  if (isBetweenRuns(context.service)) return;
  const counts = countJobSlots(context, tasks);
  const open = Math.max(0, limits.totalCompletions - counts.finished);
  const surplus = counts.live.size - Math.min(limits.maxConcurrent, open);
  const missing = Math.min(limits.maxConcurrent - counts.busy, open - counts.live.size);
  if (surplus > 0) yield* remove(context, tasks, byKeepPriority(counts.live).slice(-surplus));
  if (missing > 0 && mayGrow) yield* create(context, tasks, counts.phases, missing);
  yield* removeOlderRuns(context, tasks, limits.totalCompletions);
}

/** The state of a slot: a task works; it completed or failed for good; or a task still stops. */
interface Phase {
  isLive: boolean;
  isFinished: boolean;
  hasStoppingTask: boolean;
}

interface JobCounts {
  readonly phases: ReadonlyMap<number, Phase>;
  /** The slots with a working task, and whether that task runs. */
  readonly live: ReadonlyMap<number, boolean>;
  /** The number of slots that completed or failed for good. */
  readonly finished: number;
  /** The number of slots with a task that works or still stops. Both count as running. */
  readonly busy: number;
}

function countJobSlots(context: ServiceContext, tasks: readonly Task[]): JobCounts {
  const phases = new Map<number, Phase>();
  const live = new Map<number, boolean>();
  for (const task of tasks) {
    let phase = phases.get(task.slot);
    if (phase === undefined)
      phases.set(task.slot, (phase = { isLive: false, isFinished: false, hasStoppingTask: false }));
    const state = stateOf(task);
    if (isStopping(context, task)) phase.hasStoppingTask = true;
    if (isFromEarlierIteration(context, task) || task.desiredState >= TaskState.REMOVE) continue;
    if (isWanted(task) && state !== TaskState.COMPLETE) {
      phase.isLive = true;
      live.set(task.slot, state === TaskState.RUNNING || live.get(task.slot) === true);
      // A task that ended without being told to has failed for good here. The restart supervisor ran before, and would
      // have replaced it.
    } else if (endedByItself(state) || isLastAttempt(context, task)) phase.isFinished = true;
  }
  let finished = 0;
  let busy = 0;
  for (const { isLive, isFinished, hasStoppingTask } of phases.values()) {
    if (isFinished && !isLive) finished += 1;
    if (isLive || hasStoppingTask) busy += 1;
  }
  return { phases, live, finished, busy };
}

/** The order in which slots are kept: running ones first, then low numbers. */
function byKeepPriority(live: ReadonlyMap<number, boolean>): readonly number[] {
  return [...live].sort(([a, aRuns], [b, bRuns]) => Number(bRuns) - Number(aRuns) || a - b).map(([slot]) => slot);
}

/**
 * Removes the slots with their history, so that none is mistaken for one that failed for good. In a job that runs at
 * most once, a task is left to finish, because its slot would otherwise run again later.
 */
function remove(context: ServiceContext, tasks: readonly Task[], slots: readonly number[]): readonly Step[] {
  const gone = new Set(slots);
  for (const task of tasks)
    if (!isFromEarlierIteration(context, task) && isLastAttempt(context, task)) gone.delete(task.slot);
  return tasks
    .filter(({ slot }) => gone.has(slot))
    .map(removeStep)
    .filter((step) => step.length > 0);
}

/** Uses the lowest free numbers, and makes each task only when its step is taken. */
function* create(
  context: ServiceContext,
  tasks: readonly Task[],
  phases: ReadonlyMap<number, Phase>,
  missing: number,
): Iterable<Step> {
  for (let number = 1, made = 0; made < missing; number++) {
    const phase = phases.get(number);
    if (phase?.isLive || phase?.isFinished) continue;
    const others = phase?.hasStoppingTask ? tasks.filter(({ slot }) => slot === number) : [];
    made += 1;
    yield [{ kind: "create", task: newSlotTask(context, numberedSlot(number), others) }];
  }
}

/** Deletes the tasks of earlier executions in slots that this one does not use. */
function removeOlderRuns(context: ServiceContext, tasks: readonly Task[], totalCompletions: number): readonly Step[] {
  return tasks
    .filter((task) => task.slot > totalCompletions && isFromEarlierIteration(context, task))
    .map(removeStep)
    .filter((step) => step.length > 0);
}
