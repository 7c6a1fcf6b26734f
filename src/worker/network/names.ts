// Runs the name server of overlay networks while this node has any: one socket at the host's end of the uplink.

import { backoffMs, type Clock, LastingTrouble, type Log, messageOf, type Random, sleep } from "../../base/index.js";
import type { CountConnections } from "../drain/drain.js";
import type { ContainerHost } from "./attach/adapt.js";
import { type HostResolvers, NameServer, type NameServerModules } from "./dns/server.js";
import type { DnsOffer } from "./dns/settings.js";
import type { Kernel } from "./kernel.js";
import type { SendProbes } from "./path-probe.js";
import type { Listen } from "./port-listeners.js";
import { namePort, uplinkAddress } from "./uplink.js";

/** Serves until the signal is aborted; rejects when it cannot start or go on. */
export type NameSocket = (
  at: { readonly address: string; readonly port: number },
  answer: (query: Uint8Array, from: string, isTcp: boolean) => Promise<Uint8Array | undefined>,
  signal: AbortSignal,
) => Promise<void>;

/** The host's part in serving names. */
export interface NameHost {
  readonly serve: NameSocket;
  /** The resolvers in the host's present resolv.conf. */
  readonly resolvers: () => Promise<HostResolvers>;
}

/** The host's part in overlay networks. */
export interface HostNetwork {
  readonly kernel: Kernel;
  readonly names: NameHost;
  readonly connections: CountConnections;
  readonly containers: ContainerHost;
  readonly sendProbes: SendProbes;
  readonly listen: Listen;
}

const retry = { firstMs: 200, maxMs: 10_000 };
const noResolvers: HostResolvers = { reachable: [], ask: () => Promise.resolve(undefined) };

export interface NamesModules extends Omit<NameServerModules, "resolvers"> {
  readonly host: NameHost | undefined;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
}

export class Names {
  readonly #modules: NamesModules;
  #resolvers = noResolvers;

  constructor(modules: NamesModules) {
    this.#modules = modules;
  }

  /** The name servers for a container whose networks have these gateways; empty: names are not served here. */
  async offer(gateways: readonly string[], isInternal: boolean): Promise<DnsOffer> {
    const { host } = this.#modules;
    const [gateway] = gateways;
    if (!host || gateway === undefined) return { nameservers: [] };
    this.#resolvers = await host.resolvers();
    const { reachable, inherited } = this.#resolvers;
    return { nameservers: [gateway, ...(isInternal ? [] : reachable)], inherited };
  }

  /** Serves names once the uplink exists, until the signal is aborted. */
  async run(signal: AbortSignal): Promise<void> {
    const { host, clock, random, log } = this.#modules;
    if (!host) return;
    const texts = {
      began: "names of overlay networks are not served",
      over: "names of overlay networks are served again",
    };
    const trouble = new LastingTrouble(texts, log);
    const server = new NameServer({ ...this.#modules, resolvers: () => this.#resolvers });
    this.#resolvers = await host.resolvers();
    for (let failures = 1; ; failures += 1) {
      const beganMs = clock.monotonic();
      try {
        const at = { address: uplinkAddress, port: namePort };
        await host.serve(at, (query, from, isTcp) => server.answer(query, from, isTcp), signal);
      } catch (error) {
        signal.throwIfAborted();
        if (clock.monotonic() - beganMs > retry.maxMs) {
          failures = 1;
          trouble.over();
        }
        trouble.happened({ error: messageOf(error) });
      }
      await sleep(clock, backoffMs(retry, failures, random), signal);
    }
  }
}
