// Finds the endpoints of one network without a walk over all of them. `serving` and `remote` return the same object
// until their answer changes, so a comparison of two tables can skip it.
//
// The endpoints of a Down node are *presumed* to exist, because only the leader may have lost that node. They keep
// their connections until `isGone`, and get new ones only while no other task of the service is reachable.

import { EndpointState, type NetworkEndpoint } from "../../gen/skep/v1/dispatcher.ts";
import { isSameSet } from "./collections.ts";

export class EndpointIndex {
  readonly #byHost = new Groups();
  /** The endpoints that serve, by service. */
  readonly #byService = new Groups();
  readonly #idle = new Groups();
  /** The tasks that are presumed to serve, by service. */
  readonly #presumed = new Groups();
  /** The tasks that are not healthy, but serve if no other does, by service. */
  readonly #fallbacks = new Groups();
  readonly #lost = new Set<NetworkEndpoint>();
  readonly #balancers = new Set<NetworkEndpoint>();
  readonly #nodes = new Set<NetworkEndpoint>();
  #nodesVersion = 0;
  #unreachable: ReadonlySet<string> = new Set();
  #longUnreachable: ReadonlySet<string> = new Set();
  readonly #serving = new Map<string, readonly string[]>();
  #remote: { readonly local: string; readonly hosts: ReadonlyMap<string, string> } | undefined;

  /** Replaces an endpoint. Without `before` it adds an endpoint, and without `after` it removes an endpoint. */
  replace(before: NetworkEndpoint | undefined, after: NetworkEndpoint | undefined): void {
    if (before?.ip !== after?.ip || before?.host !== after?.host) this.#remote = undefined;
    // An endpoint without a task is a node's load balancer. Its change may decide whether presumed tasks are gone.
    if (before?.taskId === "" || after?.taskId === "") {
      this.#nodesVersion += 1;
      for (const serviceId of this.#presumed.keys()) this.#serving.delete(serviceId);
    }
    if (before) {
      this.#byHost.delete(before.host, before);
      this.#byService.delete(before.serviceId, before);
      this.#serving.delete(before.serviceId);
      this.#idle.delete(before.serviceId, before);
      this.#lost.delete(before);
      this.#fallbacks.delete(before.serviceId, before);
      this.#presumed.delete(before.serviceId, before);
      this.#balancers.delete(before);
      this.#nodes.delete(before);
    }
    if (after) {
      this.#byHost.add(after.host, after);
      if (after.state === EndpointState.SERVING) this.#byService.add(after.serviceId, after);
      if (after.state === EndpointState.IDLE) this.#idle.add(after.serviceId, after);
      this.#serving.delete(after.serviceId);
      if (after.isFallback && (after.presumedState ?? after.state) === EndpointState.IDLE)
        this.#fallbacks.add(after.serviceId, after);
      if (after.state === EndpointState.LOST) this.#lost.add(after);
      if (after.presumedState === EndpointState.SERVING) this.#presumed.add(after.serviceId, after);
      if (after.state === EndpointState.SERVING && after.taskId === "") this.#balancers.add(after);
      if (after.taskId === "") this.#nodes.add(after);
    }
  }

  /** The endpoints on nodes that are Down. */
  get lost(): Iterable<NetworkEndpoint> {
    return this.#lost;
  }

  /** Whether the connections to an endpoint of `lost` must be reset. */
  isGone({ presumedState, host, serviceId }: NetworkEndpoint): boolean {
    if (presumedState === undefined || this.#longUnreachable.has(host) || this.#hasRejoined(host)) return true;
    if (serviceId === "" || !this.#unreachable.has(host)) return false;
    // Clients that another task can serve need not wait as long.
    return this.isReachable(serviceId);
  }

  /** The balancers of the Down nodes that may still run. */
  get presumedBalancers(): readonly NetworkEndpoint[] {
    return [...this.#nodes].filter(
      ({ presumedState, host }) => presumedState !== undefined && !this.#hasRejoined(host),
    );
  }

  /** Whether the host of a Down node is up as another node. */
  #hasRejoined(host: string): boolean {
    for (const endpoint of this.on(host)) if (this.#balancers.has(endpoint)) return true;
    return false;
  }

  /** The balancers of the nodes that are up. */
  get balancers(): Iterable<NetworkEndpoint> {
    return this.#balancers;
  }

  /** The balancers in every state. */
  get nodes(): Iterable<NetworkEndpoint> {
    return this.#nodes;
  }

  /** Grows with each change of `nodes`. */
  get nodesVersion(): number {
    return this.#nodesVersion;
  }

  /**
   * Sets the hosts that this node's probes cannot reach, and those among them that it has given up on. True if either
   * has changed.
   */
  setUnreachable(hosts: ReadonlySet<string>, forLong: ReadonlySet<string> = new Set()): boolean {
    if (isSameSet(hosts, this.#unreachable) && isSameSet(forLong, this.#longUnreachable)) return false;
    this.#longUnreachable = forLong;
    this.#unreachable = hosts;
    this.#serving.clear();
    return true;
  }

  on(host: string): Iterable<NetworkEndpoint> {
    return this.#byHost.get(host) ?? [];
  }

  /**
   * The sorted addresses of the service's serving tasks. Undefined: no task serves. Tasks on unreachable hosts count only
   * if the service has no others, so a wrong probe cannot take a service down.
   */
  serving(serviceId: string): readonly string[] | undefined {
    if (!this.#serving.has(serviceId)) {
      const ips = this.servingEndpoints(serviceId).map(({ ip }) => ip);
      if (ips.length > 0) this.#serving.set(serviceId, ips.sort());
    }
    return this.#serving.get(serviceId);
  }

  idleCount(serviceId: string): number {
    return this.#idle.get(serviceId)?.size ?? 0;
  }

  /** Whether a task of the service serves on a reachable host, as opposed to a last resort. */
  isReachable(serviceId: string): boolean {
    for (const { host } of this.#byService.get(serviceId) ?? []) if (!this.#unreachable.has(host)) return true;
    return false;
  }

  /** The endpoints behind `serving`, in no order. */
  servingEndpoints(serviceId: string): readonly NetworkEndpoint[] {
    const tasks = [...(this.#byService.get(serviceId) ?? [])];
    const reachable = tasks.filter(({ host }) => !this.#unreachable.has(host));
    return reachable.length > 0 ? reachable : this.#lastResort(serviceId, tasks);
  }

  /**
   * The first of these that exist: presumed tasks on reachable hosts, serving tasks on unreachable hosts, any presumed
   * tasks, and unhealthy tasks that may stand in.
   */
  #lastResort(serviceId: string, unreachable: readonly NetworkEndpoint[]): readonly NetworkEndpoint[] {
    const presumed = [...(this.#presumed.get(serviceId) ?? [])].filter((each) => !this.isGone(each));
    const reachable = presumed.filter(({ host }) => !this.#unreachable.has(host));
    const fallbacks = [...(this.#fallbacks.get(serviceId) ?? [])].filter(
      (each) => !this.#lost.has(each) || !this.isGone(each),
    );
    return [reachable, unreachable, presumed].find((each) => each.length > 0) ?? fallbacks;
  }

  /** The hosts beside `local` that have endpoints. */
  peers(local: string): readonly string[] {
    return [...this.#byHost.keys()].filter((host) => host !== local && host !== "");
  }

  /** The endpoints of those hosts: address → host. */
  remote(local: string): ReadonlyMap<string, string> {
    if (this.#remote?.local === local) return this.#remote.hosts;
    const hosts = new Map<string, string>();
    for (const host of this.peers(local)) for (const { ip } of this.on(host)) hosts.set(ip, host);
    this.#remote = { local, hosts };
    return hosts;
  }
}

/** Keeps no empty group. */
class Groups {
  readonly #groups = new Map<string, Set<NetworkEndpoint>>();

  keys(): Iterable<string> {
    return this.#groups.keys();
  }

  get(key: string): ReadonlySet<NetworkEndpoint> | undefined {
    return this.#groups.get(key);
  }

  add(key: string, endpoint: NetworkEndpoint): void {
    this.#groups.set(key, (this.#groups.get(key) ?? new Set()).add(endpoint));
  }

  delete(key: string, endpoint: NetworkEndpoint): void {
    const group = this.#groups.get(key);
    if (group?.delete(endpoint) && group.size === 0) this.#groups.delete(key);
  }
}
