// The engine answers a container's host name itself, with the containers of this node. That shadows a service or other
// containers with the same name. In such a network, each container gets Skep's search domain. A new task gets a
// mounted resolv.conf, because a program such as nginx asks as soon as it starts. Other containers get their file edited.
// A container that also has a local network is exempt, because the engine's names of that network must stay first.

import { childController, messageOf, sleep, ThrottledLog, Wake } from "../../../base/index.js";
import type { TaskAssignment } from "../../../gen/skep/v1/dispatcher.js";
import { payloadUses, targetPath } from "../../../model/index.js";
import type { EngineModules } from "../../engine-modules.js";
import type { ContainerHost } from "../attach/adapt.js";
import type { NetworkRows } from "../rows.js";
import { type DnsOffer, resolvConfOf, resolvConfTarget, withSearchDomain } from "./settings.js";

const retryMs = 1_000;
/** Changes that come within this time are handled together. */
const gatherMs = 20;
const shortId = /^[0-9a-f]{12}$/;

/** Writes a task's file and returns its path. It removes the files of tasks that are no longer `assigned`. */
export type WriteResolvConf = (taskId: string, text: string, assigned: () => ReadonlySet<string>) => Promise<string>;

export interface ShadowingModules extends EngineModules {
  readonly containers?: ContainerHost | undefined;
  readonly networks: () => readonly NetworkRows[];
  /** This host's data-path address. */
  readonly local: () => string;
  readonly dnsClients?: { readonly tasks: () => readonly TaskAssignment[] } | undefined;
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
    if (!joined.some((network) => this.#isShadowed(network))) return undefined;
    const targets = [
      ...(spec?.container?.mounts ?? []).map(({ target }) => targetPath("config", { name: target })),
      ...payloadUses(spec?.container).flatMap(({ kind, file }) => (file ? [targetPath(kind, file)] : [])),
    ];
    return targets.includes(resolvConfTarget) ? undefined : resolvConfOf(spec?.container?.dns, offer);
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
    let done: ReadonlySet<string> = new Set();
    for (let affected = this.#affected(); affected.size > 0; affected = this.#affected()) {
      for (const container of affected) if (!done.has(container)) await this.#edit(container, affected, signal);
      done = affected;
      await this.#nextChange(signal);
    }
  }

  async #nextChange(signal: AbortSignal): Promise<void> {
    await this.#wake.wait(signal);
    await sleep(this.#modules.clock, gatherMs, signal);
  }

  async #edit(idOrName: string, affected: ReadonlySet<string>, signal: AbortSignal): Promise<void> {
    const { engine, containers } = this.#modules;
    const [container] = (await engine.attached?.(idOrName, signal)) ?? [];
    if (!container?.isRunning || container.resolvConf === undefined) return;
    const { id, name, resolvConf, networkCount, endpoints } = container;
    if (!affected.has(name) && !(affected.has(id) && networkCount === endpoints.length)) return;
    await containers?.edit(resolvConf, withSearchDomain).catch((error: unknown) => {
      const fields = { container: name, error: messageOf(error) };
      this.#warnings.warn("a container cannot be set up for its overlay networks", fields);
    });
  }

  /** The names of tasks, and the ids of plain containers. */
  #affected(): ReadonlySet<string> {
    const { networks, local, dnsClients } = this.#modules;
    const exempt = new Set(dnsClients?.tasks().flatMap((task) => (task.nodeLocalNetworks.length > 0 ? [task.id] : [])));
    const endpoints = networks().flatMap((network) =>
      this.#isShadowed(network) ? [...network.index.on(local())].filter(({ taskId }) => !exempt.has(taskId)) : [],
    );
    const containers = endpoints.map(({ serviceId, taskId, names }) => (serviceId === "" ? taskId : (names[0] ?? "")));
    // An id with a slash is an attachment that has no container yet.
    return new Set(containers.filter((container) => container !== "" && !container.includes("/")));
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
