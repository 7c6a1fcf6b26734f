// The overlay networks of this node. It takes in the leader's changes, remembers them, and makes the engine's bridges
// and the kernel's tables match. It repairs them when another program changed them.

import {
  backoffMs,
  type Clock,
  type Gauge,
  LastingTrouble,
  type Log,
  type Metrics,
  messageOf,
  type Random,
  SwarmError,
  sleep,
  Wake,
} from "../../base/index.js";
import type { Engine } from "../../engine/index.js";
import type {
  HeldNetwork,
  NetworkChange,
  NetworkPart,
  TaskAddress,
  TaskAssignment,
} from "../../gen/skep/v1/dispatcher.js";
import type { OverlayAbility } from "../../gen/skep/v1/objects.js";
import { ipv6Of } from "../../model/index.js";
import type { Journal } from "../journal.js";
import type { LocalNetwork } from "../state.js";
import { unable } from "./ability.js";
import { Bridges } from "./bridges.js";
import type { DnsOffer } from "./dns/settings.js";
import type { DataPath, Kernel, Tables } from "./kernel.js";
import { KernelTables } from "./kernel-tables.js";
import { type NameHost, Names } from "./names.js";
import { NetworkRows } from "./rows.js";
import { wantedTables, withUnknown } from "./tables.js";

/** Time between two checks of everything. */
const sweepMs = 30_000;
/** Changes that come within this time are programmed together. */
const gatherMs = 20;
/** Time between two tries after a failure, such as a silent engine, or a bridge that still has a container. */
const retry = { firstMs: 500, maxMs: 10_000 };
/** While the engine takes longer than this to answer, the kernel gets its changes without the engine. */
const engineMs = 100;
/** A firewall reload has many steps. Its damage is repaired at most once in this time. */
const reloadMs = 250;
/** After this many tries a bridge stays when the node leaves, because a container of somebody else uses it. */
const removalTries = 10;
/** A task whose network is not ready after this time is rejected. */
const readyMs = 30_000;

export interface NetworksModules {
  readonly engine: Engine;
  /** Absent: this node's engine is simulated. */
  readonly kernel: Kernel | undefined;
  /** Absent: names are not served. */
  readonly names: NameHost | undefined;
  readonly journal: Journal;
  readonly rowsChanged?: () => void;
  readonly dataPath: () => DataPath;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly metrics: Metrics;
}

/** A task's place in one network, in the form its engine needs. */
export interface Place {
  /** The engine's id for the network's bridge. */
  readonly bridge: string;
  readonly ip: string;
  readonly ip6?: string | undefined;
}

/** How a task's container joins its overlay networks. */
export interface Joining extends DnsOffer {
  readonly places: readonly Place[];
}

export const notJoining: Joining = { places: [], nameservers: [] };

export class Networks {
  readonly #modules: NetworksModules;
  readonly #journal: Journal;
  readonly #bridges: Bridges;
  readonly #held = new Map<string, NetworkRows>();
  /** The tasks of this node that cannot take connections. */
  readonly #idle = new Set<string>();
  readonly #wake = new Wake();
  /** Called after each round. */
  readonly #waiting = new Set<() => void>();
  readonly #trouble: LastingTrouble;
  readonly #count: Gauge;
  readonly #tables: KernelTables;
  #ability: OverlayAbility = unable("that was not tried yet");
  /** Counts the reasons for a round, and how many of them a round has handled. The first is the start. */
  #told = 1;
  #tried = 0;
  /** How many of the reasons the kernel's tables reflect. */
  #programmed = 0;
  /** Whether a manager waits for an answer. */
  #isUrgent = false;
  /** Whether a leader has told this node everything. Only then are unknown bridges and entries removed. */
  #isConfirmed = false;
  #round: Promise<unknown> = Promise.resolve();
  readonly #names: Names;
  #hasUplink: () => void = () => {};
  /** Resolves once names can be served. */
  readonly #uplink = new Promise<void>((resolve) => {
    this.#hasUplink = resolve;
  });
  #isProbed: () => void = () => {};
  /** Resolves once `ability` is known: soon after `run` began. */
  readonly probed = new Promise<void>((resolve) => {
    this.#isProbed = resolve;
  });

  constructor(modules: NetworksModules) {
    this.#modules = modules;
    this.#journal = modules.journal;
    this.#bridges = new Bridges(modules);
    this.#names = new Names({
      ...modules,
      host: modules.names,
      networks: () => [...this.#held.values()].filter(({ head }) => !head.ingress),
    });
    const texts = { began: "overlay networks are not as they should be", over: "overlay networks are in order again" };
    this.#trouble = new LastingTrouble(texts, modules.log);
    this.#count = modules.metrics.gauge("skep_worker_networks", "Overlay networks this node takes part in.");
    this.#tables = new KernelTables(modules);
  }

  get ability(): OverlayAbility {
    return this.#ability;
  }

  /** The rows of each network, by its id. */
  get rows(): ReadonlyMap<string, NetworkRows> {
    return this.#held;
  }

  get bridges(): ReadonlyMap<string, string> {
    return this.#bridges.seen;
  }

  /** The networks that this node has, for a new session. */
  get held(): readonly HeldNetwork[] {
    return [...this.#held.values()].map(({ id, digest }) => ({ id, digest }));
  }

  /** Loads the node's saved networks. Call it before `run`. */
  recall(networks: readonly LocalNetwork[]): void {
    for (const { id, head, rows } of networks) {
      const held = new NetworkRows(id, head, this.#idle);
      for (const bytes of rows) held.put(bytes);
      this.#held.set(id, held);
    }
    this.#count.set(this.#held.size);
  }

  /**
   * Applies a change, and calls `done` once the kernel has the change. @throws SwarmError when the rows differ from the
   * manager's afterwards: the next session then gets them whole.
   */
  apply(change: NetworkChange, done: () => void): void {
    const unequal = change.parts.filter((part) => !this.#take(part)).map(({ networkId }) => networkId);
    this.#count.set(this.#held.size);
    this.#told += 1;
    this.#modules.rowsChanged?.();
    this.#isUrgent ||= change.wantsAnswer;
    this.#wake.ring();
    if (unequal.length > 0) {
      throw new SwarmError("Aborted", `the rows of network ${unequal.join(", ")} are not those of the manager`);
    }
    if (change.wantsAnswer) void this.#answer(done);
  }

  /** Takes a task of this node out of the balancer and the names, or puts it back. This needs no leader. */
  setIdle({ id, addresses }: TaskAssignment, isIdle: boolean): void {
    if (isIdle) this.#idle.add(id);
    else this.#idle.delete(id);
    if (addresses.filter(({ networkId, ip }) => this.#held.get(networkId)?.reconsider(ip)).length === 0) return;
    this.#told += 1;
    this.#wake.ring();
  }

  /** A leader has told this node everything. */
  confirm(): void {
    if (this.#isConfirmed) return;
    this.#isConfirmed = true;
    // Entries that were kept until now may have to go.
    this.#doubt();
  }

  /** The engine is back, and its bridges may have changed meanwhile. */
  engineBack(): void {
    this.#doubt();
  }

  /**
   * Resolves with the task's network settings, once all changes from the leader so far are programmed. @throws
   * SwarmError with the error of the engine or kernel, when this node cannot provide the networks.
   */
  async joining(addresses: readonly TaskAddress[], signal: AbortSignal): Promise<Joining> {
    if (addresses.length === 0) return notJoining;
    await this.probed;
    const { missing } = this.#ability;
    if (missing !== "") {
      throw new SwarmError("FailedPrecondition", `this node cannot take part in overlay networks: ${missing}`);
    }
    await this.#until(() => this.#tried, signal);
    // The balancer relays for a task that has other networks beside ingress (see balancer/wanted.ts).
    const others = addresses.filter(({ networkId }) => !this.#held.get(networkId)?.head.ingress);
    const joined = others.length > 0 ? others : addresses;
    for (const { networkId } of addresses) this.#bridgeOf(networkId);
    const places = joined.map((address) => this.#placeOf(address));
    const heads = joined.flatMap(({ networkId }) => this.#held.get(networkId)?.head ?? []);
    const gateways = heads.filter(({ ingress }) => !ingress).map(({ gateway }) => gateway);
    const isInternal = heads.every(({ internal }) => internal);
    return { places, ...(await this.#names.offer(gateways, isInternal)) };
  }

  /** Includes the host's servers even for an internal network, because a plain container may get more networks. */
  dnsForPlain(networkId: string): Promise<DnsOffer> {
    const gateway = this.#held.get(networkId)?.head.gateway;
    return this.#names.offer(gateway ? [gateway] : [], false);
  }

  /** Keeps the networks up until the signal is aborted. Aborting removes nothing, so traffic goes on. */
  async run(signal: AbortSignal): Promise<void> {
    await this.#probe();
    if (this.#ability.missing !== "") return;
    const served = this.#uplink.then(() => Promise.all([this.#names.run(signal), this.#watchFirewall(signal)]));
    await Promise.all([this.#keep(signal), this.#watch(signal), served]);
  }

  /** Removes all networks because the node left the swarm. Call it once its containers are gone. */
  async removeAll(signal: AbortSignal): Promise<void> {
    const { clock } = this.#modules;
    for (const network of this.#held.values()) this.#forget(network);
    this.#modules.rowsChanged?.();
    this.#isConfirmed = true;
    this.#tables.forget();
    this.#doubt();
    if (this.#ability.missing !== "") return;
    for (let tries = 1; !(await this.#bring(signal)) && tries < removalTries; tries += 1) {
      await sleep(clock, retry.firstMs, signal);
    }
  }

  /** Resolves when all changes so far are in the node's memory. */
  flushed(): Promise<void> {
    return this.#journal.flushed();
  }

  async #probe(): Promise<void> {
    const { kernel, dataPath, log } = this.#modules;
    this.#ability = kernel ? await kernel.probe(dataPath()) : unable("its engine is no Docker Engine");
    const { missing: reason, dataPathAddr } = this.#ability;
    if (reason === "") log.debug("this node can take part in overlay networks", { dataPathAddr });
    else if (kernel) log.warn("this node cannot take part in overlay networks", { reason });
    this.#isProbed();
  }

  /** False when the rows differ from the manager's. */
  #take(part: NetworkPart): boolean {
    const { networkId: id, head } = part;
    const known = this.#held.get(id);
    if (part.gone) {
      if (known) this.#forget(known);
      return true;
    }
    const network = known ?? (head && new NetworkRows(id, head, this.#idle));
    if (!network) return false;
    this.#held.set(id, network);
    const { put, removed, isEqual } = network.apply(part);
    this.#journal.write({ kind: "network", id, head: network.head, put, removed });
    return isEqual;
  }

  #forget(network: NetworkRows): void {
    this.#held.delete(network.id);
    this.#journal.write({ kind: "network", id: network.id, head: undefined, put: [], removed: network.keys });
  }

  /** A leader that gets no answer goes on by itself. */
  async #answer(done: () => void): Promise<void> {
    try {
      await this.#until(() => this.#programmed, new AbortController().signal);
    } catch {
      return;
    }
    done();
  }

  /** Resolves once the count includes all changes received so far. */
  #until(count: () => number, signal: AbortSignal): Promise<void> {
    const told = this.#told;
    if (count() >= told) return Promise.resolve();
    return new Promise((resolve, reject) => {
      const end = (settle: () => void): void => {
        this.#waiting.delete(look);
        signal.removeEventListener("abort", onAbort);
        timer.cancel();
        settle();
      };
      const look = (): void => {
        if (count() >= told) end(resolve);
      };
      const onAbort = (): void => end(() => reject(signal.reason as Error));
      const late = new SwarmError(
        "Unavailable",
        `the overlay networks of this node are not ready in ${readyMs / 1000} s`,
      );
      const timer = this.#modules.clock.after(readyMs, () => end(() => reject(late)));
      this.#waiting.add(look);
      signal.addEventListener("abort", onAbort, { once: true });
      if (signal.aborted) onAbort();
    });
  }

  #placeOf({ networkId, ip }: TaskAddress): Place {
    const head = this.#held.get(networkId)?.head;
    return { bridge: this.#bridgeOf(networkId), ip, ip6: head && ipv6Of(head, ip) };
  }

  #bridgeOf(networkId: string): string {
    const network = this.#held.get(networkId);
    if (!network) throw new SwarmError("NotFound", `network ${networkId} not found`);
    const { name, vni } = network.head;
    const refusal = this.#bridges.refusalOf(networkId) ?? this.#tables.refusalOf(vni);
    if (refusal !== undefined) throw new SwarmError("Unknown", `network ${name} cannot be set up: ${refusal}`);
    const bridge = this.#bridges.idOf(networkId);
    if (bridge === undefined) throw new SwarmError("Unavailable", `network ${name} has no bridge yet`);
    return bridge;
  }

  /** Another program may have changed something. */
  #doubt(): void {
    this.#told += 1;
    this.#tables.doubt();
    this.#bridges.doubt();
    this.#wake.ring();
  }

  /** Runs round after round: after a change, after a while, and after a failure. */
  async #keep(signal: AbortSignal): Promise<void> {
    const { clock, random } = this.#modules;
    for (let failures = 0; ; ) {
      failures = (await this.#isBrought(signal)) ? 0 : failures + 1;
      const waitMs = failures === 0 ? this.#untilLookMs : backoffMs(retry, failures, random);
      await this.#wake.waitAtMost(clock, waitMs, signal);
      if (!this.#isUrgent) await sleep(clock, gatherMs, signal);
    }
  }

  async #isBrought(signal: AbortSignal): Promise<boolean> {
    try {
      const isDone = await this.#bring(signal);
      this.#trouble.over();
      return isDone;
    } catch (error) {
      signal.throwIfAborted();
      this.#trouble.happened({ error: messageOf(error) });
      return false;
    }
  }

  /** Time until everything is checked again. A node without networks has nothing to check. */
  get #untilLookMs(): number {
    const hasAny = this.#held.size > 0 || this.#bridges.hasAny;
    return hasAny ? this.#tables.readAtMs + sweepMs - this.#modules.clock.monotonic() : sweepMs;
  }

  /** Starts a round when the previous round has ended. */
  #bring(signal: AbortSignal): Promise<boolean> {
    const round = this.#round.then(() => this.#bringOnce(signal));
    this.#round = round.catch(() => undefined);
    return round;
  }

  /** True when nothing is left to do. Rejects when the engine or the kernel failed. */
  async #bringOnce(signal: AbortSignal): Promise<boolean> {
    const { kernel } = this.#modules;
    if (!kernel) return true;
    const told = this.#told;
    this.#isUrgent = false;
    if (this.#untilLookMs <= 0) {
      this.#tables.doubt();
      this.#bridges.doubt();
    }
    const bridged = this.#bridges.bring(this.#held, this.#isConfirmed, signal);
    const isChanged = await this.#programUntil(
      bridged.catch(() => undefined),
      kernel,
      signal,
    );
    // A call that failed may have changed a bridge, too.
    if (isChanged !== false) this.#tables.forget();
    try {
      // The tables are updated even when the engine is silent, because containers run on without their engine.
      await this.#program(kernel);
    } finally {
      if (isChanged !== undefined) this.#tried = told;
      this.#notify();
    }
    await bridged;
    return this.#bridges.isDone(this.#held, this.#isConfirmed);
  }

  /** Keeps the balancer current while the engine works, so that a slow engine costs no request. */
  async #programUntil<T>(work: Promise<T>, kernel: Kernel, signal: AbortSignal): Promise<T> {
    const wake = new Wake();
    let isOver = false;
    void work.then(() => {
      isOver = true;
      wake.ring();
    });
    for (let told = this.#programmed; ; ) {
      await wake.waitAtMost(this.#modules.clock, engineMs, signal);
      if (isOver) return await work;
      if (told === this.#told) continue;
      told = this.#told;
      // The end of the round tries again, and reports the failure.
      await this.#program(kernel).catch(() => undefined);
      this.#notify();
    }
  }

  async #program(kernel: Kernel): Promise<void> {
    const told = this.#told;
    await this.#tables.bring(kernel, (have) => {
      if (have.hasUplink) this.#hasUplink();
      return this.#wanted(have);
    });
    if (this.#tables.hasUplink) this.#hasUplink();
    this.#programmed = told;
  }

  #notify(): void {
    for (const look of [...this.#waiting]) look();
  }

  /**
   * Without a bridge a network has no port. While the engine is silent, an existing port shows that the bridge exists,
   * too.
   */
  #wanted(have: Tables): Tables {
    const hasBridge = ({ id, head }: NetworkRows): boolean =>
      this.#bridges.refusalOf(id) === undefined &&
      (this.#bridges.idOf(id) !== undefined || have.networks.has(head.vni));
    const known = wantedTables([...this.#held.values()].filter(hasBridge), this.#ability.dataPathAddr);
    return this.#isConfirmed ? known : withUnknown(known, have);
  }

  /** Follows the engine's events, so that a removed bridge is noticed at once. */
  async #watch(signal: AbortSignal): Promise<void> {
    const { engine, clock, random } = this.#modules;
    for (let failures = 1; ; failures += 1) {
      try {
        for await (const bridge of engine.removedNetworks(signal)) {
          failures = 0;
          if (this.#bridges.isOurs(bridge)) this.#doubt();
        }
      } catch {
        signal.throwIfAborted();
      }
      await sleep(clock, backoffMs(retry, failures, random), signal);
    }
  }

  /** Reads the kernel's tables again soon after a firewall reload. */
  async #watchFirewall(signal: AbortSignal): Promise<void> {
    const { kernel, clock } = this.#modules;
    let isDue = false;
    const onAltered = (): void => {
      if (isDue) return;
      isDue = true;
      clock.after(reloadMs, () => {
        isDue = false;
        this.#tables.doubt();
        this.#wake.ring();
      });
    };
    while (kernel?.watch) {
      await kernel.watch(onAltered, signal);
      onAltered();
      await sleep(clock, retry.maxMs, signal);
    }
  }
}
