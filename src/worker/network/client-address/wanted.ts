// Decides which published ports keep the address of their clients.
//
// The balancer that a client reaches does not masquerade such a connection. If the task is on another node, that node's
// balancer notes the sender by its MAC address, and routes the replies back to it. A task sends its replies to its
// gateway, so they always pass the balancer of its own node.
//
// A node keeps addresses only while the row of every other balancer that is up says `returns_replies`.

import { EndpointState, type MeshPort, type NetworkEndpoint } from "../../../gen/skep/v1/dispatcher.ts";
import { protocolNames } from "../../container/ports.ts";
import type { KnownNetwork } from "../rows.ts";

export interface KeptClients {
  /** The ports whose clients this node does not masquerade. */
  readonly ports: readonly MeshPort[];
  /**
   * The addresses of the other balancers. They are known even while no port is kept, because another node may learn of
   * a new label first.
   */
  readonly senders: ReadonlySet<string>;
  /**
   * The tasks with *strict* ports, whose clients must never appear to come from the overlay subnet. They are listed
   * only while replies would return here. Otherwise only the task's own balancer hides a client, but a masqueraded
   * connection to a task with only the ingress network would bypass that balancer.
   */
  readonly strict: readonly NetworkEndpoint[];
}

/** `local`: this host's data-path address. */
export function keptClients(ingress: KnownNetwork, local: string): KeptClients {
  const balancers: NetworkEndpoint[] = [];
  const strict: NetworkEndpoint[] = [];
  const misrouted = new Set<string>();
  for (const endpoint of ingress.endpoints()) {
    if (endpoint.state === EndpointState.ENDED) continue;
    if (endpoint.strict) strict.push(endpoint);
    // An endpoint without a task is a node's balancer. A task with a node-local network may have its default route
    // there, so its replies would bypass the balancer.
    if (endpoint.taskId === "") balancers.push(endpoint);
    else if (endpoint.hasLocalNetwork && endpoint.state === EndpointState.SERVING) misrouted.add(endpoint.serviceId);
  }
  const isPossible = balancers.every(({ returnsReplies, state }) => returnsReplies || state === EndpointState.LOST);
  const kept = [...ingress.services()].filter(({ id, keepsClientAddress }) => keepsClientAddress && !misrouted.has(id));
  return {
    ports: isPossible ? kept.flatMap(({ ports }) => ports) : [],
    strict: isPossible ? strict : [],
    senders: new Set(balancers.filter(({ host }) => host !== local).map(({ ip }) => ip)),
  };
}

/** The elements of the set `strict`, such as `tcp . 25 . 10.0.1.5`. */
export function strictTargets(endpoints: readonly NetworkEndpoint[]): readonly string[] {
  return endpoints.flatMap(
    ({ ip, strict }) =>
      strict?.ports.map(({ protocol, target }) => `${protocolNames[protocol]} . ${target} . ${ip}`) ?? [],
  );
}
