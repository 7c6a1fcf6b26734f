// Decides whether a service has converged or is stalled, and why. The leader calls this for progress bars,
// `stack deploy`, `explain`, the dashboards and the metrics. The CLI calls it only for Docker's own swarm. Pure.
//
// One task stands for each slot. A service is *complete* when all its slots run, or, in a job, have completed. The
// first rule that applies gives the state:
//
// 1. `failed`: the service is staged, so the tasks that it needs cannot start.
// 2. A complete service with canaries is `waiting` for its promotion, or `progressing` towards an automatic one, which
//    can stall. Rule 3 applies instead if a user has paused it.
// 3. A paused update is `waiting` if a user has paused it, and `failed` if a failure has.
// 4. A complete service is `verifying` until it has run for 5 s and its update has ended, and then `converged`. A job,
//    and a service without replicas, converge at once.
// 5. If all tasks have ended and none will be restarted, the service has `converged` or `failed`, as they did.
// 6. It is `stalled` after five minutes without progress, plus its configured delays, and `progressing` until then.
//
// A restart is no progress until it has run for 5 s. So a task that crashes every second leaves its service
// `progressing`, with a growing `IdleMs`. `CrashLoop` is set once its next try would end more than 50 s after the last
// progress, which lets a deploy give up long before the service is `stalled`.

import { sortableMs } from "../base/index.ts";
import { isUnhealthyError } from "../model/index.ts";
import type { Convergence, ConvergenceReason, SlotProgress, Verdict, WaitCause } from "./convergence-report.ts";
import type { UpdateStatus } from "./service.ts";
import { isJob as hasJobMode } from "./service-rules.ts";
import type { ServiceSpec } from "./service-spec.ts";
import { stackLabel } from "./stack.ts";
import type { TaskState } from "./task.ts";

/** A service is stalled after this long without progress, plus the delays of its own updates. */
export const stallLimitMs = 5 * 60_000;
/**
 * A task that keeps failing gets the tries that fit into this time. Then a command stops waiting for it.
 * @limit Stacks: time that a deploy waits for a crash-looping task
 */
const crashLoopMs = 50_000;
/** Tasks must run this long before their service has converged. It is also Docker's default monitor time. */
export const stableMs = 5000;
/** After this time a starting container has been started, and an ended task has been replaced. */
const settledMs = 2000;
/** The tasks of a larger service are only counted. */
const listedTasksMax = 20;

/** All times are milliseconds on the clock of `nowMs`. */
export interface ServiceFacts {
  readonly id: string;
  readonly spec: ServiceSpec;
  readonly update: UpdateStatus | undefined;
  readonly changedAtMs: number;
  /** When a task with an older spec last made way for its successor. That is progress, too. */
  readonly handoverAtMs?: number;
  /** The service is prepared but not started, as during a migration from Docker's swarm mode. */
  readonly isStaged?: boolean;
  /** In a global mode: the nodes that should have a task, whatever its spec is. */
  readonly nodeCount: number;
  /** The tasks that match the current spec, and the current run of a job. Beside canaries, the old tasks count. */
  readonly tasks: readonly TaskFacts[];
}

export interface TaskFacts {
  /** As Docker shows it: from 1, in a job from 0. In a global mode it is the node's id. */
  readonly slot: number | string;
  readonly node: string | undefined;
  readonly isNodeDown: boolean;
  readonly state: TaskState;
  readonly desired: TaskState;
  readonly createdAtMs: number;
  /** When the task reached its state. */
  readonly sinceMs: number;
  /** Whether the task is a restart that has not run for long. */
  readonly isRetry: boolean;
  /** Whether the task is starting, but its health gives no hope that this ends soon. */
  readonly isUnhealthy?: boolean;
  readonly hasProcess?: boolean;
  /** Whether the node of the task that it replaces pulls its image. */
  readonly isPulling?: boolean;
  /** When the task's restart delay ends. */
  readonly notBeforeMs?: number | undefined;
  readonly error: string | undefined;
  readonly waitMessage: string | undefined;
  readonly waitCause: WaitCause | undefined;
}

export function evaluateConvergence(service: ServiceFacts, nowMs: number): Convergence {
  const { spec, update, changedAtMs } = service;
  const { Replicated, ReplicatedJob, Global, GlobalJob } = spec.Mode;
  const isJob = hasJobMode(spec);
  const isGlobal = Boolean(Global ?? GlobalJob);
  // A time in the future comes from a clock that jumped, and must not prolong a wait.
  const age = (atMs: number): number => Math.round(Math.abs(nowMs - atMs));
  const latest = (some: readonly TaskFacts[]): number =>
    some.reduce((most, { sinceMs }) => Math.max(most, sinceMs), changedAtMs);

  const tasks = service.tasks
    .filter(isCounted)
    .sort((a, b) => sortableMs(a.createdAtMs, nowMs) - sortableMs(b.createdAtMs, nowMs));
  const slots = slotTasks(tasks, isJob).filter((task) => !Global || isStillExpected(task, spec));
  const total = isGlobal
    ? Math.max(slots.length, service.nodeCount)
    : (Replicated?.Replicas ?? ReplicatedJob?.TotalCompletions ?? 1);
  const running = slots.filter(isRunning).length;
  const done = isJob ? slots.filter(hasCompleted).length : running;
  // A global service that no node fits is not complete, although 0 of 0 tasks run.
  const lacksNodes = isGlobal && total === 0;
  const isComplete = !lacksNodes && (isJob ? done >= total : done === total);
  const isUpdating = update?.State === "updating" || update?.State === "rollback_started";
  const isPaused = update?.State?.endsWith("paused");
  // A paused update may have reached only some slots, so its completed tasks alone are no success.
  const updateTotal = isPaused ? (update?.Total ?? 0) : 0;
  const expected = Math.max(1, total, updateTotal);
  const hasEnded = !isComplete && !isUpdating && tasks.every(({ state }) => isTerminal(state));
  const outcome = hasEnded && !restartsForever(spec) ? outcomeOf(spec, slots, expected) : undefined;
  // The time since the last change of the service, or of a task's state.
  const quietMs = age(latest(isComplete ? slots : tasks));
  // A pull, a start and a running job are progress, because the engine or the user's program bounds them.
  const isActive = ({ state, isPulling = false }: TaskFacts): boolean =>
    isPulling || ["preparing", "starting", isJob && "running"].includes(state);
  const hasAdvanced = (task: TaskFacts): boolean => !task.isRetry || (isRunning(task) && age(task.sinceMs) >= stableMs);
  const progressAtMs = Math.max(latest(tasks.filter(hasAdvanced)), service.handoverAtMs ?? 0);
  const isFirstTryActive = slots.some((task) => !task.isRetry && !task.isUnhealthy && isActive(task));
  const idleMs = isFirstTryActive ? 0 : age(progressAtMs);

  const status = (): Verdict => {
    const isFinished = (isJob && isComplete) || outcome === "completed";
    const needsTasks = total > 0 && !isFinished;
    if (service.isStaged && needsTasks) return { State: "failed", Reason: "held" };
    if (update?.Canary && isComplete && !update.PausedByUser) {
      if (isPaused) return { State: "waiting", Reason: "canaries" };
      // Canaries that get no traffic stay past their time.
      const isOverdue = nowMs - Date.parse(update.Canary.PromoteAt ?? "") >= stallLimitMs;
      return { State: isOverdue ? "stalled" : "progressing", Reason: "canaries" };
    }
    if (update?.PausedByUser) return { State: "waiting", Reason: "update-paused" };
    // An update counts a task that exits with 0 as a failure, even if the service is meant to run once.
    if (isPaused && !update?.Canary && outcome !== "completed") return { State: "failed", Reason: "update-paused" };
    if (isComplete) {
      const hasSettled = quietMs >= stableMs && !isUpdating;
      const isStable = isJob || total === 0 || hasSettled;
      return { State: isStable ? "converged" : "verifying" };
    }
    if (outcome !== undefined && quietMs >= settledMs)
      return { State: outcome === "failed" ? "failed" : "converged", Reason: "tasks-ended" };
    const isRunningJob = isJob && running > 0;
    const isStalled = !isRunningJob && idleMs >= stallLimitMs + configuredDelaysMs(spec);
    return { State: isStalled ? "stalled" : "progressing", Reason: convergenceReason(slots, isUpdating) };
  };
  const evaluated = status();
  const isUndecided = evaluated.State === "progressing" || evaluated.State === "stalled";
  // `idleMs` is 0 while a first try is still under way, which is no crash loop.
  const mayBeCrashLoop = isUndecided && !update?.Canary && idleMs > 0;
  const patienceMs = crashLoopMs + (isUpdating ? configuredDelaysMs(spec) : 0);
  const loop = { changedAtMs, nowMs, deadlineMs: nowMs - idleMs + patienceMs };
  const failedAtMs = mayBeCrashLoop ? crashLoopFailureAtMs(slots, tasks, loop) : undefined;
  const monitorMs = msOf(spec.UpdateConfig?.Monitor) || stableMs;
  const isMonitored = isComplete && !isJob && !update?.Canary;
  const error = lastError(spec, tasks);
  const hasStarted = ({ state, sinceMs }: TaskFacts): boolean =>
    ["running", "complete", "failed"].includes(state) || (state === "starting" && age(sinceMs) >= settledMs);
  return {
    ID: service.id,
    ...evaluated,
    ...(update && { Update: update }),
    Mode: spec.Mode,
    Done: done,
    Total: total,
    Running: running,
    Started: isComplete || tasks.some(hasStarted),
    IdleMs: idleMs,
    ...(isMonitored && { MonitorLeftMs: Math.max(0, monitorMs - quietMs) }),
    ...(isMonitored && slots.every(hasAdvanced) && { StableMs: quietMs }),
    ...(outcome && { Outcome: outcome }),
    ...(failedAtMs !== undefined && { CrashLoop: { FailedAgoMs: age(failedAtMs) } }),
    ...(error && !isComplete && { Error: error }),
    Tasks:
      total > listedTasksMax
        ? []
        : labelSlots(slots, total, isJob).map(([label, task]) => slotProgress(label, task, age)),
  };
}

const stateOrder: readonly TaskState[] = [
  "new",
  "allocated",
  "pending",
  "assigned",
  "accepted",
  "preparing",
  "ready",
  "starting",
  "running",
];

/** How far a state is on the way to running: 1 is running, and more has ended. */
export function stateProgress(state: TaskState): number {
  return (stateOrder.indexOf(state) + 1 || stateOrder.length + 1) / stateOrder.length;
}

const isTerminal = (state: TaskState): boolean => stateProgress(state) > 1;
/** Whether the task has not been told to stop. The desired state of a job's task is "complete". */
const isWanted = ({ desired }: TaskFacts): boolean => desired === "complete" || !isTerminal(desired);
const isRunning = (task: TaskFacts): boolean => task.state === "running" && isWanted(task);
const hasCompleted = ({ state }: TaskFacts): boolean => state === "complete";
const hasFailed = ({ state }: TaskFacts): boolean => state === "failed" || state === "rejected";
/** Whether a task is restarted even after it exits with 0. */
const repeats = ({ Mode, TaskTemplate }: ServiceSpec): boolean =>
  !hasJobMode({ Mode }) && (TaskTemplate.RestartPolicy?.Condition ?? "any") === "any";

/** Whether a task counts. A deleted one does not, nor one that had not ended when its node went down. */
function isCounted({ slot, state, desired, isNodeDown }: TaskFacts): boolean {
  const isGone = desired === "remove" || state === "remove" || state === "orphaned";
  const isLost = isNodeDown && !isTerminal(state);
  return slot !== "" && !isGone && !isLost;
}

/** The task that stands for each slot: a job's completion, then a wanted task, then the newest task. */
function slotTasks(oldestFirst: readonly TaskFacts[], isJob: boolean): readonly TaskFacts[] {
  const bySlot = new Map<TaskFacts["slot"], TaskFacts>();
  for (const task of oldestFirst) {
    const other = bySlot.get(task.slot);
    if (other === undefined || supersedes(task, other, isJob)) bySlot.set(task.slot, task);
  }
  return [...bySlot.values()];
}

function supersedes(newer: TaskFacts, older: TaskFacts, isJob: boolean): boolean {
  if (isJob && hasCompleted(older)) return false;
  if (isJob && hasCompleted(newer)) return true;
  return isWanted(newer) || !isWanted(older);
}

/** Whether a node still needs a global task. One that was drained, or no longer fits, only keeps the history. */
function isStillExpected(task: TaskFacts, spec: ServiceSpec): boolean {
  if (task.isNodeDown) return false;
  const hasEnded = hasFailed(task) || hasCompleted(task);
  const hasEndedForGood = hasEnded && !restartsForever(spec);
  return isWanted(task) || hasEndedForGood;
}

function restartsForever({ TaskTemplate }: ServiceSpec): boolean {
  const { Condition = "any", MaxAttempts } = TaskTemplate.RestartPolicy ?? {};
  return Condition === "any" && !MaxAttempts;
}

/** For a service whose tasks have all ended. Under the condition `any`, a task that exits with 0 has failed, too. */
function outcomeOf(spec: ServiceSpec, slots: readonly TaskFacts[], total: number): Convergence["Outcome"] {
  if (slots.some(hasFailed)) return "failed";
  if (repeats(spec) && slots.some(hasCompleted)) return "failed";
  return slots.filter(hasCompleted).length >= total ? "completed" : undefined;
}

function convergenceReason(slots: readonly TaskFacts[], isUpdating: boolean): ConvergenceReason {
  const live = slots.filter((task) => isWanted(task) && !isTerminal(task.state));
  const cause = live.find(({ waitCause }) => waitCause)?.waitCause;
  if (cause !== undefined) return cause;
  if (live.some(({ isUnhealthy }) => isUnhealthy)) return "unhealthy";
  const retries = slots.filter((task) => task.isRetry && isWanted(task));
  if (retries.some((task) => !isRunning(task) && !hasCompleted(task))) return "restarting";
  if (isUpdating) return "updating";
  return live.some((task) => !isRunning(task) || task.desired === "complete") ? "starting" : "tasks-missing";
}

/**
 * When the last try failed, among the slots whose next try would end after the deadline. A try in progress is never given
 * up, so a program may start as slowly as its healthcheck allows.
 */
function crashLoopFailureAtMs(
  slots: readonly TaskFacts[],
  oldestFirst: readonly TaskFacts[],
  { changedAtMs, nowMs, deadlineMs }: Readonly<Record<"changedAtMs" | "nowMs" | "deadlineMs", number>>,
): number | undefined {
  const lastEnded = new Map(oldestFirst.filter((task) => !isWanted(task)).map((task) => [task.slot, task]));
  const failures = slots.filter(waitsForRetry).filter((next) => {
    const last = lastEnded.get(next.slot);
    // The task was moved, or its program did its work and is meant to run again.
    if (last && !hasCrashed(last)) return false;
    const isDelayed = next.notBeforeMs !== undefined || next.desired === "ready";
    // Without a failed task or a restart delay, nothing shows that the slot keeps failing.
    if (!last && !isDelayed) return false;
    // This task is older than the service's last change, which may have fixed the cause. So it gets the full time.
    if (next.createdAtMs < changedAtMs) return nowMs > deadlineMs;
    // The deadline counts from the end of the first try. So one try's length is added for that try, and one for the
    // next.
    return Math.max(nowMs, next.notBeforeMs ?? 0) + 2 * (last ? tryMs(last) : 0) > deadlineMs;
  });
  // A pull fails while its task waits out the delay.
  const times = failures.map(
    (next) => (hasFailed(next) ? next : lastEnded.get(next.slot))?.sinceMs ?? next.createdAtMs,
  );
  return times.length === 0 ? undefined : times.reduce((most, atMs) => Math.max(most, atMs));
}

/** A program that exits with 0 right after its start counts too. */
function hasCrashed(task: TaskFacts): boolean {
  const exitedAtOnce = hasCompleted(task) && tryMs(task) < stableMs;
  return hasFailed(task) || exitedAtOnce;
}

function waitsForRetry(task: TaskFacts): boolean {
  const isTrying = ["preparing", "starting", "running"].includes(task.state);
  if (isTrying || hasCompleted(task)) return false;
  return task.isRetry && isWanted(task) && task.waitCause === undefined;
}

/** How long an ended task was tried. The time until a first crash does not count, because it may have been a pull. */
function tryMs(task: TaskFacts): number {
  if (!task.isRetry && hasFailed(task) && !isUnhealthyError(task.error)) return 0;
  return Math.max(0, task.sinceMs - Math.max(task.createdAtMs, task.notBeforeMs ?? 0));
}

function lastError(spec: ServiceSpec, tasks: readonly TaskFacts[]): string | undefined {
  const last = tasks.findLast((task) => task.error || (repeats(spec) && hasCompleted(task)));
  const isDefault = spec.Labels?.[stackLabel] !== undefined && !spec.TaskTemplate.RestartPolicy;
  const fix = `set restart: "no"${isDefault ? `, or deploy with 'skep compose -p ${spec.Labels?.[stackLabel]} up'` : ""}`;
  return last && (last.error || `exits with 0 and starts again: to run it once, ${fix}`);
}

/** Sums the delays. Between two tasks an update may pause, monitor the last task, and wait for the old one to stop. */
function configuredDelaysMs({ UpdateConfig, RollbackConfig, TaskTemplate }: ServiceSpec): number {
  const rollouts = [UpdateConfig, RollbackConfig].map((config) => msOf(config?.Delay) + msOf(config?.Monitor));
  return Math.max(...rollouts) + msOf(TaskTemplate.ContainerSpec?.StopGracePeriod);
}

/** In the daemon, a duration of more than 104 days is really a bigint. */
function msOf(nanoseconds: number | bigint | null | undefined): number {
  return Number(nanoseconds ?? 0) / 1e6;
}

/** Numbers the slots. A slot keeps its number during an update, and a slot beyond the count gets a free one. */
function labelSlots(slots: readonly TaskFacts[], total: number, isJob: boolean): (readonly [string, TaskFacts])[] {
  const numberOf = ({ slot }: TaskFacts): number => Number(slot) + (isJob ? 1 : 0);
  const taken = new Set(slots.map(numberOf));
  const free = Array.from({ length: total }, (_, index) => index + 1).filter((number) => !taken.has(number));
  return slots
    .flatMap((task) => {
      if (typeof task.slot === "string") return [[task.node ?? task.slot, task] as const];
      const number = numberOf(task) > total ? free.shift() : numberOf(task);
      return number ? [[`${number}/${total}`, task] as const] : [];
    })
    .sort(([a], [b]) => a.localeCompare(b, "en", { numeric: true }));
}

function slotProgress(Label: string, task: TaskFacts, age: (atMs: number) => number): SlotProgress {
  const message = task.state === "running" || hasCompleted(task) ? undefined : task.error || task.waitMessage;
  return {
    Label,
    State: task.state,
    ...(task.node !== undefined && task.node !== Label && { Node: task.node }),
    ...(message && { Message: message }),
    ...(task.isRetry && { IsRetry: true }),
    ...(task.hasProcess && { HasProcess: true }),
    AgeMs: age(task.sinceMs),
  };
}
