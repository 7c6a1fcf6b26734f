// A worker host. Its engine, network line and memory outlive the daemon, and the real Worker is the daemon. If the node
// is a manager, `onDaemon` tells the rest of it what happens to the daemon.

import { silentMetrics } from "../../../src/base/index.ts";
import { EmbeddedEngine } from "../../../src/engine/embedded/index.ts";
import type { HostUsage } from "../../../src/gen/skep/v1/dispatcher.ts";
import { newestLevel } from "../../../src/store/index.ts";
import {
  type HostFiles,
  type LocalContent,
  MemoryDirectory,
  MemoryProxy,
  MemoryState,
  memoryVolumeFiles,
  type ProbeRequest,
  type ProbeResult,
  timerPauseGuard,
  type VolumeFiles,
  type VolumeMarks,
  Worker,
  type WorkerHost,
} from "../../../src/worker/index.ts";
import type { RebootRequest } from "../../../src/worker/reboot-watch.ts";
import type { SimDisk } from "../disk.ts";
import type { SimLeaseGuard } from "../lease-guard.ts";
import { OwnClock } from "../own-clock.ts";
import type { SimPools } from "../pools.ts";
import { SimProgram } from "../program.ts";
import { SimConnector } from "./connector.ts";
import type { VolumeDisk } from "./data/disk.ts";
import { simVolumeFiles } from "./data/files.ts";
import { simDisks, simHostCounters } from "./disks.ts";
import { engineSeenBy } from "./engine.ts";
import type { SimHostModules, SimHostOptions } from "./host-options.ts";
import { SimKernel } from "./kernel.ts";
import { Link } from "./link.ts";
import { simLog } from "./log.ts";
import { SimRequests } from "./requests.ts";

/** The longest grace of the swarm, for a daemon that announced a restart, and some more. */
const recoveryMs = 45_000;

interface Daemon {
  readonly program: SimProgram;
  readonly worker: Worker;
  readonly controller: AbortController;
  readonly over: Promise<void>;
}

export class SimHost {
  readonly name: string;
  readonly nodeId: string;
  readonly engine: EmbeddedEngine;
  readonly disk: VolumeDisk | undefined;
  readonly kernel: SimKernel;
  readonly link: Link;
  /** The digests of its overlay networks that leaders sent last. */
  readonly receivedDigests = new Map<string, number>();
  /** The level of the stored format that its daemon announces. */
  level = newestLevel;
  /** The open connections that each of its containers has from clients. */
  connections = 0;
  /** While set, the local state takes no writes. On a read-only disk it cannot even be marked as outdated. */
  diskFault: "full" | "read-only" | undefined;
  /** What the probes of its containers find. */
  answerProbe: (request: ProbeRequest) => ProbeResult = () => ({ kind: "passed" });
  /** A daemon watches its disk only if this is set when it starts. */
  diskUsedPercent: number | undefined;
  /** Why it needs a reboot. A daemon watches this only if it is set when the daemon starts. */
  rebootRequest: RebootRequest | undefined;
  /** The kernel's counts for each of its containers. */
  oomCounts = {};
  /** What all programs of the host use. A daemon measures this only if it is set when the daemon starts. */
  load: HostUsage | undefined;
  /** The bind directories. A daemon sees them only if this is set when it starts. */
  files: HostFiles | undefined;
  /** A daemon has pools only if this is set when it starts. */
  pools: SimPools | undefined;
  /** A daemon can hold leases only if this is set when it starts. */
  leaseGuard: SimLeaseGuard | undefined;
  /** Replaces some of the ways in which the next daemon changes volumes. */
  volumeFiles: Partial<VolumeFiles> = {};
  /** Present: the host reports missing data as a loss, even without a simulated volume disk. */
  marks: VolumeMarks | undefined;
  /** Containers get sent files only if this is set when the daemon starts. */
  projectFiles: Pick<WorkerHost, "sentCopies" | "syncedDirectories"> | undefined;
  /** A daemon keeps the lines of failed tasks only if this is set when it starts. */
  logDisk: SimDisk | undefined;
  /** The sockets of each of its containers. Undefined: they cannot be read. */
  sockets: { readonly tcp: string; readonly udp: string } | undefined;
  /** The requests that its containers have got, by their process. */
  readonly requests = new SimRequests();
  /** The clock of the daemon and the engine. */
  readonly clock: OwnClock;
  readonly #options: SimHostOptions;
  /** The secrets and configs in the memory of the machine. */
  readonly payloads = new MemoryDirectory();
  readonly proxy = new MemoryProxy();
  readonly #modules: SimHostModules;
  readonly #connector: SimConnector;
  readonly #state = new MemoryState();
  #daemon: Daemon | undefined;
  #duplicateError: string | undefined;
  #isPowered = true;
  #boots = 1;
  #starts = 0;
  #isMember = true;
  #hasLeft = false;
  #leavingDaemon: Daemon | undefined;
  #isEngineDown = false;
  /** The monotonic time of the last disturbance of the host. */
  #disturbedMs = Number.NEGATIVE_INFINITY;

  constructor(options: SimHostOptions, modules: SimHostModules) {
    const { clock, ownClock = new OwnClock(clock), random, managers } = modules;
    this.name = options.name;
    this.clock = ownClock;
    this.nodeId = options.nodeId;
    this.#options = options;
    this.#modules = modules;
    this.engine = new EmbeddedEngine(
      { hostname: options.name, ...options.engine },
      { clock: ownClock, random: random.fork("engine") },
    );
    this.disk = modules.newDisk?.(this.engine);
    this.kernel = new SimKernel(options.address, { engine: this.engine, onChange: modules.onKernelChange });
    const { isOpen = () => true, own = () => undefined } = managers;
    this.link = new Link(
      { delayMs: options.linkDelayMs },
      {
        ...modules,
        isOpen,
        accept: (to, ...ends) => managers.accept(to, options.nodeId, options.address, ...ends),
      },
    );
    this.#connector = new SimConnector(managers.addresses, {
      clock: ownClock,
      own,
      open: (address, program, signal) => this.link.connect(program, signal, address),
    });
  }

  /** host:port of the managers its daemon knows. */
  get knownManagers(): readonly string[] {
    return this.#connector.managers;
  }

  /** Ids of the tasks the local state holds. */
  async storedTaskIds(): Promise<readonly string[]> {
    return (await this.#state.load()).tasks.map(({ assignment }) => assignment.id);
  }

  /** The overlay networks it remembers, with their encoded rows. */
  async storedNetworks(): Promise<LocalContent["networks"]> {
    return (await this.#state.load()).networks;
  }

  get networkWarnings(): readonly string[] {
    return this.#daemon?.worker.networkFaults.map(({ text }) => text) ?? [];
  }

  /** Whether a leader has refused it as a duplicate of its node. */
  get isDuplicate(): boolean {
    return this.#duplicateError !== undefined;
  }

  /** Fills the disk of this new host from a snapshot: the tasks, their volumes, and the containers without networks. */
  async copyDiskOf(original: SimHost): Promise<void> {
    const { bootId = "", tasks } = await original.#state.load();
    await this.#state.write([{ kind: "boot", bootId }]);
    for (const { assignment, status } of tasks) {
      await this.#state.write([{ kind: "assignment", assignment }]);
      if (status) await this.#state.write([{ kind: "status", taskId: assignment.id, status }]);
    }
    const { signal } = new AbortController();
    for (const { name, config } of original.engine.containers.filter((each) => !each.config.NetworkingConfig)) {
      await this.engine.pull(config.Image, "", () => {}, signal);
      await this.engine.create(name, config, signal);
    }
    for (const { name } of this.engine.namedVolumes.describe([]))
      Object.assign(this.disk?.directoryOf(name) ?? {}, original.disk?.directoryOf(name));
  }

  get isPowered(): boolean {
    return this.#isPowered;
  }

  get isDaemonUp(): boolean {
    return this.#daemon !== undefined;
  }

  /** Whether the node has a session that a leader accepted. */
  get worker(): Worker | undefined {
    return this.#daemon?.worker;
  }

  get isConnected(): boolean {
    return this.#daemon?.worker.isConnected ?? false;
  }

  /** Whether the node is still in the swarm, even if it does not know that it was removed. */
  get isMember(): boolean {
    return this.#isMember;
  }

  /** Whether its daemon removes everything because the node leaves the swarm. */
  get isLeaving(): boolean {
    return this.#daemon !== undefined && this.#daemon === this.#leavingDaemon;
  }

  /** Notes that somebody removed its node from the swarm. */
  wasRemoved(): void {
    this.#isMember = false;
  }

  /** Whether the host has no fault now. */
  get isHealthy(): boolean {
    const isPaused = this.#daemon?.program.isPaused ?? false;
    return (
      this.#isPowered &&
      this.isDaemonUp &&
      this.clock.isAccurate &&
      !isPaused &&
      !this.link.isCut &&
      !this.#isEngineDown
    );
  }

  /** Whether the host has a fault, or had one until a short while ago. */
  get isDisturbed(): boolean {
    return !this.isHealthy || this.#modules.clock.monotonic() - this.#disturbedMs < recoveryMs;
  }

  /** Changes the speed of its clock: a millisecond of its own takes `rate`; 1 is correct. */
  skew(rate: number): void {
    this.disturb();
    this.clock.skew(rate);
  }

  /** Notes a disturbance, whose effects may last for a while. */
  disturb(): void {
    this.#disturbedMs = this.#modules.clock.monotonic();
  }

  freezeEngine(): void {
    this.#isEngineDown = true;
    this.engine.freeze();
  }

  crashEngine(): void {
    this.#isEngineDown = true;
    this.engine.crash();
  }

  /** Like `systemctl stop docker`: the engine stops its containers. */
  shutDownEngine(): void {
    this.#isEngineDown = true;
    this.engine.shutDown();
  }

  /** frozen, crashed, stopped → up. */
  recoverEngine(options: { readonly killed?: boolean } = {}): void {
    this.#isEngineDown = false;
    this.disturb();
    this.engine.recover(options);
  }

  cutLine(): void {
    this.link.cut();
  }

  healLine(): void {
    this.disturb();
    this.link.heal();
    // On a manager's machine the lines of other hosts ended, too.
    this.#modules.managers.healed?.();
  }

  /** down → up. */
  startDaemon(): void {
    if (this.#daemon || !this.#isPowered || this.#hasLeft) return;
    this.disturb();
    this.#starts += 1;
    const program = new SimProgram(this.clock);
    const worker = this.#makeWorker(program);
    const controller = new AbortController();
    const over = worker.run(controller.signal).catch((error: unknown) => {
      if (!controller.signal.aborted && !program.isDead) this.#modules.onBroken(error);
    });
    this.#daemon = { program, worker, controller, over };
    void this.#modules.onDaemon?.("started");
  }

  /** kill -9: containers keep running, and the line to the manager is reset. */
  killDaemon(): void {
    this.#kill();
    void this.#modules.onDaemon?.("killed");
  }

  /** SIGSTOP: the daemon does nothing and receives nothing until it continues. */
  pauseDaemon(): void {
    this.disturb();
    this.#daemon?.program.pause();
    void this.#modules.onDaemon?.("paused");
  }

  resumeDaemon(): void {
    this.disturb();
    this.#daemon?.program.resume();
    void this.#modules.onDaemon?.("resumed");
  }

  /**
   * `swarm leave`: tells the leader, stops the containers, and ends for good. False when the daemon ended before that.
   */
  async leave(): Promise<boolean> {
    const daemon = this.#daemon;
    if (!daemon) return false;
    this.#leavingDaemon = daemon;
    this.disturb();
    const isOver = new Promise<void>((resolve) => daemon.program.onEnd(resolve));
    const { worker, controller, program } = daemon;
    const left = worker.leaving().then(() => program.call(() => worker.removeAll(controller.signal)));
    await Promise.race([left.catch(() => undefined), isOver]);
    if (this.#daemon !== daemon || controller.signal.aborted) return false;
    controller.abort(new Error("the node left"));
    await daemon.over;
    this.killDaemon();
    this.#hasLeft = true;
    this.wasRemoved();
    return true;
  }

  /** SIGTERM: announces a restart or the host's shutdown, and ends. */
  async stopDaemon(reason: "restarting" | "leaving" = "restarting"): Promise<void> {
    const daemon = this.#daemon;
    if (!daemon) return;
    this.disturb();
    if (reason === "leaving") await daemon.worker.prepareShutdown();
    this.disturb();
    await daemon.worker[reason]();
    await this.#modules.onDaemon?.("stopping");
    daemon.controller.abort(new Error("the daemon was told to stop"));
    await daemon.over;
    await daemon.worker.flushed();
    daemon.program.kill();
    if (this.#daemon === daemon) this.#daemon = undefined;
  }

  /** Cuts the power: everything stops, and no peer is notified. */
  powerOff(): void {
    if (!this.#isPowered) return;
    this.#isPowered = false;
    this.link.cut();
    this.#kill();
    void this.#modules.onDaemon?.("power lost");
    this.engine.crash();
    this.#killContainers();
    this.kernel.forget();
    this.leaseGuard?.powerOff();
  }

  /** The machine boots: the engine first, then the daemon. */
  powerOn(): void {
    if (this.#isPowered) return;
    this.#isPowered = true;
    this.#boots += 1;
    this.payloads.files.clear();
    this.proxy.reboot();
    this.#killContainers();
    this.recoverEngine();
    this.link.reset();
    this.healLine();
    this.startDaemon();
  }

  #kill(): void {
    this.disturb();
    this.#daemon?.program.kill();
    this.#daemon = undefined;
  }

  #killContainers(): void {
    for (const { id, phase } of this.engine.containers) if (phase.kind === "running") this.engine.killProcess(id);
  }

  #makeWorker(program: SimProgram): Worker {
    const { random, log, onEngineCall, sendProbes } = this.#modules;
    const { nodeId, clusterId, address } = this.#options;
    const { disk } = this;
    const state = this.#state;
    const counters = simHostCounters();
    const refuse = () => Promise.reject(new Error(this.diskFault === "full" ? "ENOSPC" : "EIO"));
    return new Worker(
      {
        nodeId,
        clusterId,
        bootId: `${this.name} boot ${this.#boots}`,
        advertiseAddr: address,
        instanceId: `${this.name} start ${this.#starts}`,
        duplicateError: this.#duplicateError,
      },
      {
        engine: engineSeenBy(program, this.engine, onEngineCall),
        dataHold: () => this.#modules.managers.dataHold?.(),
        usageCopy: () => this.#modules.managers.usageCopy?.(),
        kernel: this.kernel.seenBy(program, this.clock),
        ...(sendProbes && { sendProbes: (...call) => program.call(() => sendProbes(...call)) }),
        readCounter: (pid, counter) => program.call(async () => this.requests.read(pid, counter)),
        connections: () => program.call(() => Promise.resolve(this.connections)),
        runProbe: (request) => program.call(() => Promise.resolve(this.answerProbe(request))),
        ...(this.load && { readHostCounters: () => program.call(async () => this.load && counters(this.load)) }),
        readSockets: () => program.call(() => Promise.resolve(this.sockets)),
        state: {
          load: () => program.call(() => state.load()),
          write: (changes) => program.call(() => (this.diskFault ? refuse() : state.write(changes))),
          setOutdated: (is) => program.call(() => (this.diskFault === "read-only" ? refuse() : state.setOutdated(is))),
        },
        // Simulated containers send no requests, so their sockets need no server.
        roleSockets: {
          open: (taskId) => program.call(async () => ({ path: `/run/skep/${taskId}/docker.sock`, createdAtMs: 0 })),
          remove: async () => {},
          removeStrays: async () => {},
        },
        payloadDirectory: {
          tasks: () => program.call(() => this.payloads.tasks()),
          write: (taskId, files) => program.call(() => this.payloads.write(taskId, files)),
          remove: (taskId) => program.call(() => this.payloads.remove(taskId)),
        },
        proxy: {
          recall: () => this.proxy.recall(),
          serve: (set) => program.call(() => this.proxy.serve(set)),
          accessLog: this.proxy.accessLog,
          setLive: (state) => this.proxy.setLive(state),
          connect: () => this.proxy.connect(),
          takeRequests: () => program.call(() => this.proxy.takeRequests()),
          takeReachedLimit: () => this.proxy.takeReachedLimit(),
          close: () => program.call(() => this.proxy.close()),
          stop: () => program.call(() => this.proxy.stop()),
          watch: () => {},
        },
        volumeFiles: {
          ...(disk ? simVolumeFiles(disk, program) : memoryVolumeFiles(program.clock)),
          ...this.volumeFiles,
        },
        ...(this.diskUsedPercent !== undefined && { disks: simDisks(program, () => this.diskUsedPercent ?? 0) }),
        ...(this.rebootRequest && { readRebootRequest: async () => this.rebootRequest }),
        readOomCounts: async () => this.oomCounts,
        ...(this.#modules.backupTarget && { restic: this.#modules.backupTarget.resticOf(program, disk) }),
        ...(disk && { marks: disk.marks, files: disk.files }),
        ...(this.files && { files: this.files }),
        ...(this.marks && { marks: this.marks }),
        ...(this.pools && { pools: this.pools.seenBy(program) }),
        ...(this.leaseGuard && { leaseGuard: this.leaseGuard.seenBy(program) }),
        ...this.projectFiles,
        ...(this.logDisk && { logDirectory: { disk: this.logDisk, path: "logs" } }),
        ...(this.logDisk && { retainedLogDirectory: { disk: this.logDisk.mount(), path: "retained" } }),
        pauseGuard: timerPauseGuard(this.engine, this.clock),
        clock: program.clock,
        random: random.fork(`daemon ${this.#starts}`),
        log: simLog(program, log.with({ program: this.name })),
        metrics: silentMetrics,
        connect: (signal) => this.#connector.connect(program, signal),
        daemonFacts: () => ({
          name: this.#options.engine?.hostname ?? this.name,
          skepVersion: "simulated",
          level: this.level,
        }),
        stateChanged: (state) => {
          this.#connector.managersAre(state.managers);
          this.#modules.stateChanged?.(state);
        },
        leaderIs: (address) => this.#connector.leaderIs(address),
        removed: () => {},
        duplicated: (message) => {
          this.#duplicateError = message;
        },
      },
    );
  }
}
