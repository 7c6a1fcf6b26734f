// Gets addresses for the standalone containers of this node. The node always reports its whole list: the engine's
// attached containers, and the requests under way. So an address that nothing uses ends by itself, also after a crash.

import { type ErrorKind, httpStatusOf, listSome, newId, type Random, SwarmError, sleep } from "../../../base/index.ts";
import { type AttachedContainer, attachmentOption, type Container } from "../../../engine/index.ts";
import type { AttachmentRefusals, AttachmentReport, TaskAddress } from "../../../gen/skep/v1/dispatcher.ts";
import { AttachmentSpec } from "../../../gen/skep/v1/objects.ts";
import {
  type AddressRequest,
  attachmentId,
  attachmentsMax,
  type DnsSettings,
  deepEqual,
  macOf,
  type NetworkAttacher,
  type Reservation,
} from "../../../model/index.ts";
import type { EngineModules } from "../../engine-modules.ts";
import { dnsOf } from "../dns/settings.ts";
import type { Networks } from "../networks.ts";
import { releaseNetworks } from "../release.ts";
import { adapt, type ContainerHost } from "./adapt.ts";
import { AttachedContainers } from "./containers.ts";
import { reconnect } from "./reconnect.ts";
import { specsOf } from "./report.ts";

/** The longest wait for an address, as in Docker. */
const addressMs = 20_000;
/** The longest wait until the leader knows a new container. Its names then come later. */
const knownMs = 2_000;
const pollMs = 10;

export interface AttachmentsModules extends EngineModules {
  readonly networks: Pick<
    Networks,
    "setPublishers" | "published" | "rows" | "bridges" | "joining" | "dnsForPlain" | "namesCurrent"
  >;
  readonly containers?: ContainerHost;
  readonly random: Random;
  readonly reportChanged: () => void;
}

interface Request {
  readonly key: string;
  readonly spec: AttachmentSpec;
}

export class Attachments implements NetworkAttacher {
  readonly #nodeId: string;
  readonly #modules: AttachmentsModules;
  readonly #containers: AttachedContainers;
  readonly #requests = new Set<Request>();
  #refusals: AttachmentRefusals["refusals"] = {};
  #report: AttachmentReport | undefined;

  constructor({ nodeId }: { readonly nodeId: string }, modules: AttachmentsModules) {
    this.#nodeId = nodeId;
    this.#modules = modules;
    this.#containers = new AttachedContainers({
      ...modules,
      hasNetworks: () => modules.networks.rows.size > 0,
      adapt: (container) => this.#adapt(container),
      reconnect: (container, signal) => reconnect(modules, container, signal),
      defaultGateway: modules.containers?.defaultGateway,
      changed: () => this.#update(),
    });
  }

  /** Undefined until the engine has listed its containers: an empty report would end their addresses. */
  get report(): AttachmentReport | undefined {
    return this.#report;
  }

  /** Undefined until the engine has listed them. */
  get containers(): readonly AttachedContainer[] | undefined {
    return this.#containers.all;
  }

  get bridges(): ReadonlyMap<string, string> {
    return this.#modules.networks.bridges;
  }

  /** Disconnects all standalone containers, because the node leaves the swarm. */
  async releaseAll(signal: AbortSignal): Promise<void> {
    // A read takes the name server of the overlay networks out of the container.
    for (const id of await releaseNetworks(this.#modules, signal))
      await this.#containers.read(id, signal).catch(() => []);
  }

  async run(signal: AbortSignal): Promise<void> {
    if (this.#modules.engine.attached) await this.#containers.run(signal);
  }

  /** The leader's present refusals. */
  refused({ refusals }: AttachmentRefusals): void {
    for (const [key, { names, running }] of specsOf(this.#containers.all ?? [])) {
      const id = attachmentId(this.#nodeId, key);
      const reason = refusals[id]?.message;
      if (!running || reason === undefined || reason === this.#refusals[id]?.message) continue;
      // @log The network of a standalone container is gone, or another container has its address. Disconnect it and
      // connect it again.
      this.#modules.log.warn("a container lost its overlay address", { container: names[0] ?? "", reason });
    }
    this.#refusals = refusals;
  }

  /** Asks the leader for an address, by adding a request to the report. The request stays in it until `release`. */
  async reserve(asked: AddressRequest, signal: AbortSignal): Promise<Reservation> {
    const shared = this.#sharedWith(asked);
    const request = shared ?? this.#newRequest(asked);
    const release = (): void => {
      this.#requests.delete(request);
      this.#update();
    };
    this.#requests.add(request);
    this.#update();
    try {
      const address = await this.#until(() => this.#answerTo(request), addressMs, signal);
      if (address === undefined) throw unanswered(asked.network);
      const joining = await this.#modules.networks.joining([address], signal);
      const offer = await this.#modules.networks.dnsForPlain(address.networkId);
      return {
        ...address,
        ip6: joining.places[0]?.ip6,
        mac: macOf(address.ip),
        options: { [attachmentOption]: `${address.networkId}/${request.key}` },
        dns: (settings: DnsSettings) => dnsOf(settings, offer),
        release,
      };
    } catch (error) {
      release();
      throw error;
    }
  }

  /**
   * Reads a container again before it starts, which connects it to any bridges that have replaced its own. Returns
   * whether it is attached and publishes ports, and so needs a `refresh` after its start.
   */
  async prepareStart(idOrName: string, signal: AbortSignal): Promise<boolean> {
    const name = idOrName.replace(/^\//, "");
    const isAttached = this.#containers.all?.some((each) => each.name === name || each.id.startsWith(name));
    const [container] = isAttached ? await this.#containers.read(idOrName, signal) : [];
    return container?.published !== undefined;
  }

  /** Reads a container again, and waits until its published ports work and its names resolve. */
  async refresh(idOrName: string, signal: AbortSignal): Promise<void> {
    const [container] = await this.#containers.read(idOrName, signal);
    if (container?.published) await this.#modules.networks.published(signal);
    const isKnown = ({ key }: { readonly key: string }): boolean => {
      const spec = this.#report?.attachments[key];
      return !spec || this.#modules.networks.rows.get(spec.network)?.endpointsOf(spec.containerId) !== 0;
    };
    if (container) await this.#until(() => container.endpoints.every(isKnown) || undefined, knownMs, signal);
    await this.#modules.networks.namesCurrent();
  }

  /** Resolves once the kernel's rules match the ports that a task's container has or asks for. */
  async publishPorts(name: string, signal: AbortSignal): Promise<void> {
    if (!this.#modules.engine.attached) return;
    await this.#containers.read(name, signal);
    await this.#modules.networks.published(signal);
  }

  /** Gives these endpoints of a running container the MAC addresses that follow from their IP addresses. */
  async deriveMacs(id: string, endpoints: Container["endpoints"], signal: AbortSignal): Promise<void> {
    const { engine, containers } = this.#modules;
    const [container] = (await engine.attached?.(id, signal)) ?? [];
    if (container?.isRunning && containers)
      await Promise.all(endpoints.map(({ ip, mac }) => containers.changeMac(container.namespace, mac, macOf(ip))));
  }

  /** Finds another container with the same address. */
  #sharedWith({ network, ip }: AddressRequest): Request | undefined {
    // Compose creates the next container with a fixed address before it removes the last container.
    for (const [key, spec] of specsOf(this.#containers.all ?? [])) {
      if (spec.network === network && spec.ip === ip) return { key, spec };
    }
    return undefined;
  }

  #newRequest(asked: AddressRequest): Request {
    if (Object.keys(this.#report?.attachments ?? {}).length >= attachmentsMax) {
      const full = `standalone containers on this node already have the maximum of ${attachmentsMax} addresses in overlay networks`;
      throw new SwarmError("ResourceExhausted", `${full}: remove stopped containers`);
    }
    return { key: newId(this.#modules.random), spec: AttachmentSpec.fromPartial(asked) };
  }

  /** The leader's answer. The address comes as a row of its network. @throws the leader's refusal. */
  #answerTo({ key, spec }: Request): TaskAddress | undefined {
    const id = attachmentId(this.#nodeId, key);
    const refusal = this.#refusals[id];
    if (refusal) {
      throw new SwarmError(refusal.kind in httpStatusOf ? (refusal.kind as ErrorKind) : "Unknown", refusal.message);
    }
    // The request shares the address of an existing container, so it needs no answer.
    if (spec.containerId !== "") return { networkId: spec.network, ip: spec.ip };
    for (const network of this.#modules.networks.rows.values()) {
      if (network.endpointsOf(id) === 0) continue;
      for (const { taskId, ip } of network.endpoints()) if (taskId === id) return { networkId: network.id, ip };
    }
    return undefined;
  }

  async #until<T>(find: () => T | undefined, limitMs: number, signal: AbortSignal): Promise<T | undefined> {
    const { clock } = this.#modules;
    const endMs = clock.monotonic() + limitMs;
    for (;;) {
      const found = find();
      if (found !== undefined || clock.monotonic() >= endMs) return found;
      await sleep(clock, pollMs, signal);
    }
  }

  #update(): void {
    const { all } = this.#containers;
    if (all === undefined) return;
    this.#modules.networks.setPublishers(this.#containers.publishers);
    const surplus = new Map<string, readonly string[]>();
    const specs = specsOf(all, (container, names) => surplus.set(container, names));
    for (const { key, spec } of this.#requests) if (!specs.has(key)) specs.set(key, spec);
    const report = { attachments: Object.fromEntries([...specs].slice(0, attachmentsMax)) };
    if (this.#report && deepEqual(report, this.#report)) return;
    this.#report = report;
    // @log The container has too many aliases in an overlay network. Other nodes cannot resolve those in `names`.
    for (const [container, names] of surplus)
      this.#modules.log.warn("no room for a container's aliases", { container, names: listSome(names, 20) });
    this.#modules.reportChanged();
  }

  /** Gives a running container the right MAC addresses, and a gateway as its name server. */
  async #adapt(container: AttachedContainer): Promise<void> {
    const { containers, networks } = this.#modules;
    const gateways = container.endpoints.flatMap(({ networkId }) => networks.rows.get(networkId)?.head.gateway ?? []);
    if (containers) await adapt(containers, container, gateways);
  }
}

function unanswered(network: string): SwarmError {
  const why = `no manager allocated an IP address within ${addressMs / 1000} s`;
  return new SwarmError("Unavailable", `Could not attach to network ${network}: ${why}`);
}
