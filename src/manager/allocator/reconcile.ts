// Brings the allocations of one network, service, node or task up to date, inside a transaction. It allocates the
// subnets, ports and addresses that are missing, and releases the addresses that are no longer needed.

import { type WallTime } from "../../base/index.ts";
import { type Network, type Task, TaskState } from "../../gen/skep/v1/objects.ts";
import {
  isOnNode,
  isTerminal,
  isWanted,
  networkUnsupportedReason,
  settingOf,
  stateOf,
  usesMesh,
} from "../../model/index.ts";
import { ingressOf, isMeshUsed, specOf, type Transaction, taskSpecOf, type View } from "../../store/index.ts";
import { attachedNetworkIds, reconcileAttachment } from "./attach.ts";
import type { ReconcileContext } from "./context.ts";
import { allocatorWait, grant, pendingStatus } from "./grant.ts";
import { assignInternalPorts } from "./internal-ports.ts";
import type { Ipam } from "./ipam.ts";
import { publish } from "./publish.ts";
import { allocationOf } from "./subnets.ts";
import { allocationGroupOf } from "./unplaced.ts";
import { reconcileVirtualAddresses } from "./virtual-addresses.ts";
import { freePort, type Item } from "./work-queue.ts";

/**
 * The maximum number of a removed network's ended addresses that are deleted at a time. An *ended* address has lost
 * its owner, and is in quarantine: it is not reused yet, because nodes may still send traffic to it.
 */
const deletedMax = 500;

/** Returns the networks that the row has to wait for; "" stands for one that does not exist yet. */
export function reconcile(context: ReconcileContext, { kind, id }: Item): readonly string[] {
  switch (kind) {
    case "network":
      return reconcileNetwork(context, id);
    case "attachment":
      return reconcileAttachment(context, id);
    case "node":
      return context.ipam
        .setNetworks({ $case: "nodeId", value: id }, networksOfNode(context.tx, id))
        .map((network) => network.id);
    case "service":
      return reconcileService(context, id);
    case "endedTask":
      return endTask(context, id);
    case "expired":
      return expire(context, id);
    case "task":
      return reconcileTask(context, id);
    default:
      return kind satisfies never;
  }
}

function reconcileNetwork({ tx, subnetErrors, ipam }: ReconcileContext, id: string): readonly string[] {
  const network = tx.table("network").get(id);
  subnetErrors.delete(id);
  if (network?.removedAt) return purgeRemovedNetwork(tx, ipam, id);
  // Only an overlay network has a `spec`, and it gets its subnet only once.
  if (network?.spec === undefined || network.allocation) return [];
  // The ingress network waits for its first port. By then the nodes have reported their routes and packet sizes.
  if (network.spec.ingress && network.spec.ipam.length === 0 && !isMeshUsed(tx)) return [];
  const others = [...tx.table("network").all()].filter((other) => other.id !== id && other.spec);
  const allocated = allocationOf(network, {
    pools: tx.cluster?.defaultAddressPool ?? [],
    subnetSize: tx.cluster?.subnetSize ?? 0,
    trafficEncryption: settingOf("traffic-encryption", tx.cluster),
    networks: others,
    nodes: [...tx.table("node").all()],
  });
  if (allocated.kind === "none") subnetErrors.set(id, allocated.reason);
  else tx.put("network", { ...network, allocation: allocated.allocation });
  return [];
}

/**
 * Deletes the ended addresses of a removed network: nobody will ask for them again, so they need no delay. The
 * network's row goes with the last of them.
 */
function purgeRemovedNetwork(tx: Transaction, ipam: Ipam, networkId: string): readonly string[] {
  const rows = [...tx.table("address").by("network", networkId)];
  const ended = rows.filter(({ endedAt }) => endedAt).slice(0, deletedMax);
  for (const { id } of ended) ipam.release(id);
  if (ended.length === rows.length) tx.delete("network", networkId);
  return [];
}

/** The overlay networks of a node: the ingress network while it is used, and the networks of its containers. */
function networksOfNode(view: View, nodeId: string): readonly Network[] {
  const ids = new Set(attachedNetworkIds(view, nodeId));
  const node = view.table("node").get(nodeId);
  if (node === undefined) return [];
  const ingress = isMeshUsed(view) ? ingressOf(view) : undefined;
  if (ingress?.allocation && networkUnsupportedReason(node, ingress) === "") ids.add(ingress.id);
  for (const task of view.table("task").by("node", nodeId)) {
    if (isOnNode(task)) for (const id of task.networkIds) ids.add(id);
  }
  return [...ids].flatMap((id) => allocated(view, id));
}

function allocated(view: View, networkId: string): readonly Network[] {
  const network = view.table("network").get(networkId);
  return network?.allocation ? [network] : [];
}

/** Gives the service its ingress ports and a virtual address in each of its networks, and keeps them over updates. */
function reconcileService(context: ReconcileContext, id: string): readonly string[] {
  return [...reconcilePorts(context, id), ...reconcileVirtualAddresses(context, id)];
}

function reconcilePorts(context: ReconcileContext, id: string): readonly string[] {
  const { tx, portErrors } = context;
  const service = tx.table("service").get(id);
  // `publish` assigns the ingress ports, and `assignInternalPorts` those through which the HTTP proxies reach the
  // service. Each returns why a port is missing, or undefined.
  const ingressError = service && publish(tx, service);
  const published = tx.table("service").get(id);
  const lack = (published && assignInternalPorts(tx, published, context.isResting)) ?? ingressError;
  if (lack === undefined) portErrors.delete(id);
  else portErrors.set(id, lack);
  if (service === undefined || !usesMesh(specOf(tx, service))) return [];
  const ingress = ingressOf(tx);
  if (ingress) reconcileNetwork(context, ingress.id);
  // The service waits for an ingress network to be created (""), or for a port to be freed.
  return [...(ingress ? [] : [""]), ...(lack === undefined ? [] : [freePort])];
}

function endTask({ tx, ipam, lastNodeByOwner }: ReconcileContext, id: string): readonly string[] {
  const task = tx.table("task").get(id);
  if (task === undefined || isTerminal(stateOf(task))) {
    ipam.setNetworks({ $case: "taskId", value: id }, [], task?.nodeId ?? lastNodeByOwner.get(id));
  }
  return [];
}

/** After its quarantine an address goes to the task that waits in its slot, or becomes free. */
function expire(context: ReconcileContext, id: string): readonly string[] {
  const { tx, ipam, slotAddresses } = context;
  const row = tx.table("address").get(id);
  if (!row?.endedAt) return [];
  const task = slotAddresses.keep(tx, row);
  // A task that still waits is on the wait list already.
  if (task) reconcileTask(context, task.id);
  else ipam.release(id);
  return [];
}

/** NEW → PENDING, with everything the task needs or with nothing. */
function reconcileTask(context: ReconcileContext, id: string): readonly string[] {
  const { tx, ipam, now, subnetErrors, portErrors, slotAddresses } = context;
  const task = tx.table("task").get(id);
  if (task === undefined || stateOf(task) !== TaskState.NEW) return [];
  // A task without a service, or one that was told to stop, never runs. It moves on without addresses.
  if (task.serviceId === "" || !isWanted(task)) return setPending(tx, task, [], now);
  const granted = grant(taskSpecOf(tx, task), {
    ingress: () => ingressOf(tx),
    portError: portErrors.get(task.serviceId),
    find: (idOrName) => findNetwork(tx, idOrName),
    reasonOf: ({ id }) => subnetErrors.get(id),
    address: (network) =>
      slotAddresses.keptFor(tx, task, network) ?? ipam.nextForTask(network, () => allocationGroupOf(tx, task)),
  });
  if (granted.kind === "waiting") {
    // Reserves the addresses of the slot's earlier tasks, so that no other service takes them in a full network.
    slotAddresses.claim(tx, task);
    const wait = allocatorWait(task, granted.reason, now);
    if (wait !== task.wait) tx.put("task", { ...task, wait });
    return [granted.networkId];
  }
  for (const { network, ip } of granted.addresses) ipam.allocate(network, ip, { $case: "taskId", value: id });
  return setPending(tx, task, granted.networkIds, now);
}

function setPending(tx: Transaction, task: Task, networkIds: readonly string[], now: WallTime): readonly string[] {
  const status = pendingStatus(task, now);
  if (networkIds.length === 0 && task.wait === undefined) tx.setStatus(task.id, status);
  else tx.put("task", { ...task, status, wait: undefined, networkIds: [...networkIds] });
  return [];
}

function findNetwork(view: View, idOrName: string): Network | undefined {
  const networks = view.table("network");
  const byId = networks.get(idOrName);
  if (byId) return byId;
  for (const network of networks.by("name", idOrName.toLowerCase())) if (network.name === idOrName) return network;
  return undefined;
}
