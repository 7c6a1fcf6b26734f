// Derives the balancer's tables from the rows of this node.
//
// A container joins the ingress network only when it has no other overlay network. Otherwise the engine would answer
// host names with ingress addresses, also across stacks. The balancer stands in for the ingress address of such a
// task, and relays to the task's address in its own network.

import { EndpointState, type MeshPort, type NetworkEndpoint } from "../../../gen/skep/v1/dispatcher.ts";
import { byDefaultRoute, internalPortsOf } from "../../../model/index.ts";
import { protocolNames } from "../../container/ports.ts";
import { type ClientSets, senderElement } from "../client-address/rules.ts";
import { type KeptClients, keptClients, strictTargets } from "../client-address/wanted.ts";
import type { KnownNetwork } from "../rows.ts";
import { internalFrontends } from "./internal-ports.ts";
import { fixedSources, mergeSources, type SourceSets } from "./sources.ts";
import { addressFrontend, type Balancer, type BalancerInterface, type BalancerRules, interfaceName } from "./tables.ts";
import { taskPortsOf } from "./task-ports.ts";
import { zonePreference } from "./zones.ts";

/** A virtual IP or a port, with the addresses of the tasks that get its connections. */
type Frontend = readonly [frontend: string, backends: readonly string[]];

/** `local`: this host's data-path address. `successors`: by a former internal port of a route, its present one. */
export function wantedBalancer(
  networks: readonly KnownNetwork[],
  local: string,
  successors: ReadonlyMap<number, number> = new Map(),
): Balancer {
  const interfaces = new Map<number, BalancerInterface>();
  const frontends = new Map<string, readonly string[]>();
  const sources: SourceSets[] = [];
  let clients: ClientSets | undefined;
  for (const network of networks) {
    const own = [...network.index.on(local)];
    const relays = network.head.ingress ? relaysOf(own, networks, local) : new Map<string, string>();
    const iface = interfaceOf(network, own, relays);
    if (!iface) continue;
    // The published ports whose tasks see the client's own address, and the other balancers that get replies for them.
    const kept = network.head.ingress ? keptClients(network, local) : undefined;
    interfaces.set(network.head.vni, kept?.senders.size ? { ...iface, senders: kept.senders } : iface);
    sources.push({ ...fixedSources(network, own), strict: new Set(strictTargets([...own, ...(kept?.strict ?? [])])) });
    if (kept) clients = clientSetsOf(kept, network.head.vni);
    for (const [frontend, backends] of frontendsOf(network, relays, local)) frontends.set(frontend, backends);
  }
  // When another service takes over a site's route, the route's former port leads to that service's tasks too.
  for (const [former, present] of successors) {
    const backends = frontends.get(`tcp/${present}`);
    if (backends && !frontends.has(`tcp/${former}`)) frontends.set(`tcp/${former}`, backends);
  }
  const refused = refusedAddresses(
    networks.filter(({ head }) => interfaces.has(head.vni)),
    local,
  );
  return { interfaces, rules: { frontends, ...refused, ...(clients && { clients }), ...mergeSources(sources) } };
}

/**
 * The tasks on Down nodes. All connections to a `lost` one are reset. An `avoided` one may still run but is not a
 * backend, so only new connections to it are reset.
 */
function refusedAddresses(networks: readonly KnownNetwork[], local: string): Pick<BalancerRules, "lost" | "avoided"> {
  const lost = new Set<string>();
  const avoided = new Set<string>();
  for (const { index } of networks) {
    for (const each of index.lost) {
      if (each.host === local || isBalancer(each)) continue;
      if (index.isGone(each)) lost.add(each.ip);
      else if (!index.serving(each.serviceId)?.includes(each.ip)) avoided.add(each.ip);
    }
  }
  return { lost, ...(avoided.size > 0 && { avoided }) };
}

function clientSetsOf({ ports, senders }: KeptClients, vni: number): ClientSets {
  return {
    kept: new Set(ports.map((port) => portFrontend(port).replace("/", " . "))),
    senders: new Set([...senders].map(senderElement)),
    ingress: new Set([`"${interfaceName(vni)}"`]),
  };
}

/** The frontend for a published port, such as `tcp/8080`. */
export function portFrontend({ protocol, published }: MeshPort): string {
  return `${protocolNames[protocol]}/${published}`;
}

export function isBalancer({ taskId }: NetworkEndpoint): boolean {
  return taskId === "";
}

function isLiveTask(endpoint: NetworkEndpoint): boolean {
  return !isBalancer(endpoint) && endpoint.state !== EndpointState.ENDED;
}

/** Ingress address → the address of the same task in the network of its default route, where its replies leave. */
function relaysOf(
  own: readonly NetworkEndpoint[],
  networks: readonly KnownNetwork[],
  local: string,
): ReadonlyMap<string, string> {
  const ingress = new Map(own.filter(isLiveTask).map(({ taskId, ip }) => [taskId, ip]));
  const relays = new Map<string, string>();
  for (const network of networks.filter(({ head }) => !head.ingress).sort((a, b) => byDefaultRoute(a.head, b.head))) {
    for (const endpoint of network.index.on(local)) {
      const ip = ingress.get(endpoint.taskId);
      if (ip !== undefined && isLiveTask(endpoint) && !relays.has(ip)) relays.set(ip, endpoint.ip);
    }
  }
  return relays;
}

function interfaceOf(
  network: KnownNetwork,
  own: readonly NetworkEndpoint[],
  relays: ReadonlyMap<string, string>,
): BalancerInterface | undefined {
  const { subnet, mtu, ingress } = network.head;
  // A host that joined again has the address of its former node, too. That address is lost or ended, and sorts last.
  const [node] = own.filter(isBalancer).sort((a, b) => a.state - b.state || (a.ip < b.ip ? -1 : 1));
  if (!node) return undefined;
  const ended = own.filter((each) => !isBalancer(each) && each.state === EndpointState.ENDED);
  return {
    link: { address: `${node.ip}/${subnet.split("/")[1]}`, mtu, isAttached: true },
    vips: new Set(
      ingress ? [] : [...network.services()].flatMap(({ vip, formerVip = "" }) => [vip, formerVip].filter(Boolean)),
    ),
    // The local addresses that no container has. The balancer takes their packets, and refuses or relays them.
    proxyAddresses: new Set([...ended.map(({ ip }) => ip), ...relays.keys()]),
  };
}

/** Leads each published port to the tasks that have it. During an update, an old task keeps its own target. */
function publishedFrontends(
  ports: readonly MeshPort[],
  tasks: readonly NetworkEndpoint[],
  relays: ReadonlyMap<string, string>,
): readonly Frontend[] {
  return ports.flatMap((port): readonly Frontend[] => {
    const backends = tasks.flatMap(({ ip, older }) => {
      const { target } =
        older?.ports.find((own) => own.published === port.published && own.protocol === port.protocol) ?? port;
      return target === 0 ? [] : `${relays.get(ip) ?? ip}:${target}`;
    });
    return backends.length === 0 ? [] : [[portFrontend(port), backends.sort()]];
  });
}

/** Yields the frontends. A virtual address in the ingress network gets none, as that would open all its ports. */
function* frontendsOf(
  network: KnownNetwork,
  relays: ReadonlyMap<string, string>,
  local: string,
): Generator<Frontend, void, undefined> {
  const prefer = zonePreference(network, local);
  const { vni, ingress } = network.head;
  for (const service of network.services()) {
    const { id, vip, formerVip, ports } = service;
    const ips = network.index.serving(id);
    if (!ips) continue;
    const preferred = prefer?.(network.index.servingEndpoints(id));
    if (ingress) {
      const serving = network.index.servingEndpoints(id);
      yield* publishedFrontends(ports, preferred ?? serving, relays);
      for (const { port, backends } of internalFrontends(internalPortsOf(service) ?? [], serving, prefer))
        yield [`tcp/${port}`, backends.map(({ ip, port }) => `${relays.get(ip) ?? ip}:${port}`).sort()];
    } else {
      const backends = preferred?.map(({ ip }) => ip).sort() ?? ips;
      for (const ip of [vip, formerVip]) if (ip) yield [addressFrontend(vni, ip), backends];
    }
  }
  for (const { port, task } of ingress ? taskPortsOf(network) : [])
    yield [`tcp/${port}`, [`${relays.get(task.ip) ?? task.ip}:${task.port}`]];
  for (const [ip, target] of relays) yield [addressFrontend(vni, ip), [target]];
}
