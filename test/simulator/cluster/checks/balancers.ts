// Checks that a balancer is never empty while its service has had serving tasks without a break. A host may be far
// behind the store. Its last backends show how much it knew at least. A host knows before the store that its own
// container crashed, and that counts as a break for this host.

import { append } from "../../../../src/base/index.ts";
import { ImportedPorts, type Service, type Task } from "../../../../src/gen/skep/v1/objects.ts";
import type { PortConfig } from "../../../../src/gen/skep/v1/specs.ts";
import { type RowChange, taskSpecOf, type View } from "../../../../src/store/index.ts";
import type { BalancerRules } from "../../../../src/worker/index.ts";
import { wasDown } from "../containers.ts";
import type { SimHost } from "../host.ts";
import { ipOf, serves } from "./network-tables.ts";

export class BalancersCheck {
  /** The frontends that should have backends now, each with the store's version since which that is so. */
  #servedSince = new Map<string, number>();
  /** The version at which an address first served for a frontend, by "frontend address". */
  readonly #firstServed = new Map<string, number>();
  /** The version at which a node last left a network. */
  readonly #leftAt = new Map<string, number>();
  /** The addresses that serve now, by frontend. */
  #serving = new Map<string, string[]>();
  /** The version at which the store last gave up a backend that had crashed, by "host frontend". */
  readonly #crashed = new Map<string, number>();
  readonly #lastRules = new WeakMap<SimHost, BalancerRules | undefined>();

  committed(changes: readonly RowChange[], view: View, hosts: readonly SimHost[]): void {
    for (const change of changes) {
      const owner = change.table === "address" && !change.row ? change.previous?.owner : undefined;
      if (owner?.$case === "nodeId") this.#leftAt.set(owner.value, view.version);
    }
    const before = this.#servedSince;
    const served = this.#serving;
    this.#servedSince = new Map();
    this.#serving = new Map();
    for (const service of view.table("service").all()) {
      for (const [frontend, ip] of backendsOf(view, service)) {
        this.#servedSince.set(frontend, before.get(frontend) ?? view.version);
        append(this.#serving, frontend, ip);
        if (!this.#firstServed.has(`${frontend} ${ip}`)) this.#firstServed.set(`${frontend} ${ip}`, view.version);
      }
    }
    for (const [frontend, ips] of served) {
      for (const ip of ips.filter((each) => !this.#serving.get(frontend)?.includes(each))) {
        for (const host of hosts) if (wasDown(host, ip)) this.#crashed.set(`${host.name} ${frontend}`, view.version);
      }
    }
  }

  /** Checks the new rules. The host's daemon has changed the kernel. */
  changed(host: SimHost, view: View): readonly string[] {
    const before = this.#lastRules.get(host);
    const now = host.kernel.balancerRules;
    this.#lastRules.set(host, now);
    if (!before || !now || before === now || host.isLeaving || !view.table("node").get(host.nodeId)) return [];
    return [...before.frontends]
      .filter(
        ([frontend, backends]) => !now.frontends.has(frontend) && this.#servedWithoutGap(host, frontend, backends),
      )
      .map(([frontend]) => `${host.name} has no backend for ${frontend}, whose tasks served all the time`);
  }

  #servedWithoutGap(host: SimHost, frontend: string, backends: readonly string[]): boolean {
    if (this.#serving.get(frontend)?.some((ip) => wasDown(host, ip))) return false;
    // The store may have given up the host's last backends before they ended, while the daemon was away.
    if (backends.length > 0 && backends.every((each) => wasDown(host, each.split(":")[0] ?? ""))) return false;
    const known = Math.max(...backends.map((each) => this.#firstServed.get(`${frontend} ${each.split(":")[0]}`) ?? 0));
    const since = this.#servedSince.get(frontend);
    const brokenAt = Math.max(this.#leftAt.get(host.nodeId) ?? 0, this.#crashed.get(`${host.name} ${frontend}`) ?? 0);
    return since !== undefined && since <= known && brokenAt < known;
  }
}

/** Each frontend of the service, with each address of its serving tasks. */
function* backendsOf(
  view: View,
  { id, endpoint, imported }: Service,
): Iterable<readonly [frontend: string, ip: string]> {
  const addresses = view.table("address");
  for (const address of addresses.by("owner", id)) {
    if (address.endedAt) continue;
    const { spec, allocation } = view.table("network").get(address.networkId) ?? {};
    const published = imported?.ports === ImportedPorts.HELD ? [] : (endpoint?.ports ?? []);
    const tasks = [...view.table("task").by("service", id)].filter(
      (task) => task.networkIds.includes(address.networkId) && serves(view, task),
    );
    const entries = (frontend: string, own: readonly Task[]) =>
      own.flatMap((task) => Array.from(addresses.by("owner", task.id), (each) => [frontend, ipOf(each)] as const));
    if (!spec?.ingress) yield* entries(`ip/${allocation?.vni}/${ipOf(address)}`, tasks);
    else
      for (const port of published)
        yield* entries(
          `tcp/${port.publishedPort}`,
          tasks.filter((task) => !isNarrower(view, task, port)),
        );
  }
}

/** An update that opens a port to more addresses does not open the old tasks to them. */
function isNarrower(view: View, task: Task, { publishedPort, hostIp }: PortConfig): boolean {
  const own = taskSpecOf(view, task).endpoint?.ports.filter((each) => each.publishedPort === publishedPort) ?? [];
  return own.length > 0 && own.every((each) => ![undefined, "0.0.0.0", hostIp].includes(each.hostIp));
}
