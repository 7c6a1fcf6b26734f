// The networks of a stack, and the names of each service in them.
import { definedFields } from "../../base/index.ts";
import { type Labels, type NetworkAttachmentConfig, type NetworkCreateRequest } from "../../docker/index.ts";
import { composeProjectLabel, composeVersion, metadataLabels, parseSubnet, subnetText } from "../../model/index.ts";
import { placeText } from "../messages.ts";
import { child, entriesOf, itemsOf, type Tree, textAt } from "../tree.ts";
import { auxiliaryAddresses, convertFixedAddress } from "./fixed-addresses.ts";
import { dnsLabel, networkNameOf, serviceNameOf } from "./names.ts";
import { isExternal, resourceName, type Scope, stackLabels } from "./scope.ts";
import { namesAnother } from "./sharing.ts";
import { definedFieldsIfAny, sortedBy, type Value } from "./value.ts";

export interface StackNetwork {
  readonly name: string;
  /** File, line and key, for messages. */
  readonly origin: string;
  /** Absent: the network is external. */
  readonly request?: NetworkCreateRequest;
  /** The file does not ask for an attachable network, so an existing one need not be. */
  readonly isAttachableByDefault?: true;
  /** A new network also gets these labels. An existing one need not have them. */
  readonly metadata?: Labels;
}

export function convertNetworks(scope: Scope): readonly StackNetwork[] {
  const networks = new Map<string, StackNetwork>();
  const givenNames = new Map<string, string>();
  for (const [key, network] of scope.root.at("networks").entries) {
    const given = resourceName(network);
    const name = networkNameOf(network);
    const origin = placeText(network.place);
    // Compose does not create an unused network either.
    if (!scope.used.has(network)) {
      network.accept();
      continue;
    }
    if ((givenNames.get(name) ?? given) !== given)
      network.refuse(`another network is also named ${name}. Rename one of the two.`);
    givenNames.set(name, given);
    // A name that is not a valid DNS label is altered. That is worth a warning only if the user has chosen the name.
    if (name !== given && given !== `${scope.name}_${key}`)
      network.warn(`this name is not valid in a swarm, so the network is named ${name}`, {
        kind: "renamed",
        subject: name,
      });
    if (networks.has(name)) network.ignore(`an earlier entry already defines the network ${name}`, "network twice");
    else
      networks.set(
        name,
        isExternal(network)
          ? { name, origin }
          : { name, origin, request: networkRequest(network, scope), ...composeLabelsOf(key, scope) },
      );
  }
  return [...networks.values()];
}

function composeLabelsOf(key: string, { name, defaults }: Scope): Pick<StackNetwork, "metadata"> {
  const metadata = {
    "com.docker.compose.network": key,
    [composeProjectLabel]: name,
    [metadataLabels.version]: composeVersion,
  };
  return defaults === "compose" ? { metadata } : {};
}

function networkRequest(network: Value, scope: Scope): NetworkCreateRequest {
  const driver = network.at("driver");
  const options = network.at("driver_opts");
  const ipam = network.at("ipam");
  // A bridge ends at its host. An overlay network gives the services the same names and ports.
  const isBridge = driver.text === "bridge";
  const pools = usedPools(network).flatMap(
    (pool) =>
      definedFieldsIfAny({
        Subnet: normalizeSubnet(pool.at("subnet").text),
        IPRange: normalizeSubnet(pool.at("ip_range").text),
        Gateway: pool.at("gateway").text,
        AuxiliaryAddresses: auxiliaryAddresses(pool, network, scope),
      }) ?? [],
  );
  const ipv4 = network.at("enable_ipv4");
  if (ipv4.flag === false) ipv4.ignore("an overlay network always has IPv4");
  return definedFields({
    Name: networkNameOf(network),
    Driver: isBridge ? "overlay" : (driver.text ?? "overlay"),
    Scope: "swarm",
    Options: isBridge ? options.ignore("bridge driver options do not apply to an overlay network") : options.record,
    Labels: stackLabels(network, scope),
    Internal: network.at("internal").flag,
    Attachable: network.at("attachable").flag,
    EnableIPv6: network.at("enable_ipv6").flag,
    IPAM: definedFieldsIfAny({
      Driver: ipam.at("driver").text,
      Options: ipam.at("options").record,
      Config: pools[0] && pools,
    }),
  });
}

/** Like the engine, skips an IPv6 subnet while IPv6 is off. Files often switch it with a variable. */
function usedPools(network: Value): readonly Value[] {
  const hasIpv6 = network.at("enable_ipv6").flag;
  const pools = network.at("ipam").at("config").items;
  return pools.flatMap((pool) => (hasIpv6 || !pool.at("subnet").text?.includes(":") ? pool : (pool.accept() ?? [])));
}

/** Clears the host bits of a subnet. Older engines take `172.20.0.1/16` for `172.20.0.0/16`. */
function normalizeSubnet(typed: string | undefined): string | undefined {
  const subnet = parseSubnet(typed ?? "");
  return subnet ? subnetText(subnet) : typed;
}

/** The networks of every engine. They have no aliases. */
const engineNetworks = ["host", "none", "bridge"];

/**
 * Whether the services must leave the engine's bridge. It has no DNS, and the routing mesh cannot reach it. If one
 * service there publishes a port or has links, all services leave the bridge, so that they still reach each other.
 */
export function mustLeaveBridge(project: Tree, reason: "ports" | "links"): boolean {
  const services = child(project, "services");
  const networks = child(project, "networks");
  return entriesOf(services).some(([, service]) => {
    if (!itemsOf(child(service, reason)).some((each) => reason === "links" || textAt(each, "mode") === "ingress"))
      return false;
    const peer = sharedWith(textAt(service, "network_mode"));
    const owner = peer === undefined ? service : child(services, peer);
    const joined = entriesOf(child(owner, "networks")).map(([key]) => textAt(child(networks, key), "name"));
    return joined.length > 0 ? joined.includes("bridge") : isBridgeMode(textAt(owner, "network_mode"));
  });
}

const isBridgeMode = (mode: string | undefined): boolean => mode === "bridge" || mode === "default";
const sharedWith = (mode = ""): string | undefined => /^service:(.+)/.exec(mode)?.[1];

interface AttachmentOptions {
  /** The service has these names in each of its networks. */
  readonly names: readonly string[];
  readonly leavesBridge: boolean;
}

export function convertAttachments(
  service: Value,
  joining: AttachmentOptions,
  scope: Scope,
): readonly NetworkAttachmentConfig[] {
  // A sidecar gets no network of its own, even from a manager or a node that ignores its label.
  if (namesAnother(service.at("network_mode"))) return [{ Target: "none" }];
  const attachments = requestedAttachments(service, joining, scope);
  // The rest takes a service off the engine's bridge. It keeps its other networks, or else joins the default one.
  const others = attachments.filter(({ Target }) => Target !== "bridge");
  if (!joining.leavesBridge || others.length === attachments.length) return attachments;
  const cause = service.at("networks").exists ? service.at("networks") : service.at("network_mode");
  const reason = "published ports cannot reach the default bridge network, so the service";
  const remedy = "To stay on the bridge, publish with mode: host";
  const fallback = scope.root.at("networks").at("default");
  if (others.length > 0 || engineNetworks.includes(resourceName(fallback))) {
    cause.warn(`${reason} does not join it. ${remedy}`);
    return others;
  }
  cause.warn(`${reason} joins the default network of the stack instead. ${remedy}`);
  scope.used.add(fallback);
  return [{ Target: networkNameOf(fallback), Aliases: joining.names }];
}

function requestedAttachments(
  owner: Value,
  { names }: AttachmentOptions,
  scope: Scope,
): readonly NetworkAttachmentConfig[] {
  const mode = owner.at("network_mode");
  const joined = owner.at("networks").entries;
  if (joined.length > 0) mode.ignore("the key networks takes precedence");
  else return [{ Target: isBridgeMode(mode.text) ? "bridge" : dnsLabel(mode.text ?? "") }];
  const attachments = joined.map(([key, options]) => {
    const network = scope.root.definition("network", key, options);
    scope.used.add(network);
    const Target = networkNameOf(network);
    if (engineNetworks.includes(Target)) return { Target };
    const Aliases = [...(options.at("aliases").texts ?? []), ...names];
    const IPv4Address = convertFixedAddress(options.at("ipv4_address"), owner, network, scope);
    return { Target, Aliases, ...definedFields({ IPv4Address, DriverOpts: options.at("driver_opts").record }) };
  });
  return sortedBy(attachments, ({ Target }) => Target);
}

/** Reads `interface_name`, which a deploy applies where it can. */
export function interfacesOf(service: Value, scope: Scope) {
  if (namesAnother(service.at("network_mode"))) return [];
  return service.at("networks").entries.flatMap(([key, options]) => {
    const network = networkNameOf(scope.root.definition("network", key, options));
    if (engineNetworks.includes(network)) return [];
    const value = options.at("interface_name");
    if (value.text === undefined) return [];
    if (/^[\w.-]{1,15}$/.test(value.text)) return { network, name: value.text, origin: placeText(value.place) };
    return value.ignore("an interface name has at most 15 letters, digits, dots, dashes and underscores") ?? [];
  });
}

/** For each service: its key, its `container_name`, and the aliases that `links` give it. */
export function serviceNames({ root, name, defaults }: Scope): ReadonlyMap<string, ReadonlySet<string>> {
  const services = root.at("services").entries;
  const names = new Map(services.map(([key]) => [key, new Set([key])]));
  const holders = new Map<string, string>();
  for (const [key, service] of services) {
    const own = service.at("container_name");
    const holder = own.text && holders.getOrInsertComputed(own.text, () => key);
    if (holder && holder !== key)
      own.warn(`${holder} has the same container_name, so that name may reach either service`, "same container_name");
    const generated = defaults === "compose" ? `${name}-${key}-1` : key;
    names.get(key)?.add(own.text ?? generated);
    for (const { target, alias } of linksOf(service)) names.get(target)?.add(alias);
  }
  return names;
}

/** `names`: those of the service itself. */
export function aliasesOf(key: string, names: readonly string[], scope: Scope) {
  const links = linksOf(scope.root.at("services").at(key));
  return [...names.map((alias) => ({ target: key, alias })), ...links].map(({ target, alias }) => ({
    service: serviceNameOf(target, scope),
    alias,
  }));
}

function linksOf(service: Value) {
  return (service.at("links").texts ?? []).map((link) => {
    const [target = "", alias] = link.split(/[:=]/);
    return { target, alias: alias || target };
  });
}
