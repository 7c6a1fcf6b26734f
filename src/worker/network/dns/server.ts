// Answers the DNS queries of containers in overlay networks. It knows a container by its address.

import type { Counter, Metrics, Random } from "../../../base/index.js";
import type { NetworkRows } from "../rows.js";
import { answerTo, type Code, parseQuery, recordsOf } from "./message.js";
import { findName } from "./names.js";
import type { DnsOffer } from "./settings.js";

/** A host's resolvers, and a way to ask the resolvers that only the host itself can reach. */
export interface HostResolvers {
  /** Resolvers that containers can reach by themselves. */
  readonly reachable: readonly string[];
  readonly inherited?: DnsOffer["inherited"];
  /** Asks a resolver on the host's loopback; undefined: there is none, or it does not answer. */
  ask(query: Uint8Array, isTcp: boolean): Promise<Uint8Array | undefined>;
}

export interface NameServerModules {
  readonly networks: () => readonly NetworkRows[];
  readonly resolvers: () => HostResolvers;
  readonly random: Random;
  readonly metrics: Metrics;
}

export class NameServer {
  readonly #modules: NameServerModules;
  readonly #queries: Counter;

  constructor(modules: NameServerModules) {
    this.#modules = modules;
    const help = "DNS queries of containers, by what became of them.";
    this.#queries = modules.metrics.counter("skep_worker_dns_queries_total", help, ["result"]);
  }

  /** Undefined: the query gets no answer. */
  async answer(message: Uint8Array, from: string, isTcp: boolean): Promise<Uint8Array | undefined> {
    const { networks, resolvers, random } = this.#modules;
    const query = parseQuery(message);
    if (!query) return undefined;
    const say = (code: Code): Uint8Array => answerTo(query, code, [], isTcp);
    const found = findName(networks(), from, query.question.name);
    switch (found.kind) {
      case "addresses":
      case "name":
        this.#queries.add(1, { result: "answered" });
        return answerTo(query, "ok", recordsOf(query, found, random), isTcp);
      case "stranger":
        this.#queries.add(1, { result: "refused" });
        return say("refused");
      case "local":
        this.#queries.add(1, { result: "foreign" });
        return say("refused");
      case "foreign": {
        this.#queries.add(1, { result: "foreign" });
        // "absent" would be final for the engine's resolver. If the container can reach other resolvers, it must try
        // the next resolver.
        if (found.isAlone) return say("absent");
        if (resolvers().reachable.length > 0) return say("refused");
        return (await resolvers().ask(message, isTcp)) ?? say("refused");
      }
      default:
        return found satisfies never;
    }
  }
}
