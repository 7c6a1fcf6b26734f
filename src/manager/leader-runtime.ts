// Puts together everything that runs only while this manager leads: the loops, the dispatcher, the CA and control.

import { type Random, Scope } from "../base/index.js";
import type { NodeVolumes } from "../model/index.js";
import { Scheduler } from "../scheduler/index.js";
import type { LoopModules, Writer } from "../store/index.js";
import { Allocator } from "./allocator/index.js";
import { Autoscaler } from "./autoscaler/index.js";
import { BackupLoop, ImageRestorer } from "./backups/index.js";
import { Recovery } from "./backups/recovery/index.js";
import { Ca, type Pki, RootRotator } from "./ca/index.js";
import { CertificateIssuer } from "./certificates/index.js";
import { Control, LoginRefresher, type ManagerStatuses, VersionReaper } from "./control/index.js";
import { Dispatcher } from "./dispatcher/index.js";
import { ExecBroker } from "./exec/index.js";
import type { ManagerFiles, ManagerHost } from "./host-modules.js";
import { ImageKeeper, type ImageReplica, Intake } from "./images/index.js";
import { publicProblems } from "./insight/index.js";
import { LogBroker } from "./logs/index.js";
import {
  type Consensus,
  type Directory,
  type KnownManager,
  Members,
  type PeerActivity,
  RoleManager,
} from "./members/index.js";
import { Notifier } from "./notifier/index.js";
import { Cron, Enforcer, Orchestrator, Reaper } from "./orchestrator/index.js";
import { Rebalancer } from "./rebalancer/index.js";
import { ServiceMetrics } from "./service-metrics.js";
import { offerSiteMetrics } from "./sites/index.js";
import { AnswerWatcher, TrafficWatcher } from "./traffic/index.js";
import { UsageCollector } from "./usage/index.js";
import { Mover } from "./volumes/mover/index.js";
import { Archives, Copier, TransferJobs } from "./volumes/transfer/index.js";

export interface LeaderRuntimeOptions {
  /** Called once, with the first part that ended before all parts were told to stop. */
  readonly onFailure: (component: string, error: Error) => void;
}

export interface LeaderRuntimeModules extends LoopModules, Partial<ManagerHost & ManagerFiles> {
  readonly random: Random;
  readonly pki: Pki;
  readonly imageReplica?: ImageReplica | undefined;
  readonly self: KnownManager;
  readonly consensus: Consensus;
  readonly readIndex: () => Promise<unknown>;
  readonly directory: Directory;
  readonly peerActivity: PeerActivity;
  readonly managerStatuses: ManagerStatuses;
  /** The writer that a part uses. The simulation sees here which part writes what. */
  readonly writerOf?: (part: string, writer: Writer) => Writer;
}

export class LeaderRuntime {
  readonly control: Control;
  readonly dispatcher: Dispatcher;
  readonly volumes: NodeVolumes;
  readonly ca: Ca;
  readonly members: Members;
  readonly logs: LogBroker;
  readonly execs: ExecBroker;
  readonly transfers: TransferJobs;
  readonly copier: Copier;
  readonly mover: Mover;
  readonly archives: Archives;
  readonly recovery: Recovery;
  readonly backups: BackupLoop;
  readonly imageIntake: Intake | undefined;
  readonly usage: UsageCollector;
  readonly #scope: Scope;
  readonly #parts: Readonly<Record<string, { run(signal: AbortSignal): Promise<void> }>>;

  constructor(options: LeaderRuntimeOptions, modules: LeaderRuntimeModules) {
    const { managerStatuses, writerOf = (_part, writer) => writer } = modules;
    const modulesOf = (part: string): LeaderRuntimeModules => ({ ...modules, writer: writerOf(part, modules.writer) });
    this.#scope = new Scope(modules.log, options.onFailure);
    this.ca = new Ca(modulesOf("ca"));
    this.logs = new LogBroker(modules);
    const agentSources = { managers: () => managerPeers(managerStatuses), logs: this.logs };
    this.execs = new ExecBroker({ ...modules, offer: (nodeId, id) => this.dispatcher.offerExec(nodeId, id) });
    this.usage = new UsageCollector(modules);
    const usageReported = this.usage.report.bind(this.usage);
    const disksReported = this.usage.reportDisks.bind(this.usage);
    this.dispatcher = new Dispatcher({ ...modulesOf("dispatcher"), ...agentSources, usageReported, disksReported });
    this.volumes = this.dispatcher.volumes;
    const proxies = this.dispatcher.sites;
    this.transfers = new TransferJobs({ ...modules, calls: this.dispatcher.calls });
    this.copier = new Copier({ ...modules, jobs: this.transfers });
    this.control = new Control(
      { signal: this.#scope.signal },
      { ...modulesOf("control"), ca: this.ca, proxies: () => proxies },
    );
    this.members = new Members({ ...modulesOf("members"), signal: this.#scope.signal });
    this.mover = new Mover({
      ...modulesOf("mover"),
      copier: this.copier,
      volumes: this.dispatcher.volumes,
      hooks: this.control.hooks,
    });
    const archiving = {
      jobs: this.transfers,
      copier: this.copier,
      moves: this.mover,
      volumes: this.dispatcher.volumes,
    };
    this.archives = new Archives({ ...modulesOf("mover"), ...archiving, signal: this.#scope.signal });
    this.recovery = new Recovery({ ...modules, ...archiving, archives: this.archives });
    const { locks } = this.archives;
    const backupModules = { ...modulesOf("backups"), ...archiving, locks, hooks: this.control.hooks };
    this.backups = new BackupLoop(backupModules);
    const { imageReplica: replica } = modules;
    this.imageIntake = replica && new Intake({ ...modules, replica, signal: this.#scope.signal });
    const sampling = {
      samples: (signal: AbortSignal) => this.usage.samples(signal),
      sampledSinceMs: (nodeId: string) => this.usage.sampledSinceMs(nodeId),
    };
    this.#parts = {
      orchestrator: new Orchestrator({}, modulesOf("orchestrator")),
      allocator: new Allocator(modulesOf("allocator")),
      scheduler: new Scheduler({ ...modulesOf("scheduler"), volumes: this.dispatcher.volumes }),
      dispatcher: this.dispatcher,
      enforcer: new Enforcer(modulesOf("enforcer")),
      mover: this.mover,
      backups: this.backups,
      rebalancer: new Rebalancer(modulesOf("rebalancer")),
      cron: new Cron(modulesOf("cron")),
      reaper: new Reaper(modulesOf("reaper")),
      versions: new VersionReaper(modulesOf("versions")),
      logins: new LoginRefresher({ ...modulesOf("logins"), logins: this.control.logins }),
      certificates: new CertificateIssuer({
        ...modulesOf("certificates"),
        confirmations: (name) => this.dispatcher.sites.confirmations(name),
      }),
      roles: new RoleManager(modulesOf("roles")),
      ca: this.ca,
      rotator: new RootRotator(modulesOf("ca")),
      logs: this.logs,
      execs: this.execs,
      usage: this.usage,
      autoscaler: new Autoscaler({ ...modulesOf("autoscaler"), ...sampling, proxies }),
      traffic: new TrafficWatcher({
        ...modulesOf("traffic"),
        calls: this.dispatcher.calls,
        samplesOf: (serviceId) => this.usage.current({ serviceId }).Tasks,
      }),
      notifier: new Notifier({
        ...modulesOf("notifier"),
        webhooks: this.control.webhooks,
        problems: () => publicProblems(this.control, modules.clock.now()),
      }),
      answers: new AnswerWatcher({ ...modulesOf("traffic"), requests: proxies.requests }),
      metrics: new ServiceMetrics(modules),
      siteMetrics: { run: (signal) => offerSiteMetrics({ ...modules, proxies }, signal) },
      imageRestorer: new ImageRestorer(backupModules),
      ...imageLoops(modulesOf("images")),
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

function managerPeers(managerStatuses: ManagerStatuses): readonly { readonly nodeId: string; readonly addr: string }[] {
  return [...managerStatuses.all()].map(([nodeId, { addr }]) => ({ nodeId, addr }));
}
