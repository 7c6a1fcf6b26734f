// Gives a standalone container its address in an attachable network, or stores why it gets none.

import { SwarmError } from "../../base/index.ts";
import type { Attachment, AttachmentSpec, Network, Node } from "../../gen/skep/v1/objects.ts";
import {
  deepEqual,
  ipv4Config,
  ipv4ForIpv6,
  networkUnsupportedReason,
  notAttachable,
  parseIpv4,
  parseSubnet,
  subnetLast,
} from "../../model/index.ts";
import { nameKey, type View } from "../../store/index.ts";
import type { ReconcileContext } from "./context.ts";
import type { Owner } from "./ipam.ts";

/** Returns the networks that the attachment waits for. */
export function reconcileAttachment(context: ReconcileContext, id: string): readonly string[] {
  const { tx, ipam, lastNodeByOwner } = context;
  const attachment = tx.table("attachment").get(id);
  const node = attachment && tx.table("node").get(attachment.nodeId);
  // The container or its node is gone, so its address is released. `lastNodeByOwner` remembers where it ran.
  if (!attachment?.spec || !node) {
    ipam.setNetworks(attachmentOwner(id), [], lastNodeByOwner.get(id));
    if (attachment) tx.delete("attachment", id);
    return [];
  }
  const { spec } = attachment;
  // The network in which the container has an address already.
  const attached = attachedNetwork(tx, id);
  if (attached) {
    // A running container keeps its address even in a network that is being removed.
    if (!attached.removedAt || spec.running) return [];
    ipam.setNetworks(attachmentOwner(id), [], node.id);
  }
  const network = namedNetwork(tx, spec.network);
  const error = network
    ? (attachmentError(context, network, node) ?? allocate(context, { id, spec, node, network }))
    : new SwarmError("NotFound", `network ${spec.network} not found`);
  storeRefusal(context, attachment, error);
  if (!network) return [];
  // After a refusal, or while the network has no subnet yet, a change of that network triggers another try.
  const isWaiting = error !== undefined || !network.allocation;
  return isWaiting ? [network.id] : [];
}

/** The networks in which standalone containers of the node have addresses. */
export function attachedNetworkIds(view: View, nodeId: string): readonly string[] {
  return [...view.table("attachment").by("node", nodeId)].flatMap(({ id }) => attachedNetwork(view, id)?.id ?? []);
}

function attachmentOwner(attachmentId: string): Owner {
  return { $case: "attachmentId", value: attachmentId };
}

function attachedNetwork(view: View, attachmentId: string): Network | undefined {
  const address = [...view.table("address").by("owner", attachmentId)].find(({ endedAt }) => !endedAt);
  return address && view.table("network").get(address.networkId);
}

/** By name, or by a unique id prefix. */
function namedNetwork(view: View, input: string): Network | undefined {
  const table = view.table("network");
  const named = [...table.by("name", nameKey(input))].filter(({ name }) => name === input);
  const found = (named.length > 0 ? named : [...table.byPrefix(input)]).filter((each) => each.spec && !each.removedAt);
  return found.length === 1 ? found[0] : undefined;
}

function attachmentError({ subnetErrors }: ReconcileContext, network: Network, node: Node): SwarmError | undefined {
  const { id, name, spec } = network;
  if (!spec?.attachable) return notAttachable(name);
  if (subnetErrors.has(id)) return new SwarmError("FailedPrecondition", `network ${name} ${subnetErrors.get(id)}`);
  const lack = networkUnsupportedReason(node, network);
  if (lack === "") return undefined;
  return new SwarmError("FailedPrecondition", `this node cannot join network ${name}: ${lack}`);
}

interface Request {
  readonly id: string;
  readonly spec: AttachmentSpec;
  readonly node: Node;
  readonly network: Network;
}

/** The container and its node get their addresses together, or neither gets an address. */
function allocate({ tx, ipam }: ReconcileContext, { id, spec, node, network }: Request): SwarmError | undefined {
  if (!network.allocation) return undefined;
  const asked = requestedAddress(tx, network, spec);
  if (asked instanceof SwarmError) return asked;
  if (ipam.allocateWithNode(network, attachmentOwner(id), { nodeId: node.id, asked })) return undefined;
  const full = `network ${network.name} has no free address (${network.allocation.subnet})`;
  return new SwarmError("ResourceExhausted", full);
}

/** The address of `--ip` or `--ip6`; undefined: any. */
function requestedAddress(view: View, network: Network, spec: AttachmentSpec): string | SwarmError | undefined {
  const { id, name, allocation } = network;
  const subnet = parseSubnet(allocation?.subnet ?? "");
  if (!allocation || !subnet || spec.ip + spec.ip6 === "") return undefined;
  const impliedIpv4 = ipv4ForIpv6(allocation, spec.ip6);
  const ip = spec.ip || impliedIpv4 || "";
  if (spec.ip6 !== "" && impliedIpv4 !== ip) {
    const rule = allocation.subnet6
      ? `a container's addresses must have the same host part in ${allocation.subnet6} and in ${allocation.subnet}`
      : `network ${name} does not have IPv6 enabled`;
    return new SwarmError("InvalidArgument", `invalid address ${spec.ip6}: ${rule}`);
  }
  const address = parseIpv4(ip) ?? 0;
  if (address <= subnet.first || address >= subnetLast(subnet)) {
    return new SwarmError(
      "InvalidArgument",
      `invalid address ${ip}: network ${name} has the subnet ${allocation.subnet}`,
    );
  }
  const reserved = [allocation.gateway, ...Object.values(ipv4Config(network.spec)?.auxiliaryAddresses ?? {})];
  const row = view.table("address").get(`${id}/${ip}`);
  // A user who replaces a container wants its address again at once.
  const wasReleased = row?.endedAt !== undefined && row.owner?.$case === "attachmentId";
  const isFree = row === undefined || wasReleased;
  if (isFree && !reserved.includes(ip)) return ip;
  return new SwarmError("PermissionDenied", `Address already in use: ${ip} in network ${name}`);
}

function storeRefusal({ tx }: ReconcileContext, attachment: Attachment, error: SwarmError | undefined): void {
  const refusal = error && { kind: error.kind, message: error.message };
  if (!deepEqual(refusal, attachment.refusal)) tx.put("attachment", { ...attachment, refusal });
}
