// The types of the facts that `skep doctor` collects about a host. They are the only input of its rules.

import type { Info, Network, Node, SystemStatus } from "../../docker/index.ts";

export interface Link {
  readonly name: string;
  readonly mtu: number;
  /** IPv4 only. */
  readonly addresses: readonly string[];
}

export interface Route {
  /** A subnet. The default route is 0.0.0.0/0, and that of IPv6 is left out. */
  readonly to: string;
  readonly device: string;
  readonly source?: string;
}

export interface Disk {
  readonly path: string;
  readonly mount: string;
  readonly freeBytes: number;
  /** Undefined for a file system without a fixed number. */
  readonly freeInodes: number | undefined;
}

/** A connection from the host to a port of its load balancer. */
export interface TaskProbe {
  readonly port: number;
  /**
   * `connected`: a task has accepted it. `refused`: by the balancer or a task. `silent`: no response came. `blocked`:
   * no packet left the host. `reply-blocked`: the response reached the host's device, but not the socket.
   */
  readonly outcome: string;
}

/** A published port, and where the host's NAT rules send its packets. */
export interface Translation {
  /** Such as `8080/tcp`. */
  readonly port: string;
  readonly toAddress: string;
  readonly toPort: number;
}

/** What a client on the IPv6 internet meets. */
export interface Ipv6Facts {
  /** The host's first public address, and its device. */
  readonly address: string;
  readonly device: string;
  /** Ports that a socket holds on all addresses or on a public one. */
  readonly boundPorts: ReadonlySet<string>;
}

/** The facts that a shell finds. A field is undefined if its program is missing, or needs root. */
export interface SystemFacts {
  readonly hostname: string;
  /** Names the running kernel and its network namespace, so two ways to one host give the same text. */
  readonly identity: string;
  readonly system: string;
  readonly kernel: string;
  readonly isRoot: boolean;
  /** Those of `programNames` that the host has. */
  readonly programs: ReadonlySet<string>;
  readonly nftVersion: string | undefined;
  /** The version of each restic that runs, in Skep's package or in PATH. */
  readonly resticVersions: readonly string[];
  /** By part of the kernel: the error when it was tried, or "". */
  readonly trials: ReadonlyMap<string, string>;
  readonly conntrack: { readonly count: number; readonly max: number } | undefined;
  readonly isIpv6ForwardingOff?: boolean;
  readonly links: readonly Link[];
  readonly routes: readonly Route[] | undefined;
  /** Ports that a socket holds, such as `2377/tcp`. */
  readonly boundPorts: ReadonlySet<string>;
  /** The HAProxy of a Skep daemon runs. */
  readonly hasProxy?: boolean;
  /** The output of `haproxy -v`. */
  readonly haproxyVersion?: string | undefined;
  /** The features whose self-test that HAProxy has failed. */
  readonly failedProxyTrials?: readonly string[];
  /** The filter table of the default iptables, and that of the other variant. */
  readonly iptables: string | undefined;
  readonly otherIptables: string;
  readonly isIptablesLegacy: boolean;
  /** The output of `nft -j -t list ruleset`. */
  readonly nft: string | undefined;
  /** The output of `nft -j list` for each named set and map of the user. That of a large one is cut off. */
  readonly nftSets?: readonly string[];
  /** The filter tables of both variants of ip6tables. */
  readonly ip6tables?: readonly string[];
  /** Those of Skep come before those of the engine, as in the kernel. */
  readonly translations?: readonly Translation[];
  /** Absent: the host has no public IPv6 address. */
  readonly ipv6?: Ipv6Facts | undefined;
  /** The firewall's files that hold tables of the fast path. */
  readonly savedFastPaths: readonly string[];
  /** Skep's firewall lets only these peers send to this UDP port. */
  readonly guard: { readonly port: number; readonly peers: readonly string[] } | undefined;
  /** The peers whose frames this host accepts only through the tunnel. */
  readonly tunnelPeers?: readonly string[];
  /** Absent: the host has no load balancer, or no perl. */
  readonly taskProbes?: readonly TaskProbe[] | undefined;
  /** The host's clock is ahead of the caller's by a time between these two. */
  readonly clockAheadMs: readonly [min: number, max: number];
  readonly isClockSynchronized: boolean | undefined;
  /** The data directory belongs to a node of a swarm. */
  readonly hasCertificates: boolean;
  readonly disks: readonly Disk[];
}

export interface SkepFacts {
  readonly status: SystemStatus;
  readonly info: Info;
  readonly networks: readonly Network[];
  /** Only a manager knows them. */
  readonly nodes: readonly Node[];
}

/** `absent`: no daemon listens. */
export type Failed = { readonly error: string; readonly isAbsent: boolean };

export interface HostFacts extends SystemFacts {
  readonly name: string;
  readonly engine: Info | Failed;
  readonly skep: SkepFacts | Failed;
}

/** A host with its place among the others. */
export interface Host extends HostFacts {
  /** Where other nodes reach it; "" if it has no address. */
  readonly address: string;
  readonly dataPathAddress: string;
  readonly tcpPort: number;
  readonly isManager: boolean;
}

/** The result of one host's packets to another. */
export interface Path {
  readonly from: Host;
  readonly to: Host;
  /** `filtered`: the packets reached the host's device, and its firewall dropped them. */
  readonly tcp: "open" | "filtered" | "lost" | undefined;
  readonly udp: "open" | "filtered" | "lost";
  /** The way to the tunnel's port. Absent: the hosts need no tunnel. */
  readonly tunnel?: "open" | "filtered" | "lost";
  /** The largest packet that arrived, with its IP header. */
  readonly largestBytes: number;
}

export interface PortProbes {
  readonly paths: readonly Path[];
  /** Why a host took no part. */
  readonly skipped: ReadonlyMap<Host, string>;
  /** Connections to managers that are not among the checked hosts. */
  readonly dials: readonly { readonly from: Host; readonly address: string; readonly isOpen: boolean }[];
}

/** What the rules know beside the host that they evaluate. */
export interface Context {
  readonly hosts: readonly Host[];
  readonly udpPort: number;
  readonly pools: readonly string[];
  /** The subnets of the swarm's overlay networks. */
  readonly overlays: readonly { readonly name: string; readonly subnet: string }[];
  readonly besideDockerSwarm: boolean;
  /** The hosts are about to join a swarm that has sites. */
  readonly joinsSites?: boolean;
  /** The swarm's setting. Absent: auto. */
  readonly trafficEncryption?: string | undefined;
  readonly probes: PortProbes;
}

export function hasFailed(answer: object): answer is Failed {
  return "error" in answer;
}

export function skepOf({ skep }: HostFacts): SkepFacts | undefined {
  return hasFailed(skep) ? undefined : skep;
}

/** Whether the host's Skep is in a swarm, and so may hold the ports itself. */
export function isMember(host: HostFacts): boolean {
  const state = skepOf(host)?.status.Node.State;
  return state === undefined ? host.hasCertificates : state !== "inactive";
}

/** Why a host with only IPv6 takes no part in the port probes. */
export const noIpv4Text = "the host has no IPv4 address";
