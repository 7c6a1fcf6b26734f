// Finds the names that a container may ask for: those of its own networks, and no others. Pure, except for an index
// that is kept until the rows change.

import { EndpointState, type NetworkEndpoint, type NetworkService } from "../../../gen/skep/v1/dispatcher.js";
import type { NetworkRows } from "../rows.js";

export type Found =
  /** `isSteady`: the addresses stay the same for as long as the service exists. */
  | { readonly kind: "addresses"; readonly ips: readonly string[]; readonly isSteady: boolean }
  | { readonly kind: "name"; readonly name: string }
  /** The name belongs to no overlay network. `isAlone`: the container has internal networks only. */
  | { readonly kind: "foreign"; readonly isAlone: boolean }
  /** The query did not come from a container of an overlay network. */
  | { readonly kind: "stranger" };

interface Index {
  readonly version: number;
  /** Names in lower case. If two services have the same name, the first one counts. */
  readonly services: ReadonlyMap<string, NetworkService>;
  readonly endpoints: ReadonlyMap<string, NetworkEndpoint>;
  readonly byIp: ReadonlyMap<string, NetworkEndpoint>;
  /** By service: the addresses of its tasks that get connections. */
  readonly serving: ReadonlyMap<string, readonly string[]>;
}

const indexes = new WeakMap<NetworkRows, Index>();

/** Looks up `name` for the container with the address `from`. */
export function findName(networks: readonly NetworkRows[], from: string, name: string): Found {
  const joined = networksOf(networks, from);
  if (joined.length === 0) return { kind: "stranger" };
  const wanted = name.toLowerCase().replace(/\.$/, "");
  const ip = addressOfPointer(wanted);
  const found = ip === undefined ? addressesOf(joined, wanted) : nameOf(joined, ip);
  return found ?? { kind: "foreign", isAlone: joined.every(({ head }) => head.internal) };
}

/** The networks of the container with this address, beginning with the network of the address. */
function networksOf(networks: readonly NetworkRows[], from: string): readonly NetworkRows[] {
  const first = networks.find((network) => indexOf(network).byIp.get(from)?.taskId);
  const taskId = first && indexOf(first).byIp.get(from)?.taskId;
  if (!first || !taskId) return [];
  return [first, ...networks.filter((each) => each !== first && each.endpointsOf(taskId) > 0)];
}

/** `web`, or `web.net` for the service `web` in the network `net`. */
function addressesOf(joined: readonly NetworkRows[], name: string): Found | undefined {
  for (const network of joined) {
    const found = entryOf(indexOf(network), name);
    if (found) return found;
  }
  for (const network of joined) {
    const suffix = `.${network.head.name.toLowerCase()}`;
    const found = name.endsWith(suffix) && entryOf(indexOf(network), name.slice(0, -suffix.length));
    if (found) return found;
  }
  return undefined;
}

function entryOf(index: Index, name: string): Found | undefined {
  const service = index.services.get(name);
  if (service && service.vip !== "") return { kind: "addresses", ips: [service.vip], isSteady: true };
  const tasksOf = service ?? (name.startsWith("tasks.") ? index.services.get(name.slice("tasks.".length)) : undefined);
  if (tasksOf) return { kind: "addresses", ips: index.serving.get(tasksOf.id) ?? [], isSteady: false };
  const endpoint = index.endpoints.get(name);
  return endpoint && { kind: "addresses", ips: [endpoint.ip], isSteady: false };
}

function nameOf(joined: readonly NetworkRows[], ip: string): Found | undefined {
  for (const network of joined) {
    const [name] = indexOf(network).byIp.get(ip)?.names ?? [];
    if (name !== undefined) return { kind: "name", name: `${name}.${network.head.name}` };
  }
  return undefined;
}

/** `12.1.0.10.in-addr.arpa` → 10.0.1.12 */
function addressOfPointer(name: string): string | undefined {
  const match = /^(\d+)\.(\d+)\.(\d+)\.(\d+)\.in-addr\.arpa$/.exec(name);
  return match?.slice(1).reverse().join(".");
}

function indexOf(network: NetworkRows): Index {
  const known = indexes.get(network);
  if (known?.version === network.version) return known;
  const index = makeIndex(network);
  indexes.set(network, index);
  return index;
}

function makeIndex(network: NetworkRows): Index {
  const services = new Map<string, NetworkService>();
  const endpoints = new Map<string, NetworkEndpoint>();
  const byIp = new Map<string, NetworkEndpoint>();
  const serving = new Map<string, string[]>();
  for (const service of network.services()) {
    for (const name of [service.name, ...service.aliases]) addOnce(services, name.toLowerCase(), service);
  }
  for (const endpoint of network.endpoints()) {
    byIp.set(endpoint.ip, endpoint);
    if (endpoint.state === EndpointState.ENDED || endpoint.state === EndpointState.LOST) continue;
    for (const name of endpoint.names) addOnce(endpoints, name.toLowerCase(), endpoint);
    if (endpoint.state !== EndpointState.SERVING || endpoint.serviceId === "") continue;
    const addresses = serving.get(endpoint.serviceId);
    if (addresses) addresses.push(endpoint.ip);
    else serving.set(endpoint.serviceId, [endpoint.ip]);
  }
  return { version: network.version, services, endpoints, byIp, serving };
}

function addOnce<T>(map: Map<string, T>, name: string, value: T): void {
  if (!map.has(name)) map.set(name, value);
}
