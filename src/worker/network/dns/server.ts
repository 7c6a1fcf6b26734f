// Answers the DNS queries of containers in overlay networks. It knows a container by its address.

import type { Random } from "../../../base/index.ts";
import { type ForwardModules, forward } from "./forward.ts";
import { type Client, clientAt, type Found, findName } from "./lookup.ts";
import {
  answerTo,
  encodeName,
  noRecords,
  parseQuery,
  type Query,
  type Records,
  type ResponseCode,
  recordTypes,
} from "./message.ts";
import type { NameReport, NameUpdate, QueryResult, Upstreams } from "./protocol.ts";
import { Zone } from "./zone.ts";

/** Seconds for which an answer may be cached. Tasks come and go, but a service's own address stays. */
const taskSeconds = 1;
const steadySeconds = 600;
/**
 * The maximum number of queries that wait for the host's servers: of one container, and of all containers.
 * @limit Networks: pending external DNS queries per container
 */
const clientForwardsMax = 1_024;
const forwardsMax = 4_096;

export interface NameServerModules extends ForwardModules {
  readonly random: Pick<Random, "next">;
}

export class NameServer {
  readonly #modules: NameServerModules;
  #zonesById: ReadonlyMap<string, Zone> = new Map();
  #zones: readonly Zone[] = [];
  #tasks: NameUpdate["tasks"] = {};
  #containers: NameUpdate["tasks"] = {};
  #upstreams: Upstreams = { servers: [], doubtsNxDomain: false };
  #queries: Partial<Record<QueryResult, number>> = {};
  readonly #forwardsByClient = new Map<string, number>();
  #forwards = 0;

  constructor(modules: NameServerModules) {
    this.#modules = modules;
  }

  /** Whether no query waits for the host's servers. */
  get isIdle(): boolean {
    return this.#forwards === 0;
  }

  /** Returns the queries since the last update. */
  update({ zones, tasks, containers, upstreams }: NameUpdate): NameReport["queries"] {
    this.#zonesById = new Map(zones.map((zone) => [zone.id, (this.#zonesById.get(zone.id) ?? new Zone()).apply(zone)]));
    this.#zones = [...this.#zonesById.values()];
    this.#tasks = tasks;
    this.#containers = containers ?? this.#containers;
    this.#upstreams = upstreams;
    const queries = this.#queries;
    this.#queries = {};
    return queries;
  }

  /** Undefined: the message gets no answer. Only an outside name is answered later. */
  answer(message: Uint8Array, from: string, isTcp: boolean): Uint8Array | Promise<Uint8Array> | undefined {
    const query = parseQuery(message);
    const say = (result: QueryResult, code: ResponseCode, records = noRecords): Uint8Array | undefined => {
      this.#count(result);
      return query && answerTo(query, code, records, isTcp);
    };
    if (!query?.question) return say("malformed", "formErr");
    const client = clientAt(this.#zones, from);
    if (!client) return say("refused", "refused");
    const { name, type, isLookup } = query.question;
    const found: Found = isLookup ? findName(client, name) : { kind: "outside" };
    if (found.kind === "absent") return say("foreign", "nxDomain");
    if (found.kind === "outside") {
      const code = this.#codeForOutside(client);
      return code ? say("foreign", code) : this.#forward(query, from, isTcp);
    }
    if (query.edns && query.edns.version > 0) return say("malformed", "badVers");
    return say("answered", "ok", recordsOf(found, type, this.#modules.random));
  }

  /** After REFUSED, the engine asks the container's next server. Undefined: the host's servers get the query. */
  #codeForOutside({ endpoint: { owner, serviceId }, zones }: Client): ResponseCode | undefined {
    // Whether outside names are left to the container's other servers: `always` if the user chose them, or only `if
    // internal`, when all its overlay networks are internal. With `never`, Skep forwards even then. Undefined: it has
    // no other servers.
    const left = serviceId === "" ? (this.#containers[owner] ?? "if internal") : this.#tasks[owner];
    if (left !== "never" && zones.every(({ isInternal }) => isInternal)) return left ? "refused" : "nxDomain";
    return left === "always" || this.#upstreams.servers.length === 0 ? "refused" : undefined;
  }

  async #forward(query: Query, from: string, isTcp: boolean): Promise<Uint8Array> {
    let answer: Uint8Array | undefined;
    if (this.#forwards < forwardsMax && (this.#forwardsByClient.get(from) ?? 0) < clientForwardsMax) {
      this.#countForwards(from, 1);
      answer = await forward(query.message, { ...this.#upstreams, isTcp }, this.#modules);
      this.#countForwards(from, -1);
    }
    this.#count(answer ? "foreign" : "failed");
    return answer ?? answerTo(query, "servFail", noRecords, isTcp);
  }

  #countForwards(from: string, by: number): void {
    this.#forwards += by;
    const count = (this.#forwardsByClient.get(from) ?? 0) + by;
    if (count > 0) this.#forwardsByClient.set(from, count);
    else this.#forwardsByClient.delete(from);
  }

  #count(result: QueryResult): void {
    this.#queries[result] = (this.#queries[result] ?? 0) + 1;
  }
}

/** The records of the asked type. Addresses get a new order each time, because clients take the first. */
function recordsOf(found: Found, type: number, random: NameServerModules["random"]): Records {
  if (found.kind === "name" && type === recordTypes.ptr) {
    const name = encodeName(found.name);
    return name ? { type, seconds: taskSeconds, data: [name] } : noRecords;
  }
  if (found.kind !== "addresses") return noRecords;
  if (type === recordTypes.aaaa) {
    const data = found.addresses.flatMap(({ ip6 }) => (ip6 ? [Buffer.from(ip6, "hex")] : []));
    return { type, seconds: taskSeconds, data: shuffle(data, random) };
  }
  if (type !== recordTypes.a && type !== recordTypes.any) return noRecords;
  const data = found.addresses.map(({ ip }) => new Uint8Array(ip.split(".").map(Number)));
  return { type: recordTypes.a, seconds: found.isSteady ? steadySeconds : taskSeconds, data: shuffle(data, random) };
}

function shuffle<T>(items: T[], random: NameServerModules["random"]): readonly T[] {
  for (let last = items.length - 1; last > 0; last -= 1) {
    const at = Math.floor(random.next() * (last + 1));
    [items[at], items[last]] = [items[last] as T, items[at] as T];
  }
  return items;
}
