// Chooses the addresses, ports and subnets that `skep doctor` checks. The caller's options take precedence over the
// swarm's settings, and those over the defaults.

import { parseCidr, splitHostPort } from "../../base/index.ts";
import { settingOf as swarmSettingOf } from "../../model/index.ts";
import { addressFacing } from "./addresses.ts";
import { type Context, type Host, type HostFacts, isMember, skepOf } from "./facts.ts";
import type { Target } from "./gather.ts";

export interface SettingOptions {
  readonly tcpPort?: number | undefined;
  readonly udpPort?: number | undefined;
  /** The address pools of the swarm's overlay networks. */
  readonly pools?: readonly string[] | undefined;
  /** The engines may be in a Docker swarm, as during a migration. */
  readonly besideDockerSwarm?: boolean | undefined;
  /** The hosts are about to join a swarm that has sites. */
  readonly joinsSites?: boolean | undefined;
}

export interface Reached {
  readonly target: Target;
  readonly facts: HostFacts;
}

const defaults = { tcpPort: 2377, udpPort: 4789, pools: ["10.0.0.0/8"] };

export function settingOf(reached: readonly Reached[], options: SettingOptions): Omit<Context, "probes"> {
  const daemons = reached.flatMap(({ facts }) => skepOf(facts) ?? []);
  const cluster = daemons.find(({ info }) => info.Swarm.Cluster)?.info.Swarm.Cluster;
  const managers = daemons.flatMap(({ info }) => info.Swarm.RemoteManagers ?? []);
  const nodes = new Map(daemons.flatMap((each) => each.nodes).map((node) => [node.ID, node]));
  const portOf = (address = ""): number | undefined => splitHostPort(address, 0)?.port || undefined;

  // A host whose swarm address is not known gets the one from which it would reach `faced`. That is the first known
  // address, or else the first host's own: preferably the one at which ssh has reached it.
  const known = ({ target, facts }: Reached): string | undefined =>
    target.address || skepOf(facts)?.info.Swarm.NodeAddr || undefined;
  const [first] = reached;
  const login = first?.target.machine.ssh?.host ?? "";
  const isLoginOwn = first?.facts.links.some(({ name, addresses }) => name !== "lo" && addresses.includes(login));
  const faced = reached.map(known).find(Boolean) ?? (isLoginOwn ? login : first && addressFacing(first.facts));

  const hosts = reached.map((each): Host => {
    const { target, facts } = each;
    const node = skepOf(facts)?.status.Node;
    const address = known(each) ?? addressFacing(facts, faced);
    const asManager = managers.find(({ NodeID }) => NodeID !== "" && NodeID === node?.NodeID);
    return {
      ...facts,
      address,
      dataPathAddress: nodes.get(node?.NodeID ?? "")?.Description.Overlay?.DataPathAddr || address,
      tcpPort: options.tcpPort ?? portOf((asManager ?? managers[0])?.Addr) ?? defaults.tcpPort,
      // A host outside a swarm may become a manager, so it is checked as one.
      isManager: target.isManager ?? (!isMember(facts) || node?.IsManager === true || asManager !== undefined),
    };
  });

  const networks = daemons.flatMap((each) => each.networks).filter(({ Driver }) => Driver === "overlay");
  const subnets = networks.flatMap(({ Name, IPAM }) =>
    (IPAM?.Config ?? []).flatMap(({ Subnet = "" }) => (parseCidr(Subnet) ? [[Subnet, Name] as const] : [])),
  );
  return {
    hosts,
    udpPort:
      // Only a manager reports the cluster's port. On a worker, Skep's firewall rule for overlay traffic, `guard`,
      // shows it.
      options.udpPort ?? cluster?.DataPathPort ?? hosts.find(({ guard }) => guard)?.guard?.port ?? defaults.udpPort,
    pools: [options.pools, cluster?.DefaultAddrPool].find((pools) => pools?.length) ?? defaults.pools,
    overlays: [...new Map(subnets)].map(([subnet, name]) => ({ name, subnet })),
    trafficEncryption: cluster?.Spec.TrafficEncryption ?? swarmSettingOf("traffic-encryption"),
    besideDockerSwarm: options.besideDockerSwarm ?? false,
    joinsSites: options.joinsSites ?? false,
  };
}
