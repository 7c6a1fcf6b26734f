// Finds the names that a container may ask for. A container sees only the names in its own networks. Pure, except for
// an index that is kept until the rows change.

import { EndpointState, type NetworkEndpoint, type NetworkService } from "../../../gen/skep/v1/dispatcher.js";
import { ipv4Behind, ipv6Of } from "../../../model/index.js";
import type { NetworkRows } from "../rows.js";
import { searchDomain } from "./settings.js";

export type Found =
  /** `isSteady`: the addresses stay the same for as long as the service exists. */
  | {
      readonly kind: "addresses";
      readonly ips: readonly string[];
      readonly isSteady: boolean;
      readonly ips6?: () => readonly string[];
    }
  | { readonly kind: "name"; readonly name: string }
  /** The name belongs to no overlay network. `isAlone`: no other server can know it. */
  | { readonly kind: "foreign"; readonly isAlone: boolean }
  /** The name may belong to a local network of a plain container, so the engine must get the query next. */
  | { readonly kind: "local" }
  /** The query did not come from a container of an overlay network. */
  | { readonly kind: "stranger" };

interface Index {
  readonly version: number;
  /** Names in lower case. If two services have the same name, the first service counts. */
  readonly services: ReadonlyMap<string, NetworkService>;
  /** By name: the addresses of all containers that have it. */
  readonly endpoints: ReadonlyMap<string, readonly string[]>;
  readonly byIp: ReadonlyMap<string, NetworkEndpoint>;
  /** By service: the addresses of its tasks that get connections. */
  readonly serving: ReadonlyMap<string, readonly string[]>;
}

const indexes = new WeakMap<NetworkRows, Index>();

/** Looks up `name` for the container with the address `from`. */
export function findName(networks: readonly NetworkRows[], from: string, name: string): Found {
  const joined = networksOf(networks, from);
  if (joined.length === 0) return { kind: "stranger" };
  const whole = name.toLowerCase().replace(/\.$/, "");
  const wanted = whole.endsWith(`.${searchDomain}`) ? whole.slice(0, -searchDomain.length - 1) : whole;
  const ip = addressOfPointer(wanted);
  const found = ip === undefined ? addressesOf(joined, wanted) : nameOf(joined, ip);
  if (found) return found;
  if (wanted !== whole) return { kind: "foreign", isAlone: true };
  const isAlone = joined.every(({ head }) => head.internal);
  const isPlain = joined.some((network) => indexOf(network).byIp.get(from)?.serviceId === "");
  return isPlain && (isAlone || !wanted.includes(".")) ? { kind: "local" } : { kind: "foreign", isAlone };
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
    const found = entryOf(network, name);
    if (found) return found;
  }
  for (const network of joined) {
    const suffix = `.${network.head.name.toLowerCase()}`;
    const found = name.endsWith(suffix) && entryOf(network, name.slice(0, -suffix.length));
    if (found) return found;
  }
  return undefined;
}

function entryOf(network: NetworkRows, name: string): Found | undefined {
  const index = indexOf(network);
  const service = index.services.get(name);
  if (service && service.vip !== "") return { kind: "addresses", ips: [service.vip], isSteady: true };
  const tasksOf = service ?? (name.startsWith("tasks.") ? index.services.get(name.slice("tasks.".length)) : undefined);
  const ips = tasksOf ? (index.serving.get(tasksOf.id) ?? []) : index.endpoints.get(name);
  if (!ips) return undefined;
  const ips6 = (): readonly string[] => ips.flatMap((ip) => ipv6Of(network.head, ip) ?? []);
  return { kind: "addresses", ips, isSteady: false, ...(network.head.subnet6 && { ips6 }) };
}

function nameOf(joined: readonly NetworkRows[], ip: string): Found | undefined {
  for (const network of joined) {
    const [name] = indexOf(network).byIp.get(ipv4Behind(network.head, ip) ?? ip)?.names ?? [];
    if (name !== undefined) return { kind: "name", name: `${name}.${network.head.name}` };
  }
  return undefined;
}

/** `12.1.0.10.in-addr.arpa` → 10.0.1.12, and the same for `ip6.arpa`. */
function addressOfPointer(name: string): string | undefined {
  if (/^([0-9a-f]\.){32}ip6\.arpa$/.test(name)) {
    return name.split(".", 32).reverse().join("").match(/.{4}/g)?.join(":");
  }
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
  const endpoints = new Map<string, string[]>();
  const byIp = new Map<string, NetworkEndpoint>();
  const serving = new Map<string, string[]>();
  for (const service of network.services()) {
    for (const name of [service.name, ...service.aliases]) addOnce(services, name.toLowerCase(), service);
  }
  for (const endpoint of network.endpoints()) {
    byIp.set(endpoint.ip, endpoint);
    if (endpoint.state === EndpointState.ENDED || endpoint.state === EndpointState.LOST) continue;
    for (const name of endpoint.names) append(endpoints, name.toLowerCase(), endpoint.ip);
    if (endpoint.state === EndpointState.SERVING) append(serving, endpoint.serviceId, endpoint.ip);
  }
  return { version: network.version, services, endpoints, byIp, serving };
}

function addOnce<T>(map: Map<string, T>, name: string, value: T): void {
  if (!map.has(name)) map.set(name, value);
}

function append(map: Map<string, string[]>, key: string, ip: string): void {
  const ips = map.get(key);
  if (!ips) map.set(key, [ip]);
  else if (ips.at(-1) !== ip) ips.push(ip);
}
