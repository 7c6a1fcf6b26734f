// Keeps a feed (feed.ts) for each overlay network: the endpoints and services that its nodes must know. A feed is built
// when the first node needs it, and is then updated from the store's commits.

import { type Address, type Network, type Node, type Service, type Task } from "../../../gen/skep/v1/objects.ts";
import { deepEqual, internalPortsOf, isWanted, portStateOf, roleOf, settingOf, zoneOf } from "../../../model/index.ts";
import { networkOwnerOf, type RowChange, sidecarsNaming, specOf, type View } from "../../../store/index.ts";
import { NetworkFeed } from "./feed.ts";
import { endpointRow, ipOf, isPlaced, isServing, isUnready, serviceRow } from "./rows.ts";

export class NetworkFeeds {
  readonly #view: View;
  readonly #feeds = new Map<string, NetworkFeed>();
  /** The networks that each service joins; undefined until the first feed is needed. */
  #joined: Map<string, readonly string[]> | undefined;

  constructor(view: View) {
    this.#view = view;
  }

  /** Undefined: the network does not exist, or it has no subnet yet. */
  of(networkId: string): NetworkFeed | undefined {
    const known = this.#feeds.get(networkId);
    if (known || !this.networkOf(networkId)) return known;
    const feed = new NetworkFeed();
    this.#feeds.set(networkId, feed);
    for (const address of this.#view.table("address").by("network", networkId)) this.#putAddress(feed, address);
    for (const [serviceId, networkIds] of this.#networksByService()) {
      if (networkIds.includes(networkId)) feed.set(serviceId, serviceRow(this.#view, serviceId, networkId));
    }
    return feed;
  }

  /** The UDP port for VXLAN frames; 0: the usual one. */
  get udpPort(): number {
    return this.#view.cluster?.dataPathPort ?? 0;
  }

  networkOf(networkId: string): Network | undefined {
    const network = this.#view.table("network").get(networkId);
    return network?.allocation ? network : undefined;
  }

  /** The networks a node takes part in. */
  ofNode(nodeId: string): readonly string[] {
    return [...this.#view.table("address").by("owner", nodeId)].map(({ networkId }) => networkId);
  }

  /** Updates the feeds after a commit. Returns, by node ID, the networks whose changes that node must be sent. */
  note(changes: readonly RowChange[]): ReadonlyMap<string, ReadonlySet<string>> {
    const touched = new Map<string, Set<string>>();
    const markChanged = (nodeId: string, networkId: string): void => {
      const networks = touched.get(nodeId) ?? new Set<string>();
      touched.set(nodeId, networks.add(networkId));
    };
    const changed = new Set<string>();
    for (const change of changes) {
      if (change.table === "address") this.#noteAddress(change.id, change.row ?? change.previous, changed, markChanged);
      else if (ownerChanged(change)) this.#noteOwner(change.id, changed);
      else if (change.table === "node" && nodeEndpointChanged(change.row, change.previous))
        this.#noteNode(change.id, changed);
      else if (change.table === "service" && serviceChanged(change.row, change.previous))
        this.#noteService(change.id, changed, change.previous);
      else if (change.table === "network" && change.row === undefined) this.#feeds.delete(change.id);
    }
    for (const id of changes.flatMap(formerService)) this.#noteService(id, changed, undefined);
    for (const serviceId of this.#ownersIn(changes))
      for (const { id } of this.#view.table("task").by("service", serviceId)) this.#noteOwner(id, changed);
    // An access rule has changed. It affects the open ports of the services that the proxies reach by internal ports.
    if (changes.some(({ table }) => table === "protection"))
      for (const service of this.#view.table("service").all())
        if (internalPortsOf(service)) this.#noteOwner(service.id, changed);
    if (changes.some(encryptionChanged))
      for (const { id } of this.#view.table("node").all()) this.#noteOwner(id, changed);
    for (const networkId of changed) {
      for (const nodeId of this.#feeds.get(networkId)?.members ?? []) markChanged(nodeId, networkId);
    }
    return touched;
  }

  /** Drops all feeds after lost events. They are made again when needed, and nodes then get whole networks. */
  clear(): void {
    this.#feeds.clear();
    this.#joined = undefined;
  }

  #noteAddress(
    id: string,
    address: Address | undefined,
    changed: Set<string>,
    markChanged: (nodeId: string, networkId: string) => void,
  ): void {
    if (address === undefined) return;
    const { networkId, owner } = address;
    // A node that joins or leaves a network gets an update, even if no other node does.
    if (owner?.$case === "nodeId") markChanged(owner.value, networkId);
    const feed = this.#feeds.get(networkId);
    const row = this.#view.table("address").get(id);
    if (feed === undefined) return;
    if (row ? this.#putAddress(feed, row) : this.#removeAddress(feed, address)) changed.add(networkId);
  }

  /** Rebuilds the rows of all addresses of one task, node, service or standalone container. */
  #noteOwner(ownerId: string, changed: Set<string>): void {
    for (const address of this.#view.table("address").by("owner", ownerId)) {
      const feed = this.#feeds.get(address.networkId);
      if (feed && this.#putAddress(feed, address)) changed.add(address.networkId);
    }
  }

  /**
   * The services with sidecars in which a pod (a task with its sidecar tasks) may have become complete or incomplete.
   * That concerns all their pods.
   */
  #ownersIn(changes: readonly RowChange[]): ReadonlySet<string> {
    const view = this.#view;
    const ids = new Set<string>();
    const phaseOf = (task: Task | undefined) => task && `${roleOf(task)} ${isServing(task)}`;
    for (const change of changes) {
      if (change.table !== "task" || this.#feeds.size === 0 || phaseOf(change.row) === phaseOf(change.previous))
        continue;
      const { serviceId = "", ownerTaskId = "" } = change.row ?? change.previous ?? {};
      const owner = view.table("task").get(ownerTaskId);
      if (owner) ids.add(networkOwnerOf(view, owner).serviceId);
      if (sidecarsNaming(view, view.table("service").get(serviceId)?.name ?? "").length > 0) ids.add(serviceId);
    }
    return ids;
  }

  #noteNode(nodeId: string, changed: Set<string>): void {
    this.#noteOwner(nodeId, changed);
    for (const { id } of this.#view.table("attachment").by("node", nodeId)) this.#noteOwner(id, changed);
    for (const task of this.#view.table("task").by("node", nodeId)) {
      if (task.networkIds.length > 0) this.#noteOwner(task.id, changed);
    }
  }

  /** Updates a service's rows. The service has other networks or ports, or is new or gone. */
  #noteService(serviceId: string, changed: Set<string>, previous: Service | undefined): void {
    if (this.#joined === undefined) return;
    // The row of a task names the ports of its service that it lacks.
    if (!deepEqual(previous?.endpoint, this.#view.table("service").get(serviceId)?.endpoint))
      for (const { id } of this.#view.table("task").by("service", serviceId)) this.#noteOwner(id, changed);
    // The service's row in the ingress network depends on its address there, and not on its spec.
    this.#noteOwner(serviceId, changed);
    const before = this.#joined.get(serviceId) ?? [];
    const now = this.#networksOf(serviceId);
    if (now.length > 0) this.#joined.set(serviceId, now);
    else this.#joined.delete(serviceId);
    for (const networkId of new Set([...before, ...now])) {
      const row = serviceRow(this.#view, serviceId, networkId);
      if (this.#feeds.get(networkId)?.set(serviceId, row)) changed.add(networkId);
    }
  }

  #networksByService(): ReadonlyMap<string, readonly string[]> {
    if (this.#joined) return this.#joined;
    const joined = new Map<string, readonly string[]>();
    for (const { id } of this.#view.table("service").all()) {
      const networkIds = this.#networksOf(id);
      if (networkIds.length > 0) joined.set(id, networkIds);
    }
    this.#joined = joined;
    return joined;
  }

  #networksOf(serviceId: string): readonly string[] {
    const service = this.#view.table("service").get(serviceId);
    return service ? (specOf(this.#view, service).task?.networks.map(({ target }) => target) ?? []) : [];
  }

  #putAddress(feed: NetworkFeed, address: Address): boolean {
    const { owner, networkId } = address;
    if (owner?.$case === "serviceId") return feed.set(owner.value, serviceRow(this.#view, owner.value, networkId));
    if (owner?.$case === "nodeId") feed.members.add(owner.value);
    return feed.set(ipOf(address), endpointRow(this.#view, address), owner?.value);
  }

  #removeAddress(feed: NetworkFeed, address: Address): boolean {
    const { owner, networkId } = address;
    if (owner?.$case === "serviceId") return feed.set(owner.value, serviceRow(this.#view, owner.value, networkId));
    if (owner?.$case === "nodeId") feed.members.delete(owner.value);
    return feed.set(ipOf(address), undefined);
  }
}

/** The service that has passed a virtual IP on to another, or an empty list. */
function formerService(change: RowChange): readonly string[] {
  if (change.table !== "address" || change.row === undefined) return [];
  const before = change.previous?.owner;
  return before?.$case === "serviceId" && before.value !== change.row.owner?.value ? [before.value] : [];
}

function encryptionChanged(change: RowChange): boolean {
  if (change.table !== "cluster") return false;
  const modesOf = (row: typeof change.row) => [settingOf("traffic-encryption", row), row?.exceptions?.fallbackNodeIds];
  return !deepEqual(modesOf(change.row), modesOf(change.previous));
}

function ownerChanged(change: RowChange): boolean {
  return change.table === "attachment" || (change.table === "task" && endpointChanged(change.row, change.previous));
}

/** Whether other nodes see a difference between the two rows. Nine changes in ten make none. */
function endpointChanged(task: Task | undefined, previous: Task | undefined): boolean {
  if ((task ?? previous)?.networkIds.length === 0) return false;
  if (task === undefined || previous === undefined) return true;
  if (isPlaced(task) !== isPlaced(previous) || isServing(task) !== isServing(previous)) return true;
  if (isWanted(task) !== isWanted(previous)) return true;
  if ((roleOf(task) === "canary") !== (roleOf(previous) === "canary")) return true;
  if (isUnready(task) !== isUnready(previous)) return true;
  // The container's id is one of its names.
  return task.status?.container?.containerId !== previous.status?.container?.containerId;
}

function serviceChanged(service: Service | undefined, previous: Service | undefined): boolean {
  if (portStateOf(service) !== portStateOf(previous)) return true;
  if (!deepEqual(internalPortsOf(service), internalPortsOf(previous))) return true;
  return service?.revision !== previous?.revision || !deepEqual(service?.endpoint, previous?.endpoint);
}

function nodeEndpointChanged(node: Node | undefined, previous: Node | undefined): boolean {
  const now = node?.description;
  const before = previous?.description;
  if (node?.status?.state !== previous?.status?.state || node?.status?.hasLeft !== previous?.status?.hasLeft)
    return true;
  if (node?.status?.isShuttingDown !== previous?.status?.isShuttingDown) return true;
  if (node?.status?.hasInterruptedTasks !== previous?.status?.hasInterruptedTasks) return true;
  if (!deepEqual(node?.status?.resuming, previous?.status?.resuming)) return true;
  if (now?.overlay?.wireguardKey !== before?.overlay?.wireguardKey) return true;
  if (!deepEqual(now?.overlay?.legacyBridges, before?.overlay?.legacyBridges)) return true;
  if (node && previous && zoneOf(node) !== zoneOf(previous)) return true;
  if (!deepEqual(node?.addressing, previous?.addressing)) return true;
  if (node?.status?.addr !== previous?.status?.addr || now?.overlay?.mtu !== before?.overlay?.mtu) return true;
  if (!deepEqual(now?.overlay?.own, before?.overlay?.own)) return true;
  // The node's own name may be part of a container's name.
  return now?.overlay?.dataPathAddr !== before?.overlay?.dataPathAddr || now?.hostname !== before?.hostname;
}
