// Puts the worker of one node together: agent, tasks, engine watch and reporter.

import { firstMessages, millis, wallTime } from "../base/index.ts";
import { type DiskSpace, GoodbyeReason, type MigrationState } from "../gen/skep/v1/dispatcher.ts";
import { type NodeDescription, TaskState } from "../gen/skep/v1/objects.ts";
import { DockerSwarmGuard } from "../migration/worker/index.ts";
import { lostAddressIn, type NetworkAttacher, type NetworkFault, networkFaultsIn, slackMsOf } from "../model/index.ts";
import { Agent } from "./agent/agent.ts";
import { type DaemonFacts, describeNode } from "./agent/description.ts";
import { LeaderContact } from "./agent/leader-contact.ts";
import { Reporter } from "./agent/reporter.ts";
import { requestHandlers } from "./agent/requests.ts";
import { Availability } from "./availability.ts";
import { DumpLoader } from "./backups/dump-loader.ts";
import { sweepCheckContainers } from "./container/check-containers.ts";
import { DiskWatch } from "./disks.ts";
import { EngineWatch } from "./engine-watch.ts";
import { type AwaitingClient, ExecRun } from "./exec.ts";
import { ImageCollector } from "./images/collector.ts";
import { FailedLogs, LogReaders, RetainedLogs } from "./logs/index.ts";
import {
  Attachments,
  Networks,
  NodeLocalNetworks,
  PortGuard,
  PortListeners,
  publishedPorts,
  Warnings,
} from "./network/index.ts";
import { ProjectFiles } from "./project-files/project-files.ts";
import { RebootWatch } from "./reboot-watch.ts";
import { SiteFirewall } from "./sites/firewall.ts";
import { HalfClosed } from "./sites/half-closed.ts";
import { Sites } from "./sites/sites.ts";
import type { Deletions } from "./state.ts";
import type { Leftover } from "./tasks/other-containers.ts";
import { setHold } from "./tasks/requests.ts";
import type { TaskSummary } from "./tasks/summary.ts";
import { Tasks } from "./tasks/tasks.ts";
import { Visitors } from "./tasks/visitors.ts";
import { exposeUsage } from "./usage/metrics.ts";
import { UsageSampler } from "./usage/sampler.ts";
import { AnonymousKeeper } from "./volumes/anonymous/keeper.ts";
import { Leases } from "./volumes/lease/leases.ts";
import { NewerCopies } from "./volumes/newer-copies.ts";
import { PoolMover } from "./volumes/pools/mover.ts";
import type { Pause } from "./volumes/quiesced.ts";
import { TransferJobs } from "./volumes/transfer/jobs.ts";
import type { WorkerModules, WorkerOptions } from "./worker-modules.ts";

export class Worker {
  readonly #modules: WorkerModules;
  readonly #reporter: Reporter;
  readonly #engineWatch: EngineWatch;
  readonly #diskWatch: DiskWatch;
  readonly #rebootWatch: RebootWatch;
  readonly #imageCollector: ImageCollector | undefined;
  readonly #dockerGuard: DockerSwarmGuard;
  readonly #tasks: Tasks;
  readonly #networks: Networks;
  readonly #nodeLocal: NodeLocalNetworks;
  readonly #warnings: Warnings;
  readonly #listeners: PortListeners;
  readonly #portGuard: PortGuard | undefined;
  readonly #attachments: Attachments;
  readonly #sites: Sites;
  readonly #logs: LogReaders;
  readonly #failedLogs: FailedLogs | undefined;
  readonly #retainedLogs: RetainedLogs | undefined;
  readonly #transfers: TransferJobs;
  readonly #anonymous: AnonymousKeeper | undefined;
  readonly #newerCopies: NewerCopies;
  readonly #leases: Leases | undefined;
  readonly #agent: Agent;
  readonly #availability: Availability;
  readonly #usage: UsageSampler;
  readonly #awaitingClient: AwaitingClient = new Map();
  readonly #duplicateError: string | undefined;
  readonly #start: Pick<DaemonFacts, "bootId" | "instanceId">;
  #deletions: Deletions = {};
  #runSignal: AbortSignal | undefined;
  #removal: Promise<void> = Promise.resolve();

  constructor(options: WorkerOptions, modules: WorkerModules) {
    this.#modules = modules;
    this.#duplicateError = options.duplicateError;
    this.#start = { bootId: options.bootId, instanceId: options.instanceId };
    this.#reporter = new Reporter(modules.clock);
    const isEngineShared = (): boolean => this.#dockerGuard.migration !== undefined;
    this.#engineWatch = new EngineWatch({ ...modules, isEngineShared, onChange: () => this.#engineChanged() });
    this.#diskWatch = new DiskWatch({
      ...modules,
      engineDirectory: () => this.#engineWatch.info?.dataRoot,
      imageStoreSocket: () => this.#engineWatch.info?.imageStoreSocket,
      writtenData: () => this.#tasks.writtenData,
      writeError: () => this.#tasks.journal.error,
      onChange: () => this.#agent.reportDisks(),
      onMeasured: (space) => void this.#diskMeasured(space),
    });
    this.#rebootWatch = new RebootWatch({ ...modules, onChange: () => this.factsChanged() });
    this.#imageCollector = this.#newImageCollector();
    this.#dockerGuard = new DockerSwarmGuard({
      ...modules,
      isOwn: (container) => this.#tasks.others.isOwn(container),
      isEngineUnresponsive: () => this.#engineWatch.isUnresponsive,
      changed: () => this.factsChanged(),
    });
    const name = modules.daemonFacts().name;
    const contact = new LeaderContact(modules.clock, () => this.#agent.ping());
    const { files, volumeFiles } = modules;
    const anonymous = files && volumeFiles && new AnonymousKeeper({ ...modules, files, volumeFiles });
    this.#anonymous = anonymous;
    const poolMover = modules.pools && new PoolMover({ ...modules, pools: modules.pools });
    this.#newerCopies = new NewerCopies(options.nodeId, modules);
    this.#leases =
      modules.leaseGuard &&
      new Leases({
        ...modules,
        leaseGuard: modules.leaseGuard,
        store: (...change) => this.#tasks.journal.write(...change),
        changed: () => this.factsChanged(),
      });
    this.#failedLogs = modules.logDirectory && new FailedLogs(modules.logDirectory, modules);
    const retainedLogs =
      modules.retainedLogDirectory &&
      new RetainedLogs(modules.retainedLogDirectory, {
        ...modules,
        hasScratchCopy: () => this.#transfers.hasScratchCopy,
        beforeDeletion: () => this.announceDeletion("logs"),
        bootId: options.bootId ?? "",
        isServing: () => this.#sites.isServing,
      });
    this.#retainedLogs = retainedLogs;
    const node = () => this.#tasks.nodeFacts();
    const projectFiles = modules.sentCopies && new ProjectFiles({ ...modules, copies: modules.sentCopies, node });
    const visitors =
      modules.sendProbes &&
      new Visitors({
        clock: modules.clock,
        sendProbes: modules.sendProbes,
        networkOf: (id) => this.#networks.rows.get(id),
        ask: (question) => this.#agent.askVisitors(question),
      });
    const call = modules.kernel?.call?.bind(modules.kernel);
    this.#portGuard =
      call &&
      modules.firewalls &&
      new PortGuard({
        firewalls: modules.firewalls,
        call,
        clock: modules.clock,
        ports: () => publishedPorts(this.#networks.rows.values(), this.#tasks.ports),
        engineBridges: () => this.#networks.engineBridges,
        isEngineShared,
        changed: () => this.factsChanged(),
      });
    const guardPorts = this.#portGuard?.current.bind(this.#portGuard);
    this.#tasks = new Tasks(
      { ...options, ...(name !== undefined && { name }) },
      {
        ...modules,
        engineWatch: this.#engineWatch,
        imageCollector: this.#imageCollector,
        failedLogs: this.#failedLogs,
        retainedLogs,
        awaitingClient: this.#awaitingClient,
        outsideWriters: {
          list: (signal) => this.#dockerGuard.list(signal),
          blockerFor: (own) => modules.dataHold?.() ?? this.#dockerGuard.blockerFor(own),
        },
        reporter: this.#reporter,
        projectFiles,
        anonymous,
        poolMover,
        leases: this.#leases,
        contact,
        onWriteErrorChange: () => this.#diskWatch.update(),
        askNodes: (nodeIds) => this.#agent.askNodes(nodeIds),
        isServed: (serviceId) => this.#networks.isServed(serviceId),
        visitors,
        lateAddress: () => this.#networks.kernelProbed.then(() => lostAddressIn(this.#networks.ability)),
        setIdle: (task, isIdle) => {
          this.#networks.setIdle(task, isIdle);
          this.#availability.tasksChanged();
        },
        deriveMacs: (...args) => this.#attachments.deriveMacs(...args),
        publishPorts: (container, signal) => this.#attachments.publishPorts(container, signal),
        guardPorts,
        joining: async (task, signal) => {
          if (task.nodeLocalNetworks.length === 0) return this.#networks.joining(task.addresses, signal, task);
          const localNames = await this.#nodeLocal.ensure(task.nodeLocalNetworks, signal);
          return { ...(await this.#networks.joining(task.addresses, signal, task)), localNames };
        },
      },
    );
    const dataPath = modules.dataPath ?? (() => ({ address: options.advertiseAddr, towards: "" }));
    this.#warnings = new Warnings({ ...modules, changed: () => this.factsChanged() });
    this.#listeners = new PortListeners({
      ...modules,
      networks: () => this.#networks.rows.values(),
      warnings: this.#warnings,
      isEngineShared,
      guardPorts,
      changed: () => this.#networks.portsChanged(),
    });
    this.#networks = new Networks({
      ...modules,
      nodeId: options.nodeId,
      ...(modules.portSockets && { ports: this.#listeners }),
      ...(visitors && { sendProbes: visitors.sendProbes }),
      warnings: this.#warnings,
      kernel: modules.kernel,
      isEngineShared,
      names: modules.names,
      dnsClients: {
        creatorIds: () => this.#tasks.creatorIds,
        tasks: () => this.#tasks.assignments,
        plain: () => this.#attachments.containers,
        engineVersion: () => this.#engineWatch.info?.version,
      },
      journal: this.#tasks.journal,
      dataPath,
      abilityChanged: () => this.factsChanged(),
      rowsChanged: () => {
        this.#listeners.rowsChanged();
        this.#sites.tasksChanged();
      },
    });
    this.#nodeLocal = new NodeLocalNetworks({ ...modules, isEngineShared, tasks: () => this.#tasks.assignments });
    this.#attachments = new Attachments(options, {
      ...modules,
      networks: this.#networks,
      reportChanged: () => this.#agent.reportAttachments(),
    });
    this.#sites = new Sites({
      ...modules,
      halfClosed: call && new HalfClosed(call, modules.clock),
      firewall: call && new SiteFirewall({ ...modules, call, warnings: this.#warnings }),
      ingress: () => (modules.kernel ? this.#networks.ingress : "ready"),
      stickyTasks: () => this.#networks.stickyTasks,
      setSuccessors: (ports) => this.#networks.setSuccessors(ports),
      hasTasks: (port) => !modules.kernel || this.#networks.hasTasksAt(port),
      areTasksDown: (port) => this.#networks.areTasksDownAt(port),
      warnings: this.#warnings,
      report: (report) => this.#agent.reportSites(report),
    });
    const adoptionOf = (taskId: string) => this.#tasks.find(taskId)?.memo.adoption;
    this.#logs = new LogReaders(options, { ...modules, adoptionOf, failedLogs: this.#failedLogs, retainedLogs });
    const { payloads } = this.#tasks;
    const loader = new DumpLoader({
      ...modules,
      nodeId: options.nodeId,
      node,
      payloads,
      projectFiles,
    });
    this.#transfers = new TransferJobs({
      ...modules,
      nodeId: options.nodeId,
      loader,
      projectFiles,
      imageCollector: this.#imageCollector,
      poolMover,
      quiesced: this.#tasks.quiesced,
    });
    const parts = { engineWatch: this.#engineWatch, tasks: this.#tasks, networks: this.#networks, sites: this.#sites };
    this.#availability = new Availability({ ...modules, ...parts, report: () => this.#agent.reportEngine() });
    this.#agent = new Agent(options, {
      ...modules,
      contact,
      onNodeStatuses: (standings) => this.#tasks.others.applyNodeStatuses(standings),
      onPrePulls: (pulls) => this.#tasks.prePulls.set(pulls),
      onNeededImages: (answer) => this.#imageCollector?.answered(answer),
      onLostVisitors: (answer) => visitors?.answered(answer),
      sites: this.#sites,
      logs: this.#logs,
      transfers: this.#transfers,
      handlers: requestHandlers(
        {
          ...modules,
          anonymous,
          poolMover,
          retainedLogs,
          leases: this.#leases,
          imageTags: this.#imageCollector?.tags,
          imageCollector: this.#imageCollector,
          failedLogs: this.#failedLogs,
          tasks: this.#tasks,
          projectFiles,
          running: () => this.#tasks.running,
          paths: () => this.#networks.paths,
          findTask: (taskId) => this.#tasks.find(taskId),
          latency: (request, signal) => this.#networks.latencyTo(request, signal),
        },
        this.#transfers,
        () => this.#runSignal,
      ),
      exec: (offer, attach) => {
        const own = { ...modules, awaitingClient: this.#awaitingClient, quiesced: this.#tasks.quiesced };
        if (this.#runSignal) void new ExecRun(offer, own).run(attach, this.#runSignal);
      },
      reporter: this.#reporter,
      known: () => this.#tasks.known,
      describe: () => this.#describe(),
      engineHealth: () => this.#availability.health,
      diskReport: () => this.#diskWatch.report,
      networks: this.#networks,
      stateChanged: (state) => {
        modules.engine.slackMs = slackMsOf(millis(state.heartbeatPeriod));
        this.#reporter.setLevel(state.level ?? 0);
        this.#imageCollector?.setLimit(state.diskLimit);
        this.#newerCopies.set(state);
        retainedLogs?.set(state);
        this.#setMigration(state.moveIn);
        modules.stateChanged(state);
      },
      attachments: this.#attachments,
      assigned: (assignments) => {
        this.#tasks.apply(assignments);
        this.#networks.setTasks(this.#tasks.currentAssignments);
        this.#availability.tasksChanged();
        if (assignments.firstSetComplete) this.#networks.confirm();
      },
      removed: (message) => this.#removed(message),
      duplicated: (message) => {
        modules.duplicated?.(message);
        this.#stopAsDuplicate(message);
      },
      contested: () => {
        this.#tasks.postponeResume();
        this.#networks.postponeTunnel();
      },
      isRebooted: () => this.#tasks.isRebooted || (options.sessionBootId ?? options.bootId) !== options.bootId,
    });
    this.#usage = new UsageSampler({
      ...modules,
      running: () => (this.#engineWatch.isUnresponsive ? [] : this.#tasks.sampled),
      report: (report) => this.#agent.reportUsage(report),
    });
    this.#diskWatch.expose(modules.metrics, () => name ?? this.#engineWatch.info?.hostname ?? "");
    exposeUsage(modules.metrics, this.#usage, () => name ?? this.#engineWatch.info?.hostname ?? "");
  }

  /** Whether this node has a session that a leader accepted. */
  get isConnected(): boolean {
    return this.#agent.isConnected;
  }

  /** Keeps a Compose container from being restarted after the engine has stopped it, or ends that. False: no change. */
  setHold(containerId: string, isHeld: boolean, signal: AbortSignal): Promise<boolean> {
    return setHold(containerId, isHeld, { ...this.#modules, findTask: (id) => this.#tasks.find(id) }, signal);
  }

  /** The last pause of a container for a backup, since this worker has started. */
  lastPause(containerId: string): Pause | undefined {
    return this.#tasks.quiesced.lastPause(containerId);
  }

  /** Undefined: the engine has no plain containers. */
  get attacher(): NetworkAttacher | undefined {
    return this.#modules.engine.attached ? this.#attachments : undefined;
  }

  /** The running Skep containers of this engine that no known daemon manages. */
  get leftovers(): readonly Leftover[] {
    return this.#tasks.others.leftovers;
  }

  /** The tasks of Docker's swarm that came too near to Skep's services, as sentences. */
  get dockerConflicts(): readonly string[] {
    const messages = this.#dockerGuard.conflicts.map(({ message }) => message);
    return firstMessages(messages, 20, "conflicts");
  }

  /** The faults of this node's overlay networks. */
  get networkFaults(): readonly NetworkFault[] {
    return networkFaultsIn(this.#warnings.shown);
  }

  /** The hosts at which the tunnel has reached this node. */
  tunnelHostsOf(nodeId: string): readonly string[] {
    return this.#networks.hostsOf(nodeId);
  }

  /** The tasks that no leader has told this node to stop. */
  get taskIds(): ReadonlySet<string> {
    return new Set(
      this.#tasks.currentAssignments.flatMap((task) => (task.desiredState < TaskState.SHUTDOWN ? task.id : [])),
    );
  }

  /** Asks the engine which of this node's tasks run. */
  taskSummary(signal: AbortSignal): Promise<TaskSummary> {
    return this.#tasks.taskSummary(signal);
  }

  /** The result of `daemonFacts` changed, for example by a new certificate. It is sent to the leader. */
  factsChanged(): void {
    this.#agent.reportEngine();
  }

  /**
   * Runs until the signal is aborted; containers keep running. Rejects with the signal's reason, or with the error that
   * ended it.
   */
  async run(signal: AbortSignal): Promise<void> {
    this.#runSignal = signal;
    await this.#tasks.payloads.restore();
    await this.#sites.recall();
    const content = await this.#modules.state.load();
    this.#dockerGuard.setMigration(content.migration);
    this.#deletions = content.deletions ?? {};
    this.#networks.recall(content.networks);
    this.#leases?.recall(content.leases);
    this.#tasks.restore(content);
    this.#networks.setTasks(this.#tasks.currentAssignments);
    if (this.#duplicateError !== undefined) this.#stopAsDuplicate(this.#duplicateError);
    await Promise.all([
      this.#engineWatch.run(signal),
      this.#engineWatch.firstCheck.then(() => this.#diskWatch.run(signal)),
      this.#rebootWatch.run(signal),
      this.#availability.run(signal),
      this.#dockerGuard.run(signal),
      this.#imageCollector?.run(signal),
      this.#imageCollector?.tags.followPulls(signal),
      this.#portGuard?.run(signal),
      this.#networks.run(signal),
      this.#nodeLocal.run(signal),
      this.#attachments.run(signal),
      this.#listeners.run(signal),
      this.#sites.run(signal),
      this.#tasks.run(signal),
      this.#serve(signal),
      this.#failedLogs?.run(signal),
      this.#retainedLogs?.run(signal),
      this.#usage.run(signal),
      this.#transfers.run(signal),
      this.#anonymous?.run(signal),
      this.#newerCopies.run(signal),
      this.#engineWatch.firstCheck.then(() => this.#leases?.run(signal)),
      sweepCheckContainers(this.#modules, signal),
    ]);
  }

  /**
   * Tells the leader that the daemon restarts, so that it keeps this node's tasks for a while. Call it before `run` is
   * aborted.
   */
  restarting(): Promise<void> {
    return this.#agent.goodbye(GoodbyeReason.RESTART);
  }

  /** Lets the open requests finish, because the machine goes down. Call it before `leaving`. */
  async prepareShutdown(): Promise<void> {
    await this.#availability.prepareShutdown();
    await this.#leases?.prepareShutdown();
  }

  /** Tells the leader that the machine goes down or the node leaves, so that it replaces the tasks at once. */
  leaving(): Promise<void> {
    return this.#agent.goodbye(GoodbyeReason.LEAVE);
  }

  /** Removes every container and network of this node. Call it after `leaving`, when the node is no longer a member. */
  async removeAll(signal: AbortSignal): Promise<void> {
    // The keys of the sites leave the node even if its engine hangs.
    await Promise.all([this.#retainedLogs?.removeAll(), this.#sites.removeAll(signal), this.#tasks.removeAll(signal)]);
    await this.#leases?.removeAll();
    await this.#newerCopies.releaseAll(signal);
    await this.#attachments.releaseAll(signal);
    await this.#nodeLocal.prune(signal);
    await this.#networks.removeAll(signal);
    await this.#portGuard?.remove();
  }

  /** Resolves when all changes so far are in the local state. Call it after `run`, before that is closed. */
  async flushed(): Promise<void> {
    await this.#removal;
    await this.#retainedLogs?.flushed();
    await this.#networks.flushed();
    await this.#tasks.flushed();
  }

  /** Runs the agent. A session needs the engine's description, so this waits for the engine's first check. */
  async #serve(signal: AbortSignal): Promise<void> {
    await this.#engineWatch.firstCheck;
    await this.#networks.kernelProbed;
    signal.throwIfAborted();
    await this.#agent.run(signal);
  }

  #newImageCollector(): ImageCollector | undefined {
    const { engine, disks } = this.#modules;
    if (!engine.imageStore || !disks?.seesEngine || !disks.files) return undefined;
    return new ImageCollector({
      ...this.#modules,
      images: engine.imageStore,
      files: disks.files,
      measure: () => this.#diskWatch.measureImages(),
      wanted: () => [
        ...this.#tasks.assignments.flatMap(({ spec }) => spec?.container?.image ?? []),
        ...this.#tasks.prePulls.listedImages,
      ],
      // The services of Docker's swarm may need the same images, and the leader does not know them all.
      ask: (question) => !this.#engineWatch.info?.inSwarm && this.#agent.askImages(question),
    });
  }

  #describe(): NodeDescription | undefined {
    const { info } = this.#engineWatch;
    const { report } = this.#portGuard ?? {};
    const faults = [...(report?.faults ?? []), ...this.#networks.firewallFaults];
    const firewall = report || faults.length > 0 ? { closedPorts: [], keptPorts: [], ...report, faults } : undefined;
    const overlay = { ...this.#networks.ability, warnings: this.#warnings.shown, firewall };
    const facts = { ...this.#modules.daemonFacts(), ...this.#start, ...this.#rebootWatch.facts };
    const stored = { ...this.#deletions, ...(this.#leases?.isActive && { hasLeases: true }) };
    return info && { ...describeNode(info, facts, overlay, this.#dockerGuard.conflicts), ...stored };
  }

  async #diskMeasured(space: DiskSpace): Promise<void> {
    const announce = () => this.announceDeletion("usage");
    await this.#modules.usageCopy?.()?.diskMeasured(space, this.#transfers.hasScratchCopy, announce);
  }

  /** Has the leader record in the journal that this node deletes history to free disk space. It stores that first. */
  async announceDeletion(what: "logs" | "usage"): Promise<void> {
    const { clock } = this.#modules;
    this.#deletions = { ...this.#deletions, [`${what}DeletedAt`]: wallTime(clock.now()) };
    this.#tasks.journal.write({ kind: "deletions", deletions: this.#deletions });
    this.factsChanged();
    await this.#tasks.flushed();
  }

  /** Stores the migration, so that the node guards its volumes after a restart without a leader. */
  #setMigration(migration: MigrationState | undefined): void {
    const wasMigrating = this.#dockerGuard.migration !== undefined;
    if (!this.#dockerGuard.setMigration(migration)) return;
    this.#tasks.journal.write({ kind: "migration", migration });
    if (wasMigrating !== (migration !== undefined)) this.#engineWatch.checkNow();
  }

  #engineChanged(): void {
    if (!this.#engineWatch.isUnresponsive) {
      this.#tasks.engineBack();
      this.#networks.engineBack();
    }
    this.#availability.engineChanged();
  }

  /** member → duplicate: the tunnel ends first, because it takes the other host's traffic. Volumes stay. */
  #stopAsDuplicate(reason: string): void {
    // @log Another host with the same node identity was running first. Follow `reason`.
    this.#modules.log.error("this host is a duplicate of another node: stopping its containers", { reason });
    this.#networks.closeTunnel();
    if (this.#runSignal) this.#removal = this.removeAll(this.#runSignal).catch(() => undefined);
  }

  /** member → removed: this node's work must stop. */
  #removed(message: string): void {
    const { log, removed } = this.#modules;
    // @log To rejoin, run `swarm leave`, then `swarm join`.
    log.error("node removed from the cluster: stopping its containers", { reason: message });
    const signal = this.#runSignal;
    if (!signal) return;
    this.#removal = this.removeAll(signal).then(
      () => removed(message),
      () => undefined,
    );
  }
}
