// Adds the host ports of containers to the tables that the kernel should have.

import type { PortBinding } from "../../../engine/index.ts";
import type { NetworkHead } from "../../../gen/skep/v1/dispatcher.ts";
import { ipv4Text, ipv6Of, isInSubnet, parseIpv4, parseSubnet, type Subnet, subnetSize } from "../../../model/index.ts";
import { addressFrontend, type Frontends, parseFrontend, uplinkVni } from "../balancer/tables.ts";
import type { Tables } from "../kernel.ts";
import { aliasSubnet, type HostPorts } from "./tables.ts";

/** A container with published ports. */
export interface Publisher {
  /** Only a running container holds its ports. Until then, another program may have them. */
  readonly isRunning: boolean;
  /** The addresses to which the engine may send the clients. A running container has at most one. */
  readonly ips: readonly string[];
  readonly bindings: readonly PortBinding[];
}

/**
 * The host has no route into an overlay network. So each such container gets an *alias* from this link-local range,
 * which the load balancer translates to the container's address.
 */
const aliasPool = parseSubnet(aliasSubnet) ?? { first: 0, prefix: 32 };

/**
 * `heads`: the networks whose gateway is the balancer. Without `publishers` the engine has not answered yet, and the
 * kernel's entries stay. `fixed` maps each fixed address that the host itself must reach to a local task's address.
 */
export function withHostPorts(
  tables: Tables,
  have: Tables,
  heads: readonly NetworkHead[],
  publishers: readonly Publisher[] | undefined,
  fixed: ReadonlyMap<string, string> = new Map(),
): Tables {
  // The next round may take these tables for the kernel's, so they keep `reserved`: the host's own addresses among the
  // aliases.
  const want = have.reserved ? { ...tables, reserved: have.reserved } : tables;
  const { rules } = want.balancer;
  // There is no balancer. A table without routes is the one from the boot, and stays until the engine has answered.
  if (!rules) return !publishers && have.hostPorts?.routes.size === 0 ? { ...want, hostPorts: have.hostPorts } : want;
  // A *frontend* is an address that the balancer translates, so the kernel's frontends tell the aliases in use.
  const before = aliasesIn(have.balancer.rules?.frontends ?? new Map());
  const reachable = publishers && inNetworks(publishers, heads);
  const aliases = reachable
    ? aliasesFor([...reachable.map(({ ip }) => ip), ...fixed.values()], before, have.reserved)
    : before;
  const hostPorts = reachable
    ? hostPortsOf(reachable, fixed, aliases, want.firewall?.ports ?? new Set())
    : have.hostPorts;
  if (!hostPorts && before.size === 0) return want;
  const frontends = new Map(rules.frontends);
  for (const alias of before.values()) frontends.delete(addressFrontend(uplinkVni, alias));
  for (const [ip, alias] of aliases) frontends.set(addressFrontend(uplinkVni, alias), [ip]);
  return { ...want, hostPorts, balancer: { ...want.balancer, rules: { ...rules, frontends } } };
}

interface Reachable extends Omit<Publisher, "ips"> {
  readonly ip: string;
  readonly ip6: string | undefined;
}

/** Keeps those in overlay networks. The engine serves the others, and publishes nothing in an internal network. */
function inNetworks(publishers: readonly Publisher[], heads: readonly NetworkHead[]): readonly Reachable[] {
  const subnets = heads.filter(({ internal }) => !internal).map((head) => ({ head, subnet: parseSubnet(head.subnet) }));
  return publishers.flatMap(({ ips, ...publisher }) =>
    ips.flatMap((ip) => {
      const head = subnets.find(({ subnet }) => subnet && isInSubnet(parseIpv4(ip) ?? 0, subnet))?.head;
      return head ? { ...publisher, ip, ip6: ipv6Of(head, ip) } : [];
    }),
  );
}

/** Container's address → alias. */
function aliasesIn(frontends: Frontends): ReadonlyMap<string, string> {
  const aliases = new Map<string, string>();
  for (const [frontend, [ip = ""]] of frontends) {
    const at = frontend.startsWith(addressFrontend(uplinkVni, "")) && parseFrontend(frontend);
    if (at && "ip" in at) aliases.set(ip, at.ip);
  }
  return aliases;
}

/** Assigns aliases. An address keeps its own, as the host's and the balancer's rules do not change at one instant. */
function aliasesFor(
  ips: readonly string[],
  before: ReadonlyMap<string, string>,
  reserved: readonly Subnet[] = [],
): ReadonlyMap<string, string> {
  const size = subnetSize(aliasPool);
  const ofHost = new Set(
    reserved.flatMap((subnet) => Array.from({ length: subnetSize(subnet) }, (_, at) => ipv4Text(subnet.first + at))),
  );
  const taken = new Set([...before.values(), ...ofHost]);
  const aliases = new Map<string, string>();
  for (const ip of ips) {
    let alias = aliases.get(ip) ?? before.get(ip);
    if (alias !== undefined && ofHost.has(alias)) alias = undefined;
    // Takes the first free alias, starting at a position that follows from the container's address.
    for (let at = parseIpv4(ip) ?? 0; alias === undefined && taken.size < size; at += 1) {
      const candidate = ipv4Text(aliasPool.first + (at % size));
      if (!taken.has(candidate)) alias = candidate;
    }
    if (alias === undefined) continue;
    taken.add(alias);
    aliases.set(ip, alias);
  }
  return aliases;
}

/** A port of the routing mesh wins over a container's port with the same number. */
function hostPortsOf(
  reachable: readonly Reachable[],
  fixedTargets: ReadonlyMap<string, string>,
  aliases: ReadonlyMap<string, string>,
  meshPorts: ReadonlySet<string>,
): HostPorts | undefined {
  if (aliases.size === 0) return undefined;
  // The engine's answers about two containers can overlap in time, and nft refuses a key with two values.
  // `ports` has the ports that are published on all addresses of the host, and `bound` those on one address.
  const ports = new Map<string, string>();
  const bound = new Map<string, string>();
  const proxied = new Set<string>();
  const targets = new Set<string>();
  const targets6 = new Set<string>();
  const routes = new Set([...[...aliases].flat(), ...fixedTargets.keys()]);
  const fixed = new Set(
    [...fixedTargets].flatMap(([address, ip]) => (aliases.has(ip) ? `${address} : ${aliases.get(ip)}` : [])),
  );
  for (const { ip, ip6, isRunning, bindings } of reachable.filter(({ ip }) => aliases.has(ip))) {
    if (ip6) routes.add(ip6);
    for (const { protocol, targetPort, publishedPort, hostIp } of bindings) {
      const port = `${protocol} . ${publishedPort}`;
      const target = `${aliases.get(ip)} . ${targetPort}`;
      targets.add(`${protocol} . ${targetPort} . ${ip}`);
      if (ip6) targets6.add(`${protocol} . ${targetPort} . ${ip6}`);
      if (publishedPort > 0) proxied.add(port);
      if (!isRunning || meshPorts.has(`${protocol}/${publishedPort}`)) continue;
      if (hostIp === "" || hostIp === "0.0.0.0") ports.set(port, target);
      else if (parseIpv4(hostIp) !== undefined) bound.set(`${port} . ${hostIp}`, target);
    }
  }
  const pairs = (map: ReadonlyMap<string, string>) => new Set([...map].map((pair) => pair.join(" : ")));
  const elements = { ports: pairs(ports), bound: pairs(bound), aliases: pairs(aliases), proxied, targets, targets6 };
  return { ...elements, fixed, routes, isIntact: true };
}
