// The bridges of overlay networks. They are ordinary networks of this host's engine, marked with a label.

import { type Log, listSome, messageOf, SwarmError } from "../../base/index.ts";
import type { CreateNetwork, Engine } from "../../engine/index.ts";
import type { NetworkHead } from "../../gen/skep/v1/dispatcher.ts";
import { ipv6Of } from "../../model/index.ts";
import { bridgeName, type Kernel } from "./kernel.ts";

/** Marks each of Skep's bridges in the engine, with the id of its overlay network. */
export const networkLabel = "skep.network";
/** Marks the bridges whose gateway address is in the network namespace of Skep's load balancer, and not on the host. */
const gatewayLabel = "skep.gateway";

const option = "com.docker.network.bridge";

/** The maximum number of present and removed bridges whose network a node remembers, until its daemon restarts. */
const seenMax = 5_000;
const namesShownMax = 5;

export interface WantedBridge {
  readonly id: string;
  readonly head: NetworkHead;
}

/**
 * The engine's settings for a bridge. The engine must not choose addresses, so its range contains only the gateway. It
 * refuses a container that has no address from the managers. The options keep the gateway's address and the engine's
 * rules for the subnet off the host. Options with their usual value are named, too, because the engine's
 * `default-network-opts` fill in the missing ones.
 */
export function bridgeConfig({ id, head }: WantedBridge): CreateNetwork {
  const ipv6 = head.subnet6 ? [{ Subnet: head.subnet6, Gateway: ipv6Of(head, head.gateway) ?? "" }] : [];
  return {
    Name: head.name,
    Driver: "bridge",
    Internal: head.internal,
    EnableIPv6: ipv6.length > 0,
    Labels: { [networkLabel]: id, [gatewayLabel]: "balancer" },
    Options: {
      [`${option}.name`]: bridgeName(head.vni),
      [`${option}.inhibit_ipv4`]: "true",
      [`${option}.enable_ip_masquerade`]: "false",
      [`${option}.gateway_mode_ipv4`]: "nat-unprotected",
      [`${option}.gateway_mode_ipv6`]: ipv6.length > 0 ? "nat-unprotected" : "nat",
      [`${option}.enable_icc`]: "true",
      [`${option}.host_binding_ipv4`]: "0.0.0.0",
      "com.docker.network.container_iface_prefix": "eth",
      "com.docker.network.enable_ipv4": "true",
      "com.docker.network.enable_ipv6": String(ipv6.length > 0),
      "com.docker.network.driver.mtu": String(head.mtu),
    },
    IPAM: { Config: [{ Subnet: head.subnet, Gateway: head.gateway, IPRange: `${head.gateway}/32` }, ...ipv6] },
  };
}

/** Uses the gateway mode `nat`. Engine 27 knows neither the other value nor the rules that it turns off. */
function withUsualGatewayModes(config: CreateNetwork): CreateNetwork {
  const modes = { [`${option}.gateway_mode_ipv4`]: "nat", [`${option}.gateway_mode_ipv6`]: "nat" };
  return { ...config, Options: { ...config.Options, ...modes } };
}

/**
 * Rejects if a bridge has its gateway on the host, so that a daemon changes nothing beneath that bridge's containers. It
 * would take their DNS away, and the user's firewall rules for their addresses would stop matching. If the engine does
 * not respond, `Bridges` finds such a bridge later, leaves it alone, and warns.
 */
export async function refuseHostGateways(engine: Pick<Engine, "networks">, signal: AbortSignal): Promise<void> {
  const fault = hostGatewaysFault(await engine.networks({}, signal).catch(() => []));
  if (fault !== undefined) throw new Error(fault);
}

/** The error for bridges that lack `gatewayLabel`, and so have their gateway on the host. Undefined: there are none. */
function hostGatewaysFault(networks: Awaited<ReturnType<Engine["networks"]>>): string | undefined {
  const names = networks.flatMap(({ name, labels }) =>
    networkLabel in labels && !(gatewayLabel in labels) ? name : [],
  );
  if (names.length === 0) return undefined;
  return (
    `this host has bridges of Skep 0.2, which only Skep 0.10 can replace: ${listSome(names, namesShownMax)}. ` +
    "Their containers keep running. Read 'Bridges of earlier releases' in CHANGELOG.md, install 0.10 here, and drain this node"
  );
}

export class Bridges {
  /** Whether the latest `reconcile` has begun to make or remove a bridge. */
  isChanging = false;
  /** Why no bridge is made or removed. */
  fault: string | undefined;
  readonly #engine: Engine;
  readonly #kernel: Kernel | undefined;
  readonly #log: Log;
  readonly #isEngineShared: (() => boolean) | undefined;
  /** Overlay network → the engine's id for its bridge. */
  #known = new Map<string, string>();
  /** The engine's id of each bridge, also of a removed one → its overlay network. */
  readonly #seen = new Map<string, string>();
  /** The devices of all bridge networks in the engine, by the network's id. Undefined: not listed yet. */
  #devices: Map<string, string> | undefined;
  #isCurrent = false;
  readonly #errors = new Map<string, string>();

  constructor(modules: {
    readonly engine: Engine;
    readonly kernel: Kernel | undefined;
    readonly log: Log;
    readonly isEngineShared?: () => boolean;
  }) {
    this.#isEngineShared = modules.isEngineShared;
    this.#kernel = modules.kernel;
    this.#engine = modules.engine;
    this.#log = modules.log;
  }

  /** The engine's id for a network's bridge. */
  idOf(networkId: string): string | undefined {
    return this.#known.get(networkId);
  }

  /** Whether the engine has listed its networks since the daemon started. */
  get isListed(): boolean {
    return this.#devices !== undefined;
  }

  /** Whether a network of the engine may use this device. */
  mayUse(device: string): boolean {
    return !this.#devices || [...this.#devices.values()].includes(device);
  }

  /** The devices of the engine's bridge networks that are not Skep's. A name that nft cannot take is left out. */
  get otherDevices(): ReadonlySet<string> | undefined {
    const isOther = ([bridge, device]: readonly [string, string]) =>
      !this.#seen.has(bridge) && /^[\w.@+-]{1,15}$/.test(device);
    return this.#devices && new Set([...this.#devices].filter(isOther).map(([, device]) => device));
  }

  /** The overlay network by the engine's id of its bridge, also after the bridge was removed. */
  get seen(): ReadonlyMap<string, string> {
    return this.#seen;
  }

  /** The engine's reason for not making the bridge. */
  errorOf(networkId: string): string | undefined {
    return this.#errors.get(networkId);
  }

  /** Whether the engine's id belongs to one of Skep's bridges. */
  isOurs(bridge: string): boolean {
    return [...this.#known.values()].includes(bridge);
  }

  get hasAny(): boolean {
    return this.#known.size > 0;
  }

  /** Whether every network has its bridge. With `mayRemove`, there must be no other bridge, too. */
  isDone(wanted: ReadonlyMap<string, WantedBridge>, mayRemove: boolean): boolean {
    return [...wanted.keys()].every((id) => this.#known.has(id)) && (!mayRemove || this.#known.size <= wanted.size);
  }

  /** Has the bridges listed again. The known bridges may be out of date. */
  invalidate(): void {
    this.#isCurrent = false;
  }

  /**
   * Makes missing bridges and, if `mayRemove`, removes surplus bridges. True when a bridge came or went. A bridge that
   * cannot be made does not reject the call, but a failed listing or an abort does.
   */
  async reconcile(
    wanted: ReadonlyMap<string, WantedBridge>,
    mayRemove: boolean,
    signal: AbortSignal,
  ): Promise<boolean> {
    this.isChanging = false;
    if (!this.#isCurrent) await this.#list(signal);
    const surplus = mayRemove ? [...this.#known].filter(([id]) => !wanted.has(id)) : [];
    const missing = [...wanted.values()].filter(({ id }) => !this.#known.has(id));
    let isChanged = false;
    // Surplus bridges go first: a new network may have the subnet or the VXLAN id of an old network.
    for (const [id] of surplus) isChanged = (await this.#remove(id, signal)) || isChanged;
    for (const each of missing) isChanged = (await this.#make(each, signal)) || isChanged;
    return isChanged;
  }

  async #list(signal: AbortSignal): Promise<void> {
    const all = await this.#engine.networks({}, signal);
    this.fault = hostGatewaysFault(all);
    if (this.fault !== undefined) throw new Error(this.fault);
    const networks = all.filter(({ labels }) => networkLabel in labels);
    this.#devices = new Map(all.flatMap(({ id, device }) => (device === undefined ? [] : [[id, device]])));
    this.#known = new Map(networks.map(({ id, labels }) => [labels[networkLabel] ?? "", id]));
    for (const [id, bridge] of this.#known) this.#see(bridge, id);
    this.#errors.clear();
    this.#isCurrent = true;
  }

  #see(bridge: string, id: string): void {
    this.#seen.set(bridge, id);
    const [oldest = ""] = this.#seen.keys();
    if (this.#seen.size > seenMax) this.#seen.delete(oldest);
  }

  async #make(wanted: WantedBridge, signal: AbortSignal): Promise<boolean> {
    this.isChanging = true;
    try {
      const { vni, mtu } = wanted.head;
      // The device comes first, because the engine deletes only the devices that it made. The end of the round
      // repeats a change that fails, and reports it.
      if (!this.mayUse(bridgeName(vni))) await this.#kernel?.run([{ kind: "set bridge", vni, mtu }]).catch(() => {});
      const bridge = await this.#create(wanted, signal);
      this.#devices?.set(bridge, bridgeName(vni));
      this.#known.set(wanted.id, bridge);
      this.#see(bridge, wanted.id);
      this.#errors.delete(wanted.id);
      return true;
    } catch (error) {
      this.#rethrowIfUnavailable(error, signal);
      const reason = messageOf(error);
      if (this.#errors.get(wanted.id) !== reason) {
        // @log Usually another network of this host has the same subnet. Tasks of the overlay network fail on this
        // node.
        this.#log.warn("cannot create the bridge of an overlay network", {
          network: wanted.head.name,
          error: reason,
        });
      }
      this.#errors.set(wanted.id, reason);
      return false;
    }
  }

  /**
   * Creates a bridge, with the id in its name if this host has another network of that name. An engine that is still in
   * Docker's swarm (a *shared* one) may get such a network at any time, and a bridge of the same name would make it
   * reject that swarm's tasks.
   */
  async #create(wanted: WantedBridge, signal: AbortSignal): Promise<string> {
    const config = bridgeConfig(wanted);
    const withId = { ...config, Name: `${config.Name}.${wanted.id}` };
    if (this.#isEngineShared?.()) return this.#createAs(withId, signal);
    try {
      return await this.#createAs(config, signal);
    } catch (error) {
      if (!(error instanceof SwarmError && error.kind === "AlreadyExists")) throw error;
      return await this.#createAs(withId, signal);
    }
  }

  async #createAs(config: CreateNetwork, signal: AbortSignal): Promise<string> {
    try {
      return await this.#engine.createNetwork(config, signal);
    } catch (error) {
      if (!(error instanceof SwarmError && error.kind === "InvalidArgument")) throw error;
      return await this.#engine.createNetwork(withUsualGatewayModes(config), signal);
    }
  }

  /** Removes a bridge. The engine refuses to remove a bridge with a running container. A later round removes it. */
  async #remove(id: string, signal: AbortSignal): Promise<boolean> {
    const bridge = this.#known.get(id);
    if (bridge === undefined) return false;
    this.isChanging = true;
    try {
      await this.#engine.removeNetwork(bridge, signal);
      this.#known.delete(id);
      this.#devices?.delete(bridge);
      return true;
    } catch (error) {
      this.#rethrowIfUnavailable(error, signal);
      this.#log.debug("cannot remove the bridge of an overlay network yet", { network: id, error: messageOf(error) });
      return false;
    }
  }

  #rethrowIfUnavailable(error: unknown, signal: AbortSignal): void {
    signal.throwIfAborted();
    if (!(error instanceof SwarmError) || error.kind !== "Unavailable") return;
    this.#isCurrent = false;
    throw error;
  }
}
