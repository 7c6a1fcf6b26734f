// Swarm networks with a driver of the engine, such as macvlan. The engine has such a network while a task needs it.

import { messageOf, sleep, Wake } from "../../base/index.ts";
import type { CreateNetwork, EngineNetwork } from "../../engine/index.ts";
import type { TaskAssignment } from "../../gen/skep/v1/dispatcher.ts";
import { type Network, TaskState } from "../../gen/skep/v1/objects.ts";
import { NetworkSpec } from "../../gen/skep/v1/specs.ts";
import { nodeLocalLabel } from "../../model/index.ts";
import type { EngineModules } from "../engine-modules.ts";
import { Semaphore } from "../tasks/semaphore.ts";

/** Time between two searches for unused networks. */
const pruneMs = 5_000;

export interface NodeLocalModules extends EngineModules {
  readonly tasks: () => readonly TaskAssignment[];
  /** Whether the engine may also have a network of Docker's swarm under the same name. */
  readonly isEngineShared?: () => boolean;
}

export class NodeLocalNetworks {
  readonly #modules: NodeLocalModules;
  /** Older engines make a network twice when two requests overlap. */
  readonly #mutex = new Semaphore(() => 1);
  readonly #wake = new Wake();
  #mayHaveAny = false;

  constructor(modules: NodeLocalModules) {
    this.#modules = modules;
  }

  /**
   * Creates the missing networks, and returns the engine's name for each name. Unused networks go first, because a new
   * network may need their name or device.
   */
  ensure(networks: readonly Network[], signal: AbortSignal): Promise<ReadonlyMap<string, string>> {
    const { engine, isEngineShared } = this.#modules;
    const create = async (): Promise<ReadonlyMap<string, string>> => {
      const present = new Map((await this.#removeUnused(signal)).map((each) => [swarmIdOf(each), each.name]));
      const names = new Map<string, string>();
      this.#mayHaveAny = true;
      this.#wake.notify();
      for (const network of networks) {
        // During a migration, Docker's swarm may have a network of this name, so Skep's gets its ID appended.
        const name = present.get(network.id) ?? (isEngineShared?.() ? `${network.name}.${network.id}` : network.name);
        if (!present.has(network.id)) await engine.createNetwork(networkConfig({ ...network, name }), signal);
        names.set(network.name, name);
      }
      return names;
    };
    return this.#mutex.run(0, create, signal);
  }

  /** Removes unused networks until the signal is aborted. */
  async run(signal: AbortSignal): Promise<void> {
    const { tasks, clock } = this.#modules;
    this.#mayHaveAny ||= tasks().some(({ nodeLocalNetworks }) => nodeLocalNetworks.length > 0);
    for (;;) {
      while (!this.#mayHaveAny) await this.#wake.wait(signal);
      await sleep(clock, pruneMs, signal);
      await this.prune(signal);
    }
  }

  /** Never rejects, because the next search tries again. */
  async prune(signal: AbortSignal): Promise<void> {
    if (!this.#mayHaveAny) return;
    await this.#mutex
      .run(0, () => this.#removeUnused(signal), signal)
      .catch((error: unknown) => this.#logFailure(error));
  }

  /** Returns the networks that tasks need. The engine refuses to remove a network with a running container. */
  async #removeUnused(signal: AbortSignal): Promise<readonly EngineNetwork[]> {
    const { engine, tasks } = this.#modules;
    const all = await engine.networks({ [nodeLocalLabel]: "" }, signal);
    this.#mayHaveAny = all.length > 0;
    const wanted = tasks().filter(({ desiredState }) => desiredState <= TaskState.COMPLETE);
    const needed = new Set(wanted.flatMap(({ nodeLocalNetworks }) => nodeLocalNetworks.map(({ id }) => id)));
    for (const network of all) {
      if (needed.has(swarmIdOf(network))) continue;
      await engine.removeNetwork(network.id, signal).catch((error: unknown) => this.#logFailure(error));
    }
    return all.filter((network) => needed.has(swarmIdOf(network)));
  }

  #logFailure(error: unknown): void {
    this.#modules.log.debug("an unused node-local network stays for now", { error: messageOf(error) });
  }
}

function swarmIdOf({ labels }: EngineNetwork): string {
  return labels[nodeLocalLabel] ?? "";
}

function networkConfig({ id, name, driver, labels, nodeLocal }: Network): CreateNetwork {
  const spec = nodeLocal?.spec ?? NetworkSpec.fromPartial({});
  return {
    Name: name,
    Driver: driver,
    ...(nodeLocal?.configFrom && { ConfigFrom: { Network: nodeLocal.configFrom } }),
    Internal: spec.internal,
    EnableIPv6: spec.ipv6,
    Labels: { ...labels, [nodeLocalLabel]: id },
    Options: spec.driverOptions,
    IPAM: {
      Driver: spec.ipamDriver || "default",
      Options: spec.ipamOptions,
      Config: spec.ipam.map(({ subnet, gateway, ipRange, auxiliaryAddresses }) => ({
        Subnet: subnet,
        Gateway: gateway,
        IPRange: ipRange,
        AuxiliaryAddresses: auxiliaryAddresses,
      })),
    },
  };
}
