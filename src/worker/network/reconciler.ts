// Makes the engine's bridges and the kernel's tables match the rows, round after round. `#round` has the steps.

import { backoffMs, type Environment, messageOf, ProblemLog, sleep, type Timer, Wake } from "../../base/index.ts";
import type { Engine } from "../../engine/index.ts";
import { Bridges } from "./bridges.ts";
import { FastPath } from "./fast-path/fast-path.ts";
import { withBridgesInUse, withGateways } from "./gateway/wanted.ts";
import { FirewallMonitor } from "./host-firewall/monitor.ts";
import { fixedTargets } from "./host-ports/fixed-addresses.ts";
import { type Publisher, withHostPorts } from "./host-ports/wanted.ts";
import { bridgeName, type Kernel, type Tables } from "./kernel.ts";
import { KernelTables, sweepMs } from "./kernel-tables.ts";
import type { PortListeners } from "./port-listeners.ts";
import { Progress } from "./progress.ts";
import type { NetworkRows } from "./rows.ts";
import { wantedTables, withUnknown } from "./tables.ts";
import { type PathPlan, withTunnel } from "./tunnel/wanted.ts";
import type { Warnings } from "./warnings.ts";
import { watchFirewall, watchNetworks } from "./watchers.ts";

/** Changes that come within this time are programmed together. */
const gatherMs = 20;
/** The longest time for which a deferred change waits for another round. */
const deferMs = 1_000;
/** The longest time for which a node without networks waits for a leader before its first round. */
const firstRoundMs = 1_000;
/** Time between two tries after a failure, such as a silent engine, or a bridge that still has a container. */
const retry = { firstMs: 500, maxMs: 10_000 };
/** While the engine takes longer than this to answer, the kernel gets its changes without the engine. */
const engineMs = 100;
/** After this many tries a bridge stays when the node leaves, because a container of somebody else uses it. */
const removalTries = 10;

export interface ReconcilerModules extends Environment {
  readonly engine: Engine;
  /** Absent: this node's engine is simulated. */
  readonly kernel: Kernel | undefined;
  /** By its id, the *rows* of each network: its services and endpoints, as the leader has sent them. */
  readonly networks: ReadonlyMap<string, NetworkRows>;
  /** The address by which the rows name this host. */
  readonly local: () => string;
  /** How this node's frames reach each other host, such as through the encrypted tunnel. */
  readonly paths: (have: Tables) => PathPlan;
  readonly warnings: Pick<Warnings, "set">;
  /** The containers with published ports. Undefined: the engine has not listed them yet. */
  readonly publishers: () => readonly Publisher[] | undefined;
  /** The fixed addresses that the host itself must reach. */
  readonly hostRoutes: () => readonly string[];
  /** By a former internal port of a route, its present one. */
  readonly successors?: () => ReadonlyMap<number, number>;
  /** The peers whose VXLAN packets are accepted on any interface. Absent: there are none. */
  readonly unchecked?: () => ReadonlySet<string> | undefined;
  /** Absent: every published port gets its rule. */
  readonly ports?: Pick<PortListeners, "current" | "allowed">;
  /** Whether the engine may also be in a Docker swarm. */
  readonly isEngineShared?: () => boolean;
}

export class Reconciler {
  readonly bridges: Bridges;
  readonly progress: Progress;
  readonly #modules: ReconcilerModules;
  readonly #tables: KernelTables;
  #monitor: FirewallMonitor | undefined;
  /** Absent: the kernel is simulated. */
  readonly #fastPath: FastPath | undefined;
  readonly #wake = new Wake();
  readonly #failureLog: ProblemLog;
  /** Ends the wait for more changes. */
  #gathering = new Wake();
  /** Whether a manager or a task waits for the next round. */
  #isUrgent = false;
  #deferTimer: Timer | undefined;
  /** Whether a leader has sent all networks. Only then are unknown bridges and entries removed. */
  #isConfirmed = false;
  #lastRound: Promise<unknown> = Promise.resolve();
  readonly #uplinkReady = Promise.withResolvers<void>();
  /** Resolves once the balancer and its uplink exist. */
  readonly uplinkReady = this.#uplinkReady.promise;

  constructor(modules: ReconcilerModules) {
    this.#modules = modules;
    this.bridges = new Bridges(modules);
    const call = modules.kernel?.call?.bind(modules.kernel);
    this.#fastPath = call && new FastPath({ ...modules, call });
    this.progress = new Progress(modules.clock);
    this.#tables = new KernelTables({
      ...modules,
      faultChanged: () => this.#warn(),
      firewallSet: () => this.#monitor?.reloaded(),
    });
    const texts = {
      // @log Skep retries. If this recurs, fix the cause that the line gives.
      failureMessage: "cannot update overlay networks",
      recoveryMessage: "overlay networks are up to date again",
    };
    this.#failureLog = new ProblemLog(texts, modules.log);
  }

  /** The desired state changed. An urgent round does not wait for more changes. */
  schedule(isUrgent = false): void {
    this.#deferTimer?.cancel();
    this.#deferTimer = undefined;
    this.progress.nextGeneration();
    if (isUrgent) this.#hurry();
    this.#wake.notify();
  }

  /** Leaves a change that nothing waits for to the next round. */
  defer(): void {
    this.#deferTimer ??= this.#modules.clock.after(deferMs, () => this.schedule());
  }

  /** Resolves when a round has tried all changes so far. That round does not wait for more changes. */
  attempted(signal: AbortSignal): Promise<void> {
    if (this.progress.reached("attempted") < this.progress.generation) this.#hurry();
    return this.progress.waitFor("attempted", signal);
  }

  #hurry(): void {
    this.#isUrgent = true;
    this.#gathering.notify();
  }

  /** Starts a *sweep*, a round that reads the engine and the kernel again. Another program may have changed them. */
  invalidate(): void {
    this.#invalidateCaches();
    this.#fastPath?.invalidate();
    this.schedule();
  }

  /** Allows removals. A leader has sent all networks, so entries that were kept until now may have to go. */
  confirm(): void {
    if (this.#isConfirmed) return;
    this.#isConfirmed = true;
    this.invalidate();
  }

  /** The error of the engine or the kernel, if one of them rejects this network. */
  errorOf({ id, head }: NetworkRows): string | undefined {
    return this.bridges.errorOf(id) ?? this.#tables.errorOf(head.vni);
  }

  /** The error, while no network gets its changes. */
  get error(): string | undefined {
    return this.#tables.unknownError;
  }

  get isTunnelRefused(): boolean {
    return this.#tables.isTunnelRefused;
  }

  /** Whether the balancer is in this network. */
  hasInterface({ head }: NetworkRows): boolean {
    return this.#tables.hasInterface(head.vni);
  }

  hasFrontend(frontend: string): boolean {
    return this.#tables.hasFrontend(frontend);
  }

  /** Runs until the signal is aborted. */
  async run(signal: AbortSignal): Promise<void> {
    const { engine } = this.#modules;
    const onRemoved = (bridge: string): void => {
      if (this.bridges.isOurs(bridge)) this.invalidate();
    };
    const onCreated = (): void => {
      this.bridges.invalidate();
      if (this.bridges.hasAny) this.schedule();
    };
    const onReload = (): void => {
      this.#tables.invalidate();
      this.#wake.notify();
      this.#fastPath?.invalidate();
      this.#monitor?.reloaded();
    };
    const call = this.#modules.kernel?.call?.bind(this.#modules.kernel);
    this.#monitor = call && new FirewallMonitor({ ...this.#modules, call, onAltered: onReload });
    await Promise.all([
      this.#loop(signal),
      watchNetworks(this.#modules, () => engine.removedNetworks(signal), onRemoved, signal),
      engine.createdNetworks &&
        watchNetworks(this.#modules, () => engine.createdNetworks?.(signal) ?? [], onCreated, signal),
      this.uplinkReady.then(() => watchFirewall(this.#modules, onReload, signal)),
      this.uplinkReady.then(() => this.#monitor?.run(signal)),
      this.#fastPath?.run(signal),
    ]).finally(() => this.#deferTimer?.cancel());
  }

  /** Removes the bridges and entries of all networks that have no rows. */
  async cleanUp(signal: AbortSignal): Promise<void> {
    this.#isConfirmed = true;
    this.#tables.forget();
    this.invalidate();
    for (let tries = 1; !(await this.#queueRound(signal)) && tries < removalTries; tries += 1) {
      await sleep(this.#modules.clock, retry.firstMs, signal);
    }
    await this.#fastPath?.update();
  }

  /** Starts a round after a change, after a failure, and when a sweep is due. */
  async #loop(signal: AbortSignal): Promise<void> {
    const { clock, random } = this.#modules;
    await this.#untilFirstRound(signal);
    for (let failures = 0; ;) {
      failures = (await this.#tryRound(signal)) ? 0 : failures + 1;
      const waitMs = failures === 0 ? this.#untilSweepMs : backoffMs(retry, failures, random);
      await this.#wake.waitAtMost(clock, waitMs, signal);
      this.#gathering = new Wake();
      if (!this.#isUrgent) await this.#gathering.waitAtMost(clock, gatherMs, signal);
    }
  }

  /** A round's programs would delay the first session, after which `confirm` has the kernel read again anyway. */
  async #untilFirstRound(signal: AbortSignal): Promise<void> {
    const { clock, networks } = this.#modules;
    const dueMs = clock.monotonic() + firstRoundMs;
    while (networks.size === 0 && !this.#isConfirmed && clock.monotonic() < dueMs)
      await this.#wake.waitAtMost(clock, dueMs - clock.monotonic(), signal);
  }

  async #tryRound(signal: AbortSignal): Promise<boolean> {
    try {
      const isDone = await this.#queueRound(signal);
      this.#failureLog.recovered();
      return isDone && !this.#tables.hasFailed;
    } catch (error) {
      signal.throwIfAborted();
      this.#failureLog.failed({ error: messageOf(error) });
      return false;
    } finally {
      this.#warn();
    }
  }

  #warn(): void {
    const { networks, warnings } = this.#modules;
    const ofBridges = [...networks.values()].flatMap(({ id, head }) => {
      const error = this.bridges.errorOf(id);
      return error === undefined ? [] : `cannot create the bridge of network ${head.name}: ${error}`;
    });
    const { fault, detached } = this.#tables;
    if (detached.length > 0 && networks.size > 0) {
      const remedy = "drain this node and restart its standalone containers";
      ofBridges.push(
        `containers lost connectivity because their bridge was deleted: ${remedy} (${detached.join(", ")})`,
      );
    }
    warnings.set("kernel", [fault ?? [], this.bridges.fault ?? [], ofBridges].flat());
  }

  /** Starts a round when the previous round has ended. */
  #queueRound(signal: AbortSignal): Promise<boolean> {
    const round = this.#lastRound.then(() => this.#round(signal));
    this.#lastRound = round.catch(() => undefined);
    return round;
  }

  /** True when nothing is left to do. Rejects when the engine or the kernel failed. */
  async #round(signal: AbortSignal): Promise<boolean> {
    const { kernel, networks } = this.#modules;
    if (!kernel) return true;
    const { generation } = this.progress;
    this.#isUrgent = false;

    // 1. A sweep trusts nothing that earlier rounds have read.
    if (this.#untilSweepMs <= 0) this.#invalidateCaches();

    // 2. The engine creates and removes bridges. New rows reach the kernel meanwhile.
    const bridging = this.bridges.reconcile(networks, this.#isConfirmed, signal);
    const outcome = bridging.then((isChanged) => (isChanged ? "changed" : "unchanged")).catch(() => "failed" as const);
    const bridges = await this.#programDuring(outcome, kernel, signal);
    // A call that failed may have changed a bridge, too.
    if (bridges !== "unchanged") this.#tables.forget();

    // 3. The kernel gets its tables. That happens even when the engine failed, because containers run on without it.
    try {
      await this.#program(kernel);
    } finally {
      // 4. Waiting tasks start, or get the error of their network.
      if (bridges !== "failed") this.progress.record("attempted", generation);
    }

    // 5. An error of the engine, or a bridge that is missing or surplus, leads to another round.
    await bridging;
    return this.bridges.isDone(networks, this.#isConfirmed);
  }

  /** Keeps the balancer current while the engine works, so that a slow engine costs no request. */
  async #programDuring<T>(work: Promise<T>, kernel: Kernel, signal: AbortSignal): Promise<T> {
    const wake = new Wake();
    let isOver = false;
    void work.then(() => {
      isOver = true;
      wake.notify();
    });
    for (let generation = this.progress.reached("programmed"); ;) {
      await wake.waitAtMost(this.#modules.clock, engineMs, signal);
      if (isOver) return await work;
      if (generation === this.progress.generation) continue;
      generation = this.progress.generation;
      // The end of the round tries again, and reports the failure.
      await this.#program(kernel, this.bridges.isChanging).catch(() => undefined);
    }
  }

  async #program(kernel: Kernel, areBridgesChanging = false): Promise<void> {
    const { generation } = this.progress;
    await this.#modules.ports?.current();
    // While the engine changes bridges, the kernel is left alone if the tables as last read are already right.
    if (areBridgesChanging) {
      // Reading them again starts about 15 programs, so even a read that is due waits for the end of the round.
      if (this.#tables.matches((have) => this.#wanted(have))) return this.progress.record("programmed", generation);
      this.#tables.forget();
    }
    await this.#tables.reconcile(kernel, (have) => {
      if (have.hasUplink) this.#uplinkReady.resolve();
      return this.#wanted(have);
    });
    if (this.#tables.hasUplink) this.#uplinkReady.resolve();
    this.progress.record("programmed", generation);
  }

  /**
   * The tables that the kernel should have. Without a bridge a network has no port. While the engine is silent, the
   * kernel shows that the bridge exists: by its port, or by its device if somebody removed the port.
   */
  #wanted(have: Tables): Tables {
    const { networks, local } = this.#modules;
    const isInKernel = (vni: number): boolean =>
      have.networks.has(vni) || (!this.bridges.isListed && have.gateways.bridges.has(vni));
    const hasBridge = ({ id, head }: NetworkRows): boolean =>
      this.bridges.errorOf(id) === undefined && (this.bridges.idOf(id) !== undefined || isInKernel(head.vni));
    const bridged = [...networks.values()].filter(hasBridge);
    // Until the engine has listed its bridges, only a device that Skep has set up is known to have no gateway of its own.
    const routed = bridged.filter(({ head }) => this.bridges.isListed || have.gateways.bridges.has(head.vni));
    const paths = this.#modules.paths(have);
    const wanted = wantedTables(bridged, local(), this.#modules.successors?.());
    const known = withGateways(this.#withAllowedPorts(withTunnel(wanted, paths), have), routed);
    const heads = routed.map(({ head }) => head);
    this.#fastPath?.want(routed, known, local(), paths.mtu);
    const all = withHostPorts(
      // Until a leader has sent all networks, the kernel keeps its entries for those that this node does not remember.
      this.#isConfirmed ? known : withUnknown(known, have),
      have,
      heads,
      this.bridges.isListed ? this.#modules.publishers() : undefined,
      fixedTargets(this.#modules.hostRoutes(), routed, local()),
    );
    const engineBridges = this.bridges.otherDevices ?? have.firewall?.engineBridges;
    const vnis = new Set([...networks.values()].map(({ head }) => head.vni));
    const isInUse = (vni: number): boolean =>
      !this.#isConfirmed || vnis.has(vni) || this.bridges.mayUse(bridgeName(vni));
    const uncheckedPeers = this.#modules.unchecked?.();
    const firewall = all.firewall && { ...all.firewall, engineBridges, ...(uncheckedPeers && { uncheckedPeers }) };
    return withBridgesInUse({ ...all, firewall }, have, isInUse);
  }

  #withAllowedPorts(want: Tables, have: Tables): Tables {
    const { ports } = this.#modules;
    if (!ports || !want.firewall) return want;
    return { ...want, firewall: { ...want.firewall, ports: ports.allowed(want.firewall.ports, have.firewall?.ports) } };
  }

  #invalidateCaches(): void {
    this.#tables.invalidate();
    this.bridges.invalidate();
  }

  /** The time until the next sweep. A node without networks has nothing to sweep. */
  get #untilSweepMs(): number {
    const { networks, clock } = this.#modules;
    const hasAny = networks.size > 0 || this.bridges.hasAny;
    return hasAny ? this.#tables.sweepAtMs - clock.monotonic() : sweepMs;
  }
}
