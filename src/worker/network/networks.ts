// The overlay networks of this node, as the rest of the worker sees them. It connects the rows, the reconciler and the
// name server.
//
// The rows are the desired state. The leader sends them, and the node saves them, so a restarted daemon needs no
// leader. A change only updates the rows and schedules a round, in which the reconciler programs the kernel. A caller
// that needs the result waits for that round:
//
// - `joining`, so that no container starts before its network works.
// - `apply`, if the leader wants an answer, as before it stops a task (DP7).
//
// `ability` says whether this host can have overlay networks. If it cannot, `run` ends, and tasks without such networks
// still work. A node that already has networks, or has lost its address, keeps probing instead.

import { SwarmError, sleep } from "../../base/index.ts";
import type {
  KnownNetwork,
  Latency,
  LatencyRequest,
  NetworkChange,
  NodePath,
  TaskAddress,
  TaskAssignment,
} from "../../gen/skep/v1/dispatcher.ts";
import type { OverlayAbility } from "../../gen/skep/v1/objects.ts";
import { deepEqual, ipv6Of, lostAddressIn, noKernelText, notProbedText } from "../../model/index.ts";
import type { Journal } from "../journal.ts";
import type { LocalNetwork } from "../state.ts";
import { unable } from "./ability.ts";
import { type TaskPort, taskPortsOf } from "./balancer/task-ports.ts";
import { zonePreference } from "./balancer/zones.ts";
import type { DnsOffer } from "./dns/settings.ts";
import { hostRoutesOf } from "./host-ports/fixed-addresses.ts";
import type { Publisher } from "./host-ports/wanted.ts";
import type { DataPath } from "./kernel.ts";
import { measureLatency } from "./latency.ts";
import { type DnsClients, type NameHost, Names } from "./names.ts";
import { NetworkSet } from "./network-set.ts";
import { PathProbe, type SendProbes } from "./path-probe.ts";
import { PeerRoutes } from "./peer-routes.ts";
import { Reconciler, type ReconcilerModules } from "./reconciler.ts";
import type { NetworkRows } from "./rows.ts";
import { isPartOfScaleUp } from "./scale-up.ts";
import type { StateFile } from "./state-file.ts";
import { TunnelGate } from "./tunnel/gate.ts";
import { Paths, type PathsModules } from "./tunnel/paths.ts";

/** Time until a node that has networks and lacks a program for them checks again. */
const probeAgainMs = 10_000;
/** The time until a node notices a new address of its host. */
const addressCheckMs = 10_000;

export interface NetworksModules
  extends Omit<ReconcilerModules, "networks" | "local" | "paths" | "publishers" | "hostRoutes" | "bridgesSeen">,
    Pick<PathsModules, "nodeId" | "pairFile" | "exchangeDatagram" | "managerHosts"> {
  /** Absent: names are not served. */
  readonly names: NameHost | undefined;
  readonly dnsClients?: DnsClients;
  /** Absent: paths to other nodes are not probed. */
  readonly sendProbes?: SendProbes;
  /** Absent: every peer is checked. */
  readonly uncheckedPeers?: StateFile<string>;
  readonly journal: Journal;
  readonly rowsChanged?: () => void;
  readonly abilityChanged?: () => void;
  readonly dataPath: () => DataPath;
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
  /** The engine's names for the task's node-local networks. */
  readonly localNames?: ReadonlyMap<string, string>;
}

/** `pending`: the network is being set up. */
export type IngressState = "ready" | "pending" | { readonly fault: string };

export const notJoining: Joining = { places: [], nameservers: [] };

export class Networks {
  readonly #modules: NetworksModules;
  readonly #set: NetworkSet;
  readonly #reconciler: Reconciler;
  readonly #names: Names;
  readonly #paths: Paths;
  readonly #tunnelGate: TunnelGate;
  readonly #pathProbe: PathProbe | undefined;
  readonly #peerRoutes: PeerRoutes | undefined;
  #ability: OverlayAbility = unable(notProbedText);
  readonly #kernelProbed = Promise.withResolvers<void>();
  /** Resolves once `ability` is known: soon after `run` began. */
  readonly kernelProbed = this.#kernelProbed.promise;

  #publishers: readonly Publisher[] | undefined;
  #hostRoutes: readonly string[] = [];
  #successors: ReadonlyMap<number, number> = new Map();

  constructor(modules: NetworksModules) {
    this.#modules = modules;
    this.#set = new NetworkSet(modules);
    this.#paths = this.#newPaths();
    this.#pathProbe = this.#newPathProbe();
    this.#peerRoutes = this.#newPeerRoutes();
    this.#tunnelGate = new TunnelGate({
      clock: modules.clock,
      hasMoved: () => this.#hasMoved,
      changed: () => this.#reconciler.schedule(),
    });
    this.#reconciler = new Reconciler({
      ...modules,
      networks: this.rows,
      local: () => this.#paths.local,
      paths: ({ tunnel }) => this.#tunnelGate.allowed(this.#paths.plan, tunnel),
      publishers: () => this.#publishers,
      hostRoutes: () => this.#hostRoutes,
      successors: () => this.#successors,
      unchecked: () => this.#peerRoutes?.unchecked,
    });
    this.#names = new Names({
      ...modules,
      host: modules.names,
      local: () => this.#paths.local,
      networks: () => [...this.rows.values()].filter(({ head }) => !head.ingress),
    });
  }

  get ability(): OverlayAbility {
    // `missing` says what the host lacks, and is "" if overlay networks work. `readable` lists the peers that get
    // unencrypted traffic.
    const hosts = this.#ability.missing === "" ? this.#paths.readable : [];
    // A leader that gets no list hides the clients' addresses. @compat 0.10
    const legacyBridges = { networkIds: [] };
    return { ...this.#ability, legacyBridges, ...(hosts.length > 0 && { readable: { hosts } }) };
  }

  /** What the firewall rules for peers do not enforce, one sentence each. */
  get firewallFaults(): readonly string[] {
    return this.#peerRoutes?.faults ?? [];
  }

  /** The hosts at which the tunnel has reached this node. */
  hostsOf(nodeId: string): readonly string[] {
    return this.#paths.hostsOf(nodeId);
  }

  get paths(): readonly NodePath[] {
    return this.#ability.missing === "" ? this.#paths.list : [];
  }

  latencyTo(request: LatencyRequest, signal: AbortSignal): Promise<Latency | undefined> {
    const { kernel, sendProbes } = this.#modules;
    const networks = () => [...this.rows.values()].filter((network) => this.#reconciler.hasInterface(network));
    return measureLatency(
      request,
      { ...this.#modules, networks, sendProbes, call: kernel?.call?.bind(kernel) },
      signal,
    );
  }

  /** The rows of each network, by its id. */
  get rows(): ReadonlyMap<string, NetworkRows> {
    return this.#set.byId;
  }

  get bridges(): ReadonlyMap<string, string> {
    return this.#reconciler.bridges.seen;
  }

  /** The devices of the engine's other bridge networks, as far as they are known. */
  get engineBridges(): Iterable<string> {
    return this.#reconciler.bridges.otherDevices ?? [];
  }

  /** The networks that this node has, for a new session. */
  get known(): readonly KnownNetwork[] {
    return this.#set.digests;
  }

  /** Whether the balancer can lead connections from the host to tasks. */
  get ingress(): IngressState {
    const { missing } = this.#ability;
    if (missing !== "") return missing === notProbedText ? "pending" : { fault: missing };
    const network = [...this.rows.values()].find(({ head }) => head.ingress);
    const fault = network && this.#reconciler.errorOf(network);
    if (fault !== undefined) return { fault };
    return network && this.#reconciler.hasInterface(network) ? "ready" : "pending";
  }

  /** Whether the balancer leads connections to this TCP port to a task. */
  hasTasksAt(port: number): boolean {
    return this.#reconciler.hasFrontend(`tcp/${port}`);
  }

  /** Whether this internal port leads only to tasks on Down nodes. */
  areTasksDownAt(port: number): boolean {
    const network = [...this.rows.values()].find(({ head }) => head.ingress);
    const service = [...(network?.services() ?? [])].find(({ hidden }) =>
      hidden?.ports.some((each) => each.port === port),
    );
    if (!network || !service) return false;
    return network.index.servingEndpoints(service.id).every(({ presumedState }) => presumedState !== undefined);
  }

  /** The tasks of sticky services, by internal port. Undefined: the leader has not sent them yet. */
  get stickyTasks(): ReadonlyMap<number, readonly TaskPort[]> | undefined {
    const network = [...this.rows.values()].find(({ head }) => head.ingress);
    return (
      network &&
      Map.groupBy(taskPortsOf(network, zonePreference(network, this.#paths.local)), ({ internalPort }) => internalPort)
    );
  }

  /** Whether the ingress network leads to a task of this service. */
  isServed(serviceId: string): boolean {
    return [...this.rows.values()].some(({ head, index }) => head.ingress && index.serving(serviceId)?.length);
  }

  /** Loads the node's saved networks. Call it before `run`. */
  recall(networks: readonly LocalNetwork[]): void {
    this.#set.load(networks);
    this.#paths.rowsChanged();
  }

  /**
   * Applies a change, and calls `onApplied` once kernel and name server have it. @throws SwarmError when the rows differ from the
   * manager's afterwards: the next session then gets them whole.
   */
  apply(change: NetworkChange, onApplied: () => void): void {
    // Only a leader that has accepted this host sends changes.
    this.#tunnelGate.open();
    // More backends for a service that has some can wait for a later round. But a route from the host to a fixed
    // address needs a task on this node, so there the other backends are no substitute.
    const canWait = this.#hostRoutes.length === 0 && isPartOfScaleUp(change, this.rows);
    const unequal = this.#set.apply(change.parts);
    this.#paths.rowsChanged();
    this.#modules.rowsChanged?.();
    this.#names.changed();
    if (canWait) this.#reconciler.defer();
    else this.#reconciler.schedule(change.wantsAnswer);
    if (unequal.length > 0) {
      throw new SwarmError(
        "Aborted",
        `the local state of network ${unequal.join(", ")} is out of sync with the manager`,
      );
    }
    if (!change.wantsAnswer) return;
    // A leader that gets no answer goes on by itself.
    const programmed = this.#reconciler.progress.waitFor("programmed", new AbortController().signal);
    void Promise.all([programmed, this.#names.current()]).then(onApplied, () => undefined);
  }

  /** Takes a task of this node out of the balancer and the names, or puts it back. This needs no leader. */
  setIdle(task: TaskAssignment, isIdle: boolean): void {
    if (!this.#set.setIdle(task, isIdle)) return;
    this.#names.changed();
    this.#reconciler.schedule();
  }

  /** Resolves when the name server knows the present rows and containers. */
  namesCurrent(): Promise<void> {
    return this.#names.current();
  }

  /** Takes the containers that have published ports. */
  setPublishers(publishers: readonly Publisher[]): void {
    if (deepEqual(publishers, this.#publishers)) return;
    this.#publishers = publishers;
    this.#reconciler.schedule(true);
  }

  /** Sets the internal ports of sites that forward to the tasks of the service that has taken over their route. */
  setSuccessors(ports: ReadonlyMap<number, number>): void {
    if (deepEqual([...ports], [...this.#successors])) return;
    this.#successors = ports;
    this.#reconciler.schedule();
  }

  /** Takes the node's tasks, because those in the host's network may need routes. */
  setTasks(tasks: readonly TaskAssignment[]): void {
    const routes = hostRoutesOf(tasks);
    if (deepEqual(routes, this.#hostRoutes)) return;
    this.#hostRoutes = routes;
    this.#reconciler.schedule(true);
  }

  /** Resolves when the kernel has the ports of these containers. A kernel that fails is the node's fault, not theirs. */
  async published(signal: AbortSignal): Promise<void> {
    await this.#reconciler.attempted(signal).catch(() => signal.throwIfAborted());
  }

  /** Starts a round. Another program has taken or released a published port. */
  portsChanged(): void {
    this.#reconciler.schedule();
  }

  /** Notes that a leader has sent all networks of this node. */
  confirm(): void {
    this.#tunnelGate.open();
    this.#reconciler.confirm();
  }

  /** Keeps the tunnel from starting until a leader accepts this host. */
  postponeTunnel(): void {
    this.#tunnelGate.contest();
  }

  /** Ends all traffic through the tunnel, because another host uses its key. */
  closeTunnel(): void {
    this.#tunnelGate.close();
  }

  /** Has the bridges listed again. The engine is back, and its bridges may have changed meanwhile. */
  engineBack(): void {
    this.#reconciler.invalidate();
  }

  /**
   * Resolves with the task's network settings, once all changes from the leader so far are programmed. @throws
   * SwarmError with the error of the engine or kernel, when this node cannot provide the networks.
   */
  async joining(addresses: readonly TaskAddress[], signal: AbortSignal, task?: TaskAssignment): Promise<Joining> {
    if (addresses.length === 0) return notJoining;
    await this.kernelProbed;
    const { missing } = this.#ability;
    if (missing !== "") {
      throw new SwarmError("FailedPrecondition", `this node cannot join overlay networks: ${missing}`);
    }
    await this.#reconciler.attempted(signal);
    // The balancer relays for a task that has other networks beside ingress (see balancer/wanted.ts).
    const others = addresses.filter(({ networkId }) => !this.rows.get(networkId)?.head.ingress);
    const joined = others.length > 0 ? others : addresses;
    // Throws if a network is not ready, even one that the container itself does not join.
    for (const { networkId } of addresses) this.#bridgeOf(networkId);
    const places = joined.map((address) => this.#placeOf(address));
    const heads = joined.flatMap(({ networkId }) => this.rows.get(networkId)?.head ?? []);
    const gateways = heads.filter(({ ingress }) => !ingress).map(({ gateway }) => gateway);
    const isInternal = heads.every(({ internal }) => internal);
    return {
      places,
      ...(await this.#names.offer(gateways[0], isInternal && Boolean(task?.nodeLocalNetworks.length), task)),
    };
  }

  /** For a standalone container. It includes the host's servers, because the container may later leave this network. */
  dnsForPlain(networkId: string): Promise<DnsOffer> {
    return this.#names.offer(this.rows.get(networkId)?.head.gateway, true);
  }

  /** Keeps the networks up until the signal is aborted. Aborting removes nothing, so traffic goes on. */
  async run(signal: AbortSignal): Promise<void> {
    if (this.#peerRoutes) await this.#peerRoutes.recall();
    await this.#paths.recall();
    await this.#probeKernel();
    await this.#waitForRepair(signal);
    if (this.#ability.missing !== "") return;
    const served = this.#reconciler.uplinkReady.then(() => this.#names.run(signal));
    await Promise.all([
      this.#reconciler.run(signal),
      this.#pathProbe?.run(signal),
      this.#peerRoutes?.run(signal),
      this.#paths.run(signal),
      this.#followAddresses(signal),
      this.#tunnelGate.run(signal),
      served,
    ]);
  }

  /** Removes all networks because the node left the swarm. Call it once its containers are gone. */
  async removeAll(signal: AbortSignal): Promise<void> {
    await this.kernelProbed;
    this.#set.clear();
    this.#paths.rowsChanged();
    this.#names.changed();
    this.#modules.rowsChanged?.();
    if (this.#ability.missing === "") await this.#reconciler.cleanUp(signal);
  }

  /** Resolves when all changes so far are saved. */
  flushed(): Promise<void> {
    return this.#modules.journal.flushed();
  }

  /** Waits for a repair. A node that has networks and cannot serve them is broken. It says so, and checks again. */
  async #waitForRepair(signal: AbortSignal): Promise<void> {
    const { kernel, warnings, clock } = this.#modules;
    if (!kernel || (this.rows.size === 0 && lostAddressIn(this.#ability) === undefined)) return;
    while (this.#ability.missing !== "") {
      warnings.set("kernel", [`cannot update overlay networks: ${this.#ability.missing}`]);
      await sleep(clock, probeAgainMs, signal);
      this.#setAbility(await kernel.probe(this.#dataPath));
    }
    // That also sends the new ability to the leader.
    warnings.set("kernel", []);
  }

  /** Follows the host to new addresses, as under DHCP, or when a VPN comes up after the daemon. */
  async #followAddresses(signal: AbortSignal): Promise<void> {
    const { kernel, clock, abilityChanged } = this.#modules;
    while (kernel?.readAddresses) {
      await sleep(clock, addressCheckMs, signal);
      const found = await kernel.readAddresses(this.#dataPath);
      if (found?.missing !== "") continue;
      const { dataPathAddr, mtu, own } = found;
      const ability = { ...this.#ability, dataPathAddr, mtu, own };
      // An address that was chosen automatically stays while the host has it, even if the route to a manager uses
      // another.
      const isKept = this.#dataPath.address === "" && own?.addresses.includes(this.#ability.dataPathAddr);
      const ignoresNewAddress = isKept && dataPathAddr !== this.#ability.dataPathAddr;
      const next = ignoresNewAddress ? { ...this.#ability, own } : ability;
      if (deepEqual(next, this.#ability)) continue;
      this.#setAbility(next);
      this.#reconciler.schedule();
      abilityChanged?.();
    }
  }

  /** Whether the saved rows list this node with other addresses, so that this host may be a clone. */
  get #hasMoved(): boolean {
    const nodes = [...this.rows.values()].flatMap(({ index }) => [...index.nodes]);
    const saved = nodes.find(({ peer }) => peer?.nodeId === this.#modules.nodeId)?.peer;
    return saved !== undefined && !saved.ownAddrs.includes(this.#ability.dataPathAddr);
  }

  get #dataPath(): DataPath {
    const dataPath = this.#modules.dataPath();
    // `inUse` is the address to which peers have sent their frames, so the node must not switch to another. The rows
    // alone would not tell, because the leader takes them from a node that lacks its address.
    const { privateHost } = this.#paths;
    if (["", privateHost].includes(dataPath.address)) return { ...dataPath, inUse: privateHost };
    const isShared = ({ index }: NetworkRows): boolean =>
      [...index.on(dataPath.address)].length > 0 && index.peers(dataPath.address).length > 0;
    return [...this.rows.values()].some(isShared) ? { ...dataPath, inUse: dataPath.address } : dataPath;
  }

  #setAbility(ability: OverlayAbility): void {
    this.#ability = ability;
    this.#paths.invalidate();
  }

  #newPaths(): Paths {
    const { kernel, abilityChanged } = this.#modules;
    return new Paths({
      ...this.#modules,
      networks: () => this.rows.values(),
      dataPathAddr: () => (this.#ability.missing === "" ? this.#ability.dataPathAddr : ""),
      publicKey: () => this.#ability.wireguardKey,
      healthOf: (host, isEncrypted) => this.#pathProbe?.healthOf(host, isEncrypted),
      isRefused: () => this.#reconciler.isTunnelRefused,
      call: kernel?.call?.bind(kernel),
      readableChanged: (signal) => {
        // `readable` lists the peers that get unencrypted traffic. The leader is told only once the kernel has the
        // change.
        const programmed = this.#reconciler.progress.waitFor("programmed", signal);
        void programmed.catch(() => undefined).then(abilityChanged);
      },
      changed: (isAltered) => (isAltered ? this.#reconciler.invalidate() : this.#reconciler.schedule()),
    });
  }

  #newPeerRoutes(): PeerRoutes | undefined {
    const { kernel, uncheckedPeers, abilityChanged } = this.#modules;
    if (!kernel?.call || !uncheckedPeers) return undefined;
    return new PeerRoutes({
      ...this.#modules,
      uncheckedPeers,
      call: kernel.call.bind(kernel),
      local: () => this.#paths.local,
      peers: () => [...new Set([...this.rows.values()].flatMap(({ index }) => index.peers(this.#paths.local)))],
      healthOf: (host, isEncrypted) => this.#pathProbe?.healthOf(host, isEncrypted),
      changed: () => {
        this.#reconciler.schedule();
        abilityChanged?.();
      },
    });
  }

  #newPathProbe(): PathProbe | undefined {
    const { sendProbes } = this.#modules;
    if (!sendProbes) return undefined;
    return new PathProbe({
      ...this.#modules,
      sendProbes,
      local: () => this.#paths.local,
      tunnelled: () => this.#paths.tunnelled,
      narrowPathTo: (host) => this.#paths.narrowPathTo(host),
      networks: () => [...this.rows.values()].filter((network) => this.#reconciler.hasInterface(network)),
      changed: () => {
        this.#paths.invalidate();
        this.#names.changed();
        // The cause may be in this node's own kernel, so the next round checks the kernel's whole state again.
        this.#reconciler.invalidate();
      },
    });
  }

  async #probeKernel(): Promise<void> {
    const { kernel, log } = this.#modules;
    this.#setAbility(kernel ? await kernel.probe(this.#dataPath) : unable(noKernelText));
    const { missing: reason, dataPathAddr } = this.#ability;
    if (reason === "") log.debug("this node can take part in overlay networks", { dataPathAddr });
    // @log Install what `reason` names, and restart the daemon. Other tasks still work.
    else if (kernel) log.warn("this node cannot take part in overlay networks", { reason });
    this.#kernelProbed.resolve();
  }

  #placeOf({ networkId, ip }: TaskAddress): Place {
    const head = this.rows.get(networkId)?.head;
    return { bridge: this.#bridgeOf(networkId), ip, ip6: head && ipv6Of(head, ip) };
  }

  #bridgeOf(networkId: string): string {
    const network = this.rows.get(networkId);
    if (!network) throw new SwarmError("NotFound", `network ${networkId} not found`);
    const { name } = network.head;
    const error = this.#reconciler.errorOf(network) ?? this.#reconciler.error;
    if (error !== undefined) throw new SwarmError("Unknown", `network ${name} cannot be set up: ${error}`);
    const bridge = this.#reconciler.bridges.idOf(networkId);
    if (bridge === undefined)
      throw new SwarmError("Unavailable", `the bridge of network ${name} has not been created yet`);
    return bridge;
  }
}
