// A network: in the request of `docker network create`, by itself, and as a part of a task.

import type { Network as NetworkRow } from "../gen/skep/v1/objects.js";
import type { IpamConfig, NetworkSpec } from "../gen/skep/v1/specs.js";
import { ipv4Config, ipv6Of } from "../model/index.js";
import { flag, type Labels, made, map, objects, optionalFlag, struct, text } from "./fields.js";
import type { Reader } from "./json/reader.js";
import { allOfMap, timeText } from "./json/write.js";
import { meta } from "./meta.js";
import { decode, encode, type JsonOf, table } from "./table.js";
import { type Driver, driver } from "./task-spec.js";

const configReference = table("network.ConfigReference", { Network: text("network", { shown: true }) });

const ipamConfig = table("network.IPAMConfig", {
  Subnet: text("subnet"),
  IPRange: text("ipRange"),
  Gateway: text("gateway"),
  AuxiliaryAddresses: map("auxiliaryAddresses"),
});

const createRequest = table("network.CreateRequest", {
  Name: text("name"),
  Driver: text("driver"),
  Scope: text("scope"),
  EnableIPv4: optionalFlag("ipv4"),
  EnableIPv6: flag("ipv6"),
  IPAM: struct(
    "ipam",
    table("network.IPAM", { Driver: text("driver"), Options: map("options"), Config: objects("configs", ipamConfig) }),
  ),
  Internal: flag("internal"),
  Attachable: flag("attachable"),
  Ingress: flag("ingress"),
  ConfigOnly: flag("configOnly"),
  ConfigFrom: struct("configFrom", configReference),
  Options: map("driverOptions"),
  Labels: map("labels"),
});

export type NetworkCreateRequest = Partial<JsonOf<typeof createRequest>>;

/** The request of `POST /networks/create`. */
export interface WantedNetwork {
  readonly name: string;
  /** "": the default driver of the scope. */
  readonly driver: string;
  /** "": the scope of the driver. */
  readonly scope: string;
  readonly labels: Labels;
  readonly spec: NetworkSpec;
  readonly isWithoutIpv4: boolean;
  readonly configOnly: boolean;
  /** The network from which the configuration is copied. */
  readonly configFrom: string;
}

export function decodeNetwork(from: Reader): WantedNetwork {
  const { name, driver, scope, labels, ipv4, ipam, configOnly, configFrom, ...spec } = decode(createRequest, from);
  const configs: readonly IpamConfig[] = ipam.configs;
  return {
    name,
    driver,
    scope,
    labels,
    isWithoutIpv4: ipv4 === false,
    configOnly,
    configFrom: configFrom.network,
    spec: { ...spec, ipamDriver: ipam.driver, ipamOptions: ipam.options, ipam: [...configs] },
  };
}

/** A container in a network, or the balancer of the node that a client asked. */
export interface NetworkContainer {
  readonly Name: string;
  readonly EndpointID: string;
  readonly MacAddress: string;
  /** `10.0.1.5/24` */
  readonly IPv4Address: string;
  readonly IPv6Address: string;
}

/** A node that takes part in a network. */
export interface NetworkPeer {
  readonly Name: string;
  readonly IP: string;
}

/** Only shown with `verbose`. */
export interface NetworkServiceInfo {
  /** Without a mask; empty if the service has none. */
  readonly VIP: string;
  readonly Ports: readonly string[];
  readonly LocalLBIndex: number;
  readonly Tasks: readonly NetworkTask[];
}

export interface NetworkTask {
  readonly Name: string;
  readonly EndpointID: string;
  readonly EndpointIP: string;
  /** `Host IP`: the address of the task's node. */
  readonly Info: Labels;
}

/** Shown since API 1.52. */
export interface NetworkStatus {
  readonly IPAM: {
    readonly Subnets?: Readonly<Record<string, { readonly IPsInUse: number; readonly DynamicIPsAvailable: number }>>;
  };
}

/** A row, with everything known about the network's users. */
export interface ShownNetwork {
  readonly row: NetworkRow;
  readonly containers: Readonly<Record<string, NetworkContainer>> | null;
  readonly peers?: readonly NetworkPeer[];
  readonly services?: Readonly<Record<string, NetworkServiceInfo>>;
  readonly status?: NetworkStatus | undefined;
}

/** The configuration from the allocator, or the requested one until there is any. */
function configsOf({ spec, allocation }: NetworkRow): readonly IpamConfig[] {
  if (allocation === undefined) return spec?.ipam ?? [];
  const { subnet, gateway, subnet6 } = allocation;
  const plain = { ipRange: "", auxiliaryAddresses: {} };
  const ipv6 = subnet6 ? [{ ...plain, subnet: subnet6, gateway: ipv6Of(allocation, gateway) ?? "" }] : [];
  return [{ ...plain, ...ipv4Config(spec), subnet, gateway }, ...ipv6];
}

const ipam = table("network.IPAM", {
  Driver: made("string", ({ spec }: NetworkRow) => (spec ? spec.ipamDriver || "default" : "")),
  Options: made("map", ({ spec }: NetworkRow) => mapOrNull(spec?.ipamOptions)),
  Config: made(
    "[]network.IPAMConfig",
    (row: NetworkRow) => configsOf(row).map((config) => encode(ipamConfig, config)),
    { table: ipamConfig },
  ),
});

export const network = table("network.Inspect", {
  Name: made("string", ({ row }: ShownNetwork) => row.name),
  Id: made("string", ({ row }: ShownNetwork) => row.id),
  Created: made("time", ({ row }: ShownNetwork) => timeText(row.meta?.createdAt)),
  Scope: made("string", () => "swarm" as "swarm" | "local"),
  Driver: made("string", ({ row }: ShownNetwork) => row.driver),
  EnableIPv4: made("bool", () => true as boolean),
  EnableIPv6: made("bool", ({ row }: ShownNetwork) => row.spec?.ipv6 ?? false),
  IPAM: made("network.IPAM", ({ row }: ShownNetwork) => encode(ipam, row), { table: ipam }),
  Internal: made("bool", ({ row }: ShownNetwork) => row.spec?.internal ?? false),
  Attachable: made("bool", ({ row }: ShownNetwork) => row.spec?.attachable ?? false),
  Ingress: made("bool", ({ row }: ShownNetwork) => row.spec?.ingress ?? false),
  ConfigFrom: made(
    "network.ConfigReference",
    ({ row }: ShownNetwork) => encode(configReference, { network: row.nodeLocal?.configFrom ?? "" }),
    {
      table: configReference,
    },
  ),
  ConfigOnly: made("bool", () => false as boolean),
  Containers: made("map", ({ containers }: ShownNetwork) => containers),
  Options: made("map", ({ row }: ShownNetwork) => mapOrNull(driverState(row))),
  /** Docker shows missing labels as null, but as an empty map on a node that takes part in the network. */
  Labels: made("map", ({ row, containers }: ShownNetwork) => {
    if (row.predefined) return { "com.docker.swarm.predefined": "true" };
    return containers ? allOfMap(row.labels) : mapOrNull(row.labels);
  }),
  Peers: made("[]any", ({ peers }: ShownNetwork) => peers),
  Services: made("map", ({ services }: ShownNetwork) => services),
  Status: made("any", ({ status }: ShownNetwork) => status),
});
export type Network = JsonOf<typeof network>;
export const encodeNetwork = (shown: ShownNetwork): Network => encode(network, withSpec(shown));

/** Docker shows the spec of a node-local network in the same fields as the spec of an overlay network. */
function withSpec<T extends { readonly row: NetworkRow }>(shown: T): T {
  const { row } = shown;
  return row.nodeLocal ? { ...shown, row: { ...row, spec: row.nodeLocal.spec } } : shown;
}

export const vxlanIdsOption = "com.docker.network.driver.overlay.vxlanid_list";

/** The driver's final options, with the network's VXLAN id. */
function driverState({ spec, allocation }: NetworkRow): Labels | undefined {
  return allocation ? { ...spec?.driverOptions, [vxlanIdsOption]: String(allocation.vni) } : spec?.driverOptions;
}

function mapOrNull(map: Labels | undefined): Labels | null {
  return map === undefined || Object.keys(map).length === 0 ? null : allOfMap(map);
}

/** The same, but with the names that the swarm's own API uses for networks of tasks. */
const swarmIpamConfig = table("swarm.IPAMConfig", {
  Subnet: text("subnet"),
  Range: text("ipRange"),
  Gateway: text("gateway"),
});

interface SwarmIpam {
  readonly spec: NetworkSpec;
  readonly configs: readonly IpamConfig[];
}
const swarmIpam = table("swarm.IPAMOptions", {
  Driver: made(
    "swarm.Driver",
    ({ spec }: SwarmIpam): Driver => encode(driver, { name: spec.ipamDriver, options: spec.ipamOptions }),
    { table: driver },
  ),
  Configs: made(
    "[]swarm.IPAMConfig",
    ({ configs }: SwarmIpam) =>
      configs.length === 0 ? undefined : configs.map((config) => encode(swarmIpamConfig, config)),
    { table: swarmIpamConfig },
  ),
});

const networkSpec = table("swarm.NetworkSpec", {
  Name: made("string", ({ name }: NetworkRow) => name),
  Labels: made("map", ({ labels, predefined }: NetworkRow) =>
    predefined ? { "com.docker.swarm.predefined": "true" } : allOfMap(labels),
  ),
  DriverConfiguration: made(
    "*swarm.Driver",
    ({ driver: name, spec }: NetworkRow): Driver => encode(driver, { name, options: spec?.driverOptions ?? {} }),
    { table: driver },
  ),
  IPv6Enabled: made("bool", ({ spec }: NetworkRow) => spec?.ipv6 || undefined),
  Internal: made("bool", ({ spec }: NetworkRow) => spec?.internal || undefined),
  Attachable: made("bool", ({ spec }: NetworkRow) => spec?.attachable || undefined),
  Ingress: made("bool", ({ spec }: NetworkRow) => spec?.ingress || undefined),
  IPAMOptions: made(
    "*swarm.IPAMOptions",
    ({ spec }: NetworkRow) =>
      spec && (spec.ipamDriver !== "" || spec.ipam.length > 0)
        ? encode(swarmIpam, { spec, configs: spec.ipam })
        : undefined,
    { table: swarmIpam },
  ),
  Scope: made("string", () => "swarm"),
});

const swarmNetwork = table("swarm.Network", {
  ID: made("string", ({ id }: NetworkRow) => id),
  Meta: meta,
  Spec: made("swarm.NetworkSpec", (row: NetworkRow) => encode(networkSpec, row), { table: networkSpec }),
  DriverState: made(
    "swarm.Driver",
    (row: NetworkRow): Driver => encode(driver, { name: row.driver, options: driverState(row) ?? {} }),
    { table: driver },
  ),
  IPAMOptions: made(
    "*swarm.IPAMOptions",
    (row: NetworkRow) => {
      const { spec } = row;
      const named = spec && { ...spec, ipamDriver: spec.ipamDriver || "default" };
      return named && encode(swarmIpam, { spec: named, configs: configsOf(row) });
    },
    { table: swarmIpam },
  ),
});

/** A task's place in a network. */
export interface AttachedNetwork {
  readonly row: NetworkRow;
  /** `10.0.0.7/24`; empty if each node has the network by itself. */
  readonly addresses: readonly string[];
}
export const networkAttached = table("swarm.NetworkAttachment", {
  Network: made("swarm.Network", ({ row }: AttachedNetwork) => encode(swarmNetwork, row), { table: swarmNetwork }),
  Addresses: made("[]string", ({ addresses }: AttachedNetwork) => (addresses.length > 0 ? addresses : undefined)),
});
export type NetworkAttachment = JsonOf<typeof networkAttached>;
export const encodeAttached = (attached: AttachedNetwork): NetworkAttachment =>
  encode(networkAttached, withSpec(attached));
