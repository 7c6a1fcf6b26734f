// The engine answers a container's host name itself, with the containers of this node. That shadows a service or other
// containers with the same name. In such a network, each container gets Skep's search domain. A new task gets a
// mounted resolv.conf, because a program such as nginx asks as soon as it starts. Other containers get their file edited.
// A container that also has a local network is exempt, because the engine's names of that network must stay first.
//
// Debian 12's engine, since its fix for CVE-2024-29018, forwards no query of a container that is only on internal
// networks. Such a container gets Skep's server as its second one, in the same two ways.

import { childController, messageOf, sleep, ThrottledLog, Wake } from "../../../base/index.ts";
import type { TaskAssignment } from "../../../gen/skep/v1/dispatcher.ts";
import { deepEqual, payloadUses, targetPath } from "../../../model/index.ts";
import type { EngineModules } from "../../engine-modules.ts";
import type { ContainerHost } from "../attach/adapt.ts";
import type { NetworkRows } from "../rows.ts";
import { type DnsOffer, resolvConfOf, resolvConfTarget, withSearchDomain, withSecondServer } from "./settings.ts";

const retryMs = 1_000;
/** Changes that come within this time are handled together. */
const gatherMs = 20;
const shortId = /^[0-9a-f]{12}$/;
/** From this major version on, the engine's resolver is known to forward within an internal network. */
const forwardsInternalFrom = 23;

/** What a container's resolv.conf needs. */
interface Amendment {
  readonly needsSearchDomain: boolean;
  readonly secondServer: string | undefined;
}
/** By the name of a task, or the ID of a standalone container. */
type Amendments = ReadonlyMap<string, Amendment>;

/** Writes a task's file and returns its path. It removes the files of tasks that are no longer `assigned`. */
export type WriteResolvConf = (taskId: string, text: string, assigned: () => ReadonlySet<string>) => Promise<string>;

export interface ShadowingModules extends EngineModules {
  readonly containers?: ContainerHost | undefined;
  readonly networks: () => readonly NetworkRows[];
  /** This host's data-path address. */
  readonly local: () => string;
  readonly dnsClients?:
    | { readonly tasks: () => readonly TaskAssignment[]; readonly engineVersion: () => string | undefined }
    | undefined;
}

export class Shadowing {
  readonly #modules: ShadowingModules;
  readonly #wake = new Wake();
  readonly #warnings: ThrottledLog;
  readonly #known = new WeakMap<NetworkRows, { readonly version: number; readonly isShadowed: boolean }>();

  constructor(modules: ShadowingModules) {
    this.#modules = modules;
    this.#warnings = new ThrottledLog(modules);
  }

  rowsChanged(): void {
    this.#wake.notify();
  }

  /** The resolv.conf to mount into a new task. Undefined: it needs none, or its spec mounts a file there. */
  resolvConfFor({ addresses, spec, nodeLocalNetworks }: TaskAssignment, offer: DnsOffer): string | undefined {
    if (nodeLocalNetworks.length > 0) return undefined;
    const joined = this.#modules.networks().filter(({ id }) => addresses.some(({ networkId }) => networkId === id));
    const { needsSearchDomain, secondServer } = this.#amendmentIn(joined, []);
    if (!needsSearchDomain && secondServer === undefined) return undefined;
    const targets = [
      ...(spec?.container?.mounts ?? []).map(({ target }) => targetPath("config", { name: target })),
      ...payloadUses(spec?.container).flatMap(({ kind, file }) => (file ? [targetPath(kind, file)] : [])),
    ];
    const text = targets.includes(resolvConfTarget) ? undefined : resolvConfOf(spec?.container?.dns, offer);
    return text && secondServer ? withSecondServer(text, secondServer) : text;
  }

  async run(signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#modules;
    for (;;) {
      while (this.#affected().size === 0) await this.#nextChange(signal);
      const following = childController(signal);
      try {
        await Promise.race([this.#followStarts(following.signal), this.#followRows(following.signal)]);
      } catch (error) {
        log.debug("events of containers with shadowed names ended", { error: messageOf(error) });
      } finally {
        following.abort();
      }
      await sleep(clock, retryMs, signal);
    }
  }

  /** Follows the starts of containers. The engine writes resolv.conf again at each start. */
  async #followStarts(signal: AbortSignal): Promise<void> {
    for await (const { containerId, action } of this.#modules.engine.events({}, signal)) {
      if (action === "start") await this.#edit(containerId, this.#affected(), signal);
    }
  }

  /** Resolves when no container is affected. */
  async #followRows(signal: AbortSignal): Promise<void> {
    let done: Amendments = new Map();
    for (let affected = this.#affected(); affected.size > 0; affected = this.#affected()) {
      for (const [container, amendment] of affected)
        if (!deepEqual(done.get(container), amendment)) await this.#edit(container, affected, signal);
      done = affected;
      await this.#nextChange(signal);
    }
  }

  async #nextChange(signal: AbortSignal): Promise<void> {
    await this.#wake.wait(signal);
    await sleep(this.#modules.clock, gatherMs, signal);
  }

  async #edit(idOrName: string, affected: Amendments, signal: AbortSignal): Promise<void> {
    const { engine, containers } = this.#modules;
    const [container] = (await engine.attached?.(idOrName, signal)) ?? [];
    if (!container?.isRunning || container.resolvConf === undefined) return;
    const { id, name, resolvConf, networkCount, endpoints } = container;
    const { needsSearchDomain, secondServer } = affected.get(name) ?? affected.get(id) ?? {};
    // A task is listed by its name, and its local networks have been checked. A standalone container gets the domain
    // only if all its networks are overlay networks.
    const getsDomain = needsSearchDomain && (affected.has(name) || networkCount === endpoints.length);
    if (!getsDomain && secondServer === undefined) return;
    const amend = (text: string): string => {
      const served = secondServer === undefined ? text : withSecondServer(text, secondServer);
      return getsDomain ? withSearchDomain(served) : served;
    };
    await containers?.edit(resolvConf, amend).catch((error: unknown) => {
      const fields = { container: name, error: messageOf(error) };
      this.#warnings.warn("a container cannot be set up for its overlay networks", fields);
    });
  }

  #affected(): Amendments {
    const { networks, local, dnsClients } = this.#modules;
    const isConcerned = (network: NetworkRows) => this.#isShadowed(network) || this.#mayNotForward(network);
    if (!networks().some(isConcerned)) return new Map();
    const localNetworks = new Map(dnsClients?.tasks().map((task) => [task.id, task.nodeLocalNetworks]));
    const containers = new Map<string, { readonly taskId: string; readonly joined: NetworkRows[] }>();
    for (const network of networks())
      for (const { serviceId, taskId, names } of network.index.on(local())) {
        // An endpoint without a service is a standalone container, whose ID is in `taskId`.
        const container = serviceId === "" ? taskId : (names[0] ?? "");
        // An id with a slash is an attachment that has no container yet.
        if (container === "" || container.includes("/")) continue;
        containers.getOrInsertComputed(container, () => ({ taskId, joined: [] })).joined.push(network);
      }
    return new Map(
      [...containers]
        .map(
          ([container, { taskId, joined }]) =>
            [container, this.#amendmentIn(joined, localNetworks.get(taskId) ?? [])] as const,
        )
        .filter(([, { needsSearchDomain, secondServer }]) => needsSearchDomain || secondServer !== undefined),
    );
  }

  #amendmentIn(joined: readonly NetworkRows[], localNetworks: TaskAssignment["nodeLocalNetworks"]): Amendment {
    const own = joined.filter(({ head }) => !head.ingress);
    const isCutOff =
      own.every((network) => this.#mayNotForward(network)) &&
      localNetworks.every(({ nodeLocal }) => nodeLocal?.spec?.internal);
    return {
      needsSearchDomain: localNetworks.length === 0 && joined.some((network) => this.#isShadowed(network)),
      secondServer: isCutOff ? own[0]?.head.gateway : undefined,
    };
  }

  #mayNotForward({ head }: NetworkRows): boolean {
    return head.internal && Number.parseInt(this.#modules.dnsClients?.engineVersion() ?? "", 10) < forwardsInternalFrom;
  }

  #isShadowed(network: NetworkRows): boolean {
    const known = this.#known.get(network);
    const isShadowed = known?.version === network.version ? known.isShadowed : hasShadowedName(network);
    this.#known.set(network, { version: network.version, isShadowed });
    return isShadowed;
  }
}

/**
 * Whether a container shares one of its names with a service or with another container. Tasks that share a container ID
 * are the same replica before and after a restart.
 */
export function hasShadowedName(network: NetworkRows): boolean {
  const ofServices = [...network.services()].flatMap(({ name, aliases }) => [name, ...aliases]);
  const taken = new Set(ofServices.map((name) => name.toLowerCase()));
  for (const { names } of network.endpoints()) {
    const own = names.map((name) => name.toLowerCase());
    if (own.some((name) => taken.has(name))) return true;
    for (const name of own) if (!shortId.test(name)) taken.add(name);
  }
  return false;
}
