// Carries out the decisions of step.ts on the engine, and calls the hooks of the task's steps around them.

import { isKind, sleep } from "../../base/index.ts";
import type { CreateContainer, PullProgress } from "../../engine/index.ts";
import { TaskState } from "../../gen/skep/v1/objects.ts";
import { engineCrashedTwiceError, isExitError, isOwnExitError, isTerminal } from "../../model/index.ts";
import { containerConfig } from "../container/config.ts";
import { taskLabel } from "../container/names.ts";
import { pullOf } from "../images/pull.ts";
import { type StepModules, type TaskStep } from "../task-steps/task-step.ts";
import { adopt, planAdoption, recallAdoption } from "./adoption.ts";
import type { LocalTask } from "./local-task.ts";
import { TaskOutages } from "./outages.ts";
import { PullProgressThrottle, withAnonymousVolumes } from "./status.ts";
import { hasEnded, isRunning, killedError, messages, type Report, type Step, toFailure } from "./step.ts";
import { stopOnce } from "./stop-once.ts";

/** An engine may send the `oom` event after the `die` event. On a busy host it was 30 ms late. */
const oomEventWaitMs = 250;
/** `docker system prune` removes containers, networks and images one after the other, so it may spoil several tries. */
const triesMax = 4;
/** The time in which the node hears that a network was removed, and creates it again. */
const retryMs = 200;

export class TaskActions {
  readonly #task: LocalTask;
  readonly #steps: readonly TaskStep[];
  readonly #modules: StepModules;
  readonly #outages: TaskOutages;
  readonly #pullReports = new PullProgressThrottle();
  #hasWaitedForOomEvent = false;
  /**
   * Whether the container was started. `maybe`: a start was sent or seen. `unknown`: an earlier daemon may have sent
   * one.
   */
  #started: "no" | "unknown" | "maybe";
  /** The engine's IDs or names of the networks that the last start needed. */
  #networks: readonly string[] = [];

  constructor(task: LocalTask, steps: readonly TaskStep[], modules: StepModules) {
    this.#task = task;
    this.#steps = steps;
    this.#modules = modules;
    // Nobody watched the engine before this process began.
    this.#outages = new TaskOutages(task.status.state >= TaskState.STARTING);
    this.#started = task.status.state >= TaskState.STARTING ? "unknown" : "no";
  }

  /** A container that may have run is never replaced within its task, or a job would run twice. */
  get mayRecreate(): boolean {
    return this.#started === "no" && !this.#task.memo.adoption && this.#canPrepare;
  }

  get #canPrepare(): boolean {
    return this.#steps.every((step) => step.canPrepare?.() ?? true);
  }

  onEngineDisconnect(): void {
    if (!this.#outages.isPossible) this.#noteLiveRestore();
    this.#outages.onEngineDisconnect();
  }

  carryOut(next: Exclude<Step, { readonly kind: "wait" | "forget" }>, signal: AbortSignal): Promise<void> | void {
    switch (next.kind) {
      case "look":
        return this.#inspect(signal);
      case "report":
        if (this.#mayMissOomEvent(next.report)) return this.#waitForOomEvent(signal);
        return this.#isContainerExit(next.report)
          ? this.#handleExit(next.report, signal)
          : this.#task.report(next.report);
      case "prepare":
        return this.#prepare();
      case "start":
        return this.#guardedStart(signal);
      case "stop":
        return this.#stop(next.isUnhealthy, signal);
      case "interrupt":
        return this.#interrupt(signal);
      case "remove":
        return this.#remove(signal);
      default:
        return next satisfies never;
    }
  }

  /** Checks the container. If it ended because its engine did, it did not end by itself. */
  async #inspect(signal: AbortSignal): Promise<void> {
    const task = this.#task;
    await task.container.inspect(signal);
    const { observed } = task.container;
    // A container with another task's label was *adopted*: this task reuses it, to keep its files across a restart.
    if (!task.memo.adoption && "id" in observed && observed.labels[taskLabel] !== task.id)
      await recallAdoption(task, observed);
    if (isRunning(observed)) {
      task.markResumed();
      this.#modules.images.noteRunning(task.assignment, signal);
    }
    if (isRunning(observed) || hasEnded(observed)) this.#started = "maybe";
    // The container has never run, so no earlier daemon has started it.
    else if (this.#started === "unknown" && task.container.isFresh) this.#started = "no";
    this.#noteLiveRestore();
    const completed = withAnonymousVolumes(task.status, observed);
    if (completed) task.report({ state: completed.state, message: completed.message }, completed);
    // The rest applies only if the engine may have been down since the container was last seen.
    if (!this.#outages.isPossible || "kind" in observed) return;
    if (hasEnded(observed) && shouldBeRunning(task)) {
      const cause = await this.#outages.causeOf(observed.id, task, this.#modules.engine, signal);
      // `engine`: the container ended because the engine stopped. `killedEngine`: the engine crashed shortly after the
      // task's start for the second time in a row, so the task is probably the cause.
      if (cause !== "itself") task.markInterrupted();
      if (cause === "killedEngine") return task.report(toFailure(task.status, engineCrashedTwiceError));
      if (cause === "engine") this.#modules.log.info("task ended because the engine stopped", { task: task.name });
    }
    this.#outages.settle();
  }

  /** Whether the exit may be an OOM kill whose event has not arrived yet. Its report then waits, once. */
  #mayMissOomEvent({ err }: Report): boolean {
    const { assignment, hadOomKill, oomKill } = this.#task;
    if (this.#hasWaitedForOomEvent || oomKill === "at exit" || !isExitError(err)) return false;
    // An OOM kill is likely if the container has had one before, or if it has a memory limit and was killed.
    return hadOomKill || (err === killedError && Boolean(assignment.spec?.resources?.limits?.memoryBytes));
  }

  /** Reports nothing. After the wait, the task's loop chooses its next step again. */
  #waitForOomEvent(signal: AbortSignal): Promise<void> {
    this.#hasWaitedForOomEvent = true;
    return sleep(this.#modules.clock, oomEventWaitMs, signal);
  }

  #isContainerExit({ state }: Report): boolean {
    return this.#task.isWanted && isTerminal(state) && hasEnded(this.#task.container.observed);
  }

  async #handleExit(exit: Report, signal: AbortSignal): Promise<void> {
    // An event may discard what is known of the container during the wait, and with it the exit code.
    const { observed } = this.#task.container;
    const report = await this.#withCause(exit, signal);
    const status = this.#task.statusAfter(report, observed);
    for (const step of this.#steps) if (step.restartsAfter && (await step.restartsAfter(status))) return;
    this.#task.report(report, status);
  }

  async #withCause(exit: Report, signal: AbortSignal): Promise<Report> {
    if (!isOwnExitError(exit.err ?? "")) return exit;
    for (const step of this.#steps) {
      const cause = step.causeOfExit && (await step.causeOfExit(signal));
      if (cause) return { ...exit, err: `${exit.err}: ${cause}` };
    }
    return exit;
  }

  /** A prune may remove the image, a network or a container that examines the image, between any two calls. */
  async #prepare(): Promise<void> {
    const task = this.#task;
    if (task.status.state > TaskState.PREPARING)
      this.#modules.log.info("creating container again", { task: task.name });
    for (let tries = 1; ; tries++) {
      let createError: unknown;
      try {
        await this.#pullAndCreate((error) => (createError = error));
        return task.markRecreated();
      } catch (error) {
        // An image that its registry lacks is NotFound too.
        if (error !== createError || !isKind(error, "NotFound") || tries >= triesMax) throw error;
      }
      await sleep(this.#modules.clock, retryMs, task.waits);
      await task.container.discard(task.calls);
    }
  }

  async #pullAndCreate(onCreateError: (error: unknown) => void): Promise<void> {
    const task = this.#task;
    const { joining, node, images, clock, report } = this.#modules;
    const networks = await joining(task.assignment, task.waits);
    const plain = containerConfig(task.assignment, node(), networks);
    const onProgress = (progress: PullProgress): void => {
      const status = this.#pullReports.next(task.status, plain.Image, progress, clock.monotonic());
      if (status) report(task.id, status);
    };
    await images.use({ wanted: pullOf(task.assignment), order: task.order, onProgress, signal: task.waits }, () =>
      this.#create(plain).catch((error: unknown) => {
        onCreateError(error);
        throw error;
      }),
    );
    await images.noteContainer(task.assignment, task.calls, task.memo.adoption === undefined);
  }

  async #create(plain: CreateContainer): Promise<void> {
    const task = this.#task;
    let config = plain;
    for (const step of this.#steps) if (step.prepare) config = await step.prepare(config);
    if (task.assignment.adoptedContainerId && (await planAdoption(task, config, this.#modules))) return;
    await task.container.create(config, task.waits, task.calls);
  }

  /** Starts the container inside the steps' guards. The guard of the first step is the outermost. */
  #guardedStart(signal: AbortSignal, from = 0): Promise<void> {
    const step = this.#steps[from];
    if (!step) return this.#start(signal);
    const start = (): Promise<void> => this.#guardedStart(signal, from + 1);
    return step.guardStart ? step.guardStart(start, signal) : start();
  }

  async #start(signal: AbortSignal): Promise<void> {
    const task = this.#task;
    await this.#startDespitePrunes();
    task.markStarted();
    for (const step of this.#steps) if (step.afterStart) await step.afterStart(signal);
    await this.#inspect(signal);
    if (!task.memo.adoption) task.container.checkMacAddresses();
    if (task.status.state !== TaskState.RUNNING) return;
    // For users the task was RUNNING all the time, although its process is new.
    task.report({ state: TaskState.RUNNING, message: messages[TaskState.RUNNING] });
  }

  /** Before the task's first start, a prune may remove its container, or a network that the container names. */
  async #startDespitePrunes(): Promise<void> {
    const task = this.#task;
    const isFirst = this.#started === "no" || task.container.isFresh || task.memo.adoption?.isPending === true;
    for (let tries = 1; ; tries++) {
      try {
        return await this.#startContainer();
      } catch (error) {
        if (!isFirst || !this.#canPrepare || tries >= triesMax || !(await this.#wasPruned(error))) throw error;
      }
      this.#started = "no";
      await sleep(this.#modules.clock, retryMs, task.waits);
      // An adopted container has files to keep. The next try connects it again, or finds that it is gone.
      if (task.memo.adoption) continue;
      await task.container.discard(task.calls);
      await this.#prepare();
    }
  }

  /** If a prune overlaps the start, the engine refuses with a conflict or an internal error, so this asks what is left. */
  async #wasPruned(error: unknown): Promise<boolean> {
    if (isKind(error, "NotFound")) return true;
    if (!isKind(error, "FailedPrecondition") && !isKind(error, "Unknown")) return false;
    const { container, calls } = this.#task;
    if (await container.isGone(calls)) return true;
    const present = this.#networks.length > 0 ? await this.#modules.engine.networks({}, calls) : [];
    return this.#networks.some((each) => !present.some(({ id, name }) => each === id || each === name));
  }

  async #startContainer(): Promise<void> {
    const task = this.#task;
    // After a reboot the kernel has none of the networks' entries yet.
    const networks = await this.#modules.joining({ ...task.assignment, id: task.creatorId }, task.waits);
    this.#networks = [...networks.places.map(({ bridge }) => bridge), ...(networks.localNames?.values() ?? [])];
    if (task.memo.adoption?.isPending) {
      const config = containerConfig(task.assignment, this.#modules.node(), networks);
      if (!(await adopt(task, config, this.#modules))) await this.#prepare();
    }
    for (const step of this.#steps) if (step.beforeStart) await step.beforeStart();
    task.forgetEvents();
    this.#hasWaitedForOomEvent = false;
    this.#started = "maybe";
    await task.container.start(task.waits, task.calls);
  }

  async #stop(isUnhealthy: boolean, signal: AbortSignal): Promise<void> {
    const cause = isUnhealthy ? "unhealthy" : "unwanted";
    for (const step of this.#steps) if (step.beforeStop) await step.beforeStop(cause, signal);
    if (isUnhealthy) this.#task.markUnhealthy();
    await stopOnce(this.#task, this.#modules.clock, signal);
  }

  async #remove(signal: AbortSignal): Promise<void> {
    for (const step of this.#steps) if (step.beforeRemove) await step.beforeRemove(signal);
    await this.#task.container.remove(signal);
  }

  async #interrupt(signal: AbortSignal): Promise<void> {
    const cause = this.#steps.map((step) => step.mustStop?.()).find(Boolean);
    if (cause === "owner") this.#modules.log.info("stopping sidecar with its owner", { task: this.#task.name });
    else if (cause === "backup") this.#modules.log.info("stopping task for a backup", { task: this.#task.name });
    else if (cause === "shutdown") this.#modules.log.info("stopping task for a shutdown", { task: this.#task.name });
    else this.#modules.log.info("restarting task with the new API socket", { task: this.#task.name });
    this.#task.markInterrupted();
    await stopOnce(this.#task, this.#modules.clock, signal);
  }

  /** Notes whether a stop of the present engine would end the container. The next engine may have other settings. */
  #noteLiveRestore(): void {
    const hadLiveRestore = this.#modules.hasLiveRestore();
    if (hadLiveRestore === undefined || hadLiveRestore === this.#task.memo.hadLiveRestore) return;
    if (isRunning(this.#task.container.observed)) this.#task.note({ hadLiveRestore });
  }
}

/** Whether the task was started and should run, and is not about to be restarted anyway. */
function shouldBeRunning({ status, isWanted, isInterrupted, wasUnhealthy }: LocalTask): boolean {
  if (!isWanted || isInterrupted || wasUnhealthy) return false;
  return status.state >= TaskState.STARTING && status.state <= TaskState.RUNNING;
}
