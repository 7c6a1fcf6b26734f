// Follows the standalone containers of this engine that are attached to overlay networks, and the tasks with host ports
// there.

import { messageOf, type Random, sleep, ThrottledLog, Wake } from "../../../base/index.ts";
import type { AttachedContainer } from "../../../engine/index.ts";
import type { EngineModules } from "../../engine-modules.ts";
import { type DefaultGateway, publisherOf } from "../host-ports/publishers.ts";
import type { Publisher } from "../host-ports/wanted.ts";
import { watchNetworks } from "../watchers.ts";

/** Time between two reads of all containers. A change through the engine's own socket may have no event. */
const sweepMs = 30_000;
const retryMs = 1_000;

export interface AttachedContainersModules extends EngineModules {
  readonly random: Random;
  readonly hasNetworks: () => boolean;
  /** Gives a running container the right MAC addresses and name server. */
  readonly adapt: (container: AttachedContainer) => Promise<void>;
  /** Connects a stopped container to the bridges that have replaced those of its networks. */
  readonly reconnect: (container: AttachedContainer, signal: AbortSignal) => Promise<void>;
  readonly defaultGateway: DefaultGateway | undefined;
  /** Called after each read. */
  readonly changed: () => void;
}

export class AttachedContainers {
  readonly #modules: AttachedContainersModules;
  readonly #byId = new Map<string, AttachedContainer>();
  readonly #publishers = new Map<string, Publisher>();
  readonly #hasAny = new Wake();
  readonly #isDue = new Wake();
  readonly #warnings: ThrottledLog;
  #isKnown = false;
  #last: Promise<unknown> = Promise.resolve();

  constructor(modules: AttachedContainersModules) {
    this.#modules = modules;
    this.#warnings = new ThrottledLog(modules);
  }

  /** Undefined until the engine has listed its containers. */
  get all(): readonly AttachedContainer[] | undefined {
    return this.#isKnown ? [...this.#byId.values()] : undefined;
  }

  /** The containers with published ports. */
  get publishers(): readonly Publisher[] {
    return [...this.#publishers].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, publisher]) => publisher);
  }

  async run(signal: AbortSignal): Promise<void> {
    await Promise.all([this.#sweep(signal), this.#watch(signal), this.#watchNetworks(signal)]);
  }

  /** Reads one container again, or all. Reads take turns, so an old answer never replaces a newer answer. */
  read(idOrName: string | undefined, signal: AbortSignal): Promise<readonly AttachedContainer[]> {
    const next = this.#last.then(() => this.#read(idOrName, signal));
    this.#last = next.catch(() => undefined);
    return next;
  }

  async #read(idOrName: string | undefined, signal: AbortSignal): Promise<readonly AttachedContainer[]> {
    const { adapt, reconnect, changed } = this.#modules;
    const found = await this.#inspect(idOrName, signal);
    // A container that has just left its last overlay network is handled once more, to remove its name server.
    const ours = found.filter(({ id, endpoints }) => endpoints.length > 0 || this.#byId.has(id));
    for (const container of ours) {
      await Promise.all([adapt(container), reconnect(container, signal)]).catch((error: unknown) => {
        const fields = { container: container.name, error: messageOf(error) };
        // @log A standalone container is missing its DNS server, its MAC address or a new bridge. Skep retries.
        this.#warnings.warn("a container cannot be set up for its overlay networks", fields);
      });
    }
    const publishers = await Promise.all(found.map((each) => publisherOf(each, this.#modules.defaultGateway)));
    for (const known of [this.#byId, this.#publishers]) {
      if (idOrName === undefined) known.clear();
      else known.delete(found[0]?.id ?? idOrName);
    }
    for (const [at, { id }] of found.entries()) if (publishers[at]) this.#publishers.set(id, publishers[at]);
    for (const container of ours) if (container.endpoints.length > 0) this.#byId.set(container.id, container);
    this.#isKnown ||= idOrName === undefined;
    if (!this.#isEmpty) this.#hasAny.notify();
    changed();
    return found;
  }

  /** The engine's list omits a container that has left its last network, but its name server must still be removed. */
  async #inspect(idOrName: string | undefined, signal: AbortSignal): Promise<readonly AttachedContainer[]> {
    const found = [...((await this.#modules.engine.attached?.(idOrName, signal)) ?? [])];
    if (idOrName !== undefined) return found;
    const listed = new Set(found.map(({ id }) => id));
    for (const id of this.#byId.keys()) if (!listed.has(id)) found.push(...(await this.#inspect(id, signal)));
    return found;
  }

  get #isEmpty(): boolean {
    return this.#byId.size + this.#publishers.size === 0;
  }

  /** A silent engine changes nothing: its containers keep their addresses. */
  async #sweep(signal: AbortSignal): Promise<void> {
    const { clock, hasNetworks } = this.#modules;
    for (;;) {
      if (!this.#isKnown || hasNetworks()) await this.read(undefined, signal).catch(() => undefined);
      await this.#isDue.waitAtMost(clock, this.#isKnown ? sweepMs : retryMs, signal);
    }
  }

  /** Watches for new networks. A new network may replace the bridge of a stopped container. */
  async #watchNetworks(signal: AbortSignal): Promise<void> {
    const { engine } = this.#modules;
    if (!engine.createdNetworks) return;
    const onCreated = (): void => {
      if (this.#byId.size > 0) this.#isDue.notify();
    };
    await watchNetworks(this.#modules, () => engine.createdNetworks?.(signal) ?? [], onCreated, signal);
  }

  async #watch(signal: AbortSignal): Promise<void> {
    const { engine, clock, log } = this.#modules;
    for (;;) {
      while (this.#isEmpty) await this.#hasAny.wait(signal);
      try {
        const events = engine.events({}, signal);
        await this.read(undefined, signal);
        for await (const { containerId, action } of events) {
          const movesPorts = this.#publishers.has(containerId) && ["start", "die", "destroy"].includes(action);
          if (movesPorts || this.#byId.has(containerId)) await this.read(containerId, signal);
        }
      } catch (error) {
        log.debug("events of attached containers ended", { error: messageOf(error) });
      }
      await sleep(clock, retryMs, signal);
    }
  }
}
