// The tasks of this node. It combines the leader's assignments, the local state and the engine's containers.
//
// Each task has a `TaskRun`, which drives its container. This class creates the runs, and passes assignments and events
// on.
//
// - Containers outlive the daemon. A new daemon restores its runs from the local state, and needs no leader for that.
// - A container without a task is a stray only once a leader has sent the complete set, or the node is leaving.
// - After a reboot, the tasks that ran wait for a leader, which may have replaced them. They resume when it has sent
//   the complete set, or after 5 s without one. They wait longer if a leader suspects a duplicate of this host.
// - An error that escapes a run is a bug, and ends `run`.

import { type Environment, type Gauge, SwarmError, sleep } from "../../base/index.ts";
import type { ContainerEvent, ContainerSummary, Engine, EngineInfo } from "../../engine/index.ts";
import type { Assignments, KnownAssignment, TaskAssignment } from "../../gen/skep/v1/dispatcher.ts";
import { TaskState, TaskStatus } from "../../gen/skep/v1/objects.ts";
import { usagePeriodMs } from "../../model/index.ts";
import type { Reporter } from "../agent/reporter.ts";
import { clusterLabel, ownLabels, taskIdOf } from "../container/names.ts";
import type { EngineWatch } from "../engine-watch.ts";
import type { ImageCollector } from "../images/collector.ts";
import { PrePuller } from "../images/pre-pulls.ts";
import { Images } from "../images/pull.ts";
import { Journal } from "../journal.ts";
import type { TaskPorts } from "../network/index.ts";
import { MemoryDirectory, type PayloadDirectory } from "../payloads/directory.ts";
import type { PayloadsById } from "../payloads/files.ts";
import { NodePayloads } from "../payloads/node-payloads.ts";
import type { LocalContent, LocalState, LocalTask } from "../state.ts";
import { type StepModules } from "../task-steps/task-step.ts";
import type { RunningTask } from "../usage/sampler.ts";
import { QuiescedVolumes } from "../volumes/quiesced.ts";
import { type OutsideWriters, WriteGate } from "../volumes/write-gate.ts";
import { AbortFanOut } from "./abort-fan-out.ts";
import { ContainerWatch } from "./container-watch.ts";
import { type LocalTaskOptions } from "./local-task.ts";
import type { TaskModules } from "./modules.ts";
import { Neighbours } from "./neighbours.ts";
import { OtherContainers, type OtherContainersModules } from "./other-containers.ts";
import { TaskRun } from "./run.ts";
import { Semaphore } from "./semaphore.ts";
import { StatusWriter } from "./status-writer.ts";
import { summarizeTasks, type TaskSummary } from "./summary.ts";

/**
 * Concurrent container starts per CPU of a node. dockerd and containerd use less CPU for containers that start
 * together, and containerd writes to disk less often. The bound keeps the engine responsive.
 */
const startsPerCpu = 8;
/** Concurrent container starts per node. */
const startsMax = 64;
/** The maximum number of stops at once. They mostly wait for a grace period to pass. */
const stopsMax = 64;
/** After a reboot, tasks wait this long for a leader. Then they are started again from the local state. */
const rebootWaitMs = 5_000;

export interface TasksOptions {
  readonly nodeId: string;
  readonly clusterId: string;
  /** The node's name in templates; the engine's host name when absent. */
  readonly name?: string;
  /** Differs after each restart of the machine. "": the machine does not say, and no restart is assumed. */
  readonly bootId: string;
  readonly startsMax?: number;
}

export interface TasksModules extends Environment {
  readonly engine: Engine;
  readonly joining: TaskModules["joining"];
  readonly deriveMacs?: TaskModules["deriveMacs"];
  readonly publishPorts?: TaskModules["publishPorts"];
  readonly guardPorts?: TaskModules["guardPorts"];
  readonly connections?: TaskModules["connections"];
  readonly readSockets?: TaskModules["readSockets"];
  readonly readOomCounts?: TaskModules["readOomCounts"];
  readonly runProbe?: TaskModules["runProbe"];
  readonly awaitingClient?: TaskModules["awaitingClient"];
  readonly contact?: TaskModules["contact"];
  readonly isServed?: TaskModules["isServed"];
  readonly visitors?: TaskModules["visitors"];
  readonly lateAddress?: TaskModules["lateAddress"];
  readonly setIdle?: TaskModules["setIdle"];
  readonly askNodes?: OtherContainersModules["askNodes"];
  readonly engineWatch: EngineWatch;
  readonly imageCollector?: ImageCollector | undefined;
  readonly outsideWriters?: OutsideWriters;
  readonly state: LocalState;
  /** Absent: the engine has no real containers, so secrets and configs need no real files. */
  readonly payloadDirectory?: PayloadDirectory | undefined;
  readonly files?: TaskModules["files"];
  readonly failedLogs?: TaskModules["failedLogs"];
  readonly retainedLogs?: TaskModules["retainedLogs"];
  readonly projectFiles?: TaskModules["projectFiles"];
  readonly marks?: TaskModules["marks"];
  readonly poolMover?: TaskModules["poolMover"];
  readonly leases?: TaskModules["leases"];
  readonly anonymous?: TaskModules["anonymous"];
  readonly apiSocket?: TaskModules["apiSocket"];
  readonly roleSockets?: TaskModules["roleSockets"];
  readonly reporter: Reporter;
  readonly onWriteErrorChange?: () => void;
}

export class Tasks {
  readonly #options: TasksOptions;
  readonly #modules: TasksModules;
  readonly #taskModules: StepModules;
  /** Writes to the local state, those of others included: there is one such writer. */
  readonly journal: Journal;
  readonly payloads: NodePayloads;
  readonly others: OtherContainers;
  readonly prePulls: PrePuller;
  readonly quiesced = new QuiescedVolumes();
  readonly #statuses: StatusWriter;
  readonly #containers: ContainerWatch;
  readonly #runs = new Map<string, TaskRun>();
  readonly #taskGauge: Gauge;
  /** Ends when the daemon does. */
  readonly #abortFanOut = new AbortFanOut();
  /** Rejects after a fatal error. */
  readonly #fatalError = Promise.withResolvers<never>();
  /** Whether the host has rebooted since the previous daemon ran. */
  isRebooted = false;
  #order = 0;
  #resumeAtMs = Number.NEGATIVE_INFINITY;
  #hasFirstSet = false;
  /**
   * Set when everything is removed. A leader that does not know it yet may still assign tasks, and they are not
   * started.
   */
  #isLeaving = false;
  /**
   * Tasks from the local state that wait for a leader, or for `rebootWaitMs`, before their containers are started
   * again.
   */
  #interrupted: TaskRun[] = [];

  constructor(options: TasksOptions, modules: TasksModules) {
    this.#options = options;
    this.#modules = modules;

    // A bug before `run` must wait for it.
    this.#fatalError.promise.catch(() => undefined);
    this.journal = new Journal({ ...modules, onBug: (error) => this.#fatalError.reject(error) });
    this.#statuses = new StatusWriter({
      ...modules,
      journal: this.journal,
      abortFanOut: this.#abortFanOut,
      report: ({ id, assignment }, status) =>
        modules.reporter.report(id, status, this.#isMoreToCome(assignment, status), assignment.desiredState),
    });
    const stops = new Semaphore(() => stopsMax);
    this.others = new OtherContainers(options, {
      ...modules,
      stops,
      abortFanOut: this.#abortFanOut,
      hasTask: (taskId) => this.#runs.has(taskId),
      refresh: () => this.#containers.refresh(),
      askNodes: modules.askNodes ?? (() => {}),
    });
    this.#taskModules = this.#makeTaskModules(stops);
    this.prePulls = new PrePuller(this.#taskModules.images, this.#abortFanOut, (serviceId) => {
      for (const { task } of this.#runs.values()) if (task.assignment.serviceId === serviceId) task.wake.notify();
    });
    this.payloads = new NodePayloads({
      ...this.#taskModules,
      directory: modules.payloadDirectory ?? new MemoryDirectory(),
    });
    this.#containers = new ContainerWatch(ownLabels(options), {
      ...modules,
      listedLabels: { [clusterLabel]: "" },
      onEvent: (event) => this.#onContainerEvent(event),
      onList: (containers) => this.#onContainerList(containers),
      onUnresponsive: () => modules.engineWatch.checkNow(),
      isUnresponsive: () => modules.engineWatch.isUnresponsive,
      onDisconnect: () => {
        for (const run of this.#runs.values()) run.onEngineDisconnect();
      },
    });
    this.#taskGauge = modules.metrics.gauge("skep_worker_tasks", "Tasks this node holds.");
  }

  get writtenData(): readonly string[] {
    return this.#taskModules.gate.writtenData;
  }

  /** The tasks that this node has, for a new session. */
  get known(): readonly KnownAssignment[] {
    const known: KnownAssignment[] = [];
    for (const run of this.#runs.values()) {
      if (!run.task.isRemoved) known.push({ id: run.task.id, version: run.knownVersion });
    }
    return known;
  }

  get running(): readonly RunningTask[] {
    return [...this.#runs.values()].flatMap((run) => run.asRunningTask ?? []);
  }

  /** The tasks whose usage is sampled. A task skips one round if it is stopping, or is new while others start. */
  get sampled(): readonly RunningTask[] {
    const skips = ({ task }: TaskRun): boolean =>
      (this.#taskModules.starts.isBusy && task.sinceStartMs < usagePeriodMs) ||
      (!task.isWanted && this.#modules.clock.now() - (task.memo.stop?.atMs ?? 0) < usagePeriodMs);
    return [...this.#runs.values()].flatMap((run) => (skips(run) ? [] : (run.asRunningTask ?? [])));
  }

  get resumingIds(): readonly string[] {
    return [...this.#runs.values()].flatMap(({ task }) => (task.isResuming ? task.id : []));
  }

  get assignments(): readonly TaskAssignment[] {
    return [...this.#runs.values()].map(({ task }) => task.assignment);
  }

  /** The same without the tasks that are being removed. */
  get currentAssignments(): readonly TaskAssignment[] {
    return [...this.#runs.values()].flatMap(({ task }) => (task.isRemoved ? [] : task.assignment));
  }

  /** The ports of the tasks that have not ended. On the host's network, a task has none that the engine publishes. */
  get ports(): readonly TaskPorts[] {
    return [...this.#runs.values()].flatMap(({ task: { assignment, status, chosenPorts } }) => {
      if (status.state > TaskState.RUNNING || assignment.networks.includes("host")) return [];
      const ports = [...(assignment.endpoint?.ports ?? []), ...status.ports, ...chosenPorts];
      return { serviceId: assignment.serviceId, ports };
    });
  }

  /** The tasks that created the present containers. Their files on the host are still mounted. */
  get creatorIds(): readonly string[] {
    return [...this.#runs.values()].map(({ task }) => task.creatorId);
  }

  find(taskId: string): TaskRun["task"] | undefined {
    return this.#runs.get(taskId)?.task;
  }

  /** Asks the engine which of the tasks run. */
  async taskSummary(signal: AbortSignal): Promise<TaskSummary> {
    const containers = await this.#modules.engine.list(ownLabels(this.#options), signal);
    const wanted = [...this.#runs.values()].flatMap((run) => run.asDesiredTask ?? []);
    return summarizeTasks(wanted, containers);
  }

  /** Loads what the node remembers. Call it before anything else. */
  restore(content: LocalContent): void {
    const { bootId } = content;
    this.isRebooted = Boolean(bootId) && this.#options.bootId !== "" && bootId !== this.#options.bootId;
    for (const task of this.#statuses.trusted(content)) this.#restoreTask(task, this.isRebooted);
    // The same batch marks the tasks that the reboot interrupted.
    if (this.#options.bootId !== "") this.journal.write({ kind: "boot", bootId: this.#options.bootId });
  }

  /** Manages the tasks until the signal is aborted. Aborting stops nothing, so containers keep running. */
  async run(signal: AbortSignal): Promise<void> {
    try {
      await Promise.all([this.#fatalError.promise, this.#containers.run(signal), this.#resumeWithoutLeader(signal)]);
    } finally {
      this.#abortFanOut.end(signal.reason);
      this.journal.end();
    }
  }

  /** Takes in a part of the assigned set. After the last part of the first set, the node knows all its tasks. */
  apply(assignments: Assignments): void {
    const delivered = this.payloads.receive(assignments.delivery);
    if (!this.#isLeaving) for (const assignment of assignments.update) this.#assign(assignment, delivered);
    for (const taskId of assignments.remove) this.#remove(taskId);
    if (assignments.firstSetComplete) this.#confirm();
    this.#taskGauge.set(this.#runs.size);
  }

  /** Keeps the tasks that a reboot interrupted waiting, because a leader suspects that they run on another host. */
  postponeResume(): void {
    this.#resumeAtMs = this.#modules.clock.monotonic() + 2 * rebootWaitMs;
  }

  /** Lists the containers and retries all tasks, because the engine is back. */
  engineBack(): void {
    this.#containers.refresh();
    for (const run of this.#runs.values()) run.retryNow();
  }

  /**
   * Stops and removes everything, because the node left the swarm. Resolves when nothing is left. The caller deletes
   * the local state afterwards. If the daemon dies before that, the node is still a member, and starts no task twice.
   */
  async removeAll(signal: AbortSignal): Promise<void> {
    this.#hasFirstSet = true;
    this.#isLeaving = true;
    this.prePulls.set([]);
    for (const run of [...this.#runs.values()]) {
      this.#modules.reporter.forget(run.task.id);
      run.task.remove();
    }
    this.#resume();
    this.#containers.refresh();
    await this.payloads.removeStrays();
    while (this.#runs.size > 0) await sleep(this.#modules.clock, 50, signal);
    await this.flushed();
  }

  /** Throws until the engine has answered. */
  nodeFacts(): ReturnType<TaskModules["node"]> {
    return this.#taskModules.node();
  }

  /** Resolves when all changes so far are stored. */
  flushed(): Promise<void> {
    return this.journal.flushed();
  }

  #makeTaskModules(stops: Semaphore): StepModules {
    const { engine, engineWatch, joining, clock, random, log } = this.#modules;
    const { nodeId, clusterId, name } = this.#options;
    const help = "Containers that this node started again while it had no manager.";
    const restarts = this.#modules.metrics.counter("skep_worker_local_restarts_total", help);
    // @metric {result} The result is `passed`, `failed` or `unknown`.
    const probes = this.#modules.metrics.counter("skep_worker_probes_total", "Probes that this node ran.", ["result"]);
    return {
      engine,
      files: this.#modules.files,
      failedLogs: this.#modules.failedLogs,
      retainedLogs: this.#modules.retainedLogs,
      projectFiles: this.#modules.projectFiles,
      marks: this.#modules.marks,
      poolMover: this.#modules.poolMover,
      leases: this.#modules.leases,
      joining,
      deriveMacs: this.#modules.deriveMacs,
      publishPorts: this.#modules.publishPorts,
      guardPorts: this.#modules.guardPorts,
      connections: this.#modules.connections,
      readSockets: this.#modules.readSockets,
      readOomCounts: this.#modules.readOomCounts,
      runProbe: this.#modules.runProbe,
      awaitingClient: this.#modules.awaitingClient,
      countProbe: (result) => probes.add(1, { result }),
      anonymous: this.#modules.anonymous,
      apiSocket: this.#modules.apiSocket,
      roleSockets: this.#modules.roleSockets,
      contact: this.#modules.contact,
      isServed: this.#modules.isServed,
      visitors: this.#modules.visitors,
      lateAddress: this.#modules.lateAddress,
      setIdle: this.#modules.setIdle ?? (() => {}),
      restarted: (assignment) => {
        restarts.add();
        this.journal.write({ kind: "assignment", assignment });
      },
      images: new Images(this.#abortFanOut, { engine, clock, log, imageCollector: this.#modules.imageCollector }),
      awaitedPull: (taskId) => this.prePulls.awaitedBy(taskId),
      starts: new Semaphore(() => this.#options.startsMax ?? startConcurrency(engineWatch.info)),
      stops,
      quiesced: this.quiesced,
      neighbours: new Neighbours(),
      gate: new WriteGate(this.others, () => this.#taskModules.node(), this.#modules.outsideWriters),
      clock,
      random,
      log,
      nodeId,
      node: () => {
        const { info } = engineWatch;
        if (!info) throw new SwarmError("Unavailable", "the engine has not responded yet");
        const { hostname, architecture, os, remappedRoot } = info;
        return { nodeId, clusterId, hostname: name ?? hostname, architecture, os, remappedRoot };
      },
      report: (taskId, status) => this.#report(taskId, status),
      remember: (taskId, kind) => this.journal.write({ kind, taskId }),
      storeMemo: (taskId, memo) => this.journal.write({ kind: "memo", taskId, memo }),
      hasLiveRestore: () => engineWatch.info?.hasLiveRestore,
      onEngineUnresponsive: () => engineWatch.checkNow(),
    };
  }

  #report(taskId: string, status: TaskStatus): void {
    const run = this.#runs.get(taskId);
    if (run) this.#statuses.write(run.task, status);
  }

  /** Whether other tasks are about to run, so that this status can share their report. */
  #isMoreToCome({ serviceId }: TaskAssignment, { state }: TaskStatus): boolean {
    const { starts, neighbours } = this.#taskModules;
    if (starts.hasQueue) return true;
    if (state !== TaskState.RUNNING || !starts.isBusy) return false;
    return neighbours.ofService(serviceId).some(({ status }) => status.state === TaskState.STARTING);
  }

  #restoreTask(task: LocalTask, isRebooted: boolean): void {
    const { assignment, status = assignment.status ?? noStatus } = task;
    const wasStarted = status.state >= TaskState.STARTING && status.state <= TaskState.RUNNING;
    // The stored flag covers a daemon that ended after the reboot, before it had started the task again.
    const isInterrupted = wasStarted && (isRebooted || task.isInterrupted === true);
    const run = this.#createRun(assignment, status, { isConfirmed: false, isInterrupted, memo: task.memo });
    if (isInterrupted) this.#interrupted.push(run);
    else this.#startRun(run);
    this.#modules.reporter.report(run.task.id, status);
  }

  /** Starts or updates a run. A task that is being removed is never revived. */
  #assign(assignment: TaskAssignment, delivered: PayloadsById): void {
    const run = this.#runs.get(assignment.id);
    if (run?.task.isRemoved) return;
    this.journal.write({ kind: "assignment", assignment });
    if (run) {
      run.task.update(assignment);
      // The stop request brings no secrets. A start that waits for them after a reboot would fail.
      if (run.task.isWanted) run.offerPayloads(delivered);
      run.task.confirm();
      return;
    }
    const status = assignment.status ?? noStatus;
    const newRun = this.#createRun(assignment, status, { isConfirmed: true, isInterrupted: false });
    newRun.offerPayloads(delivered);
    this.#startRun(newRun);
  }

  #createRun(
    assignment: TaskAssignment,
    status: TaskStatus,
    flags: Pick<LocalTaskOptions, "isConfirmed" | "isInterrupted" | "memo">,
  ): TaskRun {
    this.#order += 1;
    const payloads = this.payloads.of(assignment, status.state, flags.memo?.adoption?.creatorId);
    const run = new TaskRun({ assignment, status, payloads, order: this.#order, ...flags }, this.#taskModules);
    this.#runs.set(run.task.id, run);
    return run;
  }

  #startRun(run: TaskRun): void {
    this.#abortFanOut
      .withSignal((signal) => run.run(signal))
      .then(
        () => {
          this.#runs.delete(run.task.id);
          this.#taskModules.setIdle(run.task.assignment, false);
          this.#taskGauge.set(this.#runs.size);
        },
        (error: unknown) => {
          if (!this.#abortFanOut.hasEnded) this.#fatalError.reject(error);
        },
      );
  }

  #remove(taskId: string): void {
    const run = this.#runs.get(taskId);
    this.#modules.reporter.forget(taskId);
    if (!run) return;
    // From now on its container belongs to no task. If the daemon ends now, the next one removes it.
    this.journal.write({ kind: "forget", taskId });
    run.task.remove();
  }

  /** Confirms all tasks. A leader has sent this node its complete set of tasks. */
  #confirm(): void {
    this.#hasFirstSet = true;
    for (const run of this.#runs.values()) run.task.confirm();
    void this.payloads.removeStrays((taskId) => this.#taskModules.neighbours.usesFilesOf(taskId));
    void this.#modules.roleSockets?.removeStrays(
      (taskId) => this.#runs.has(taskId) || this.creatorIds.includes(taskId),
    );
    this.#resume();
    this.#containers.refresh();
  }

  async #resumeWithoutLeader(signal: AbortSignal): Promise<void> {
    if (this.#interrupted.length === 0) return;
    const { clock } = this.#modules;
    await sleep(clock, rebootWaitMs, signal);
    while (clock.monotonic() < this.#resumeAtMs) await sleep(clock, rebootWaitMs, signal);
    this.#resume();
  }

  #resume(): void {
    for (const run of this.#interrupted.splice(0)) this.#startRun(run);
  }

  /** Passes an event to its task. Events of this daemon's own creates and starts bring nothing new. */
  #onContainerEvent({ action, containerId, labels }: ContainerEvent): void {
    const run = this.#runs.get(taskIdOf({ name: labels["name"] ?? "", labels }));
    switch (action) {
      case "create":
      case "other":
        return;
      case "start":
        return run?.started({ id: containerId, name: run.task.assignment.serviceName, labels });
      case "kill":
        // SIGHUP, SIGUSR1 and SIGUSR2 ask for a reload.
        return ["1", "10", "12"].includes(labels["signal"] ?? "") ? undefined : run?.task.noteKillEvent();
      case "oom":
      case "die":
        run?.task.noteEvent(action);
        return run?.onContainerEvent();
      case "destroy":
      case "health":
        return run?.onContainerEvent();
      default:
        return action satisfies never;
    }
  }

  #onContainerList(containers: readonly ContainerSummary[]): void {
    const own = containers.filter((container) => this.others.isOwn(container));
    const byTask = new Map(own.map((container) => [taskIdOf(container), container]));
    for (const run of this.#runs.values()) run.listed(byTask.get(run.task.id));
    this.others.listed(containers, this.#hasFirstSet);
  }
}

function startConcurrency(engine: EngineInfo | undefined): number {
  return Math.min(startsMax, startsPerCpu * Math.max(1, Math.floor((engine?.nanoCpus ?? 0) / 1e9)));
}

const noStatus: TaskStatus = TaskStatus.fromPartial({ state: TaskState.ASSIGNED });
