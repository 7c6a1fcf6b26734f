// Maps the engine's network IDs and names to the swarm's. The worker creates a local engine network for each swarm
// network, which gets its own ID and sometimes its own name. Clients must see only the swarm's.

import type { Network } from "../docker/index.ts";
import { fetchText, readEngineJson } from "./collect.ts";
import type { ApiModules } from "./modules.ts";
import { overlayIdOf, swarmIdOf, withoutIdSuffix } from "./swarm-ids.ts";

/** The maximum number of engine ids that are kept. Stopped containers and past events name removed networks. */
const cacheSizeMax = 10_000;
/** The bound for the engine's list. */
const engineTimeoutMs = 30_000;

export interface NetworkAlias {
  readonly engineId: string;
  /** Undefined: the network was removed before this index saw it. */
  readonly engineName: string | undefined;
  /** The swarm's id. */
  readonly id: string;
  readonly isOverlay: boolean;
}

type Modules = Pick<ApiModules, "engine" | "clock" | "node">;

/** An engine never gives an id to another network, so no entry becomes wrong. */
export class NetworkAliases {
  readonly #modules: Modules;
  /** By the engine's id. Undefined: the network belongs to the engine alone. */
  readonly #cache = new Map<string, NetworkAlias | undefined>();

  constructor(modules: Modules) {
    this.#modules = modules;
  }

  get(engineId: string): NetworkAlias | undefined {
    return this.#cache.get(engineId);
  }

  get all(): readonly NetworkAlias[] {
    return [...this.#cache.values()].filter((alias) => alias !== undefined);
  }

  /** The swarm's name for a name or id of the engine. Any other text stays. */
  nameOf(text: string): string {
    const alias = this.get(text);
    if (alias) return withoutIdSuffix(alias.engineName ?? alias.id, alias.id);
    // An engine's name may have the swarm's network ID as a suffix: `shop_default.ID`.
    const id = /\.([0-9a-z]{25})$/.exec(text)?.[1];
    return id !== undefined && this.all.some((each) => each.id === id) ? withoutIdSuffix(text, id) : text;
  }

  /** Asks the engine only if an id is new. */
  async learn(engineIds: readonly string[]): Promise<void> {
    if (engineIds.every((id) => this.#cache.has(id))) return;
    await this.refresh();
    for (const id of engineIds) if (!this.#cache.has(id)) this.#addToCache(id, undefined);
  }

  async refresh(): Promise<void> {
    for (const network of await this.#list()) {
      const { Id: engineId, Name: engineName } = network;
      const id = swarmIdOf(network);
      const isOverlay = overlayIdOf(network) !== undefined;
      this.#addToCache(engineId, id === undefined ? undefined : { engineId, engineName, id, isOverlay });
    }
    for (const [engineId, id] of this.#modules.node.attacher()?.bridges ?? []) {
      if (!this.get(engineId)) this.#addToCache(engineId, { engineId, engineName: undefined, id, isOverlay: true });
    }
  }

  #addToCache(engineId: string, alias: NetworkAlias | undefined): void {
    this.#cache.delete(engineId);
    this.#cache.set(engineId, alias);
    const [oldest = ""] = this.#cache.keys();
    if (this.#cache.size > cacheSizeMax) this.#cache.delete(oldest);
  }

  #list(): Promise<readonly Network[]> {
    const { clock, engine } = this.#modules;
    return readEngineJson({ clock }, engineTimeoutMs, "/networks", (request) => fetchText(engine, request));
  }
}
