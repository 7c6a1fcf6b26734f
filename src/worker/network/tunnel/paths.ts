// Keeps the path to each other node: plain or through the tunnel (pair.ts), and at which address (peers.ts). It watches
// WireGuard's sessions, tries the next address of a silent peer, and saves what it has learnt for the next boot.

import { type Clock, getOrInsert, type Log, messageOf, Wake } from "../../../base/index.js";
import type { NodePath } from "../../../gen/skep/v1/dispatcher.js";
import { deepEqual, isInnerAddress, tunnelMtuOf } from "../../../model/index.js";
import type { Batch } from "../batch.js";
import type { PathHealth } from "../path-probe.js";
import type { KnownNetwork } from "../rows.js";
import { defaultUdpPort } from "../tables.js";
import { listPeers, type Session, sessionsIn, setEndpoints } from "./commands.js";
import { fixedStateOf, isReadable, isTunnelled, mayShareNetwork, nextPair, ownHostOf, type Pair } from "./pair.js";
import { candidatesOf, hostOfEndpoint, type Peer, peersOf } from "./peers.js";
import type { TunnelPeer } from "./tables.js";
import { type PathPlan, plainPaths } from "./wanted.js";

/** @limit Networks: WireGuard handshake timeout before two new nodes fall back to unencrypted traffic */
const handshakeMs = 15_000;
/** WireGuard repeats a handshake after 5 s. So the first address gets one try, and each later address at least one. */
const turnMs = { first: 4_000, later: 6_000 };
/** A working session has a handshake every two minutes. */
const silenceMs = 150_000;
/** By this time after a handshake the peer uses the tunnel too, so its plain frames are refused. */
const sealMs = 60_000;
/** Time between two reads of the sessions: while a handshake is awaited, while a peer is silent, and otherwise. */
const pollMs = { eager: 500, busy: 2_000, idle: 10_000 };
/** A tunnel that cannot be set up, and that no frame needs yet, is tried again after this time. */
const pauseMs = 300_000;
/** @limit Networks: known-good addresses that a node remembers per peer */
const workedMax = 4;
/** @limit Networks: absent peers that a node remembers as having had an encrypted path */
const absentMax = 1_000;
/** @limit Networks: unencrypted paths that one node reports */
const readableMax = 32;

export interface SavedPair extends Pair {
  /** The addresses with port at which the tunnel has reached the peer, the latest first. */
  readonly worked: readonly string[];
}

/** The pairs by the peer's node id, or by its host while the rows have no id. */
export type SavedPairs = Readonly<Record<string, SavedPair>>;

export interface PairFile {
  /** Neither call rejects. */
  load(): Promise<SavedPairs>;
  save(pairs: SavedPairs): Promise<void>;
}

export interface PathsModules {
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

/** What this process has seen of one peer. */
interface Watch {
  session: Session | undefined;
  /** The address with port from which the peer's latest packet came. */
  heard: string | undefined;
  wasUp: boolean;
  /** Since when the peer is up, and this node's tunnel has it. */
  triedSinceMs: number;
  heardAtMs: number;
  turnAtMs: number;
  turns: number;
  sealAtMs: number;
}

interface Decided {
  readonly peers: readonly (readonly [Peer, SavedPair])[];
  readonly plan: PathPlan;
  readonly udpPort: number;
  /** Changes when a peer comes or goes, or its path becomes readable or ceases to be. */
  readonly presence: string;
}

export class Paths {
  readonly #modules: PathsModules;
  readonly #wake = new Wake();
  readonly #watches = new Map<string, Watch>();
  #pairs: SavedPairs = {};
  /** This node's own row. It is kept while a large network is sent in parts. */
  #own: Peer | undefined;
  #decided: Decided = { peers: [], plan: plainPaths, udpPort: defaultUdpPort, presence: "" };
  #isCurrent = false;
  #rowsVersion = "";
  #pausedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(modules: PathsModules) {
    this.#modules = modules;
  }

  /** Call it before the first use. */
  async recall(): Promise<void> {
    this.#pairs = (await this.#modules.pairFile?.load()) ?? {};
    this.invalidate();
  }

  /** Most changes concern only tasks, and cost nothing here. */
  rowsChanged(): void {
    const version = Array.from(
      this.#modules.networks(),
      ({ head, index }) => `${head.vni}:${index.nodesVersion}`,
    ).join();
    if (version !== this.#rowsVersion) this.invalidate();
    this.#rowsVersion = version;
  }

  /** This host's addresses or the state of the tunnel have changed. */
  invalidate(): void {
    this.#isCurrent = false;
  }

  get plan(): PathPlan {
    return this.#current.plan;
  }

  /** The address by which the rows name this node. After a change of address, it is the old one until the rows follow. */
  get local(): string {
    void this.#current;
    return this.#own?.facts ? this.#own.host : this.#modules.dataPathAddr();
  }

  /** The address from which this node uses a private network with a peer. It is known before the host is probed. */
  get privateHost(): string | undefined {
    const pair = Object.values(this.#pairs).find(({ state }) => state === "private");
    return pair && ownHostOf(pair);
  }

  /** The names of the peers behind the tunnel, by host. */
  get tunnelled(): ReadonlyMap<string, string> {
    const peers = this.#current.peers.filter(([, pair]) => isTunnelled(pair));
    return new Map(peers.map(([{ host, facts }]) => [host, facts?.name ?? host]));
  }

  /** The hosts that get plain frames, although the swarm should encrypt them. */
  get readable(): readonly string[] {
    const { peers } = this.#current;
    const own = this.#own;
    const hosts = peers.flatMap(([peer, pair]) => (own && isReadable(pair, own, peer) ? peer.host : []));
    return hosts.sort().slice(0, readableMax);
  }

  get list(): readonly NodePath[] {
    const { peers, udpPort } = this.#current;
    return peers.map(([{ host, key = "", isUp }, pair]) => {
      const isEncrypted = isTunnelled(pair);
      const { state, roundTripMs } = this.#modules.healthOf(host, isEncrypted) ?? {};
      const addr = isEncrypted ? (this.#watches.get(key)?.session?.endpoint ?? "") : `${host}:${udpPort}`;
      return { host, addr, isEncrypted, isLost: !isUp || state === "none", roundTripMs };
    });
  }

  /** The hosts at which the tunnel has reached this node. */
  hostsOf(nodeId: string): readonly string[] {
    return this.#pairs[nodeId]?.worked.map(hostOfEndpoint) ?? [];
  }

  /** Runs until the signal is aborted. */
  async run(signal: AbortSignal): Promise<void> {
    const { call, clock, log, changed, readableChanged } = this.#modules;
    if (!call) return;
    for (let plan = this.plan, readable = this.readable; ; [plan, readable] = [this.plan, this.readable]) {
      await this.#wake.waitAtMost(clock, this.#pollMs, signal);
      const isAltered = await this.#watch(call).catch((error: unknown) => {
        log.debug("cannot read the sessions of the tunnel", { error: messageOf(error) });
        return false;
      });
      if (plan.tunnel || this.plan.tunnel || this.#pausedUntilMs > 0) this.invalidate();
      if (isAltered || this.plan !== plan) changed(isAltered);
      if (!deepEqual(this.readable, readable)) readableChanged(signal);
    }
  }

  get #pollMs(): number {
    const nowMs = this.#modules.clock.monotonic();
    const silent = this.#current.peers.flatMap(([peer]) => {
      const watch = peer.isUp ? this.#watches.get(peer.key ?? "") : undefined;
      return watch && this.#isSilent(peer, watch) ? watch : [];
    });
    if (silent.some(({ triedSinceMs }) => nowMs < triedSinceMs + handshakeMs)) return pollMs.eager;
    return silent.length > 0 ? pollMs.busy : pollMs.idle;
  }

  /** Reads the sessions, and turns to the next address of each silent peer. True: a session has vanished. */
  async #watch(call: NonNullable<PathsModules["call"]>): Promise<boolean> {
    if (!this.plan.tunnel) return false;
    const sessions = sessionsIn((await call(listPeers)) ?? "");
    const nowMs = this.#modules.clock.monotonic();
    if (this.#modules.isRefused() && !this.#isTunnelInUse) this.#pausedUntilMs = nowMs + pauseMs;
    const endpoints = new Map<string, string>();
    let isAltered = false;
    for (const [peer, pair] of this.#current.peers) {
      const { key = "", isUp } = peer;
      const watch = this.#watches.get(key);
      const session = sessions.get(key);
      if (!watch) continue;
      isAltered ||= watch.session !== undefined && !session;
      if (!isUp || !watch.wasUp || !watch.session) watch.triedSinceMs = nowMs;
      watch.wasUp = isUp;
      if (!watch.session) watch.turnAtMs = nowMs + turnMs.first;
      if (session?.hasHandshake && session.receivedBytes !== watch.session?.receivedBytes) {
        watch.heard = session.endpoint;
        watch.heardAtMs = nowMs;
        watch.turnAtMs = nowMs + turnMs.later;
      }
      watch.session = session;
      if (!session || nowMs < watch.turnAtMs || !this.#isSilent(peer, watch)) continue;
      const candidates = this.#candidatesOf(peer, pair);
      watch.turns += 1;
      watch.turnAtMs = nowMs + turnMs.later;
      const next = candidates[watch.turns % candidates.length];
      if (next !== undefined && next !== session.endpoint) endpoints.set(key, next);
    }
    for (const batch of setEndpoints(endpoints)) await call(batch);
    if (endpoints.size > 0) this.#noteTurns(endpoints.keys(), sessionsIn((await call(listPeers)) ?? ""));
    return isAltered;
  }

  /** A packet that came just before a turn says nothing about the new address. So only later packets count. */
  #noteTurns(keys: Iterable<string>, sessions: ReadonlyMap<string, Session>): void {
    for (const key of keys) {
      const watch = this.#watches.get(key);
      if (watch) watch.session = sessions.get(key) ?? watch.session;
    }
  }

  get #isTunnelInUse(): boolean {
    return this.#current.peers.some(([peer, { state }]) => state === "encrypted" || peer.hasEncryptedNetwork);
  }

  #isSilent({ host }: Peer, { session, heardAtMs }: Watch): boolean {
    const { clock, healthOf } = this.#modules;
    return (
      !session?.hasHandshake || healthOf(host, true)?.state === "none" || clock.monotonic() > heardAtMs + silenceMs
    );
  }

  #candidatesOf(peer: Peer, { state, worked }: SavedPair, udpPort = this.#decided.udpPort): readonly string[] {
    const { healthOf, managerHosts } = this.#modules;
    const own = this.#own ?? peer;
    const port = udpPort + 1;
    // Two nodes that use their private network must not move to the internet.
    const isPlainHere = state === "plain" && healthOf(peer.host, false)?.state !== "none";
    if (state === "private" || (isPlainHere && mayShareNetwork(own, peer))) return [`${peer.host}:${port}`];
    const dialled = (peer.facts && managerHosts?.(peer.facts.nodeId)) ?? [];
    const facts = peer.facts && { ...peer.facts, outsideAddrs: [...peer.facts.outsideAddrs, ...dialled] };
    return candidatesOf(own, { ...peer, facts }, port, worked);
  }

  get #current(): Decided {
    // Before the host is probed, this node would seem unable to encrypt.
    if (this.#isCurrent || this.#modules.dataPathAddr() === "") return this.#decided;
    const { networks, nodeId, dataPathAddr, publicKey, clock } = this.#modules;
    this.#isCurrent = true;
    const known = [...networks()];
    const all = [...peersOf(known).values()];
    const row =
      all.find(({ facts }) => facts && facts.nodeId === nodeId) ??
      all.find(({ host, facts }) => !facts && host === dataPathAddr());
    const last = row ?? (known.length > 0 ? this.#own : undefined);
    const own = last && { ...last, key: clock.monotonic() >= this.#pausedUntilMs ? publicKey() : undefined };
    this.#own = own;
    const udpPort = known[0]?.head.udpPort || defaultUdpPort;
    const others = all.filter(({ host }) => host !== own?.host);
    const peers = own ? others.map((peer) => [peer, this.#nextPair(own, peer)] as const) : [];
    if (own) this.#save(peers);
    const plan = own ? this.#planOf(own, peers, udpPort) : plainPaths;
    const isSame = isSamePlan(plan, this.#decided.plan);
    // What this node reports, and how often it looks, also depend on which peers are up.
    const presence = peers.map(([peer, pair]) => `${peer.isUp} ${own && isReadable(pair, own, peer)}`).join();
    if (!isSame || presence !== this.#decided.presence) this.#wake.notify();
    this.#decided = { peers, udpPort, presence, plan: isSame ? this.#decided.plan : plan };
    return this.#decided;
  }

  #nextPair(own: Peer, peer: Peer): SavedPair {
    const { clock, healthOf, log } = this.#modules;
    const nowMs = clock.monotonic();
    const watch = this.#watches.get(peer.key ?? "");
    const before = this.#pairs[idOf(peer)] ?? this.#pairs[peer.host];
    const endpoint = watch?.heard;
    const plain = healthOf(peer.host, false)?.state;
    const pair = nextPair(before, own, peer, {
      handshakeAt: endpoint && hostOfEndpoint(endpoint),
      plainPath: plain && (plain === "none" ? "lost" : "answers"),
      isOverdue: watch?.session !== undefined && peer.isUp && nowMs >= watch.triedSinceMs + handshakeMs,
    });
    if (watch && pair.state === "encrypted" && before?.state !== "encrypted") {
      watch.sealAtMs = nowMs + sealMs;
      log.info("traffic to a node is encrypted", { node: peer.facts?.name, address: endpoint });
    }
    return {
      ...pair,
      worked: [...new Set([...(endpoint ? [endpoint] : []), ...(before?.worked ?? [])])].slice(0, workedMax),
    };
  }

  #save(peers: Decided["peers"]): void {
    const present = Object.fromEntries(peers.map(([peer, pair]) => [idOf(peer), pair]));
    const absent = Object.entries(this.#pairs).filter(([id, { state }]) => state === "encrypted" && !(id in present));
    const pairs = { ...Object.fromEntries(absent.slice(-absentMax)), ...present };
    this.#pairs = pairs;
    void this.#modules.pairFile?.save(pairs);
  }

  #planOf(own: Peer, peers: Decided["peers"], udpPort: number): PathPlan {
    const nowMs = this.#modules.clock.monotonic();
    const inTunnel = new Map<string, TunnelPeer>();
    const sealed = new Set<string>();
    const destinations = new Map<string, string>();
    for (const [peer, pair] of peers) {
      const { host, key, facts } = peer;
      if (!isTunnelled(pair) && !isInnerAddress(host) && !isInnerAddress(own.host)) destinations.set(host, host);
      const isWanted = (peer.hasEncryptedNetwork && own.hasEncryptedNetwork) || !fixedStateOf(own, peer);
      if (!isWanted || !own.key || !key || key === own.key || inTunnel.has(key)) continue;
      const watch = getOrInsert(this.#watches, key, () => newWatch(nowMs));
      const allowed = [...new Set([host, facts?.innerAddr ?? host])].map((address) => `${address}/32`);
      inTunnel.set(key, { allowed: allowed.sort().join(","), endpoint: this.#candidatesOf(peer, pair, udpPort)[0] });
      if (facts && isTunnelled(pair)) destinations.set(host, facts.innerAddr);
      if (pair.state === "encrypted" && nowMs >= watch.sealAtMs && !mayShareNetwork(own, peer)) sealed.add(host);
    }
    for (const key of this.#watches.keys()) if (!inTunnel.has(key)) this.#watches.delete(key);
    const mtus = [own, ...peers.map(([peer]) => peer)].flatMap(({ facts }) => facts?.mtu || []);
    const tunnel = {
      mtu: tunnelMtuOf(mtus),
      inner: own.facts?.innerAddr ?? "",
      isAliased: isInnerAddress(own.host),
      sealed,
      peers: inTunnel,
    };
    const narrowest = peers.some(([, pair]) => isTunnelled(pair))
      ? tunnel.mtu
      : mtus.reduce((a, b) => Math.min(a, b), plainPaths.mtu);
    return {
      tunnel: inTunnel.size > 0 ? tunnel : undefined,
      destinations: own.facts && destinations,
      mtu: peers.length > 0 ? narrowest : plainPaths.mtu,
    };
  }
}

function idOf({ host, facts }: Peer): string {
  return facts?.nodeId ?? host;
}

function newWatch(nowMs: number): Watch {
  return {
    session: undefined,
    heard: undefined,
    wasUp: false,
    triedSinceMs: nowMs,
    heardAtMs: nowMs,
    turnAtMs: nowMs,
    turns: 0,
    sealAtMs: nowMs,
  };
}

function isSamePlan(a: PathPlan, b: PathPlan): boolean {
  const textOf = (plan: PathPlan): string =>
    JSON.stringify(plan, (_, value: unknown) => (value instanceof Map || value instanceof Set ? [...value] : value));
  return a === b || textOf(a) === textOf(b);
}
