// Turns the rows of networks into updates for the name server. It remembers what one connection has sent.

import { parseIpv6 } from "../../../base/index.ts";
import {
  EndpointState,
  type NetworkEndpoint,
  type NetworkHead,
  type NetworkService,
} from "../../../gen/skep/v1/dispatcher.ts";
import { ipv6Of } from "../../../model/index.ts";
import type { NetworkRows } from "../rows.ts";
import type { ZoneEndpoint, ZoneService, ZoneUpdate } from "./protocol.ts";

interface Sent {
  readonly version: number;
  readonly services: readonly NetworkService[];
  readonly endpoints: ReadonlyMap<string, NetworkEndpoint>;
  /** The addresses of the tasks that get connections from this node. */
  readonly serving: ReadonlySet<string>;
}

export class ZoneFeed {
  #sent = new Map<NetworkRows, Sent>();

  next(networks: readonly NetworkRows[]): readonly ZoneUpdate[] {
    const sent = this.#sent;
    this.#sent = new Map();
    return networks.map((network) => {
      const before = sent.get(network);
      const after = before?.version === network.version ? before : sentOf(network);
      this.#sent.set(network, after);
      const { id, head } = network;
      const zone = { id, name: head.name, isInternal: head.internal, isWhole: !before };
      return { ...zone, ...(before === after ? { put: [], removed: [] } : difference(head, before, after)) };
    });
  }
}

function sentOf(network: NetworkRows): Sent {
  // An endpoint without a task is a node's balancer.
  const endpoints = [...network.endpoints()].filter(({ taskId }) => taskId !== "");
  const byIp = new Map(endpoints.map((endpoint) => [endpoint.ip, endpoint]));
  const serviceIds = new Set(endpoints.map(({ serviceId }) => serviceId));
  const serving = new Set([...serviceIds].flatMap((id) => network.index.serving(id) ?? []));
  return { version: network.version, services: [...network.services()], endpoints: byIp, serving };
}

/** Finds what changed in a zone. A changed row is a new object. */
function difference(head: NetworkHead, before: Sent | undefined, { services, endpoints, serving }: Sent) {
  const areSame = before?.services.length === services.length && services.every((s, at) => s === before.services[at]);
  const changed = [...endpoints.values()].filter(
    (row) => before?.endpoints.get(row.ip) !== row || before.serving.has(row.ip) !== serving.has(row.ip),
  );
  return {
    services: areSame ? undefined : services.map(serviceOf),
    put: changed.map((endpoint) => endpointOf(head, endpoint, serving.has(endpoint.ip))),
    removed: [...(before?.endpoints.keys() ?? [])].filter((ip) => !endpoints.has(ip)),
  };
}

function serviceOf({ id, name, aliases, vip, stack, isPreview }: NetworkService): ZoneService {
  return {
    id,
    names: [name, ...aliases],
    vip,
    stack: stack ?? stackInName(name, aliases),
    ...(isPreview && { isPreview }),
  };
}

/** Guesses the stack of a service without the stack's label, from the name STACK_KEY and the alias KEY. */
function stackInName(name: string, aliases: readonly string[]): string {
  const keyLength = Math.max(0, ...aliases.map((alias) => (name.endsWith(`_${alias}`) ? alias.length : 0)));
  return keyLength > 0 ? name.slice(0, -keyLength - 1) : "";
}

function endpointOf(
  head: NetworkHead,
  { ip, taskId, serviceId, names, state, presumedState }: NetworkEndpoint,
  isServing: boolean,
): ZoneEndpoint {
  // LOST means that its node is Down. With a `presumedState`, the task may still run there.
  const isGone = state === EndpointState.ENDED || (state === EndpointState.LOST && presumedState === undefined);
  const ip6 = ipv6Of(head, ip);
  return {
    ip,
    ip6: ip6 && parseIpv6(ip6)?.toString(16).padStart(32, "0"),
    owner: taskId,
    serviceId,
    names,
    state: isGone ? "gone" : isServing ? "serving" : "idle",
  };
}
