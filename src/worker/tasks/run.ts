// Runs one task on this node: gets the next decision from step.ts, has actions.ts carry it out, and repeats.
// Features take part through the list in task-steps/, whose hooks can change the container, or delay its start or stop.
//
// For example, for a new task:
//
// 1. `#decide` returns `prepare`, and the actions pull the image and create the container.
// 2. Later turns start the container and report RUNNING. The decision is then `wait`, and the loop sleeps.
// 3. The container exits. `onContainerEvent` discards what is known of it and wakes the loop, which inspects it and
//    reports the task's end.
// 4. The manager removes the task. Once nothing of it is left, the decision is `forget`, and `run` resolves.

import { backoffMs, messageOf, onAbort, SwarmError } from "../../base/index.ts";
import type { ContainerSummary } from "../../engine/index.ts";
import { TaskState } from "../../gen/skep/v1/objects.ts";
import { RestartCondition } from "../../gen/skep/v1/specs.ts";
import { isTerminal, taskStartError, withoutPayloads } from "../../model/index.ts";
import { slotName } from "../container/names.ts";
import type { PayloadsById } from "../payloads/files.ts";
import { taskSteps } from "../task-steps/list.ts";
import { type StepModules, type TaskStep } from "../task-steps/task-step.ts";
import type { RunningTask } from "../usage/sampler.ts";
import { writesData } from "../volumes/write-conflicts.ts";
import { TaskActions } from "./actions.ts";
import type { ContainerIdentity } from "./container.ts";
import { LocalTask, type LocalTaskOptions } from "./local-task.ts";
import type { TaskModules } from "./modules.ts";
import { isRunning, nextStep, type Step, toFailure } from "./step.ts";
import type { DesiredTask } from "./summary.ts";

/** Time between two tries of a step that must succeed in the end: a refused stop, or any with a silent engine. */
const backoff = { firstMs: 200, maxMs: 5_000 };

export class TaskRun {
  readonly task: LocalTask;
  readonly #modules: TaskModules;
  readonly #steps: readonly TaskStep[];
  readonly #actions: TaskActions;

  constructor(options: LocalTaskOptions, modules: StepModules) {
    this.task = new LocalTask(options, modules);
    this.#modules = modules;
    this.#steps = taskSteps.flatMap((make) => make(this.task, modules) ?? []);
    this.#actions = new TaskActions(this.task, this.#steps, modules);
  }

  get asRunningTask(): RunningTask | undefined {
    const { assignment, status } = this.task;
    const containerId = status.container?.containerId;
    return status.state === TaskState.RUNNING && containerId ? { assignment, containerId } : undefined;
  }

  /** The task as `system status` names it. Undefined: its container should not run. */
  get asDesiredTask(): DesiredTask | undefined {
    const { id, assignment, status, isWanted } = this.task;
    const isDone = assignment.desiredState === TaskState.COMPLETE && status.state === TaskState.COMPLETE;
    if (!isWanted || isDone) return undefined;
    const name = `${assignment.serviceName}.${slotName(assignment, this.#modules.nodeId)}`;
    return { id, name, reason: this.#whyNotRunning };
  }

  get #whyNotRunning(): string {
    if (isTerminal(this.task.status.state)) return "has ended";
    const [reason] = this.#steps.flatMap((step) => step.whyNotRunning?.() ?? []);
    return reason ?? (this.task.isInterrupted ? "restarting soon" : "waiting for a manager");
  }

  /** The version that a new session reports. */
  get knownVersion(): number {
    const { payloads, status, assignment } = this.task;
    return payloads?.areMissing(status.state) ? withoutPayloads : assignment.version;
  }

  /** Offers the secrets and configs that came with the assignment. */
  offerPayloads(delivered: PayloadsById): void {
    const { payloads, status } = this.task;
    if (payloads?.areMissing(status.state)) payloads.take(delivered);
  }

  /** Has the container inspected after an event. A stopping task ignores it, because an inspect follows its stop. */
  onContainerEvent(): void {
    if (this.task.isWanted) this.#invalidate();
  }

  /**
   * Handles a start of the container, by this daemon or by somebody else. If the task has ended, its container must be
   * stopped again.
   */
  started(identity: ContainerIdentity): void {
    const { status, container, wake, isConfirmed } = this.task;
    if (status.state > TaskState.RUNNING) {
      container.markRunning(identity);
      wake.notify();
    } else if (status.state < TaskState.STARTING || !isConfirmed) {
      // An inspect follows each start by this process. This start may be a user's, or the last call of a killed daemon.
      this.#invalidate();
    }
  }

  /** The engine's stream of events broke. */
  onEngineDisconnect(): void {
    this.#actions.onEngineDisconnect();
  }

  /** Tries the waiting steps again, because the engine is back. */
  retryNow(): void {
    this.task.wake.notify();
  }

  /** A list had the container in this state, or (undefined) did not have it. */
  listed(summary: ContainerSummary | undefined): void {
    const { status, container, isIdle } = this.task;
    if (status.state > TaskState.RUNNING) {
      if (summary?.state === "running") this.started(summary);
      return;
    }
    // Lists do not contain the health, and an event about it may have been lost.
    const runsWhileIdle = isIdle && summary?.state === "running";
    const mayHaveNewHealth = status.state === TaskState.STARTING || runsWhileIdle;
    if (container.isContradictedBy(summary) || mayHaveNewHealth) this.#invalidate();
  }

  /** Drives the task. Resolves when it was removed and nothing of it is left; rejects with the signal's reason. */
  async run(signal: AbortSignal): Promise<void> {
    const unlisten = onAbort(signal, (reason) => this.task.abort(reason));
    try {
      await this.#reconcileLoop(signal);
      for (const step of this.#steps) if (step.release) await step.release();
    } finally {
      unlisten();
      this.task.close();
    }
  }

  async #reconcileLoop(signal: AbortSignal): Promise<void> {
    const { clock, random } = this.#modules;
    for (let failures = 0; ;) {
      for (const step of this.#steps) {
        const following = step.follow?.(signal);
        if (following) await following;
      }
      this.task.updateIdle();
      const next = this.#decide();
      if (next.kind === "forget") return;
      const isHeld = next.kind === "report" && this.#steps.some((step) => step.holdsReport?.(next.report.state));
      if (next.kind === "wait" || isHeld) {
        await this.task.wake.wait(signal);
        continue;
      }
      try {
        await this.#actions.carryOut(next, signal);
        failures = 0;
      } catch (error) {
        signal.throwIfAborted();
        if (this.#handleError(next, error)) continue;
        failures += 1;
        await this.task.wake.waitAtMost(clock, backoffMs(backoff, failures, random), signal);
      }
    }
  }

  #decide(): Step {
    const { assignment, status, container, isConfirmed, isInterrupted, wasUnhealthy, isRemoved } = this.task;
    const isJob = assignment.desiredState === TaskState.COMPLETE;
    return nextStep({
      desired: assignment.desiredState,
      status,
      container: container.observed,
      isConfirmed,
      isInterrupted,
      mayRecreate: this.#actions.mayRecreate,
      runsOnce: isJob && assignment.spec?.restart?.condition === RestartCondition.NONE,
      mustRestart: this.#needsRestart || this.#mustStop,
      wasUnhealthy,
      wasStopped: this.task.wasStopped,
      oomKill: this.task.oomKill,
      keepsUnhealthy: this.task.keepsUnhealthy,
      isRemoved,
      writesData: !this.task.isWanted && writesData(assignment),
    });
  }

  /** Whether a step wants the running container stopped, as for a sidecar whose owner has restarted. */
  get #mustStop(): boolean {
    return isRunning(this.task.container.observed) && this.#steps.some((step) => step.mustStop?.());
  }

  /**
   * Whether a step wants a restart. A container that this process started never counts, or a jump of the clock could
   * restart it again and again.
   */
  get #needsRestart(): boolean {
    const { observed } = this.task.container;
    if (Number.isFinite(this.task.sinceStartMs) || "kind" in observed) return false;
    return this.#steps.some((step) => step.needsRestart?.(observed));
  }

  /** Handles a failed step. True when nothing is left to try: the task got a status, or it must stop anyway. */
  #handleError({ kind }: Step, error: unknown): boolean {
    const { task } = this;
    // The step was cancelled on purpose: `waits` and `calls` are the task's own abort signals.
    if (error === task.waits.reason || error === task.calls.reason) {
      task.container.invalidate();
      return true;
    }
    const isUnresponsive = error instanceof SwarmError && error.kind === "Unavailable";
    if (!isUnresponsive && (kind === "prepare" || kind === "start")) {
      const text = messageOf(error);
      task.report(toFailure(task.status, kind === "start" ? taskStartError(text) : text));
      return true;
    }
    if (isUnresponsive) this.#modules.onEngineUnresponsive();
    // @log Skep retries. If this recurs, fix the cause that the line gives.
    else this.#modules.log.warn("engine request failed", { task: task.name, step: kind, error: messageOf(error) });
    task.container.invalidate();
    return false;
  }

  #invalidate(): void {
    this.task.container.invalidate();
    this.task.wake.notify();
  }
}
