// Runs one task on this node: gets the next step from step.ts, carries it out on the engine, and repeats.

import { backoffMs, isKind, messageOf, onAbort, SwarmError, type Timer, Wake } from "../base/index.js";
import type { ContainerSummary, PullProgress } from "../engine/index.js";
import type { TaskAssignment } from "../gen/skep/v1/dispatcher.js";
import { TaskState, type TaskStatus } from "../gen/skep/v1/objects.js";
import { deepEqual, engineCrashedTwiceError, isTerminal, stateText, withoutPayloads } from "../model/index.js";
import { hasStaleSocket, withApiSocket } from "./container/api-socket.js";
import { containerConfig, stopGraceSeconds } from "./container/config.js";
import { slotName, taskName } from "./container/names.js";
import { hasOverlayHostPorts } from "./container/ports.js";
import { RoleSocket } from "./container/role-socket.js";
import { drain } from "./drain/drain.js";
import { awaitOrderToStop } from "./drain/unhealthy-canary.js";
import { localRestartOf } from "./local-restart.js";
import type { PayloadsById } from "./payloads/files.js";
import type { TaskPayloads } from "./payloads/task-payloads.js";
import { requireData } from "./required-data.js";
import { hasEnded, isIdle, isRunning, mayRun, messages, nextStep, type Report, type Step, toFailure } from "./step.js";
import { type ContainerIdentity, TaskContainer } from "./task-container.js";
import type { TaskModules } from "./task-modules.js";
import { TaskOutages } from "./task-outages.js";
import { buildTaskStatus, PullProgressThrottle } from "./task-status.js";
import type { DesiredTask } from "./task-summary.js";
import { type WriterState, writesData } from "./write-conflicts.js";
import type { StartBlocker } from "./write-gate.js";

/** Time between two tries of a step that must succeed in the end: a refused stop, or any with a silent engine. */
const backoff = { firstMs: 200, maxMs: 5_000 };
/** When the task is told to stop, a create or start under way may still take this long. */
const abortGraceMs = 2_000;
/** Time between two checks whether another container still writes the task's data. */
const conflictPollMs = 200;

export interface TaskRunOptions {
  readonly assignment: TaskAssignment;
  readonly status: TaskStatus;
  /** The task's age among the tasks of this node: the oldest goes first. */
  readonly order: number;
  readonly isConfirmed: boolean;
  /** Whether a reboot or an earlier daemon left the container to be started again. */
  readonly isInterrupted: boolean;
  /** Undefined: the task has no secret and no config. */
  readonly payloads: TaskPayloads | undefined;
}

export class TaskRun {
  readonly id: string;
  readonly #modules: TaskModules;
  readonly #order: number;
  readonly #container: TaskContainer;
  readonly #payloads: TaskPayloads | undefined;
  readonly #socket: RoleSocket | undefined;
  readonly #outages: TaskOutages;
  readonly #wake = new Wake();
  readonly #pullReports = new PullProgressThrottle();
  /** Aborted when the task is told to stop: ends its waits for an image or a place. */
  readonly #waitAbort = new AbortController();
  /** Aborted a little later: ends creates and starts that hang. */
  readonly #callAbort = new AbortController();
  #abortTimer: Timer | undefined;
  #assignment: TaskAssignment;
  #status: TaskStatus;
  #isConfirmed: boolean;
  /** Whether the machine or the engine restarted while the container ran. Then it is started again. */
  #isInterrupted = false;
  #startedMs: number | undefined;
  #isRemoved = false;
  #wasUnhealthy = false;
  #isDrained = false;
  #isIdle = false;
  #isStarting = false;
  /** The reason why the task may not start beside another container, as it was last reported. */
  #blocker: StartBlocker | undefined;
  /** Whether the container has ended, and the node will start it again unless a leader answers first. */
  #isRestartDue = false;

  constructor(options: TaskRunOptions, modules: TaskModules) {
    const { assignment, status, order } = options;
    this.id = assignment.id;
    this.#assignment = assignment;
    this.#status = status;
    this.#order = order;
    this.#payloads = options.payloads;
    this.#isConfirmed = options.isConfirmed;
    // Nobody watched the engine before this process began.
    this.#outages = new TaskOutages(status.state >= TaskState.STARTING);
    this.#modules = modules;
    const name = taskName(assignment, modules.nodeId);
    const { socket, container } = assignment.spec ?? {};
    this.#socket = socket && container && new RoleSocket({ id: this.id, name }, container, modules);
    const id = status.container?.containerId || undefined;
    this.#container = new TaskContainer({ taskId: assignment.id, name, id, order }, modules);
    this.#setInterrupted(options.isInterrupted);
    this.#updateIdle();
  }

  get assignment(): TaskAssignment {
    return this.#assignment;
  }

  /** The id of the task's container, while the task runs. */
  get runningContainerId(): string | undefined {
    return this.#status.state === TaskState.RUNNING ? this.#status.container?.containerId : undefined;
  }

  /** The time since this process started the container; infinite if it did not. */
  get sinceStartMs(): number {
    return this.#modules.clock.monotonic() - (this.#startedMs ?? Number.NEGATIVE_INFINITY);
  }

  get isRemoved(): boolean {
    return this.#isRemoved;
  }

  /** The task as `system status` names it. Undefined: its container should not run. */
  get asDesiredTask(): DesiredTask | undefined {
    const { state } = this.#status;
    const task = this.#assignment;
    if (!this.#isWanted || (task.desiredState === TaskState.COMPLETE && state === TaskState.COMPLETE)) return undefined;
    const name = `${task.serviceName}.${slotName(task, this.#modules.nodeId)}`;
    return { id: this.id, name, reason: this.#whyNotRunning };
  }

  get writerState(): WriterState | undefined {
    if (!this.#isStarting && !mayRun(this.#status, this.#container.observed, this.#isWanted)) return undefined;
    if (this.#isRemoved || this.#assignment.desiredState === TaskState.REMOVE) return "removed";
    return this.#isWanted ? "wanted" : "stopping";
  }

  get #whyNotRunning(): string {
    const { state } = this.#status;
    if (isTerminal(state)) return "has ended";
    if (this.#blocker) return `is ${this.#blocker.message}`;
    if (this.#payloads?.areMissing(state)) return "waits for a manager to send its secrets and configs";
    return this.#isInterrupted || this.#isRestartDue ? "starts again soon" : "waits for a manager";
  }

  /** The version that a new session reports. */
  get heldVersion(): number {
    return this.#payloads?.areMissing(this.#status.state) ? withoutPayloads : this.#assignment.version;
  }

  /** Offers the secrets and configs that came with the assignment. */
  offerPayloads(delivered: PayloadsById): void {
    if (this.#payloads?.areMissing(this.#status.state)) this.#payloads.take(delivered);
  }

  /** Takes a newer version of the assignment. Only the desired state can differ, and only forward. */
  update(assignment: TaskAssignment): void {
    if (assignment.desiredState <= this.#assignment.desiredState) return;
    this.#assignment = assignment;
    if (assignment.desiredState >= TaskState.SHUTDOWN) this.#abortWaits();
    this.#wake.notify();
  }

  /** A leader has assigned the task since this process started. */
  confirm(): void {
    this.#isConfirmed = true;
    this.#wake.notify();
  }

  /** The assignment is gone: `run` ends when nothing of the task is left. */
  remove(): void {
    this.#isRemoved = true;
    this.#abortWaits();
    this.#wake.notify();
  }

  /** Something happened to the container. A stopping task ignores this, because an inspect follows its stop. */
  onContainerEvent(): void {
    if (this.#isWanted) this.#invalidate();
  }

  #invalidate(): void {
    this.#container.invalidate();
    this.#wake.notify();
  }

  /**
   * The container was started, by this daemon or by somebody else. A task that ended is no longer driven, but its
   * container must not run.
   */
  started(container: ContainerIdentity): void {
    const { state } = this.#status;
    if (state > TaskState.RUNNING) {
      this.#container.markRunning(container);
      this.#wake.notify();
    } else if (state < TaskState.STARTING || !this.#isConfirmed) {
      // An inspect follows each start by this process. This start may be a user's, or the last call of a killed daemon.
      this.#invalidate();
    }
  }

  /** The engine's stream of events broke. */
  onEngineDisconnect(): void {
    this.#outages.onEngineDisconnect();
  }

  /** The engine is back: waiting steps are tried again. */
  retryNow(): void {
    this.#wake.notify();
  }

  /** A list had the container in this state, or (undefined) did not have it. */
  listed(summary: ContainerSummary | undefined): void {
    if (this.#status.state > TaskState.RUNNING) {
      if (summary?.state === "running") this.started(summary);
      return;
    }
    // Lists do not contain the health, and an event about it may have been lost.
    const isStarting = this.#status.state === TaskState.STARTING || (this.#isIdle && summary?.state === "running");
    if (this.#container.isContradictedBy(summary) || isStarting) this.#invalidate();
  }

  /** Drives the task. Resolves when it was removed and nothing of it is left; rejects with the signal's reason. */
  async run(signal: AbortSignal): Promise<void> {
    const unlisten = onAbort(signal, (reason) => {
      this.#waitAbort.abort(reason);
      this.#callAbort.abort(reason);
    });
    try {
      await this.#reconcileLoop(signal);
      if (this.#socket) await this.#socket.remove();
    } finally {
      unlisten();
      this.#abortTimer?.cancel();
    }
  }

  async #reconcileLoop(signal: AbortSignal): Promise<void> {
    for (let failures = 0; ; ) {
      if (this.#payloads && isTerminal(this.#status.state)) await this.#payloads.release();
      if (this.#socket) await this.#socket.follow(this.#status.state);
      this.#updateIdle();
      const step = this.#nextStep();
      if (step.kind === "forget") return this.#payloads?.release();
      if (step.kind === "wait") {
        await this.#wake.wait(signal);
        continue;
      }
      try {
        await this.#runStep(step, signal);
        failures = 0;
      } catch (error) {
        signal.throwIfAborted();
        if (this.#handleStepError(step, error)) continue;
        failures += 1;
        await this.#wake.waitAtMost(this.#modules.clock, backoffMs(backoff, failures, this.#modules.random), signal);
      }
    }
  }

  #updateIdle(): void {
    const idle = isIdle(this.#status, this.#container.observed, this.#isInterrupted) ?? this.#isIdle;
    if (idle === this.#isIdle) return;
    this.#isIdle = idle;
    this.#modules.setIdle(this.#assignment, idle);
  }

  #nextStep(): Step {
    return nextStep({
      desired: this.#assignment.desiredState,
      status: this.#status,
      container: this.#container.observed,
      isConfirmed: this.#isConfirmed,
      isInterrupted: this.#isInterrupted,
      hasStaleSocket: this.#hasStaleSocket,
      wasUnhealthy: this.#wasUnhealthy,
      isRemoved: this.#isRemoved,
      writesData: !this.#isWanted && writesData(this.#assignment),
    });
  }

  /** A container that this process started never counts, so a wall clock that jumps causes no loop. */
  get #hasStaleSocket(): boolean {
    const { observed } = this.#container;
    if (this.#startedMs !== undefined || "kind" in observed) return false;
    return this.#socket?.isStaleIn(observed) ?? hasStaleSocket(observed, this.#modules.apiSocket);
  }

  #runStep(step: Exclude<Step, { readonly kind: "wait" | "forget" }>, signal: AbortSignal): Promise<void> | void {
    switch (step.kind) {
      case "look":
        return this.#inspect(signal);
      case "report":
        return this.#isContainerExit(step.report) ? this.#handleExit(step.report) : this.#report(step.report);
      case "prepare":
        return this.#prepare();
      case "start":
        return this.#startUnlessBlocked(signal);
      case "stop":
        return this.#stop(step.isUnhealthy, signal);
      case "interrupt":
        return this.#interrupt(signal);
      case "remove":
        return this.#container.remove(signal);
      default:
        return step satisfies never;
    }
  }

  /** Checks the container. If it ended because its engine did, it did not end by itself. */
  async #inspect(signal: AbortSignal): Promise<void> {
    await this.#container.inspect(signal);
    const { observed } = this.#container;
    if (isRunning(observed)) this.#setInterrupted(false);
    if (!this.#outages.isPossible || "kind" in observed) return;
    if (hasEnded(observed) && this.#shouldBeRunning) {
      const cause = await this.#outages.causeOf(observed.id, this.sinceStartMs, this.#modules.engine, signal);
      this.#setInterrupted(cause !== "itself");
      if (cause === "killedEngine") return this.#report(toFailure(this.#status, engineCrashedTwiceError));
      if (cause === "engine") this.#modules.log.info("task ended because the engine stopped", { task: this.#name });
    }
    this.#outages.settle();
  }

  #setInterrupted(isInterrupted: boolean): void {
    if (isInterrupted === this.#isInterrupted) return;
    this.#isInterrupted = isInterrupted;
    if (!this.#isRemoved) this.#modules.remember(this.id, isInterrupted ? "interrupted" : "resumed");
  }

  get #isWanted(): boolean {
    return !this.#isRemoved && this.#assignment.desiredState < TaskState.SHUTDOWN;
  }

  /** Whether the task was started and should run, and is not about to be restarted anyway. */
  get #shouldBeRunning(): boolean {
    const { state } = this.#status;
    return (
      this.#isWanted &&
      !this.#isInterrupted &&
      !this.#wasUnhealthy &&
      state >= TaskState.STARTING &&
      state <= TaskState.RUNNING
    );
  }

  #isContainerExit({ state }: Report): boolean {
    return this.#isWanted && isTerminal(state) && hasEnded(this.#container.observed);
  }

  /**
   * Reports the container's end once a leader answers. Without a leader, the container starts again and the end is never
   * reported. A reported end would free the task's slot and addresses, so no restart may follow it.
   */
  async #handleExit(report: Report): Promise<void> {
    const { contact, log } = this.#modules;
    const status = this.#buildStatus(report);
    const restart = localRestartOf(this.#assignment, status, this.sinceStartMs);
    if (!contact || !restart) return this.#report(report, status);
    this.#isRestartDue = true;
    try {
      if (await contact.isReachable(restart.delayMs, this.#waitAbort.signal)) return this.#report(report, status);
    } finally {
      this.#isRestartDue = false;
    }
    // @log A container ended, and this node restarts it, because it reaches no leader. `end` has the exit code.
    log.warn("restarting task without a manager", { task: this.#name, end: report.err ?? report.message });
    this.#assignment = { ...this.#assignment, restart: restart.record };
    this.#modules.restarted(this.#assignment);
    this.#wasUnhealthy = false;
    this.#setInterrupted(true);
  }

  #buildStatus(report: Report): TaskStatus {
    return buildTaskStatus(report, this.#status, this.#container.observed, this.#modules.clock.now());
  }

  #report(report: Report, status = this.#buildStatus(report)): void {
    this.#status = status;
    const fields = { task: this.#name, state: stateText(report.state) };
    if (report.err === undefined) this.#modules.log.debug("task state changed", fields);
    // @log A container ended or could not start. Skep replaces the task. Look at `error` if the line repeats.
    else this.#modules.log.warn("task failed", { ...fields, error: report.err });
    if (!this.#isRemoved) this.#modules.report(this.id, this.#status);
  }

  /** The name of the task's container. */
  get #name(): string {
    return taskName(this.#assignment, this.#modules.nodeId);
  }

  async #prepare(): Promise<void> {
    const waits = this.#waitAbort.signal;
    const joining = await this.#modules.joining(this.#assignment, waits);
    const config = containerConfig(this.#assignment, this.#modules.node(), joining);
    const onProgress = (progress: PullProgress): void => {
      const status = this.#pullReports.next(this.#status, config.Image, progress, this.#modules.clock.monotonic());
      if (status) this.#modules.report(this.id, status);
    };
    await this.#modules.images.use(
      { task: this.#assignment, order: this.#order, onProgress, signal: waits },
      async () => {
        const fullConfig = this.#payloads ? await this.#payloads.mountedIn(config, waits) : config;
        const { apiSocket } = this.#modules;
        const withSocket = this.#socket
          ? await this.#socket.mountedIn(fullConfig)
          : withApiSocket(fullConfig, apiSocket);
        if (this.#assignment.data) await requireData(this.#assignment, this.#modules, waits);
        await this.#container.create(withSocket, waits, this.#callAbort.signal);
      },
    );
  }

  async #startUnlessBlocked(signal: AbortSignal): Promise<void> {
    const { gate, clock, log } = this.#modules;
    await gate.listFor(this, this.#waitAbort.signal);
    const blocker = gate.blockerFor(this);
    if (!deepEqual(blocker, this.#blocker)) {
      const fields = { task: this.#name, reason: blocker?.err || blocker?.message };
      if (blocker) log.info("task is waiting for another writer of its volume to stop", fields);
      if (!this.#isRemoved) this.#modules.report(this.id, { ...this.#status, ...blocker });
    }
    this.#blocker = blocker;
    if (blocker) return this.#wake.waitAtMost(clock, conflictPollMs, signal);
    this.#isStarting = true;
    await this.#start(signal).finally(() => {
      this.#isStarting = false;
    });
  }

  async #start(signal: AbortSignal): Promise<void> {
    const mayRecreate = this.#container.isFresh && this.#payloads?.canMount !== false;
    await this.#startContainer().catch(async (error: unknown) => {
      // A prune on the engine's socket may have deleted the container, or the bridge that it names.
      if (!mayRecreate || !isKind(error, "NotFound") || this.#assignment.addresses.length === 0) throw error;
      await this.#container.remove(signal);
      await this.#prepare();
      await this.#startContainer();
    });
    this.#payloads?.afterStart();
    this.#setInterrupted(false);
    this.#startedMs = this.#modules.clock.monotonic();
    await this.#publishPorts(signal);
    await this.#inspect(signal);
    this.#container.checkMacAddresses();
    if (this.#status.state !== TaskState.RUNNING) return;
    // For users the task was RUNNING all the time, although its process is new.
    this.#report({ state: TaskState.RUNNING, message: messages[TaskState.RUNNING] });
  }

  async #startContainer(): Promise<void> {
    // After a reboot the kernel has none of the networks' entries yet.
    await this.#modules.joining(this.#assignment, this.#waitAbort.signal);
    if (this.#payloads) await this.#payloads.beforeStart(this.#waitAbort.signal);
    if (this.#socket) await this.#socket.beforeStart(this.#name, this.#callAbort.signal);
    await this.#publishPorts(this.#waitAbort.signal);
    if (this.#assignment.data) await requireData(this.#assignment, this.#modules, this.#waitAbort.signal);
    await this.#container.start(this.#waitAbort.signal, this.#callAbort.signal);
  }

  async #publishPorts(signal: AbortSignal): Promise<void> {
    if (hasOverlayHostPorts(this.#assignment)) await this.#modules.publishPorts?.(this.#name, signal);
  }

  async #stop(isUnhealthy: boolean, signal: AbortSignal): Promise<void> {
    if (isUnhealthy) await awaitOrderToStop(this.#assignment, this.#status, this.#modules, this.#waitAbort.signal);
    this.#wasUnhealthy ||= isUnhealthy;
    if (this.#mayHaveClients) await this.#drain(signal);
    await this.#container.stop(stopGraceSeconds(this.#assignment), signal);
    await this.#container.inspect(signal);
  }

  async #interrupt(signal: AbortSignal): Promise<void> {
    this.#modules.log.info("restarting task with the new API socket", { task: this.#name });
    this.#setInterrupted(true);
    await this.#container.stop(stopGraceSeconds(this.#assignment), signal);
    await this.#container.inspect(signal);
  }

  /** Whether the task served in an overlay network until it was told to stop. */
  get #mayHaveClients(): boolean {
    if (this.#isDrained || this.#isRemoved || this.#wasUnhealthy) return false;
    return this.#assignment.addresses.length > 0 && this.#status.state === TaskState.RUNNING;
  }

  async #drain(signal: AbortSignal): Promise<void> {
    const { connections, clock, log } = this.#modules;
    const { observed } = this.#container;
    this.#isDrained = true;
    if (connections === undefined || "kind" in observed || observed.state.kind !== "running") return;
    const { pid } = observed.state;
    const report = (message: string): void => {
      if (!this.#isRemoved) this.#modules.report(this.id, { ...this.#status, message });
    };
    const open = await drain(this.#assignment, { clock, count: () => connections(pid), report }, signal);
    if (open > 0) log.info("stopping task with open connections", { task: this.#name, connections: open });
  }

  /** Handles a failed step. True when nothing is left to try: the task got a status, or it must stop anyway. */
  #handleStepError(step: Step, error: unknown): boolean {
    if (error === this.#waitAbort.signal.reason || error === this.#callAbort.signal.reason) {
      this.#container.invalidate();
      return true;
    }
    const isUnresponsive = error instanceof SwarmError && error.kind === "Unavailable";
    if (!isUnresponsive && (step.kind === "prepare" || step.kind === "start")) {
      const text = messageOf(error);
      this.#report(toFailure(this.#status, step.kind === "start" ? `starting container failed: ${text}` : text));
      return true;
    }
    if (isUnresponsive) this.#modules.onEngineUnresponsive();
    // @log The engine answered with a temporary error. Skep retries.
    else
      this.#modules.log.warn("engine request failed", { task: this.#name, step: step.kind, error: messageOf(error) });
    this.#container.invalidate();
    return false;
  }

  #abortWaits(): void {
    const reason = new SwarmError("Aborted", "the task is being stopped");
    this.#waitAbort.abort(reason);
    this.#abortTimer ??= this.#modules.clock.after(abortGraceMs, () => this.#callAbort.abort(reason));
  }
}
