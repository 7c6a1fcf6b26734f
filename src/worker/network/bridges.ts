// The bridges of overlay networks. They are ordinary networks of this host's engine, marked with a label.

import { type Log, messageOf, SwarmError } from "../../base/index.js";
import type { CreateNetwork, Engine } from "../../engine/index.js";
import type { NetworkHead } from "../../gen/skep/v1/dispatcher.js";
import { ipv6Of } from "../../model/index.js";
import { bridgeName } from "./kernel.js";

/** Marks each of Skep's bridges in the engine, with the id of its overlay network. */
export const networkLabel = "skep.network";

/** The maximum number of present and removed bridges that are remembered. */
const seenMax = 5_000;

export interface WantedBridge {
  readonly id: string;
  readonly head: NetworkHead;
}

/**
 * The engine must not choose addresses, so its range contains only the gateway. It refuses a container that has no
 * address from the managers.
 */
export function bridgeConfig({ id, head }: WantedBridge, name = head.name): CreateNetwork {
  const ipv6 = head.subnet6 ? [{ Subnet: head.subnet6, Gateway: ipv6Of(head, head.gateway) ?? "" }] : [];
  return {
    Name: name,
    Driver: "bridge",
    Internal: head.internal,
    ...(ipv6.length > 0 && { EnableIPv6: true }),
    Labels: { [networkLabel]: id },
    Options: {
      "com.docker.network.bridge.name": bridgeName(head.vni),
      "com.docker.network.driver.mtu": String(head.mtu),
    },
    IPAM: { Config: [{ Subnet: head.subnet, Gateway: head.gateway, IPRange: `${head.gateway}/32` }, ...ipv6] },
  };
}

export class Bridges {
  readonly #engine: Engine;
  readonly #log: Log;
  /** Overlay network → the engine's id for its bridge. */
  #known = new Map<string, string>();
  readonly #seen = new Map<string, string>();
  #isCurrent = false;
  readonly #errors = new Map<string, string>();

  constructor(modules: { readonly engine: Engine; readonly log: Log }) {
    this.#engine = modules.engine;
    this.#log = modules.log;
  }

  /** The engine's id for a network's bridge. */
  idOf(networkId: string): string | undefined {
    return this.#known.get(networkId);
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

  /** The known bridges may be out of date. */
  invalidate(): void {
    this.#isCurrent = false;
  }

  /**
   * Makes missing bridges and, if `mayRemove`, removes surplus bridges. True when a bridge came or went. Rejects only
   * when the engine does not answer.
   */
  async reconcile(
    wanted: ReadonlyMap<string, WantedBridge>,
    mayRemove: boolean,
    signal: AbortSignal,
  ): Promise<boolean> {
    if (!this.#isCurrent) await this.#list(signal);
    const surplus = mayRemove ? [...this.#known].filter(([id]) => !wanted.has(id)) : [];
    const missing = [...wanted.values()].filter(({ id }) => !this.#known.has(id));
    let isChanged = false;
    // Surplus bridges go first: a new network may have the subnet or the VXLAN id of an old network.
    for (const [id, bridge] of surplus) isChanged = (await this.#remove(id, bridge, signal)) || isChanged;
    for (const each of missing) isChanged = (await this.#make(each, signal)) || isChanged;
    return isChanged;
  }

  async #list(signal: AbortSignal): Promise<void> {
    const networks = await this.#engine.networks({ [networkLabel]: "" }, signal);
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
    try {
      const bridge = await this.#create(wanted, signal);
      this.#known.set(wanted.id, bridge);
      this.#see(bridge, wanted.id);
      this.#errors.delete(wanted.id);
      return true;
    } catch (error) {
      this.#rethrowIfUnavailable(error, signal);
      const reason = messageOf(error);
      if (this.#errors.get(wanted.id) !== reason) {
        this.#log.warn("cannot create the bridge of an overlay network", {
          network: wanted.head.name,
          error: reason,
        });
      }
      this.#errors.set(wanted.id, reason);
      return false;
    }
  }

  /** This host may have another network of that name. */
  async #create(wanted: WantedBridge, signal: AbortSignal): Promise<string> {
    try {
      return await this.#engine.createNetwork(bridgeConfig(wanted), signal);
    } catch (error) {
      if (!(error instanceof SwarmError && error.kind === "AlreadyExists")) throw error;
      return await this.#engine.createNetwork(bridgeConfig(wanted, `${wanted.head.name}.${wanted.id}`), signal);
    }
  }

  /** The engine refuses to remove a bridge with a running container. A later round removes it. */
  async #remove(id: string, bridge: string, signal: AbortSignal): Promise<boolean> {
    try {
      await this.#engine.removeNetwork(bridge, signal);
      this.#known.delete(id);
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
