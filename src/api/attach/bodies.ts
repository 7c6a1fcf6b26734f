// Reads and changes the bodies of `containers/create` and `networks/connect` for overlay networks. Pure.

import { isAddress } from "../../base/index.ts";
import { JsonObject, objectAt, Reader, withFields } from "../../docker/index.ts";
import { type AddressRequest, dnsSourceLabel, type Reservation } from "../../model/index.ts";
import { printable } from "../decode/body.ts";
import { invalid } from "../texts.ts";

/**
 * The maximum number of characters of all aliases in one network.
 * @limit Networks: characters in a standalone container's aliases in one network, joined by commas
 */
const aliasesLengthMax = 1_000;
/** Modes that name no network of a user. */
const builtInMode = /^(|default|bridge|host|none|container:.*)$/;

/** An address, and the name of its network in this node's engine. */
export interface ReservedAddress extends Reservation {
  readonly bridge: string;
}

/** The endpoints of a new container by the user's name for the network. The network of `NetworkMode` is first. */
export function requestedEndpoints(body: JsonObject): ReadonlyMap<string, JsonObject> {
  const endpoints = new Map([[networkMode(body), new JsonObject([])]]);
  for (const [name, endpoint] of listedIn(body)) {
    endpoints.set(name, endpoint instanceof JsonObject ? endpoint : new JsonObject([]));
  }
  return new Map([...endpoints].filter(([name]) => !builtInMode.test(name)));
}

export function toAddressRequest(network: string, endpoint: JsonObject): AddressRequest {
  const fields = new Reader(endpoint, "EndpointSettings");
  const { length } = fields.texts("Aliases").join();
  if (length > aliasesLengthMax) {
    throw invalid(`Aliases: ${length} characters exceed the limit of ${aliasesLengthMax}`);
  }
  const ipam = fields.object("IPAMConfig");
  const ip = ipam?.text("IPv4Address") ?? "";
  const ip6 = ipam?.text("IPv6Address") ?? "";
  const isValidIp = isAddress(ip) && !ip.includes(":");
  // It may have neither an IPv4 part nor a zone.
  const isValidIp6 = isAddress(ip6) && !/[.%]/.test(ip6);
  if (ip !== "" && !isValidIp) throw invalid(`invalid IPv4 address: ${printable(ip)}`);
  if (ip6 !== "" && !isValidIp6) throw invalid(`invalid IPv6 address: ${printable(ip6)}`);
  return { network, ip, ip6 };
}

export function endpointWithAddress(endpoint: JsonObject, address: ReservedAddress): JsonObject {
  refuseOtherMac(endpoint, address);
  return withFields(endpoint, {
    // The engine does not know the swarm's id of the network.
    NetworkID: "",
    IPAMConfig: withFields(objectAt(endpoint, "IPAMConfig"), { IPv4Address: address.ip, IPv6Address: address.ip6 }),
    MacAddress: address.mac,
    DriverOpts: withFields(objectAt(endpoint, "DriverOpts"), address.options),
  });
}

/** `addresses`: keyed as `requestedEndpoints`. `hasOneMac`: the engine reads only the container's own `MacAddress`. */
export function containerWithAddresses(
  body: JsonObject,
  addresses: ReadonlyMap<string, ReservedAddress>,
  hasOneMac: boolean,
): JsonObject {
  const endpoints = new Map(listedIn(body).filter(([name]) => !addresses.has(name)));
  for (const [name, endpoint] of requestedEndpoints(body)) {
    const address = addresses.get(name);
    if (address) endpoints.set(address.bridge, endpointWithAddress(endpoint, address));
  }
  const main = addresses.get(networkMode(body));
  if (main) refuseOtherMac(body, main);
  const withServers = withDns(body, [...addresses.values()]);
  return withFields(withServers, {
    MacAddress: hasOneMac ? main?.mac : undefined,
    HostConfig: withFields(objectAt(withServers, "HostConfig"), { NetworkMode: main?.bridge }),
    NetworkingConfig: new JsonObject([["EndpointsConfig", new JsonObject([...endpoints])]]),
  });
}

/** Puts Skep's name server first, so that the container resolves the names in its overlay networks. */
function withDns(body: JsonObject, [address]: readonly ReservedAddress[]): JsonObject {
  const host = objectAt(body, "HostConfig");
  const fields = new Reader(host, "HostConfig");
  const dns = address?.dns({
    nameservers: fields.texts("Dns"),
    search: fields.texts("DnsSearch"),
    options: fields.texts("DnsOptions"),
  });
  const [first] = fields.texts("Dns");
  // A copy of an inspected container has Skep's server already, and keeps its label.
  const isKept = first === dns?.nameservers[0];
  // The label says where the other name servers come from: the user's `--dns`, or the host.
  const label = { [dnsSourceLabel]: first === undefined ? "host" : "user" };
  return withFields(body, {
    Labels: isKept ? undefined : withFields(objectAt(body, "Labels"), label),
    HostConfig: withFields(host, { Dns: dns?.nameservers, DnsSearch: dns?.search, DnsOptions: dns?.options }),
  });
}

function networkMode(body: JsonObject): string {
  const mode = objectAt(body, "HostConfig").field("NetworkMode");
  return typeof mode === "string" ? mode : "";
}

function listedIn(body: JsonObject): JsonObject["entries"] {
  return objectAt(objectAt(body, "NetworkingConfig"), "EndpointsConfig").entries;
}

/** A tool that copies an inspected endpoint also sends the engine's `EndpointID`. No user chose that MAC address. */
function refuseOtherMac(object: JsonObject, { mac }: ReservedAddress): void {
  const requested = new Reader(object).text("MacAddress");
  if (requested === "" || requested.toLowerCase() === mac || object.field("EndpointID")) return;
  throw invalid("MacAddress: an overlay network derives the MAC address from the IP address, so omit --mac-address");
}
