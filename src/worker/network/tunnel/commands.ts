// The commands that set up the WireGuard tunnel, and the reading of their result. Pure.

import { innerAddresses, isInnerAddress } from "../../../model/index.ts";
import { type Batch, lines, listTable, nft, optional } from "../batch.ts";
import { without } from "../collections.ts";
import { iptables } from "../firewall.ts";
import { type Device, isUp, parseList } from "../iproute.ts";
import {
  areRulesOf,
  type BaseChain,
  elementsIn,
  elementsText,
  noTableText,
  parseListed,
  rulesIn,
  tableText,
} from "../nft.ts";
import { setSysctls } from "../sysctls.ts";
import { scoutKeyOf } from "./handshake.ts";
import { mtusIn, removeMtuRule, setMtuRoutes } from "./mtu-routes.ts";
import { isSameDevice, type Tunnel, tunnelName } from "./tables.ts";

const table = "inet skep";
const chain = "SKEP-TUNNEL";
const jump = `INPUT -j ${chain}`;
/** The kernel's reverse path filter drops all packets from a device without an address. */
const deviceAddress = "169.254.202.5";
/**
 * A node's *inner address* exists only inside the tunnel, and an *aliased* node is known to overlay networks by it.
 * This routing table leads packets from that address into the tunnel. The number is also the priority of its rule.
 */
const aliasTable = 4_790;
/** Routers keep a UDP flow for 30 s or longer. The first such packet also starts the handshake. */
const keepaliveSeconds = "25";
/** The maximum number of peers in one command line. */
const peersMax = 200;

export const showDevice: Batch = { command: ["ip", "link", "show", tunnelName] };
export const addDevice: Batch = { command: ["ip", "link", "add", tunnelName, "type", "wireguard"] };
/** wireguard-go goes into the background, outlives the daemon, and ends with its device. */
export const startUserspaceDevice: Batch = {
  command: ["sh", "-c", `cd / && exec setsid -w wireguard-go ${tunnelName} </dev/null >/dev/null 2>&1`],
};
export const removeDevice: Batch = { command: ["ip", "link", "del", tunnelName] };
export const listRules = listTable(table);
export const listPeers = optional({ command: ["wg", "show", tunnelName, "dump"] });
export const listRouting: Batch = { command: ["ip", "-N", "-4", "rule", "show"] };

/** Changes only the peers that differ, so that the others lose no packet. `add` makes the device. */
export function setTunnel(from: Tunnel | undefined, to: Tunnel, privateKey: string, add: Batch): readonly Batch[] {
  const have = from?.peers ?? new Map<string, never>();
  const gone = without(have.keys(), to.peers).map((key) => ["peer", key, "remove"]);
  const isKept = from !== undefined && isSameDevice(from, to);
  const changed = [...to.peers]
    .filter(([key, { allowed }]) => !isKept || have.get(key)?.allowed !== allowed)
    .map(([key, { allowed, endpoint }]) => peerWords(key, allowed, have.has(key) ? undefined : endpoint));
  // `sealed` lists the hosts whose VXLAN frames are dropped unless they come through the tunnel.
  const sealed = elementsText("add", `${table} sealed`, to.sealed);
  return [
    nft(tableText(table, ["set sealed { type ipv4_addr; }"], chainsOf(to.udpPort, to.vnis)) + sealed),
    ...(isKept ? lines("ip", [`link set ${tunnelName} mtu ${to.mtu}`]) : setDevice(from, to, privateKey, add)),
    ...setMtuRoutes(from, to),
    // A peer comes last, so a handshake shows that this end takes frames.
    ...setPeers([...gone, ...changed]),
  ];
}

function setDevice(from: Tunnel | undefined, to: Tunnel, privateKey: string, add: Batch): readonly Batch[] {
  const port = to.udpPort + 1;
  const accept = [
    optional(iptables(`-N ${chain}`)),
    { ...iptables(`-A ${acceptRule(port)}`), unless: iptables(`-C ${acceptRule(port)}`) },
    { ...iptables(`-I ${jump}`), unless: iptables(`-C ${jump}`) },
  ];
  const innerOf = (address: string): string => `${address}/${innerAddresses.prefix} dev ${tunnelName}`;
  const old = [...(from?.inner && from.inner !== to.inner ? [`addr del ${innerOf(from.inner)}`] : []), removeAliasRule];
  const alias = [
    `route replace default dev ${tunnelName} table ${aliasTable}`,
    `rule add pref ${aliasTable} from ${to.inner} lookup ${aliasTable}`,
  ];
  return [
    ...accept,
    ...accept.map(forIpv6),
    { ...add, unless: showDevice },
    // The key reaches no command line. wg cannot open the socket that Node gives as input, so cat adds a pipe.
    {
      command: ["sh", "-c", `cat | wg set ${tunnelName} listen-port ${port} private-key /dev/stdin`],
      input: privateKey,
    },
    setSysctls("tunnel"),
    ...lines("ip", old).map(optional),
    ...lines("ip", [
      `addr replace ${deviceAddress}/32 dev ${tunnelName} scope host`,
      ...(to.inner === "" ? [] : [`addr replace ${innerOf(to.inner)} scope link`]),
      `link set ${tunnelName} mtu ${to.mtu} up`,
      ...(to.isAliased ? alias : []),
    ]),
  ];
}

const removeAliasRule = `rule del pref ${aliasTable} lookup ${aliasTable}`;

/** A new attempt to reach a silent peer. */
export interface Retry {
  readonly key: string;
  readonly allowed: string;
  /** An address with port. "": none is known. */
  readonly endpoint: string;
  /** Whether the peer is removed and added again, so that WireGuard forgets its handshakes. */
  readonly isReset: boolean;
}

export function retryPeers(retries: readonly Retry[]): readonly Batch[] {
  const removed = retries.filter(({ isReset }) => isReset).map(({ key }) => ["peer", key, "remove"]);
  const changed = retries.map(({ key, allowed, endpoint, isReset }) =>
    isReset ? peerWords(key, allowed, endpoint) : ["peer", key, "endpoint", endpoint],
  );
  return [...setPeers(removed), ...setPeers(changed)].map(optional);
}

/** Turning the keepalive on sends a packet at once, from which the peer learns this end's address too. */
export function movePeer(key: string, endpoint: string): Batch {
  const keepalive = (seconds: string): readonly string[] => ["peer", key, "persistent-keepalive", seconds];
  const words = [...keepalive("off"), "endpoint", endpoint, ...keepalive(keepaliveSeconds)];
  return optional({ command: ["wg", "set", tunnelName, ...words] });
}

/** Removes the *scout*, a dummy peer with which other nodes test this node's addresses. Adds a fresh one if wanted. */
export function setScout(key: string, isWanted: boolean): readonly Batch[] {
  return [...setPeers([["peer", key, "remove"]]), ...setPeers(isWanted ? [["peer", key]] : [])].map(optional);
}

function peerWords(key: string, allowed: string, endpoint: string | undefined): readonly string[] {
  const at = endpoint ? ["endpoint", endpoint] : [];
  return ["peer", key, "allowed-ips", allowed, "persistent-keepalive", keepaliveSeconds, ...at];
}

function setPeers(peers: readonly (readonly string[])[]): readonly Batch[] {
  return Array.from({ length: Math.ceil(peers.length / peersMax) }, (_, at) => ({
    command: ["wg", "set", tunnelName, ...peers.slice(at * peersMax, (at + 1) * peersMax).flat()],
  }));
}

/** `isOurs`: Skep can make the device again. A device of another program only loses its peers. */
export function removeTunnel(from: Tunnel | undefined, isOurs: boolean): readonly Batch[] {
  const peers = setPeers([...(from?.peers.keys() ?? [])].map((key) => ["peer", key, "remove"]));
  const device = isOurs ? [removeDevice] : [...peers, ...lines("ip", [`link set ${tunnelName} down`])];
  const rules = [`-D ${jump}`, `-F ${chain}`, `-X ${chain}`].map(iptables);
  const all = [...device, ...lines("ip", [removeAliasRule, removeMtuRule]), ...rules, ...rules.map(forIpv6)];
  return [...all.map(optional), nft(noTableText(table))];
}

/** A host may lack IPv6, so the call may fail. */
function forIpv6({ command: [, ...words], unless }: Batch): Batch {
  return { command: ["ip6tables", ...words], mayFail: true, ...(unless && { unless: forIpv6(unless) }) };
}

export interface TunnelListings {
  /** The output of `ip -j addr show` and `iptables -S`. */
  readonly links: string;
  readonly filter: string;
  /** The output of `listRules`, `listPeers`, `listRouting` and `listMtuRoutes`. */
  readonly rules: string;
  readonly dump: string;
  readonly routing: string;
  readonly mtuRoutes: string;
}

/** Whether the host may have a part of a tunnel. */
export function hasTraces({ links, filter }: Pick<TunnelListings, "links" | "filter">): boolean {
  return filter.includes(chain) || links.includes(`"${tunnelName}"`);
}

/** What WireGuard knows of one peer. */
export interface Session {
  readonly allowed: string;
  /** The address with port from which the peer's last packet came, or the one that was set since. "": none. */
  readonly endpoint: string;
  readonly hasHandshake: boolean;
  readonly receivedBytes: number;
}

/** Reads the output of `listPeers`, by public key. */
export function sessionsIn(dump: string): ReadonlyMap<string, Session> {
  const peers = dump
    .trim()
    .split("\n")
    .slice(1)
    .map((line) => line.split("\t"));
  return new Map(
    peers.map(([key = "", , endpoint = "", allowed = "", handshake, received]) => [
      key,
      {
        allowed: allowed.split(",").sort().join(","),
        endpoint: endpoint === "(none)" ? "" : endpoint,
        hasHandshake: Number(handshake) > 0,
        receivedBytes: Number(received),
      },
    ]),
  );
}

/** Reads the host's actual tunnel from the listings, for comparison with the wanted one. Undefined: it has none. */
export function tunnelOf(
  { links, filter, rules, dump, routing, mtuRoutes }: TunnelListings,
  publicKey: string,
): Tunnel | undefined {
  const device = parseList<Device>(links).find(({ ifname }) => ifname === tunnelName);
  const [, ownKey, port = "0"] = dump.split("\t");
  const mtuOf = mtusIn(mtuRoutes);
  const peers = new Map(Array.from(sessionsIn(dump), ([key, { allowed }]) => [key, { allowed, mtu: mtuOf(allowed) }]));
  peers.delete(scoutKeyOf(publicKey));
  if (rules === "" && peers.size === 0 && !filter.includes(chain)) return undefined;
  const objects = parseListed(rules);
  const listed = rulesIn(objects);
  // The first rule of `chainsOf` names the encrypted networks. nft lists one ID as a number, and several as a set.
  const guarded = listed[0]?.expr?.at(-2)?.match?.right as number | { readonly set?: readonly number[] } | undefined;
  const vnis = new Set(typeof guarded === "number" ? [guarded] : guarded?.set);
  const addresses = (device?.addr_info ?? []).flatMap(({ local }) => local ?? []);
  const inner = addresses.find(isInnerAddress) ?? "";
  const hasDevice = isUp(device) && addresses.includes(deviceAddress);
  const isAccepted = [acceptRule(Number(port)), jump].every((rule) => filter.split("\n").includes(`-A ${rule}`));
  return {
    udpPort: Number(port) - 1,
    mtu: device?.mtu ?? 0,
    inner,
    isAliased: routing.includes(`from ${inner} lookup ${aliasTable}`),
    vnis,
    sealed: new Set(elementsIn<string>(objects, "sealed")),
    peers,
    isIntact: hasDevice && isAccepted && ownKey === publicKey && areRulesOf(chainsOf(0, vnis), listed),
  };
}

/** The tunnel's firewall chains. The VXLAN id is 24 bits long, and starts 96 bits after the start of the UDP header. */
function chainsOf(udpPort: number, vnis: ReadonlySet<number>): readonly BaseChain[] {
  const refused = [...(vnis.size > 0 ? [`@th,96,24 { ${[...vnis].join(", ")} }`] : []), "ip saddr @sealed"];
  const plain = refused.map((match) => `udp dport ${udpPort} iifname != "${tunnelName}" ${match} drop`);
  const onlyFrames = [`iifname "${tunnelName}" udp dport ${udpPort} accept`, `iifname "${tunnelName}" drop`];
  return [
    { name: "c_plain", hook: "filter hook input priority -10", rules: plain },
    { name: "c_frames", hook: "filter hook prerouting priority -300", rules: onlyFrames },
  ];
}

function acceptRule(port: number): string {
  return `${chain} -p udp -m udp --dport ${port} -j ACCEPT`;
}
