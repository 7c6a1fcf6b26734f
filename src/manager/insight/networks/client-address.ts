// Says which address the tasks of a service see for the clients of its published ports.

import { listSome } from "../../../base/index.ts";
import { type Network, type Node, NodeState, type Task } from "../../../gen/skep/v1/objects.ts";
import { PublishMode, type ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import {
  byDefaultRoute,
  clientAddress,
  hasLegacyBridge,
  isWanted,
  keepsClientAddress,
  nodeName,
  strictPortsOf,
  unknownClientAddress,
} from "../../../model/index.ts";
import { ingressOf, type View } from "../../../store/index.ts";
import { hasPublicMeshPort, returnPathFault } from "../../control/index.ts";
import { compareNatural } from "../names.ts";

const namesMax = 10;
const notKept = "The client IP address is not preserved";

/** Says in whole sentences which address the tasks see. Undefined: the service keeps no client's address. */
export function explainClientAddress(view: View, spec: ServiceSpec, tasks: readonly Task[]): string | undefined {
  if (!keepsClientAddress(spec)) return undefined;
  // With strict ports, a client whose address cannot be preserved gets a placeholder instead of a local address.
  const isStrict = strictPortsOf(spec).length > 0;
  const blocked = blockedPortsWarning(view, spec);
  if (blocked) return blocked;
  const kept = `The client IP address is preserved, except for clients on localhost, over IPv6, or within an overlay subnet.${isStrict ? ` Those appear as ${unknownClientAddress}.` : ""}`;
  const ingress = ingressOf(view);
  if (!ingress || !spec.endpoint?.ports.some(({ publishMode }) => publishMode === PublishMode.INGRESS)) {
    if (isStrict) return kept;
    return "The label skep.client-address has no effect, because this service publishes no port through the routing mesh.";
  }
  const networks = spec.task?.networks.flatMap(({ target }) => view.table("network").get(target) ?? []) ?? [];
  // A network without a spec is local to each node, such as a bridge network.
  const local = networks.find((network) => !network.spec);
  if (local) return `${notKept}, because replies could leave through the ${local.driver} network ${local.name}.`;
  // The network that gives the tasks their default route, through which their replies leave.
  const [route = ingress] = networks.toSorted((a, b) => byDefaultRoute(candidateOf(a), candidateOf(b)));
  if (route.spec?.internal) return `${notKept}, because internal networks give the tasks no route to the client.`;
  const members = [...view.table("address").by("network", ingress.id)].flatMap(({ owner }) =>
    owner?.$case === "nodeId" ? owner.value : [],
  );
  const old = legacyNodes(view, members, ingress);
  if (old) return `${notKept}, because the ingress network has an old bridge on ${old}. ${remedy}`;
  const homes = tasks.filter(isWanted).map(({ nodeId }) => nodeId);
  const some = legacyNodes(view, homes, route);
  if (some) return `${notKept} for tasks on ${some}, where the network ${route.name} has an old bridge. ${remedy}`;
  return kept;
}

/** A strict port never falls back to a local source address, so it needs a default route through the balancer. */
export function blockedPortsWarning(view: View, spec: ServiceSpec): string | undefined {
  const fault = strictPortsOf(spec).length > 0 ? returnPathFault(view, spec) : undefined;
  if (fault === undefined) return undefined;
  const fix = "With the label skep.client-address=keep they work, but clients appear to be in the task's subnet.";
  const hasLocalNetwork = spec.task?.networks.some(({ target }) => !view.table("network").get(target)?.spec);
  return `The published ports of ${spec.annotations?.name} ${hasLocalNetwork ? "may be" : "are"} unreachable, because ${fault}. ${fix}`;
}

/** Warns if outside clients look local, although no label asks for that. */
export function localClientsWarning(view: View, spec: ServiceSpec): string | undefined {
  if (spec.hasStrictPorts || clientAddress.of(spec) || !hasPublicMeshPort(spec)) return undefined;
  const fault = returnPathFault(view, spec);
  const harm = "The clients of its published ports appear to be in the task's own subnet, which servers often trust";
  const accept = `${clientAddress.name}=masquerade`;
  return fault === undefined
    ? `${harm}. The next update that replaces its tasks ends that, as does the label ${clientAddress.name}=strict. To keep it, set ${accept}.`
    : `${harm}. Skep cannot prevent that, because ${fault}. Change its networks, or accept it with the label ${accept}.`;
}

const remedy = "Drain each node that still has the old bridge.";

function candidateOf({ name, spec, allocation }: Network) {
  return { name, internal: spec?.internal ?? false, subnet6: allocation?.subnet6 };
}

/**
 * `h1, h2 and 7 more`, or "" if no node that is up has a legacy bridge for the network. An earlier Skep version made
 * such a bridge, on which the host itself is the gateway, so replies bypass the load balancer.
 */
function legacyNodes(view: View, nodeIds: readonly string[], network: Network): string {
  const isLegacy = (node: Node): boolean => node.status?.state !== NodeState.DOWN && hasLegacyBridge(node, network.id);
  const nodes = [...new Set(nodeIds)].flatMap((id) => view.table("node").get(id) ?? []);
  const names = nodes.filter(isLegacy).map(nodeName).sort(compareNatural);
  return listSome(names, namesMax);
}
