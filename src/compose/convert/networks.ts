// The networks of a stack, and the names of each service in them.
import type { NetworkAttachmentConfig, NetworkCreateRequest } from "../../docker/index.js";
import { placeText } from "../messages.js";
import { child } from "../tree.js";
import { isExternal, labelsOf, nameOf, type Scope } from "./scope.js";
import { defined, ifAny, sortedBy, type Value } from "./value.js";

export interface StackNetwork {
  readonly name: string;
  /** File, line and key, for messages. */
  readonly origin: string;
  /** Absent: the network is external. */
  readonly request?: NetworkCreateRequest;
}

export function networksOf(scope: Scope): readonly StackNetwork[] {
  const networks = new Map<string, StackNetwork>();
  for (const [, network] of scope.root.at("networks").entries) {
    const [name, origin] = [nameOf(network), placeText(network.place)];
    if (!scope.used.has(network)) network.ignore("no service uses the network");
    else if (networks.has(name)) network.ignore(`an earlier entry defines the network ${name}`);
    else
      networks.set(name, isExternal(network) ? { name, origin } : { name, origin, request: requestOf(network, scope) });
  }
  return [...networks.values()];
}

function requestOf(network: Value, scope: Scope): NetworkCreateRequest {
  const [driver, options, ipam] = [network.at("driver"), network.at("driver_opts"), network.at("ipam")];
  const isBridge = driver.text === "bridge";
  if (isBridge) driver.warn("a bridge ends at its host, so this becomes an overlay network");
  const pools = ipam.at("config").items.map((pool) =>
    defined({
      Subnet: pool.at("subnet").text,
      IPRange: pool.at("ip_range").text,
      Gateway: pool.at("gateway").text,
      AuxiliaryAddresses: pool.at("aux_addresses").record,
    }),
  );
  const ipv4 = network.at("enable_ipv4");
  if (ipv4.flag === false) ipv4.ignore("an overlay network always has IPv4");
  return defined({
    Name: nameOf(network),
    Driver: isBridge ? "overlay" : (driver.text ?? "overlay"),
    Scope: "swarm",
    Options: isBridge ? options.ignore("an overlay network has no options of a bridge") : options.record,
    Labels: labelsOf(network, scope),
    Internal: network.at("internal").flag,
    Attachable: network.at("attachable").flag,
    EnableIPv6: network.at("enable_ipv6").flag,
    IPAM: ifAny({ Driver: ipam.at("driver").text, Options: ipam.at("options").record, Config: pools[0] && pools }),
  });
}

/** The networks of every engine. They have no aliases. */
const engineNetworks = ["host", "none", "bridge"];

/** `names`: the service has them in each of its networks. */
export function attachmentsOf(
  service: Value,
  names: readonly string[],
  scope: Scope,
): readonly NetworkAttachmentConfig[] {
  const peer = peerOf(service, scope);
  const owner = peer ?? service;
  const mode = owner.at("network_mode");
  const joined = owner.at("networks").entries;
  if (joined.length > 0) mode.ignore("the service joins its networks");
  else if (/^(service|container):/.test(mode.text ?? ""))
    mode.ignore("a task cannot share the network of a container. It gets the bridge of its node");
  else return [{ Target: mode.text === "default" ? "bridge" : (mode.text ?? "") }];
  const attachments = joined.map(([key, options]) => {
    const network = scope.root.definition("network", key, options);
    scope.used.add(network);
    const Target = nameOf(network);
    if (engineNetworks.includes(Target)) return { Target };
    const Aliases = [...(peer ? [] : (options.at("aliases").texts ?? [])), ...names];
    return { Target, Aliases, ...defined({ DriverOpts: options.at("driver_opts").record }) };
  });
  return sortedBy(attachments, ({ Target }) => Target);
}

function peerOf(service: Value, { root }: Scope): Value | undefined {
  const mode = service.at("network_mode");
  const key = /^service:(.+)/.exec(mode.text ?? "")?.[1];
  if (key === undefined || child(service.tree, "networks")) return undefined;
  mode.warn(
    `tasks cannot share an interface. The service joins the networks of ${key}, but localhost and the routes of ${key} are not shared`,
  );
  return root.definition("service", key, mode);
}

/** For each service: its key, its `container_name`, and the aliases that `links` give it. */
export function serviceNames({ root }: Scope): ReadonlyMap<string, ReadonlySet<string>> {
  const services = root.at("services").entries;
  const names = new Map(services.map(([key]) => [key, new Set([key])]));
  for (const [key, service] of services) {
    const own = service.at("container_name");
    own.warn("the swarm names the containers. The name becomes an alias in the networks of the service");
    names.get(key)?.add(own.text ?? key);
    for (const link of service.at("links").texts ?? []) {
      const [target = "", alias] = link.split(/[:=]/);
      names.get(target)?.add(alias || target);
    }
  }
  return names;
}
