// Puts together everything that runs only while this manager leads: the loops, the dispatcher, the CA and control.

import { type Random, Scope } from "../base/index.ts";
import type { ManagerPeer } from "../gen/skep/v1/dispatcher.ts";
import type { Node } from "../gen/skep/v1/objects.ts";
import type { NodeVolumes } from "../model/index.ts";
import { Scheduler } from "../scheduler/index.ts";
import { isLeadershipLost, type LoopModules, type Writer } from "../store/index.ts";
import { Allocator } from "./allocator/index.ts";
import { Autoscaler } from "./autoscaler/index.ts";
import {
  BackupLoop,
  ClaimCheck,
  DataRollbacks,
  HeldStarts,
  ImageRestorer,
  KeptBackups,
  measureBackups,
  PoolPointTaker,
  StackBackups,
} from "./backups/index.ts";
import { Recovery } from "./backups/recovery/index.ts";
import { Ca, type Pki, RootRotator } from "./ca/index.ts";
import { CertificateIssuer } from "./certificates/index.ts";
import {
  Control,
  ExternalVolumeReaper,
  LoginRefresher,
  type ManagerStatuses,
  PreviewLoop,
  ProvisionalHomes,
  ReleaseLoop,
  SharedDirectoryWatcher,
  VersionReaper,
} from "./control/index.ts";
import { Dispatcher, findOnNodes, findTaggedOnNodes, findTagOnNodes, taskAssignment } from "./dispatcher/index.ts";
import { Eraser } from "./erasure/index.ts";
import { ExecBroker, OneOffReaper, TaskContainers } from "./exec/index.ts";
import type { ManagerFiles, ManagerHost } from "./host-modules.ts";
import { ImageKeeper, type ImageReplica, Intake } from "./images/index.ts";
import { listPaths, publicProblemsInTurns, releaseEvaluator, webhookProblems } from "./insight/index.ts";
import { type Election, JournalRecorder } from "./journal/index.ts";
import { LogBroker } from "./logs/index.ts";
import {
  type Consensus,
  type Directory,
  type KnownManager,
  Members,
  type PeerActivity,
  RoleManager,
} from "./members/index.ts";
import { Notifier } from "./notifier/index.ts";
import { Cron, Enforcer, Orchestrator, Reaper } from "./orchestrator/index.ts";
import { Rebalancer } from "./rebalancer/index.ts";
import { SafeguardLoop } from "./safeguards/index.ts";
import { ServiceMetrics } from "./service-metrics.ts";
import { type AccessLogs, offerSiteMetrics, readAccessLogs } from "./sites/index.ts";
import { trafficLoops } from "./traffic/index.ts";
import {
  MonthlyTotals,
  type PastUsageReader,
  pastUsageOf,
  swarmTimeOf,
  UsageCollector,
  type UsageCopy,
} from "./usage/index.ts";
import { FailoverLoop } from "./volumes/failover/index.ts";
import { Mover } from "./volumes/mover/index.ts";
import { PoolLoop } from "./volumes/pools/index.ts";
import { Promoter } from "./volumes/promotion/index.ts";
import { StandbyLoop } from "./volumes/standby/index.ts";
import { Archives, Copier, TransferJobs } from "./volumes/transfer/index.ts";
import { VolumeMeter, WarningLoop } from "./warnings/index.ts";
import { ZoneAssigner } from "./zones/index.ts";

export interface LeaderRuntimeOptions {
  /** Called once, with the first part that ended before all parts were told to stop. */
  readonly onFailure: (component: string, error: Error) => void;
}

export interface LeaderRuntimeModules extends LoopModules, Partial<ManagerHost & ManagerFiles> {
  readonly random: Random;
  readonly pki: Pki;
  readonly imageReplica?: ImageReplica | undefined;
  readonly usageCopy?: UsageCopy | undefined;
  readonly self: KnownManager;
  readonly consensus: Consensus;
  readonly readIndex: () => Promise<unknown>;
  readonly directory: Directory;
  readonly peerActivity: PeerActivity;
  readonly managerStatuses: ManagerStatuses;
  readonly election?: () => Election | undefined;
  /** The writer that a part uses. The simulation sees here which part writes what. */
  readonly writerOf?: (part: string, writer: Writer) => Writer;
}

export class LeaderRuntime {
  readonly control: Control;
  readonly dispatcher: Dispatcher;
  readonly volumes: NodeVolumes;
  readonly accessLogs: AccessLogs;
  readonly nodeImages: {
    find(image: string): ReturnType<typeof findOnNodes>;
    findTagged(image: string, serviceId: string): ReturnType<typeof findOnNodes>;
    findTag(stack: string, used: Parameters<typeof findTagOnNodes>[3]): ReturnType<typeof findTagOnNodes>;
  };
  readonly lentLogins: Dispatcher["lentLogins"];
  readonly containers: TaskContainers;
  readonly nodePaths: { list(node: Node): ReturnType<typeof listPaths> };
  readonly ca: Ca;
  readonly members: Members;
  readonly logs: LogBroker;
  readonly execs: ExecBroker;
  readonly transfers: TransferJobs;
  readonly copier: Copier;
  readonly mover: Mover;
  readonly standbys: StandbyLoop;
  readonly provisionalHomes: ProvisionalHomes;
  readonly archives: Archives;
  readonly keptBackups: KeptBackups;
  readonly eraser: Eraser;
  readonly recovery: Recovery;
  readonly backups: BackupLoop;
  readonly claimCheck: ClaimCheck;
  readonly imageIntake: Intake | undefined;
  readonly usage: UsageCollector;
  /** Undefined: this manager has no disk for it. */
  readonly pastUsage: PastUsageReader | undefined;
  readonly monthlyUsage: MonthlyTotals | undefined;
  readonly #scope: Scope;
  readonly #parts: Readonly<Record<string, { run(signal: AbortSignal): Promise<void> }>>;

  constructor(options: LeaderRuntimeOptions, modules: LeaderRuntimeModules) {
    const { managerStatuses, writerOf = (_part, writer) => writer } = modules;
    const modulesOf = (part: string): LeaderRuntimeModules => ({ ...modules, writer: writerOf(part, modules.writer) });
    this.#scope = new Scope(modules.log, options.onFailure, isLeadershipLost);
    this.ca = new Ca(modulesOf("ca"));
    this.logs = new LogBroker(modules);
    const agentSources = { managers: () => managerPeers(managerStatuses), logs: this.logs };
    this.execs = new ExecBroker({ ...modules, offer: (nodeId, offer) => this.dispatcher.offerExec(nodeId, offer) });
    this.usage = new UsageCollector({ ...modules, disksOf: (nodeId) => this.dispatcher.disksOf(nodeId) });
    const usageReported = this.usage.report.bind(this.usage);
    this.dispatcher = new Dispatcher({
      ...modulesOf("dispatcher"),
      ...agentSources,
      leaderId: modules.self.nodeId,
      usageReported,
    });
    this.volumes = this.dispatcher.volumes;
    const proxies = this.dispatcher.sites;
    this.nodeImages = {
      find: (image) => findOnNodes(modules.store, this.dispatcher.calls, image),
      findTagged: (image, serviceId) => findTaggedOnNodes(modules.store, this.dispatcher.calls, image, serviceId),
      findTag: (stack, used) => findTagOnNodes(modules.store, this.dispatcher.calls, stack, used),
    };
    this.lentLogins = this.dispatcher.lentLogins;
    this.containers = new TaskContainers(modules.store, this.dispatcher.calls);
    this.nodePaths = { list: (node) => listPaths(modules.store, this.dispatcher.calls, node) };
    this.accessLogs = { read: (query) => readAccessLogs(modules.store, this.dispatcher.calls, proxies, query) };
    this.transfers = new TransferJobs({ ...modules, calls: this.dispatcher.calls });
    this.copier = new Copier({ ...modules, jobs: this.transfers });
    const volumeMeter = new VolumeMeter({
      ...modules,
      volumes: this.volumes,
      calls: this.dispatcher.calls,
      disksOf: (nodeId) => this.dispatcher.disksOf(nodeId),
      isBeingSaved: (name) => this.backups.progressOf(name) !== undefined,
    });
    const time = swarmTimeOf(modules, (nodeId) => this.dispatcher.clockOffsetOf(nodeId));
    this.control = new Control(
      { signal: this.#scope.signal },
      {
        ...modulesOf("control"),
        ca: this.ca,
        time,
        handOver: (...request) => this.pastUsage?.copies.handOver(...request),
        proxies: () => proxies,
        diskContentsOf: (id) => volumeMeter.of(id),
      },
    );
    this.members = new Members({ ...modulesOf("members"), signal: this.#scope.signal });
    const { control, usage, volumes, copier } = this;
    const { signal } = this.#scope;
    const problems = (ageMaxMs?: number) => publicProblemsInTurns(control, modules.clock.now(), ageMaxMs);
    const journal = new JournalRecorder({ ...modulesOf("journal"), time, problems });
    const core = { signal, volumes, copier, jobs: this.transfers, hooks: control.hooks, journal };
    const promoter = new Promoter({ ...modulesOf("mover"), ...core });
    const cycleNow: StandbyLoop["cycleNow"] = (...request) => this.standbys.cycleNow(...request);
    this.mover = new Mover({ ...modulesOf("mover"), ...core, promoter, standbys: { cycleNow } });
    const controlWriter = modulesOf("control").writer;
    this.archives = new Archives({ ...modulesOf("mover"), ...core, moves: this.mover, controlWriter });
    this.pastUsage =
      modules.usageCopy &&
      pastUsageOf({
        ...modules,
        signal,
        usage,
        own: modules.usageCopy,
        nodeId: modules.self.nodeId,
        calls: this.dispatcher.calls,
        requests: proxies.requests,
        time,
      });
    // Every feature gets these modules, and its own type names those that it uses.
    const featureOf = (part: string) => ({
      ...modulesOf(part),
      ...core,
      proxies,
      calls: this.dispatcher.calls,
      logins: control.logins,
      webhooks: control.webhooks,
      promoter,
      archives: this.archives,
      locks: this.archives.locks,
      confirmations: proxies.confirmations.bind(proxies),
      samples: usage.samples.bind(usage),
      sampledSinceMs: usage.sampledSinceMs.bind(usage),
      samplesOf: (serviceId: string) => usage.current({ serviceId }).Tasks,
      usageOn: (nodeId: string) => usage.current({ nodeId }),
      pastUsage: this.pastUsage,
      time,
      taskAssignment,
      evaluate: () => releaseEvaluator(control, modules.clock.now()),
      problems,
    });
    this.standbys = new StandbyLoop(featureOf("mover"));
    this.recovery = new Recovery(featureOf("backups"));
    this.claimCheck = new ClaimCheck(featureOf("backups"));
    this.backups = new BackupLoop({ ...featureOf("backups"), claimCheck: this.claimCheck });
    this.keptBackups = new KeptBackups({ ...featureOf("backups"), runs: this.backups });
    const stackBackups = new StackBackups({ ...featureOf("backups"), runs: this.backups });
    this.eraser = new Eraser({ ...featureOf("control"), control, stackBackups });
    const { imageFiles, imageReplica: replica } = modules;
    this.imageIntake = imageFiles && replica && new Intake({ ...modules, ...imageFiles, replica, signal });
    this.provisionalHomes = new ProvisionalHomes(featureOf("control"));
    const { pastUsage, accessLogs } = this;
    const sizes = { measureBackups: measureBackups.bind(undefined, featureOf("backups")) };
    this.monthlyUsage = pastUsage && new MonthlyTotals({ ...featureOf("usage"), ...sizes, pastUsage });
    this.#parts = {
      orchestrator: new Orchestrator({}, featureOf("orchestrator")),
      allocator: new Allocator(featureOf("allocator")),
      scheduler: new Scheduler(featureOf("scheduler")),
      dispatcher: this.dispatcher,
      enforcer: new Enforcer(featureOf("enforcer")),
      mover: this.mover,
      pools: new PoolLoop({ ...featureOf("mover"), moves: this.mover }),
      standbys: this.standbys,
      failover: new FailoverLoop({ ...featureOf("mover"), standbys: this.standbys }),
      backups: this.backups,
      claimCheck: this.claimCheck,
      rebalancer: new Rebalancer(featureOf("rebalancer")),
      zones: new ZoneAssigner(featureOf("zones")),
      safeguards: new SafeguardLoop(featureOf("safeguards")),
      cron: new Cron(featureOf("cron")),
      reaper: new Reaper(featureOf("reaper")),
      // It carries out the requests of users, so it writes as control.
      releases: new ReleaseLoop(featureOf("control")),
      heldStarts: new HeldStarts(featureOf("backups")),
      poolPoints: new PoolPointTaker(featureOf("backups")),
      dataRollbacks: new DataRollbacks({ ...featureOf("control"), recovery: this.recovery }),
      previews: new PreviewLoop({
        ...featureOf("control"),
        control,
        isClockWrong: async () =>
          (await problems()).some(({ Kind, Object: { ID } }) => Kind === "clock-skew" && ID === modules.self.nodeId),
      }),
      eraser: this.eraser,
      sharedDirectories: new SharedDirectoryWatcher(featureOf("control")),
      externalVolumes: new ExternalVolumeReaper(featureOf("control")),
      provisionalHomes: this.provisionalHomes,
      versions: new VersionReaper(featureOf("versions")),
      logins: new LoginRefresher(featureOf("logins")),
      certificates: new CertificateIssuer(featureOf("certificates")),
      roles: new RoleManager(featureOf("roles")),
      ca: this.ca,
      rotator: new RootRotator(featureOf("ca")),
      logs: this.logs,
      execs: this.execs,
      oneOffs: new OneOffReaper({ ...featureOf("control"), execs: this.execs }),
      usage: this.usage,
      ...(this.pastUsage && { pastUsage: this.pastUsage }),
      ...(this.monthlyUsage && { monthlyUsage: this.monthlyUsage }),
      autoscaler: new Autoscaler(featureOf("autoscaler")),
      ...trafficLoops(featureOf("traffic")),
      volumeMeter,
      journal,
      ...(pastUsage && { warnings: new WarningLoop({ ...featureOf("warnings"), pastUsage, accessLogs }) }),
      notifier: new Notifier({
        ...featureOf("notifier"),
        problems: () => webhookProblems(control, modules.clock.now()),
      }),
      metrics: new ServiceMetrics(modules),
      siteMetrics: { run: (signal) => offerSiteMetrics(featureOf("sites"), signal) },
      imageRestorer: new ImageRestorer(featureOf("backups")),
      ...imageLoops(featureOf("images")),
    };
  }

  /** Starts every part in one scope. */
  start(): void {
    for (const [name, part] of Object.entries(this.#parts)) this.#scope.start(name, (signal) => part.run(signal));
  }

  /** Asks every part to stop and waits until it has. */
  stop(reason: string): Promise<void> {
    return this.#scope.stop(reason);
  }
}

function imageLoops(modules: LeaderRuntimeModules): { images?: ImageKeeper } {
  const { imageFiles, imageReplica: replica, self, managerStatuses } = modules;
  const managers = () => [...managerStatuses.all()].map(([nodeId, status]) => ({ ...status, nodeId }));
  if (imageFiles === undefined || replica === undefined) return {};
  return { images: new ImageKeeper({ ...modules, ...imageFiles, replica, nodeId: self.nodeId, managers }) };
}

function managerPeers(managerStatuses: ManagerStatuses): readonly ManagerPeer[] {
  return [...managerStatuses.all()].map(([nodeId, { addr }]) => ({ nodeId, addr }));
}
