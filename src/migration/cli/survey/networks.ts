// Plans the networks: the requests that create them in Skep, and the subnets that must stay as they are.
import { type ClusterInfo, type Network, type NetworkAttachment, vxlanIdsOption } from "../../../docker/index.ts";
import { defaultAddressPool, defaultSubnetSize, isInSubnet, parseSubnet, type Subnet } from "../../../model/index.ts";
import type { PlannedNetwork } from "../plan.ts";
import type { DockerSwarm } from "./read.ts";

type IpamConfig = NonNullable<Network["IPAM"]["Config"]>[number];
type TaskNetworkSpec = NetworkAttachment["Network"]["Spec"];

export const predefinedNames: readonly string[] = ["host", "bridge", "none"];

export function planNetworks({ networks, tasks, cluster }: DockerSwarm): readonly PlannedNetwork[] {
  const attached = tasks.flatMap(({ NetworksAttachments }) => NetworksAttachments ?? []);
  const specs = new Map(attached.map(({ Network }) => [Network.ID, Network.Spec]));
  return networks.map((network) => planNetwork(network, specs.get(network.Id), cluster));
}

function planNetwork(network: Network, spec: TaskNetworkSpec | undefined, cluster: ClusterInfo): PlannedNetwork {
  const { Id: id, Name, Driver, Labels, IPAM, Internal, Attachable, Ingress, EnableIPv6, ConfigFrom } = network;
  const { [vxlanIdsOption]: _, ...Options } = network.Options ?? {};
  const isDefaultIngress = Ingress && Name === "ingress" && Object.keys(Options).length === 0;
  if (isDefaultIngress || predefinedNames.includes(Name)) return { id, name: Name, fixedSubnets: [] };
  // Both ingress networks exist until the end of the migration, so they cannot share a subnet.
  const Config = Ingress ? [] : chosenConfigs(network, spec, cluster);
  const request = {
    Name,
    Driver,
    Scope: "swarm",
    Labels: Labels ?? {},
    Options,
    Internal,
    Attachable,
    Ingress,
    EnableIPv6,
    IPAM: { Driver: IPAM.Driver === "default" ? "" : IPAM.Driver, Options: IPAM.Options ?? {}, Config },
    ...(ConfigFrom?.Network && { ConfigFrom }),
  };
  return { id, name: Name, request, fixedSubnets: Config.map(({ Subnet = "" }) => Subnet) };
}

/**
 * Returns the subnets that the user chose, as opposed to those that Docker assigned. Docker shows the original request
 * (`spec`) only in a task's network attachment. Without a task, a subnet counts as chosen unless it looks like one from
 * the default address pool.
 */
function chosenConfigs(
  network: Network,
  spec: TaskNetworkSpec | undefined,
  cluster: ClusterInfo,
): readonly IpamConfig[] {
  const shown = network.IPAM.Config ?? [];
  if (spec === undefined) return shown.filter((config) => network.Driver !== "overlay" || !isFromPool(config, cluster));
  return (spec.IPAMOptions?.Configs ?? []).flatMap(({ Subnet, Range, Gateway }) => {
    const { AuxiliaryAddresses } = shown.find((config) => config.Subnet === Subnet) ?? {};
    if (!Subnet) return [];
    return [
      {
        Subnet,
        ...(Range && { IPRange: Range }),
        ...(Gateway && { Gateway }),
        ...(AuxiliaryAddresses && { AuxiliaryAddresses }),
      },
    ];
  });
}

function isFromPool({ Subnet: text = "", IPRange }: IpamConfig, cluster: ClusterInfo): boolean {
  const subnet = parseSubnet(text);
  if (subnet === undefined || IPRange || subnet.prefix !== (cluster.SubnetSize || defaultSubnetSize)) return false;
  return poolsOf(cluster).some((pool) => isInSubnet(subnet.first, pool));
}

export function poolsOf({ DefaultAddrPool }: ClusterInfo): readonly Subnet[] {
  return (DefaultAddrPool?.length ? DefaultAddrPool : defaultAddressPool).flatMap((text) => parseSubnet(text) ?? []);
}
