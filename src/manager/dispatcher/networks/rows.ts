// Makes the rows that nodes get for one address and for one service, from all rows they depend on. Pure.
//
// A node builds its routes, load balancer and DNS from these rows alone. An endpoint's state says what it may do:
//
// - `SERVING`: it gets new connections. A task serves while it is ready and wanted, and its sidecars run.
// - `IDLE`: it is reachable, but gets no new connections through its service. That includes a task on a node that is
//   shutting down, and one that a restart of its engine or host has interrupted. `isFallback` marks those that are still
//   better than no task at all.
// - `LOST`: its node is Down. `presumedState` is its state if that node is only cut off from the managers.
// - `ENDED`: its owner is gone, and the address is in quarantine.
//
// For example, a new task has no row until it has a node. It is then IDLE until it is healthy, SERVING until it is told
// to stop, IDLE while it stops, and ENDED until its address is released.

import {
  EndpointState,
  type NetworkEndpoint,
  type NetworkHead,
  type NetworkRow,
  type PeerFacts,
} from "../../../gen/skep/v1/dispatcher.ts";
import {
  type Address,
  type Network,
  type Node,
  NodeState,
  type Service,
  type Task,
  TaskState,
} from "../../../gen/skep/v1/objects.ts";
import { EndpointMode, type ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import {
  canaryName,
  defaultZone,
  fixedAddressOf,
  hasLegacyBridge,
  httpSticky,
  isEncrypted,
  isExposed,
  isReady,
  isWanted,
  keepsClientAddress,
  nodeName,
  outsideAddressesOf,
  overlayHostOf,
  ownAddressesMax,
  parseIpv4,
  portStateOf,
  roleOf,
  routedPortsOf,
  servesUnhealthy,
  settingOf,
  stateOf,
  strictPortsOf,
  zoneOf,
} from "../../../model/index.ts";
import {
  isIncompletePod,
  networkOwnerOf,
  openPortsOf,
  previewOf,
  sidecarTasksOf,
  specOf,
  taskSpecOf,
  type View,
  virtualAddressesOf,
} from "../../../store/index.ts";
import { containerNames } from "./names.ts";
import { olderPortsOf } from "./older-ports.ts";

/** Undefined: the service does not exist, or is not in this network. */
export function serviceRow(view: View, serviceId: string, networkId: string): NetworkRow | undefined {
  const service = view.table("service").get(serviceId);
  if (service && isIngress(view, networkId)) return meshRow(view, service, networkId);
  const spec = service && specOf(view, service);
  const joined = spec?.task?.networks.filter(({ target }) => target === networkId) ?? [];
  if (service === undefined || joined.length === 0) return undefined;
  const aliases = [...new Set(joined.flatMap((attachment) => attachment.aliases))];
  const hasVip = spec?.endpoint?.mode !== EndpointMode.DNSRR;
  const [vip = "", formerVip] = hasVip ? virtualAddressesOf(view, serviceId, networkId).map(ipOf) : [];
  const stack = spec?.annotations?.labels["com.docker.stack.namespace"];
  const fixed = { ...(vip === fixedAddressOf(spec, networkId) && { isFixed: true }), ...(formerVip && { formerVip }) };
  const preview = previewOf(view, stack) && { isPreview: true };
  const value = { id: serviceId, name: service.name, aliases, vip, ports: [], stack, ...fixed, ...preview };
  return { row: { $case: "service", value } };
}

/** The service's row in the ingress network, which has its published and internal ports, and no aliases. */
function meshRow(view: View, service: Service, networkId: string): NetworkRow | undefined {
  const { id, name, endpoint, hidden: internalPorts } = service;
  const [vip = ""] = virtualAddressesOf(view, id, networkId).map(ipOf);
  if (vip === "" || (endpoint ?? internalPorts) === undefined) return undefined;
  const state = portStateOf(service);
  const ports = (state === "closed" ? [] : openPortsOf(view, service, endpoint?.ports ?? [])).map(
    ({ protocol, publishedPort, targetPort, hostIp }) => ({
      protocol,
      published: publishedPort,
      target: targetPort,
      hostIp,
    }),
  );
  const kept = keepsClientAddress(specOf(view, service)) && { keepsClientAddress: true };
  const sticky = internalPorts && httpSticky.of(specOf(view, service)) === "true" && { isSticky: true };
  // During a migration, the ports get only their firewall rules while Docker's swarm still has their sockets.
  const sockets = state === "rules" && { hasNoSockets: true };
  return {
    row: {
      $case: "service",
      value: {
        id,
        name,
        aliases: [],
        vip,
        ports,
        ...kept,
        ...sockets,
        ...sticky,
        ...(internalPorts && { hidden: internalPorts }),
      },
    },
  };
}

function isIngress(view: View, networkId: string): boolean {
  return view.table("network").get(networkId)?.spec?.ingress ?? false;
}

/** Undefined: there is nothing to tell about the address, or not yet. */
export function endpointRow(view: View, address: Address): NetworkRow | undefined {
  const { owner } = address;
  const endpoint =
    owner?.$case === "attachmentId" ? attachedEndpoint(view, address, owner.value) : endpointOf(view, address);
  // A node reports its own address, and other nodes write that text into commands.
  if (!endpoint || parseIpv4(endpoint.host) === undefined) return undefined;
  return { row: { $case: "endpoint", value: endpoint } };
}

function endpointOf(view: View, address: Address): NetworkEndpoint | undefined {
  const { owner, endedAt, endedOn } = address;
  const task = owner?.$case === "taskId" ? view.table("task").get(owner.value) : undefined;
  const taskNodeId = endedAt ? endedOn : (task?.nodeId ?? "");
  const nodeId = owner?.$case === "nodeId" ? owner.value : taskNodeId;
  const node = view.table("node").get(nodeId);
  const host = node ? overlayHostOf(node) : "";
  if (owner === undefined || owner.$case === "serviceId") return undefined;
  if (node === undefined || host === "") return undefined;
  // The row of an ended address must not depend on its task, whose row may be deleted at any time.
  const liveTask = endedAt ? undefined : task;
  const needsTask = owner.$case === "taskId" && !endedAt;
  const hasPlacedTask = liveTask !== undefined && isPlaced(liveTask);
  if (needsTask && !hasPlacedTask) return undefined;
  const isPodUnready = liveTask && (isIncompletePod(view, liveTask) || isResuming(view, node, liveTask));
  const hasNames = liveTask !== undefined && !isIngress(view, address.networkId);
  return {
    ip: ipOf(address),
    host,
    ...tunnelFieldsOf(view, address, node),
    ...(!endedAt && zoneFieldsOf(node, task)),
    ...returnPathOf(view, address, node, task),
    ...routesOf(view, address, task),
    ...(liveTask && trafficSettingsOf(view, address, node, liveTask)),
    ...(endedAt ? { state: EndpointState.ENDED } : endpointState(node, task, isPodUnready)),
    taskId: owner.$case === "taskId" ? owner.value : "",
    serviceId: liveTask?.serviceId ?? "",
    names: hasNames ? namesOf(liveTask, taskSpecOf(view, liveTask), node, address.networkId) : [],
  };
}

/** A task's DNS names. Serving canaries also share a canary name, which resolves to all their addresses. */
function namesOf(task: Task, spec: ServiceSpec, node: Node, networkId: string): readonly string[] {
  const own = containerNames(task, spec, node);
  if (roleOf(task) !== "canary" || !isServing(task)) return own;
  const aliases = spec.task?.networks.flatMap(({ target, aliases }) => (target === networkId ? aliases : [])) ?? [];
  return [...own, ...new Set([spec.annotations?.name ?? "", ...aliases].map(canaryName))];
}

/** From these fields each node decides which tasks to prefer. */
function zoneFieldsOf(node: Node, task: Task | undefined): Pick<NetworkEndpoint, "zone" | "isCanary"> {
  const zone = zoneOf(node);
  return { ...(zone !== defaultZone && { zone }), ...(task && roleOf(task) === "canary" && { isCanary: true }) };
}

/** Nodes find each other's keys and addresses in the rows of their balancers. */
function tunnelFieldsOf(
  view: View,
  { owner, networkId }: Address,
  node: Node,
): Pick<NetworkEndpoint, "wireguardKey" | "peer"> {
  if (owner?.$case !== "nodeId") return {};
  const peer = peerFactsOf(node, settingOf("traffic-encryption", view.cluster, node.id));
  if (!peer && !isEncrypted(view.table("network").get(networkId)?.spec)) return {};
  return { wireguardKey: node.description?.overlay?.wireguardKey, ...(peer && { peer }) };
}

function peerFactsOf(node: Node, encryption: string): PeerFacts | undefined {
  const { own, mtu = 0 } = node.description?.overlay ?? {};
  if (!own || !node.addressing) return undefined;
  const advertised = own.addresses.filter((address) => address === node.status?.addr);
  return {
    nodeId: node.id,
    name: nodeName(node),
    innerAddr: node.addressing.innerAddr,
    ownAddrs: [...new Set([...advertised, ...own.addresses])].slice(0, ownAddressesMax),
    outsideAddrs: outsideAddressesOf(node),
    isExposed: isExposed(node),
    mtu,
    encryption,
  };
}

/** From these fields each node decides whether replies would find their way back to a real client. */
function returnPathOf(
  view: View,
  { owner, networkId, endedAt }: Address,
  node: Node,
  task: Task | undefined,
): Pick<NetworkEndpoint, "returnsReplies" | "hasLocalNetwork"> {
  if (endedAt || !isIngress(view, networkId)) return {};
  if (owner?.$case === "nodeId") return hasLegacyBridge(node, networkId) ? {} : { returnsReplies: true };
  const isLocal = task?.networkIds.some((id) => !view.table("network").get(id)?.spec);
  return isLocal ? { hasLocalNetwork: true } : {};
}

function trafficSettingsOf(
  view: View,
  { networkId }: Address,
  node: Node,
  task: Task,
): Pick<NetworkEndpoint, "isFallback" | "strict"> {
  const spec = taskSpecOf(view, task);
  const ports = strictPortsOf(spec).map((port) => ({ protocol: port.protocol, published: 0, target: port.targetPort }));
  // The proxy holds a site's requests until a task is ready, which is better than an error from a starting task.
  const isSite = spec.sites !== undefined && isIngress(view, networkId);
  // An engine that only hangs has not stopped its containers, so even a site's last task must keep its requests.
  // Other services keep their last task, so that their names resolve.
  const isOut = node.status?.isShuttingDown || isResuming(view, node, task);
  const mayStillServe = isOut ? !isSite : node.status?.hasInterruptedTasks;
  // A fallback gets connections only when no task of the service is SERVING.
  const isFallback = isServing(task)
    ? mayStillServe && !isIncompletePod(view, task)
    : isUnready(task) && servesUnhealthy(spec.task?.container) && !isSite;
  return {
    ...(isFallback && { isFallback: true }),
    ...(ports.length > 0 && { strict: { ports } }),
  };
}

/**
 * The ports that the task's sites are routed to, and the published ports that have another target in its older spec.
 */
function routesOf(
  view: View,
  { networkId, endedAt }: Address,
  task: Task | undefined,
): Pick<NetworkEndpoint, "routed" | "older"> {
  if (task === undefined || endedAt || !isIngress(view, networkId)) return {};
  const ports = routedPortsOf(taskSpecOf(view, task));
  const older = olderPortsOf(view, task);
  return {
    ...(ports.length > 0 && { routed: { ports, tlsPorts: [], isCanary: roleOf(task) === "canary" } }),
    ...(older.length > 0 && { older: { ports: older } }),
  };
}

/** As in Docker, a standalone container has names only while it runs. */
function attachedEndpoint(view: View, address: Address, attachmentId: string): NetworkEndpoint | undefined {
  const { endedAt, endedOn } = address;
  const { spec, nodeId = endedOn } = (endedAt ? undefined : view.table("attachment").get(attachmentId)) ?? {};
  const node = view.table("node").get(nodeId);
  const host = node && overlayHostOf(node);
  if (!node || !host) return undefined;
  return {
    ip: ipOf(address),
    host,
    ...(endedAt ? { state: EndpointState.ENDED } : endpointState(node, undefined)),
    taskId: spec?.containerId || attachmentId,
    serviceId: "",
    names: spec?.running ? spec.names : [],
  };
}

/** Whether nodes may know the task's address. They learn it once the task has a node, long before it can answer. */
export function isPlaced(task: Task): boolean {
  return stateOf(task) >= TaskState.ASSIGNED;
}

/** Whether the task gets new connections. */
export function isServing(task: Task): boolean {
  return isReady(task) && isWanted(task);
}

/** Whether the task, or a sidecar that serves at its addresses, counts as ready although it is starting again. */
function isResuming(view: View, { status }: Node, task: Task): boolean {
  const taskIds = status?.resuming?.taskIds;
  if (taskIds === undefined) return false;
  const sidecars = sidecarTasksOf(view, task).filter((each) => networkOwnerOf(view, each).id === task.id);
  return [task, ...sidecars].some((each) => isServing(each) && taskIds.includes(each.id));
}

/** Whether a wanted task has been started, but is not healthy. */
export function isUnready(task: Task): boolean {
  const hasStarted = stateOf(task) === TaskState.STARTING || stateOf(task) === TaskState.RUNNING;
  return hasStarted && isWanted(task) && !isReady(task);
}

export function ipOf({ id, networkId }: Address): string {
  return id.slice(networkId.length + 1);
}

/** A node that is Down may still run its containers. So each sender decides for itself until the task is replaced. */
function endpointState(
  { status }: Node,
  task: Task | undefined,
  isPodUnready = false,
): Pick<NetworkEndpoint, "state" | "presumedState"> {
  const isAvoided = isPodUnready || status?.isShuttingDown || status?.hasInterruptedTasks;
  const serves = task ? isServing(task) && !isAvoided : true;
  const state = serves ? EndpointState.SERVING : EndpointState.IDLE;
  if (status?.state !== NodeState.DOWN) return { state };
  const isReplaced = task !== undefined && !isWanted(task);
  const isGone = status.hasLeft || isReplaced;
  return { state: EndpointState.LOST, ...(!isGone && { presumedState: state }) };
}

/** The settings that nodes get. The network must have a subnet. */
export function networkHead({ name, spec, allocation }: Network, udpPort: number): NetworkHead {
  return {
    name,
    vni: allocation?.vni ?? 0,
    subnet: allocation?.subnet ?? "",
    subnet6: allocation?.subnet6,
    gateway: allocation?.gateway ?? "",
    mtu: allocation?.mtu ?? 0,
    internal: spec?.internal ?? false,
    ingress: spec?.ingress ?? false,
    driverOptions: spec?.driverOptions ?? {},
    udpPort,
  };
}
