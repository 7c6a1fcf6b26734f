// Decides the next step of one task from its desired state, its last status and its container. Pure. The caller carries
// out one step and asks again. The rules are numbered ST1 to ST6, and tests cite them.
//
// Engine events only prompt an inspection. An interrupted step is safe to repeat, because a container has its task's
// name. The engine checks bind mounts, because the daemon may see another file system.

import type { Container, ContainerState } from "../../engine/index.ts";
import { TaskState, type TaskStatus } from "../../gen/skep/v1/objects.ts";
import { interruptedError, oomCause, startingText, taskExitError, unhealthyError } from "../../model/index.ts";

/** What is known of a task's container. `unknown`: it was not checked yet, or the knowledge may be out of date. */
export type ObservedContainer = { readonly kind: "unknown" } | { readonly kind: "absent" } | Container;

export interface StepInput {
  readonly desired: TaskState;
  /** The last status this node gave the task. */
  readonly status: TaskStatus;
  readonly container: ObservedContainer;
  /** Whether a leader has assigned the task since this process started. Nothing new is started before that. */
  readonly isConfirmed: boolean;
  /** Whether the machine or its engine restarted while the container ran. Then the task is started again, once. */
  readonly isInterrupted: boolean;
  /** Whether the container has never run, and another one can take its place. A prune removes such containers. */
  readonly mayRecreate?: boolean;
  /** Whether the task is a job's only attempt. Its program never starts a second time. */
  readonly runsOnce?: boolean;
  /** Whether the running container must stop and start again, for a backup or for a new API socket. */
  readonly mustRestart: boolean;
  /** Whether the container was stopped because it was unhealthy. */
  readonly wasUnhealthy: boolean;
  /**
   * When the last OOM kill in the container happened. `earlier`: well before its exit. Absent: the daemon has seen none,
   * or may have missed the last.
   */
  readonly oomKill?: "at exit" | "earlier" | undefined;
  /** Whether someone stopped the container through the engine, so that exit code 0 does not mean it has finished. */
  readonly wasStopped?: boolean;
  /** Whether an unhealthy container keeps running. */
  readonly keepsUnhealthy?: boolean;
  /** Whether the assignment is gone. Then the container is removed, too. */
  readonly isRemoved: boolean;
  /** Whether the task has a mount through which it could keep data. */
  readonly writesData?: boolean;
}

/** A task's next state with its message. `err` explains a failure to users. */
export interface Report {
  readonly state: TaskState;
  readonly message: string;
  readonly err?: string;
}

export type Step =
  /** Nothing to do until something changes. */
  | { readonly kind: "wait" }
  /** Ask the engine about the container. */
  | { readonly kind: "look" }
  | { readonly kind: "report"; readonly report: Report }
  /** Get the image, create the container. */
  | { readonly kind: "prepare" }
  | { readonly kind: "start" }
  | { readonly kind: "stop"; readonly isUnhealthy: boolean }
  /** Stop the container, so that the next step starts it again. */
  | { readonly kind: "interrupt" }
  | { readonly kind: "remove" }
  /** Nothing of the task is left on this node. */
  | { readonly kind: "forget" };

const wait: Step = { kind: "wait" };
const inspect: Step = { kind: "look" };
const stop: Step = { kind: "stop", isUnhealthy: false };

const sigkillExitCode = 137;
/** The error of a container that was killed for no known cause. */
export const killedError = taskExitError(sigkillExitCode);

/** Docker's messages for the states that a node sets. */
export const messages = {
  [TaskState.ACCEPTED]: "accepted",
  [TaskState.PREPARING]: "preparing",
  [TaskState.READY]: "prepared",
  [TaskState.STARTING]: startingText(),
  [TaskState.RUNNING]: "started",
  [TaskState.COMPLETE]: "finished",
  [TaskState.SHUTDOWN]: "shutdown",
} as const;

export function nextStep(input: StepInput): Step {
  if (input.isRemoved) return removalStep(input.container);
  const { desired, status } = input;
  if (desired >= TaskState.SHUTDOWN) return shutdownStep(input);
  // A task that ended keeps its container for the logs, but a running one is stopped.
  if (status.state > TaskState.RUNNING) return isRunning(input.container) ? stop : wait;
  // A reboot or an engine restart has cut a job's only attempt short. It fails instead of starting again.
  if (input.runsOnce && input.isInterrupted && hasRunAndStopped(input))
    return { kind: "report", report: toFailure(status, interruptedError) };
  if (input.mustRestart && !input.runsOnce) return { kind: "interrupt" };
  switch (status.state) {
    case TaskState.PREPARING:
      return preparingStep(input);
    case TaskState.READY:
      return readyStep(input);
    case TaskState.STARTING:
      return startingStep(input);
    case TaskState.RUNNING:
      return runningStep(input);
    default:
      // The states before PREPARING need no work, so the task only reports the next one.
      return desired > status.state && input.isConfirmed ? report(nextState(status.state)) : wait;
  }
}

/**
 * The status of a task whose step failed for good: REJECTED below STARTING, FAILED from there on. The message stays
 * that of the last state, and `err` has the reason.
 */
export function toFailure(status: TaskStatus, err: string): Report {
  const state = status.state < TaskState.STARTING ? TaskState.REJECTED : TaskState.FAILED;
  return { state, message: status.message, err };
}

export function isRunning(container: ObservedContainer): boolean {
  const kind = containerState(container)?.kind;
  return kind === "running" || kind === "paused" || kind === "restarting";
}

export function hasEnded(container: ObservedContainer): boolean {
  const kind = containerState(container)?.kind;
  return kind === "exited" || kind === "dead";
}

/**
 * Whether a task that the leader may count as running cannot take connections. Undefined: the container's state is not
 * known.
 */
export function isIdle(status: TaskStatus, container: ObservedContainer, isInterrupted: boolean): boolean | undefined {
  if (isInterrupted || status.state > TaskState.RUNNING) return true;
  if (status.state < TaskState.RUNNING) return false;
  if (status.container?.health === "unhealthy") return true;
  if (isUnknown(container)) return undefined;
  const state = containerState(container);
  if (state?.kind !== "running" && state?.kind !== "paused") return true;
  return state.health === "starting" || state.health === "unhealthy";
}

/** Whether the container runs, or might run without this node's knowledge. */
export function mayRun(status: TaskStatus, container: ObservedContainer, isWanted: boolean): boolean {
  if (isRunning(container)) return true;
  if (status.state < TaskState.STARTING || status.state > TaskState.RUNNING) return false;
  return isUnknown(container) || (!isWanted && containerState(container)?.kind === "created");
}

/** After a power cut, an engine may have forgotten that it started the container. */
function hasRunAndStopped({ status, container }: StepInput): boolean {
  return hasEnded(container) || (status.state === TaskState.RUNNING && containerState(container)?.kind === "created");
}

/** ST6: stops the container of a removed task, then removes it. */
function removalStep(container: ObservedContainer): Step {
  if (isUnknown(container)) return inspect;
  if (isAbsent(container)) return { kind: "forget" };
  return isRunning(container) ? stop : { kind: "remove" };
}

/** ST1: stops the running container, then reports it. */
function shutdownStep({ desired, status, container, writesData }: StepInput): Step {
  if (isRunning(container)) return stop;
  if (status.state >= TaskState.COMPLETE) return leftoverStep(desired, container);
  // Below PREPARING no container was ever created.
  if (isUnknown(container) && status.state >= TaskState.PREPARING) return inspect;
  // The engine may still carry out a start that was given up. That would be a second writer beside the next task.
  if (writesData && status.state === TaskState.STARTING && containerState(container)?.kind === "created")
    return { kind: "remove" };
  return report(TaskState.SHUTDOWN);
}

/** Removes a container if due. ST1: a stopped container stays for its logs, unless its task is to be deleted. */
function leftoverStep(desired: TaskState, container: ObservedContainer): Step {
  return desired === TaskState.REMOVE && containerState(container) ? { kind: "remove" } : wait;
}

/**
 * ST3: PREPARING → READY once the container exists. A second create finds the first container, so no check is needed
 * before.
 */
function preparingStep({ container, isConfirmed }: StepInput): Step {
  if (containerState(container)) return report(TaskState.READY);
  return isConfirmed ? { kind: "prepare" } : wait;
}

/** READY → STARTING when the leader says so. A lost container is replaced before that, while the old task still serves. */
function readyStep({ desired, container, isConfirmed, mayRecreate }: StepInput): Step {
  if (!isConfirmed) return wait;
  if (mayRecreate && isAbsent(container)) return { kind: "prepare" };
  if (desired > TaskState.READY) return report(TaskState.STARTING);
  return mayRecreate && isUnknown(container) ? inspect : wait;
}

/** ST3, ST5: STARTING → RUNNING once the container runs. With a healthcheck it must be healthy, too. */
function startingStep(input: StepInput): Step {
  const { container, status } = input;
  if (isUnknown(container)) return inspect;
  if (isAbsent(container) && !input.mayRecreate) return destroyedStep(status);
  if (isAbsent(container)) return input.isConfirmed ? { kind: "prepare" } : wait;
  const { state } = container;
  switch (state.kind) {
    case "created":
      return input.isConfirmed || input.isInterrupted ? { kind: "start" } : wait;
    case "running":
    case "paused":
      if (state.health === "unhealthy") return unhealthyStep(input);
      return state.health === "starting" || state.health === "unchecked" ? wait : report(TaskState.RUNNING);
    case "restarting":
    case "removing":
      return wait;
    case "exited":
    case "dead":
      if (input.isInterrupted) return { kind: "start" };
      // The container did start: the next step reports its end.
      return hasFailed(input, state) ? failedStep(input, state) : report(TaskState.RUNNING);
    default:
      return state satisfies never;
  }
}

/** ST3, ST4: RUNNING → COMPLETE or FAILED when the container ends. */
function runningStep(input: StepInput): Step {
  const { container, status } = input;
  if (isUnknown(container)) return inspect;
  if (isAbsent(container)) return destroyedStep(status);
  const { state } = container;
  switch (state.kind) {
    case "running":
    case "paused":
      return state.health === "unhealthy" ? unhealthyStep(input) : wait;
    case "restarting":
    case "removing":
      return wait;
    case "created":
      if (input.isInterrupted) return { kind: "start" };
      return { kind: "report", report: toFailure(status, "task: the container was not started") };
    case "exited":
    case "dead":
      if (input.isInterrupted) return { kind: "start" };
      return hasFailed(input, state) ? failedStep(input, state) : report(TaskState.COMPLETE);
    default:
      return state satisfies never;
  }
}

function unhealthyStep({ keepsUnhealthy }: StepInput): Step {
  return keepsUnhealthy ? wait : { kind: "stop", isUnhealthy: true };
}

type ExitedState = Extract<ContainerState, { kind: "exited" | "dead" }>;

function hasFailed(input: StepInput, state: ExitedState): boolean {
  return state.exitCode !== 0 || input.wasUnhealthy || input.wasStopped === true;
}

function failedStep(input: StepInput, state: ExitedState): Step {
  return { kind: "report", report: toFailure(input.status, exitText(state, input)) };
}

/** The engine sets `oomKilled` for any process of the container, and keeps it until the next start. */
function exitText(state: ExitedState, { wasUnhealthy, oomKill }: StepInput): string {
  const isOomKilled = oomKill ? oomKill === "at exit" : state.oomKilled && state.exitCode === sigkillExitCode;
  const cause = wasUnhealthy ? unhealthyError : state.error || (isOomKilled ? oomCause : "");
  if (state.exitCode === 0) return cause || "task: the container was stopped";
  return taskExitError(state.exitCode, cause);
}

/** Fails the task. Somebody else removed the container. */
function destroyedStep(status: TaskStatus): Step {
  return { kind: "report", report: toFailure(status, "dockerexec: container destroyed") };
}

function report(state: keyof typeof messages): Step {
  return { kind: "report", report: { state, message: messages[state] } };
}

/** The state that follows. ST4: states that need no work, so the task only reports them. */
function nextState(state: TaskState): TaskState & keyof typeof messages {
  if (state <= TaskState.ASSIGNED) return TaskState.ACCEPTED;
  return state === TaskState.ACCEPTED ? TaskState.PREPARING : TaskState.STARTING;
}

function isUnknown(container: ObservedContainer): container is { readonly kind: "unknown" } {
  return "kind" in container && container.kind === "unknown";
}

export function isAbsent(container: ObservedContainer): container is { readonly kind: "absent" } {
  return "kind" in container && container.kind === "absent";
}

function containerState(container: ObservedContainer): ContainerState | undefined {
  return "kind" in container ? undefined : container.state;
}
