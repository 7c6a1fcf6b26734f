// Compares the tables in a host's kernel with the store. It works the tables out again from the rows, in the simplest
// way, so it shares no code with the parts that it checks. Both sides are sets of lines, one line for each entry.

import {
  type Address,
  type Network,
  type Node,
  NodeState,
  type Task,
  TaskState,
} from "../../../../src/gen/skep/v1/objects.ts";
import { specOf, type View } from "../../../../src/store/index.ts";
import type { Balancer, Tables } from "../../../../src/worker/index.ts";
import type { SimHost } from "../host.ts";

/** Undefined: the kernel and the engine have what the rows say, and nothing else. */
export function tableMismatch({ name, nodeId, kernel, engine }: SimHost, view: View): string | undefined {
  const networks = networksOf(view, nodeId);
  const wanted = new Set(networks.flatMap((network) => [...expectedLines(view, network, nodeId)]));
  const surplus = [...kernelLines(kernel.tables)].filter((line) => !wanted.delete(line));
  if (wanted.size > 0) return `${name} lacks: ${[...wanted].join("; ")}`;
  if (surplus.length > 0) return `${name} should not have: ${surplus.join("; ")}`;
  const bridges = engine.localNetworks.length;
  return bridges === networks.length ? undefined : `${name} has ${bridges} bridges for ${networks.length} networks`;
}

/** The networks in which a node, task or service has an address. */
export function networksOf(view: View, ownerId: string): readonly Network[] {
  const addresses = [...view.table("address").by("owner", ownerId)];
  return addresses.flatMap(({ networkId }) => view.table("network").get(networkId) ?? []);
}

export function ipOf({ id }: Address): string {
  return id.slice(id.indexOf("/") + 1);
}

/** Whether balancers should lead to the task. */
export function serves(view: View, { status, desiredState, nodeId }: Task): boolean {
  if (status?.state !== TaskState.RUNNING || desiredState >= TaskState.SHUTDOWN) return false;
  // A paused container is reported as unhealthy too.
  if (status.container?.health === "unhealthy") return false;
  const node = view.table("node").get(nodeId);
  return node !== undefined && node.status?.state !== NodeState.DOWN;
}

function* kernelLines({
  networks,
  firewall,
  hasUplink,
  balancer,
  gateways,
  isolation,
  wrongSysctls,
}: Tables): Iterable<string> {
  yield* prefixedLines("wrong sysctl", wrongSysctls);
  for (const [vni, { port, remote }] of networks) {
    yield `port ${vni} ${port.local}:${port.udpPort} mtu ${port.mtu}${port.isAttached ? "" : " detached"}`;
    for (const [ip, host] of remote) yield `remote ${vni} ${ip} on ${host}`;
  }
  for (const [vni, { mtu }] of gateways.bridges) yield `bridge ${vni} mtu ${mtu}`;
  if (gateways.hasRouting) yield "routing";
  if (hasUplink) yield "uplink";
  if (firewall) yield `firewall ${firewall.udpPort}${firewall.isIntact ? "" : " broken"}`;
  yield* prefixedLines("peer", firewall?.peers);
  yield* prefixedLines("open", firewall?.ports);
  if (isolation) yield `isolation ${isolation.subnet}`;
  yield* prefixedLines("gate", isolation?.balancers);
  if (isolation?.redirect) yield `detour ${isolation.redirect.port} to ${isolation.redirect.balancer}`;
  yield* balancerLines(balancer);
}

function* balancerLines({ interfaces, rules }: Balancer): Iterable<string> {
  for (const [vni, { link, vips, proxyAddresses, isOutbound, senders }] of interfaces) {
    if (isOutbound) yield `outbound ${vni}`;
    yield `interface ${vni} ${link.address} mtu ${link.mtu}${link.isAttached ? "" : " detached"}`;
    yield* prefixedLines(`vip ${vni}`, vips);
    yield* prefixedLines("sender", senders);
    yield* prefixedLines(`proxy address ${vni}`, proxyAddresses);
  }
  if (rules) yield "rules";
  for (const [frontend, backends] of rules?.frontends ?? []) yield* prefixedLines(`${frontend} to`, backends);
  yield* prefixedLines("gateway", rules?.gateways);
  yield* prefixedLines("kept", rules?.clients?.kept);
  yield* prefixedLines("lost", rules?.lost);
}

function prefixedLines(word: string, values: Iterable<string> = []): readonly string[] {
  return Array.from(values, (value) => `${word} ${value}`);
}

/** One network on one node. */
interface NodeNetwork {
  readonly view: View;
  readonly nodeId: string;
  readonly vni: number;
  readonly isIngress: boolean;
  readonly addresses: readonly Address[];
}

function* expectedLines(view: View, { id, spec, allocation }: Network, nodeId: string): Iterable<string> {
  const { vni = 0, mtu = 0, subnet = "", gateway = "" } = allocation ?? {};
  const addresses = [...view.table("address").by("network", id)];
  const site = { view, nodeId, vni, isIngress: spec?.ingress ?? false, addresses };
  yield* ["uplink", "rules", "firewall 4789", `port ${vni} ${hostOf(view.table("node").get(nodeId))}:4789 mtu ${mtu}`];
  yield* ["routing", `bridge ${vni} mtu ${mtu}`, `vip ${vni} ${gateway}`, `gateway ${gateway}`];
  if (!spec?.internal) yield `outbound ${vni}`;
  if (site.isIngress) yield* [`isolation ${subnet}`, `gate ${gateway}`];
  for (const address of addresses) {
    const { owner, endedAt } = address;
    if (owner?.value === nodeId) yield `interface ${vni} ${ipOf(address)}/${subnet.split("/")[1]} mtu ${mtu}`;
    if (owner?.$case !== "serviceId") yield* endpointLines(site, address);
    else if (!endedAt) yield* serviceLines(site, owner.value, ipOf(address));
  }
}

function* endpointLines(site: NodeNetwork, address: Address): Iterable<string> {
  const { view, vni } = site;
  const node = nodeWith(view, address);
  const ip = ipOf(address);
  const isTask = address.owner?.$case === "taskId";
  if (node === undefined) return;
  if (site.isIngress && !isTask) {
    yield `gate ${ip}`;
    if (!address.endedAt) yield node.id === site.nodeId ? `detour skx${vni} to ${ip}` : `sender ${ip}`;
  }
  if (node.id !== site.nodeId) {
    yield* [`remote ${vni} ${ip} on ${hostOf(node)}`, `peer ${hostOf(node)}`];
    if (isTask && !address.endedAt && node.status?.state === NodeState.DOWN) yield `lost ${ip}`;
    return;
  }
  const relay = relayOf(site, address);
  if (relay || (isTask && address.endedAt)) yield `proxy address ${vni} ${ip}`;
  if (relay) yield `ip/${vni}/${ip} to ${relay}`;
}

/** The expected rules of the services. Simulated services publish only TCP ports. */
function* serviceLines(site: NodeNetwork, serviceId: string, vip: string): Iterable<string> {
  const { view, vni, addresses } = site;
  const backends = addresses.flatMap((address) => {
    const task = taskWith(view, address);
    return task?.serviceId === serviceId && serves(view, task) ? (relayOf(site, address) ?? ipOf(address)) : [];
  });
  if (!site.isIngress) return yield* [`vip ${vni} ${vip}`, ...prefixedLines(`ip/${vni}/${vip} to`, backends)];
  const service = view.table("service").get(serviceId);
  const spec = service && specOf(view, service);
  const label = spec?.annotations?.labels["skep.client-address"];
  const isKept = label === undefined ? spec?.hasStrictPorts : label !== "masquerade";
  for (const { publishedPort, targetPort } of service?.endpoint?.ports ?? []) {
    if (isKept) yield `kept tcp . ${publishedPort}`;
    yield `open tcp/${publishedPort}`;
    for (const ip of backends) yield `tcp/${publishedPort} to ${ip}:${targetPort}`;
  }
}

/** For the ingress address of a local task with other networks: its address in the first network by name. */
function relayOf({ view, nodeId, isIngress }: NodeNetwork, address: Address): string | undefined {
  const task = isIngress ? taskWith(view, address) : undefined;
  if (task?.nodeId !== nodeId) return undefined;
  const nameOf = ({ networkId }: Address): string => view.table("network").get(networkId)?.name ?? "";
  const others = [...view.table("address").by("owner", task.id)].filter(({ id }) => id !== address.id);
  return others.sort((a, b) => (nameOf(a) < nameOf(b) ? -1 : 1)).map(ipOf)[0];
}

function taskWith(view: View, { owner, endedAt }: Address): Task | undefined {
  return owner?.$case === "taskId" && !endedAt ? view.table("task").get(owner.value) : undefined;
}

/** The node to which packets for the address must go. */
function nodeWith(view: View, address: Address): Node | undefined {
  const nodes = view.table("node");
  if (address.owner?.$case === "nodeId") return nodes.get(address.owner.value);
  if (address.endedAt) return nodes.get(address.endedOn);
  const task = taskWith(view, address);
  return task?.status && task.status.state >= TaskState.ASSIGNED ? nodes.get(task.nodeId) : undefined;
}

function hostOf(node: Node | undefined): string {
  return node?.description?.overlay?.dataPathAddr ?? "";
}
