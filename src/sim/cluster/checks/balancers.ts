// Checks that a balancer is never empty while its service has had serving tasks without a break. A host may be far
// behind the store. Its last backends show how much it knew at least. A host knows before the store that its own
// container crashed, and that counts as a break for this host.

import { append } from "../../../base/index.js";
import type { Service } from "../../../gen/skep/v1/objects.js";
import type { RowChange, View } from "../../../store/index.js";
import type { BalancerRules } from "../../../worker/index.js";
import { wasDown } from "../containers.js";
import type { SimHost } from "../host.js";
import { ipOf, serves } from "./network-tables.js";

export class BalancersCheck {
  /** The fronts that should have backends now, each with the store's version since which that is so. */
  #servedSince = new Map<string, number>();
  /** The version at which an address first served for a front, by "front address". */
  readonly #firstServed = new Map<string, number>();
  /** The version at which a node last left a network. */
  readonly #left = new Map<string, number>();
  /** The addresses that serve now, by front. */
  #serving = new Map<string, string[]>();
  /** The version at which the store last gave up a backend that had crashed, by "host front". */
  readonly #crashed = new Map<string, number>();
  readonly #seen = new WeakMap<SimHost, BalancerRules | undefined>();

  committed(changes: readonly RowChange[], view: View, hosts: readonly SimHost[]): void {
    for (const change of changes) {
      const owner = change.table === "address" && !change.row ? change.previous?.owner : undefined;
      if (owner?.$case === "nodeId") this.#left.set(owner.value, view.version);
    }
    const before = this.#servedSince;
    const served = this.#serving;
    this.#servedSince = new Map();
    this.#serving = new Map();
    for (const service of view.table("service").all()) {
      for (const [front, ip] of backendsOf(view, service)) {
        this.#servedSince.set(front, before.get(front) ?? view.version);
        append(this.#serving, front, ip);
        if (!this.#firstServed.has(`${front} ${ip}`)) this.#firstServed.set(`${front} ${ip}`, view.version);
      }
    }
    for (const [front, ips] of served) {
      for (const ip of ips.filter((each) => !this.#serving.get(front)?.includes(each))) {
        for (const host of hosts) if (wasDown(host, ip)) this.#crashed.set(`${host.name} ${front}`, view.version);
      }
    }
  }

  /** The host's daemon has changed the kernel. */
  changed(host: SimHost, view: View): readonly string[] {
    const [before, now] = [this.#seen.get(host), host.kernel.balancerRules];
    this.#seen.set(host, now);
    if (!before || !now || before === now || host.isLeaving || !view.table("node").get(host.nodeId)) return [];
    return [...before.fronts]
      .filter(([front, backends]) => !now.fronts.has(front) && this.#isUnbroken(host, front, backends))
      .map(([front]) => `${host.name} has no backend for ${front}, whose tasks served all the time`);
  }

  #isUnbroken(host: SimHost, front: string, backends: readonly string[]): boolean {
    if (this.#serving.get(front)?.some((ip) => wasDown(host, ip))) return false;
    const known = Math.max(...backends.map((each) => this.#firstServed.get(`${front} ${each.split(":")[0]}`) ?? 0));
    const since = this.#servedSince.get(front);
    const brokenAt = Math.max(this.#left.get(host.nodeId) ?? 0, this.#crashed.get(`${host.name} ${front}`) ?? 0);
    return since !== undefined && since <= known && brokenAt < known;
  }
}

/** Each front of the service, with each address of its serving tasks. */
function* backendsOf(view: View, { id, endpoint }: Service): Iterable<readonly [front: string, ip: string]> {
  const addresses = view.table("address");
  for (const address of addresses.by("owner", id)) {
    if (address.endedAt) continue;
    const { spec, allocation } = view.table("network").get(address.networkId) ?? {};
    const ports = endpoint?.ports.map(({ publishedPort }) => `tcp/${publishedPort}`) ?? [];
    const fronts = spec?.ingress ? ports : [`ip/${allocation?.vni}/${ipOf(address)}`];
    const tasks = [...view.table("task").by("service", id)].filter(
      (task) => task.networkIds.includes(address.networkId) && serves(view, task),
    );
    const ips = tasks.flatMap((task) => Array.from(addresses.by("owner", task.id), ipOf));
    for (const front of fronts) yield* ips.map((ip) => [front, ip] as const);
  }
}
