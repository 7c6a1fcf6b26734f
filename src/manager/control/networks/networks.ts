// Creates and removes the swarm's networks, and finds the networks that a service names.

import { newId, rpcError, SwarmError, wallTime } from "../../../base/index.ts";
import { Network, NodeState, type Task, TaskState } from "../../../gen/skep/v1/objects.ts";
import type { NetworkAttachmentConfig, NetworkSpec, ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import {
  addressesWithin,
  checkNetworkKinds,
  checkSparesNode,
  defaultSubnetSize,
  defaultsLabel,
  fixedAddressOf,
  ipv4Config,
  isWanted,
  type NetworkRequest,
  nodeName,
  parseSubnet,
  requestedVxlanId,
  type Subnet,
  stackIn,
  stackOf,
  stateOf,
  subnet6Of,
  subnets6Overlap,
  subnetsOverlap,
  subnetText,
  taskName,
  validateIpv6,
  validateNetwork,
} from "../../../model/index.ts";
import { addressConflictsOf, nameKey, specOf, type Transaction, type View } from "../../../store/index.ts";
import { deployerOf } from "../access/confinement/guard.ts";
import { checkPreviewObject } from "../previews/rules.ts";
import { findNetwork } from "../requests/find.ts";
import type { PartModules } from "../requests/write.ts";
import { checkIngressUnused, checkNoIngress } from "./ingress.ts";

/**
 * The maximum number of networks. Each one is a bridge and two devices on every node that takes part.
 * @limit Networks: networks
 */
const networksMax = 10_000;
/** The networks that every Docker Engine has. */
const predefinedNames: ReadonlySet<string> = new Set(["bridge", "host", "none", "default"]);

export class Networks {
  readonly #modules: PartModules;

  constructor(modules: PartModules) {
    this.#modules = modules;
  }

  /** Returns the new network's id. The allocator then gives it a subnet and everything else it needs. */
  async create(requestId: string, asked: NetworkRequest): Promise<string> {
    const request = { ...asked, spec: withoutEmptyIpam(asked.spec) };
    validateNetwork(request);
    const id = newId(this.#modules.random);
    return this.#modules.writes.once(requestId, (tx) => createNetwork(tx, id, request));
  }

  /** From now on nobody sees or joins the network. Its row is deleted once its last container is gone. */
  async remove(requestId: string, input: string): Promise<void> {
    await this.#modules.writes.once(requestId, (tx) => {
      const network = findNetwork(tx, input);
      checkRemovable(tx, network);
      tx.put("network", { ...network, removedAt: wallTime(this.#modules.clock.now()) });
      return "";
    });
  }
}

export function createNetwork(
  tx: Transaction,
  id: string,
  { name, driver, labels, spec, configFrom = "" }: NetworkRequest,
): string {
  const kind = driver === "overlay" ? { spec } : { nodeLocal: { spec, configFrom } };
  // A caller with limited rights needs the right to this network. An admin has no such check.
  deployerOf(tx)?.requireNetwork(Network.fromPartial({ name, driver, labels, ...kind }), true);
  checkPreviewObject(tx, "network", name, stackIn(labels));
  if (spec.ingress) checkNoIngress(tx);
  checkNameFree(tx, name);
  const others = [...tx.table("network").all()].filter((network) => !network.predefined && !network.removedAt);
  if (others.length >= networksMax) {
    throw rpcError("FailedPrecondition", `the swarm has ${others.length} networks, and the limit is ${networksMax}`);
  }
  if (driver === "overlay") checkConflicts(tx, id, spec, others);
  else checkDriverKnown(tx, driver);
  tx.put("network", Network.fromPartial({ id, name, driver, labels: { ...labels }, ...kind }));
  return id;
}

function checkDriverKnown(view: View, driver: string): void {
  const plugins = [...view.table("node").all()].flatMap(({ description }) => description?.engine?.plugins ?? []);
  if (plugins.some(({ type, name }) => type === "Network" && [driver, `${driver}:latest`].includes(name))) return;
  throw new SwarmError(
    "InvalidArgument",
    `plugin "${driver.slice(0, 100)}" not found: no node has this network driver`,
  );
}

function checkConflicts(tx: View, id: string, spec: NetworkSpec, others: readonly Network[]): void {
  checkVxlanIdFree(spec, others);
  validateIpv6(spec, tx.cluster?.subnetSize || defaultSubnetSize);
  checkSubnet6Free(subnet6Of(id, spec), others);
  const subnet = parseSubnet(ipv4Config(spec)?.subnet ?? "");
  if (subnet) checkSubnetFree(tx, subnet, others);
}

/** Refuses a taken name as Docker does: first the exact name, then one that differs only in case. */
function checkNameFree(view: View, name: string): void {
  for (const other of view.table("network").by("name", nameKey(name))) {
    if (other.name === name) throw new SwarmError("AlreadyExists", `network with name ${name} already exists`);
    throw rpcError("Unknown", `name conflicts with an existing object: network ${other.name} already exists`);
  }
  if (predefinedNames.has(name)) {
    throw new SwarmError("PermissionDenied", `operation is not permitted on predefined ${name} network `);
  }
}

function checkVxlanIdFree(spec: NetworkSpec, others: readonly Network[]): void {
  const asked = requestedVxlanId(spec);
  if (asked === undefined) return;
  const holder = others.find(
    (other) => other.allocation?.vni === asked || (other.spec && requestedVxlanId(other.spec) === asked),
  );
  if (holder) throw new SwarmError("InvalidArgument", `vxlan id ${asked} is in use by network ${holder.name}`);
}

/** Refuses a taken subnet. Two networks with overlapping subnets could not be told apart on a node that has both. */
function checkSubnetFree(view: View, subnet: Subnet, others: readonly Network[]): void {
  for (const other of others) {
    const taken = parseSubnet(other.allocation?.subnet ?? ipv4Config(other.spec)?.subnet ?? "");
    if (taken && subnetsOverlap(taken, subnet)) throw overlapError(other.name, subnetText(taken));
  }
  for (const node of view.table("node").all()) checkSparesNode(subnet, nodeName(node), addressesWithin(subnet, node));
}

function checkSubnet6Free(subnet6: string | undefined, others: readonly Network[]): void {
  if (subnet6 === undefined) return;
  for (const { id, name, spec } of others) {
    const taken = subnet6Of(id, spec);
    if (taken && subnets6Overlap(taken, subnet6)) throw overlapError(name, taken);
  }
}

function overlapError(network: string, subnet: string): SwarmError {
  return new SwarmError(
    "PermissionDenied",
    `invalid pool request: Pool overlaps with other one on this address space: network ${network} has ${subnet}`,
  );
}

function checkRemovable(view: View, { id, name, predefined, spec }: Network): void {
  if (predefined) throw new SwarmError("PermissionDenied", `${name} is a pre-defined network and cannot be removed`);
  if (spec?.ingress) checkIngressUnused(view);
  const user = serviceOrTaskUsing(view, id) ?? containerUsing(view, id);
  if (user) throw rpcError("FailedPrecondition", `network ${name} is in use by ${user}`);
}

/**
 * Finds a service or task in the network. Tasks that were told to stop, or whose service is gone, do not count. `docker
 * stack rm` removes the networks right after the services.
 */
function serviceOrTaskUsing(view: View, networkId: string): string | undefined {
  for (const service of view.table("service").all()) {
    if (specOf(view, service).task?.networks.some(({ target }) => target === networkId))
      return `service ${service.name}`;
  }
  for (const task of tasksIn(view, networkId)) {
    if (!isWanted(task) || stateOf(task) > TaskState.RUNNING) continue;
    const service = view.table("service").get(task.serviceId);
    if (service) return `task ${taskName(service.name, task)}`;
  }
  return undefined;
}

function tasksIn(view: View, networkId: string): readonly Task[] {
  const tasks = view.table("task");
  if (view.table("network").get(networkId)?.nodeLocal) {
    return [...tasks.all()].filter(({ networkIds }) => networkIds.includes(networkId));
  }
  const addresses = [...view.table("address").by("network", networkId)];
  return addresses.flatMap(({ owner }) => (owner?.$case === "taskId" && tasks.get(owner.value)) || []);
}

/** Finds a container that uses it. A container on a node that is down does not count, because nobody could stop it. */
function containerUsing(view: View, networkId: string): string | undefined {
  for (const { owner } of view.table("address").by("network", networkId)) {
    const attachment = owner?.$case === "attachmentId" ? view.table("attachment").get(owner.value) : undefined;
    const node = attachment && view.table("node").get(attachment.nodeId);
    if (!attachment?.spec?.running || !node || node.status?.state === NodeState.DOWN) continue;
    return `container ${attachment.spec.names[0]} on node ${nodeName(node)}`;
  }
  return undefined;
}

/** Drops empty address configurations. Some clients send an address configuration with empty fields. */
function withoutEmptyIpam(spec: NetworkSpec): NetworkSpec {
  const ipam = spec.ipam.filter(
    ({ subnet, ipRange, gateway, auxiliaryAddresses }) =>
      subnet + ipRange + gateway !== "" || Object.keys(auxiliaryAddresses).length > 0,
  );
  return ipam.length === spec.ipam.length ? spec : { ...spec, ipam };
}

/** The networks that every new cluster starts with; `newId` makes their ids. */
export function predefinedNetworks(newId: () => string): readonly Network[] {
  return ["bridge", "host", "none"].map((name) =>
    Network.fromPartial({ id: newId(), name, driver: name === "none" ? "null" : name, predefined: true }),
  );
}

/** The spec, with the ids of its networks instead of their names. */
export function withNetworkIds(view: View, spec: ServiceSpec): ServiceSpec {
  const networks = spec.task?.networks ?? [];
  if (spec.task === undefined || networks.length === 0) return spec;
  const named = networks.map((network) => withId(view, network));
  checkNetworkKinds(named.flatMap(({ target }) => view.table("network").get(target) ?? []));
  return { ...spec, task: { ...spec.task, networks: named } };
}

function withId(view: View, attachment: NetworkAttachmentConfig): NetworkAttachmentConfig {
  const { target } = attachment;
  try {
    const { id, name, spec } = findNetwork(view, target);
    if (!spec?.ingress) return { ...attachment, target: id };
    throw rpcError("InvalidArgument", `Service cannot be explicitly attached to the ingress network "${name}"`);
  } catch (error) {
    // Docker answers 500 here, and 404 in all other cases.
    if (error instanceof SwarmError && error.kind === "NotFound") throw new SwarmError("Unknown", error.message);
    throw error;
  }
}

/**
 * Refuses a spec that names a removed network. A stored spec may name a network that was removed since. If a service
 * took up such a spec again, its tasks would wait forever.
 */
export function checkNetworksExist(view: View, spec: ServiceSpec | undefined): void {
  for (const { target } of spec?.task?.networks ?? []) {
    const network = view.table("network").get(target);
    if (network !== undefined && !network.removedAt) continue;
    const name = network === undefined ? `with id ${target}` : network.name;
    throw rpcError("FailedPrecondition", `the spec to roll back to uses network ${name}, which was removed`);
  }
}

/**
 * Refuses a fixed address that the service cannot get. Two kinds of service only get a warning. One belongs to a stack
 * with Swarm's defaults, because `docker stack deploy` accepts any address. The other is in the network already, and
 * gets its first fixed address or keeps it. It goes on running, and takes the address once that is free.
 */
export function checkFixedAddresses(view: View, serviceId: string, spec: ServiceSpec, current?: ServiceSpec): void {
  if (stackOf(spec) !== undefined && spec.annotations?.labels[defaultsLabel] === undefined) return;
  for (const { network, message, mayPass } of addressConflictsOf(view, serviceId, spec)) {
    const before = current?.task?.networks.find(({ target }) => target === network.id);
    const isKnown = before && [undefined, fixedAddressOf(spec, network.id)].includes(before.ipv4Address);
    if (!mayPass && !isKnown) throw rpcError("InvalidArgument", `${message}. Choose another address, or remove it`);
  }
}
