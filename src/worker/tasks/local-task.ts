// The state of one task on this node. The task's run and its steps read it, and change it through named transitions.

import { SwarmError, type Timer, Wake } from "../../base/index.ts";
import type { TaskAssignment } from "../../gen/skep/v1/dispatcher.ts";
import { type RestartRecord, type StopOverride, TaskState, type TaskStatus } from "../../gen/skep/v1/objects.ts";
import type { PortConfig } from "../../gen/skep/v1/specs.ts";
import { dataWriters, keepsUnhealthy, stateText, stoppedLabel, unhealthyError } from "../../model/index.ts";
import { taskName } from "../container/names.ts";
import type { TaskPayloads } from "../payloads/task-payloads.ts";
import { type ContainerMemo } from "../state.ts";
import { TaskContainer } from "./container.ts";
import type { TaskModules } from "./modules.ts";
import { buildTaskStatus } from "./status.ts";
import { isIdle, type Report, type StepInput } from "./step.ts";

/** When the task is told to stop, a create or start under way may still take this long. */
const abortGraceMs = 2_000;

export interface LocalTaskOptions {
  readonly assignment: TaskAssignment;
  readonly status: TaskStatus;
  /** The task's age among the tasks of this node: the oldest goes first. */
  readonly order: number;
  readonly isConfirmed: boolean;
  /** Whether a reboot or an earlier daemon left the container to be started again. */
  readonly isInterrupted: boolean;
  readonly memo?: ContainerMemo | undefined;
  /** Undefined: the task has no secret and no config. */
  readonly payloads: TaskPayloads | undefined;
}

/** `stored`: no leader has assigned the task since this process started. `removed`: the assignment is gone. */
type Standing = "stored" | "confirmed" | "removed";

/** A container has survived an OOM kill if it still runs after this time. Otherwise the kill is the cause of its exit. */
export const survivedMs = 5_000;

export class LocalTask {
  readonly id: string;
  /** The name of the task's container. */
  readonly name: string;
  readonly order: number;
  readonly container: TaskContainer;
  readonly payloads: TaskPayloads | undefined;
  /** Makes the task's run decide again. */
  readonly wake = new Wake();
  /** The last result of the task's probes. `reason` is absent if the probe passed. */
  probed: { readonly reason: string | undefined; readonly isUnknown: boolean } | undefined;
  /** Runs before each stop signal. It returns nothing if no sidecar runs. */
  stopSidecars: ((signal: AbortSignal) => Promise<void> | undefined) | undefined;
  /** Whether a user has paused the container through the swarm. */
  isPauseRequested = false;
  /** A `docker stop` from another node that the run has yet to carry out. */
  requestedStop: Pick<StopOverride, "signal" | "timeoutSeconds"> | undefined;
  /** What failed while the task was stopping. Its final status shows it. */
  stopError: string | undefined;
  /** Whether the container of this sidecar is being started. */
  isJoining = false;
  /** The `oom` events that this daemon has got for the task. */
  oomEvents = 0;
  /** The host ports that the engine chose at the last start. The status has them only once the task is RUNNING. */
  chosenPorts: readonly PortConfig[] = [];
  readonly #modules: TaskModules;
  readonly #waitAbort = new AbortController();
  readonly #callAbort = new AbortController();
  #abortTimer: Timer | undefined;
  #assignment: TaskAssignment;
  #status: TaskStatus;
  #standing: Standing;
  #memo: ContainerMemo;
  /** What the container's end means, beyond its exit code. */
  readonly #end = { isInterrupted: false, wasUnhealthy: false, hadKillEvent: false };
  /** When the last events of these kinds came since the container's start. Monotonic. */
  #eventMs: { readonly oom?: number; readonly die?: number } = {};
  #startedMs: number | undefined;
  #isIdle = false;
  /** Whether the task comes from the local state, and this process has yet to see it take connections. */
  #isUnproven: boolean;

  constructor(options: LocalTaskOptions, modules: TaskModules) {
    const { assignment, status, order } = options;
    this.id = assignment.id;
    this.name = taskName(assignment, modules.nodeId);
    this.order = order;
    this.payloads = options.payloads;
    this.#modules = modules;
    this.#assignment = assignment;
    this.#status = status;
    this.#memo = options.memo ?? {};
    this.#standing = options.isConfirmed ? "confirmed" : "stored";
    this.#isUnproven = !options.isConfirmed;
    const id = status.container?.containerId || undefined;
    const isRun = assignment.spec?.isOneOff === true;
    // A run that shares the service's data, as every `compose run` does, deletes its own volumes like `docker run --rm`.
    const own =
      isRun && assignment.serviceLabels[dataWriters.name] === "many" ? { ...modules, anonymous: undefined } : modules;
    const isAdopting = (): boolean => this.isWanted && this.#memo.adoption?.isPending === true;
    this.container = new TaskContainer({ taskId: this.id, name: this.name, id, order, isAdopting, isRun }, own);
    if (options.isInterrupted) this.markInterrupted();
    this.updateIdle();
  }

  get assignment(): TaskAssignment {
    return this.#assignment;
  }

  /** The last status that this node gave the task. */
  get status(): TaskStatus {
    return this.#status;
  }

  get memo(): ContainerMemo {
    return this.#memo;
  }

  /** The task that created the container. */
  get creatorId(): string {
    return this.#memo.adoption?.creatorId ?? this.id;
  }

  get isConfirmed(): boolean {
    return this.#standing === "confirmed";
  }

  get isRemoved(): boolean {
    return this.#standing === "removed";
  }

  get isWanted(): boolean {
    return !this.isRemoved && this.#assignment.desiredState < TaskState.SHUTDOWN;
  }

  /** Whether the container did not end by itself. Then it is started again, and no end is reported. */
  get isInterrupted(): boolean {
    return this.#end.isInterrupted;
  }

  /** Whether the container was stopped because it was unhealthy. */
  get wasUnhealthy(): boolean {
    return this.#end.wasUnhealthy;
  }

  /** Whether the kernel is known to have killed a process of the task, also under an earlier daemon. */
  get hadOomKill(): boolean {
    return this.#eventMs.oom !== undefined || this.#status.container?.oomKills !== undefined;
  }

  /** For a container that has ended. Only a daemon that got the `die` event knows that no `oom` event came with it. */
  get oomKill(): StepInput["oomKill"] {
    const { oom, die } = this.#eventMs;
    if (oom !== undefined && (die ?? this.#modules.clock.monotonic()) - oom < survivedMs) return "at exit";
    return this.hadOomKill && die !== undefined ? "earlier" : undefined;
  }

  /** Whether the container got a stop signal since its start, and its service does not count that as finishing. */
  get wasStopped(): boolean {
    return this.#end.hadKillEvent && this.#assignment.serviceLabels[stoppedLabel] === "restart";
  }

  get keepsUnhealthy(): boolean {
    return this.#assignment.desiredState !== TaskState.COMPLETE && keepsUnhealthy(this.#assignment.spec?.container);
  }

  /** Whether the task is out of this node's balancer and names. */
  get isIdle(): boolean {
    return this.#isIdle;
  }

  /** Whether the leader may still count the task as ready, although it has not served since this daemon started. */
  get isResuming(): boolean {
    return this.#isUnproven && this.#isIdle && !this.isRemoved && this.#assignment.desiredState === TaskState.RUNNING;
  }

  /** The time since this process started the container; infinite if it did not. */
  get sinceStartMs(): number {
    return this.#modules.clock.monotonic() - (this.#startedMs ?? Number.NEGATIVE_INFINITY);
  }

  /** Aborted when the task is told to stop: ends its waits for an image or a place. */
  get waits(): AbortSignal {
    return this.#waitAbort.signal;
  }

  /** Aborted a little after `waits`: ends creates and starts that hang. */
  get calls(): AbortSignal {
    return this.#callAbort.signal;
  }

  /** Takes a newer version of the assignment. Only the files and the desired state can differ, and that only forward. */
  update(assignment: TaskAssignment): void {
    const { version, files, desiredState } = assignment;
    // A later desired state, such as SHUTDOWN after RUNNING, is a new order. An earlier one is an outdated message.
    const isOrder = desiredState > this.#assignment.desiredState;
    if (!isOrder && (desiredState < this.#assignment.desiredState || version === this.#assignment.version)) return;
    this.#assignment = isOrder ? assignment : { ...this.#assignment, version, files };
    if (assignment.desiredState >= TaskState.SHUTDOWN) this.#abortWaits();
    this.wake.notify();
  }

  /** stored → confirmed, once a leader assigns the task. */
  confirm(): void {
    if (this.#standing === "stored") this.#standing = "confirmed";
    this.wake.notify();
  }

  /** stored or confirmed → removed. */
  remove(): void {
    this.#standing = "removed";
    this.#abortWaits();
    this.wake.notify();
  }

  /** Stores that the container has ended or will end, but not by itself. So the next daemon starts it too. */
  markInterrupted(): void {
    this.#setInterrupted(true);
  }

  /** The container runs again. */
  markResumed(): void {
    const { adoption } = this.#memo;
    if (adoption?.isPending) this.note({ adoption: { ...adoption, isPending: false } });
    this.#setInterrupted(false);
  }

  /** Notes that this process has started the container. */
  markStarted(): void {
    this.markResumed();
    this.#startedMs = this.#modules.clock.monotonic();
  }

  /** Takes the ID of a new container. The next report has it, so users still see what the task waits for. */
  markRecreated(): void {
    const { observed } = this.container;
    const { container } = this.#status;
    if (container && "id" in observed)
      this.#status = { ...this.#status, container: { ...container, containerId: observed.id } };
  }

  /** Stores facts for the next daemon. */
  note(facts: ContainerMemo): void {
    this.#memo = { ...this.#memo, ...facts };
    if (!this.isRemoved) this.#modules.storeMemo(this.id, this.#memo);
  }

  markUnhealthy(): void {
    this.#end.wasUnhealthy = true;
  }

  noteKillEvent(): void {
    this.#end.hadKillEvent = true;
  }

  noteEvent(action: "oom" | "die"): void {
    this.#eventMs = { ...this.#eventMs, [action]: this.#modules.clock.monotonic() };
    if (action === "oom") this.oomEvents += 1;
  }

  /** The container is about to start. */
  forgetEvents(): void {
    this.#eventMs = {};
    this.#end.hadKillEvent = false;
  }

  /** The container ended by itself, and this node starts it again. `restart` includes this restart. */
  countRestart(restart: RestartRecord): void {
    this.#assignment = { ...this.#assignment, restart };
    this.#modules.restarted(this.#assignment);
    this.#end.wasUnhealthy = false;
    this.markInterrupted();
  }

  /** Takes the task out of this node's balancer and names, or puts it back, as its container's state demands. */
  updateIdle(): void {
    const idle = isIdle(this.#status, this.container.observed, this.isInterrupted);
    if (idle === false) this.#isUnproven = false;
    if (idle === undefined || idle === this.#isIdle) return;
    this.#isIdle = idle;
    this.#modules.setIdle(this.#assignment, idle);
  }

  statusAfter(report: Report, observed = this.container.observed): TaskStatus {
    // An unhealthy task's error gains the reason of its last probe. A stopped task shows what failed while it stopped.
    const cause = this.wasUnhealthy && report.err?.endsWith(unhealthyError) ? this.probed?.reason : undefined;
    const err = cause ? `${report.err}: ${cause}` : report.state === TaskState.SHUTDOWN && this.stopError;
    const explained = err ? { ...report, err } : report;
    return buildTaskStatus(explained, this.#status, observed, this.#modules.clock.now());
  }

  /** Gives the task its next state, and reports it. */
  report(report: Report, status = this.statusAfter(report)): void {
    this.#status = status;
    const fields = { task: this.name, state: stateText(report.state) };
    if (report.err === undefined) this.#modules.log.debug("task state changed", fields);
    // @log A container exited or could not start. Skep replaces the task.
    else this.#modules.log.warn("task failed", { ...fields, error: report.err });
    if (!this.isRemoved) this.#modules.report(this.id, status);
  }

  /** Tells users what the task waits for. The task's own status stays. */
  announce(wait: Partial<Pick<TaskStatus, "message" | "err" | "awaitedServiceId">>): void {
    if (!this.isRemoved) this.#modules.report(this.id, { ...this.#status, ...wait });
  }

  /** Ends all waits and calls at once. */
  abort(reason: unknown): void {
    this.#waitAbort.abort(reason);
    this.#callAbort.abort(reason);
  }

  /** Cancels the timer after the run has ended. */
  close(): void {
    this.#abortTimer?.cancel();
  }

  #setInterrupted(isInterrupted: boolean): void {
    if (isInterrupted === this.#end.isInterrupted) return;
    this.#end.isInterrupted = isInterrupted;
    if (!this.isRemoved) this.#modules.remember(this.id, isInterrupted ? "interrupted" : "resumed");
  }

  #abortWaits(): void {
    const reason = new SwarmError("Aborted", "the task is being stopped");
    this.#waitAbort.abort(reason);
    this.#abortTimer ??= this.#modules.clock.after(abortGraceMs, () => this.#callAbort.abort(reason));
  }
}
