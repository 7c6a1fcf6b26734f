// Recognises the changes in the middle of a scale-up, so that they can be batched. Otherwise every node of a network
// would run nft for every task that starts.

import {
  EndpointState,
  type NetworkChange,
  type NetworkEndpoint,
  type NetworkPart,
  NetworkRow,
} from "../../gen/skep/v1/dispatcher.ts";
import { deepEqual, internalPortsOf } from "../../model/index.ts";
import type { NetworkRows } from "./rows.ts";

/**
 * Whether the change only adds backends to services that already have one, and that expect more. `networks` are the
 * rows before the change.
 */
export function isPartOfScaleUp(
  { parts, wantsAnswer }: NetworkChange,
  networks: ReadonlyMap<string, NetworkRows>,
): boolean {
  // A change whose sender waits for this node's response is never delayed.
  return !wantsAnswer && parts.every((part) => onlyAddsBackends(part, networks.get(part.networkId)));
}

function onlyAddsBackends(part: NetworkPart, network: NetworkRows | undefined): boolean {
  // `gone`: the node leaves the network. `whole`: all its rows are replaced. `head`: its settings change.
  const changesNetwork = part.gone || part.whole || part.head;
  if (!network || changesNetwork || part.removed.length > 0) return false;
  const started: NetworkEndpoint[] = [];
  for (const bytes of part.rows) {
    const { row } = NetworkRow.decode(bytes);
    if (row?.$case !== "endpoint" || !hasStarted(network.endpointAt(row.value.ip), row.value)) return false;
    started.push(row.value);
  }
  const { index } = network;
  return [...Map.groupBy(started, ({ serviceId }) => serviceId)].every(([id, endpoints]) => {
    if (id === "" || !index.isReachable(id)) return false;
    // An idle endpoint gets no connections yet. If some remain after this change, more tasks are about to start.
    const expectsMore = index.idleCount(id) > endpoints.length;
    return expectsMore && !hasSite(network, id);
  });
}

/**
 * Whether the endpoint only went from idle to serving. Its DNS names may differ too, because they include the
 * container's ID, and only the name server uses them.
 */
function hasStarted(before: NetworkEndpoint | undefined, after: NetworkEndpoint): boolean {
  if (before?.state !== EndpointState.IDLE) return false;
  return deepEqual({ ...before, state: EndpointState.SERVING, names: after.names }, after);
}

/**
 * Whether the HTTP proxy routes to the service. The proxy learns of new tasks at once, and expects the balancer to know
 * them too, so such a change cannot wait.
 */
function hasSite(network: NetworkRows, serviceId: string): boolean {
  return [...network.services()].some((service) => service.id === serviceId && internalPortsOf(service));
}
