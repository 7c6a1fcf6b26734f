// Keeps the path to each other node. It feeds the state machine of step.ts with the rows and WireGuard's sessions,
// carries out its effects, and saves what it has learnt for the next boot.

import { type Clock, type Log, messageOf, Wake } from "../../../base/index.ts";
import type { NodePath } from "../../../gen/skep/v1/dispatcher.ts";
import { deepEqual, isEncrypted, readablePeersMax } from "../../../model/index.ts";
import { type Batch, optional } from "../batch.ts";
import type { NarrowPath, PathHealth } from "../path-probe.ts";
import type { KnownNetwork } from "../rows.ts";
import { defaultUdpPort } from "../tables.ts";
import { listPeers, retryPeers, type Session, sessionsIn, showDevice } from "./commands.ts";
import { isReadable, isTunnelled, ownHostOf, type SavedPairs } from "./pair.ts";
import { hostOfEndpoint, peersOf } from "./peers.ts";
import { Scout, type ScoutModules } from "./scout.ts";
import { afterRetries, initialState, type PathsState, type Step, step } from "./step.ts";
import { vxlanBytes } from "./tables.ts";
import type { PathPlan } from "./wanted.ts";

export interface PairFile {
  /** Neither call rejects. */
  load(): Promise<SavedPairs>;
  save(pairs: SavedPairs): Promise<void>;
}

export interface PathsModules extends Pick<ScoutModules, "exchangeDatagram" | "startHandshake"> {
  readonly nodeId?: string | undefined;
  readonly networks: () => Iterable<KnownNetwork>;
  /** "": this node takes no part in overlay networks, or not yet. */
  readonly dataPathAddr: () => string;
  /** Undefined: this node cannot encrypt. */
  readonly publicKey: () => string | undefined;
  /** The addresses at which this node has reached a manager. */
  readonly managerHosts?: ((nodeId: string) => readonly string[]) | undefined;
  readonly healthOf: (host: string, isEncrypted: boolean) => PathHealth | undefined;
  /** Whether the kernel refuses to set up the tunnel. */
  readonly isRefused: () => boolean;
  readonly call: ((batch: Batch) => Promise<string | undefined>) | undefined;
  readonly pairFile?: PairFile | undefined;
  /** `isAltered`: the kernel lacks a part of the tunnel. */
  readonly changed: (isAltered: boolean) => void;
  readonly readableChanged: (signal: AbortSignal) => void;
  readonly clock: Clock;
  readonly log: Log;
}

export class Paths {
  readonly #modules: PathsModules;
  readonly #wake = new Wake();
  #state = initialState({});
  #isRecalled = false;
  #rowsVersion = "";

  constructor(modules: PathsModules) {
    this.#modules = modules;
  }

  /** Loads the saved *pairs*: for each peer, whether its traffic is encrypted. Call it before the first use. */
  async recall(): Promise<void> {
    const { pairFile, call } = this.#modules;
    const pairs = Object.entries((await pairFile?.load()) ?? {});
    // The host may have moved to another network, so saved MTUs are dropped after a reboot. If the tunnel's device
    // still exists, only the daemon has restarted, and they are kept.
    const isMeasured = pairs.some(([, { mtu }]) => mtu !== undefined);
    const keepsMtus = isMeasured && (await call?.(optional(showDevice)).catch(() => undefined)) !== undefined;
    this.#state = initialState(
      Object.fromEntries(keepsMtus ? pairs : pairs.map(([id, pair]) => [id, { ...pair, mtu: undefined }])),
    );
    this.#isRecalled = true;
    this.#step();
  }

  /**
   * Call it when the leader has changed a network's *rows*, which list its nodes and tasks. Most changes concern only
   * tasks, and cost nothing here.
   */
  rowsChanged(): void {
    const version = Array.from(
      this.#modules.networks(),
      ({ head, index }) => `${head.vni}:${index.nodesVersion}`,
    ).join();
    if (version !== this.#rowsVersion) this.invalidate();
    this.#rowsVersion = version;
  }

  /** This host's addresses, its key or the results of the path probe have changed. */
  invalidate(): void {
    this.#step();
  }

  get plan(): PathPlan {
    return this.#state.plan;
  }

  /** The address by which the rows name this node. After a change of address, it is the old one until the rows follow. */
  get local(): string {
    const { own } = this.#state;
    return own?.facts ? own.host : this.#modules.dataPathAddr();
  }

  /** The address from which this node uses a private network with a peer. It is known before the host is probed. */
  get privateHost(): string | undefined {
    const pair = Object.values(this.#state.pairs).find(({ state }) => state === "private");
    return pair && ownHostOf(pair);
  }

  /** The names of the peers behind the tunnel, by host. */
  get tunnelled(): ReadonlyMap<string, string> {
    const links = this.#state.links.filter(({ pair }) => isTunnelled(pair));
    return new Map(links.map(({ peer: { host, facts } }) => [host, facts?.name ?? host]));
  }

  /** The hosts whose traffic is unencrypted (*readable*), although the swarm should encrypt it. */
  get readable(): readonly string[] {
    const { own, links } = this.#state;
    const hosts = links.flatMap(({ peer, pair }) => (own && isReadable(pair, own, peer) ? peer.host : []));
    return hosts.sort().slice(0, readablePeersMax);
  }

  get list(): readonly NodePath[] {
    const { links, udpPort } = this.#state;
    return links.map(({ peer: { host, isUp }, pair, watch }) => {
      const isInTunnel = isTunnelled(pair);
      const { state, roundTripMs } = this.#modules.healthOf(host, isInTunnel) ?? {};
      const addr = isInTunnel ? (watch?.session?.endpoint ?? "") : `${host}:${udpPort}`;
      return { host, addr, isEncrypted: isInTunnel, isLost: !isUp || state === "none", roundTripMs };
    });
  }

  /** Describes the path to a host for which the MTU was lowered, so that a probe can test larger packets again. */
  narrowPathTo(host: string): NarrowPath | undefined {
    const { plan, links, udpPort } = this.#state;
    const { peer, pair } = links.find((link) => link.pair.mtu !== undefined && link.peer.host === host) ?? {};
    if (!plan.tunnel?.inner || !peer?.facts || pair?.mtu === undefined) return undefined;
    const encrypted = [...this.#modules.networks()].filter(({ head }) => isEncrypted(head));
    const deviceMtu = Math.max(plan.tunnel.mtu, ...encrypted.map(({ head }) => head.mtu + vxlanBytes));
    return { mtu: pair.mtu, deviceMtu, via: { from: this.local, to: peer.facts.innerAddr, udpPort } };
  }

  /** The hosts at which the tunnel has reached this node. */
  hostsOf(nodeId: string): readonly string[] {
    return this.#state.pairs[nodeId]?.worked.map(hostOfEndpoint) ?? [];
  }

  /** Runs until the signal is aborted. */
  async run(signal: AbortSignal): Promise<void> {
    const { call, clock, log, changed, readableChanged } = this.#modules;
    if (!call) return;
    const scout = new Scout({ ...this.#modules, call });
    for (let plan = this.plan, readable = this.readable; ; [plan, readable] = [this.plan, this.readable]) {
      await this.#wake.waitAtMost(clock, this.#state.pollMs, signal);
      const isAltered = await this.#poll(call, scout).catch((error: unknown) => {
        log.debug("cannot read the sessions of the tunnel", { error: messageOf(error) });
        this.#step();
        return false;
      });
      if (isAltered || this.plan !== plan) changed(isAltered);
      if (!deepEqual(this.readable, readable)) readableChanged(signal);
    }
  }

  /** Takes a step with the current sessions, retries the silent peers, and scouts. True: a session has vanished. */
  async #poll(call: NonNullable<PathsModules["call"]>, scout: Scout): Promise<boolean> {
    const { plan, pausedUntilMs, enforced, links } = this.#state;
    // `enforced`: the swarm's setting forbids unencrypted traffic. `pausedUntilMs`: the kernel has refused the tunnel.
    const isSwitching = enforced !== undefined && links.some(({ pair }) => pair.state === "plain");
    // There is nothing to poll without a tunnel, a pause that will end, or a path that has yet to be encrypted.
    if (!plan.tunnel && pausedUntilMs === undefined && !isSwitching) return false;
    const read = async () => sessionsIn((await call(listPeers)) ?? "");
    const sessions = plan.tunnel && (await read());
    const { retries = [], detours = [], isAltered = false } = this.#step(sessions) ?? {};
    if (retries.length > 0) {
      for (const batch of retryPeers(retries)) await call(batch);
      const retried = await read();
      this.#state = afterRetries(this.#state, retries, retried);
    }
    const { own, udpPort } = this.#state;
    // A detour is a working session whose peer has a better address. The scout tests whether that one works again.
    if (sessions && own?.key) await scout.follow(detours, { key: own.key, port: udpPort + 1 }, sessions);
    return isAltered;
  }

  #step(sessions?: ReadonlyMap<string, Session>): Step | undefined {
    const { nodeId, healthOf, managerHosts, clock, log, pairFile } = this.#modules;
    const dataPathAddr = this.#modules.dataPathAddr();
    // Before the host is probed, this node would seem unable to encrypt.
    if (!this.#isRecalled || dataPathAddr === "") return undefined;
    const networks = [...this.#modules.networks()];
    const before = this.#state;
    const result = step(before, {
      nowMs: clock.monotonic(),
      nodeId,
      dataPathAddr,
      publicKey: this.#modules.publicKey(),
      nodes: networks.length > 0 ? [...peersOf(networks).values()] : undefined,
      udpPort: networks[0]?.head.udpPort || defaultUdpPort,
      sessions,
      isRefused: this.#modules.isRefused(),
      healthOf,
      managerHosts,
    });
    const { state, encrypted, narrowed, widened } = result;
    this.#state = state;
    for (const { peer, watch } of encrypted)
      log.info("traffic to a node is encrypted", { node: peer.facts?.name, address: watch?.heard });
    for (const { peer, pair } of narrowed)
      log.info("lowered the tunnel's MTU for a node", { node: peer.facts?.name, mtu: pair.mtu });
    for (const { peer, pair } of widened)
      log.info("raised the tunnel's MTU for a node", {
        node: peer.facts?.name,
        mtu: pair.mtu ?? state.plan.tunnel?.mtu,
      });
    if (state.own) void pairFile?.save(state.pairs);
    if (state.plan !== before.plan || presenceOf(state) !== presenceOf(before)) this.#wake.notify();
    return result;
  }
}

/** Besides the plan, this decides what the node reports, and how often it reads the sessions. */
function presenceOf({ own, links }: PathsState): string {
  return links.map(({ peer, pair }) => `${peer.isUp} ${own && isReadable(pair, own, peer)}`).join();
}
