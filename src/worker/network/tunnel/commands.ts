// The commands that set up the WireGuard tunnel, and the reading of their result. Pure.

import { type Batch, lines, listTable, nft, optional } from "../batch.js";
import { iptables } from "../firewall.js";
import { type Device, isUp, parseList } from "../iproute.js";
import { areRulesOf, type BaseChain, noTableText, parseListed, rulesIn, tableText } from "../nft.js";
import { setSysctls } from "../sysctls.js";
import { type Tunnel, tunnelName } from "./tables.js";

const table = "inet skep";
const chain = "SKEP-TUNNEL";
const jump = `INPUT -j ${chain}`;
/** The kernel's reverse path filter drops all packets from a device without an address. */
const deviceAddress = "169.254.202.5";

export const showDevice: Batch = { command: ["ip", "link", "show", tunnelName] };
export const addDevice: Batch = { command: ["ip", "link", "add", tunnelName, "type", "wireguard"] };
export const removeDevice: Batch = { command: ["ip", "link", "del", tunnelName] };
export const listRules = listTable(table);
export const listPeers = optional({ command: ["wg", "show", tunnelName, "dump"] });

/** Sessions with peers that stay are not interrupted. */
export function setTunnel({ udpPort, mtu, vnis, peers }: Tunnel, privateKey: string): readonly Batch[] {
  const port = udpPort + 1;
  const sections = [...peers].map(
    ([key, host]) => `[Peer]\nPublicKey=${key}\nEndpoint=${host}:${port}\nAllowedIPs=${host}/32\n`,
  );
  return [
    nft(tableText(table, [], chainsOf(udpPort, vnis))),
    optional(iptables(`-N ${chain}`)),
    { ...iptables(`-A ${acceptRule(port)}`), unless: iptables(`-C ${acceptRule(port)}`) },
    { ...iptables(`-I ${jump}`), unless: iptables(`-C ${jump}`) },
    { ...addDevice, unless: showDevice },
    configure(`[Interface]\nPrivateKey=${privateKey}\nListenPort=${port}\n${sections.join("")}`),
    setSysctls("tunnel"),
    ...lines("ip", [
      `addr replace ${deviceAddress}/32 dev ${tunnelName} scope host`,
      `link set ${tunnelName} mtu ${mtu} up`,
    ]),
  ];
}

/** `isOurs`: Skep can make the device again. A device of another program only loses its peers. */
export function removeTunnel(isOurs: boolean): readonly Batch[] {
  const device = isOurs
    ? [removeDevice]
    : [configure("[Interface]\n"), ...lines("ip", [`link set ${tunnelName} down`])];
  const rules = [`-D ${jump}`, `-F ${chain}`, `-X ${chain}`].map(iptables);
  return [...[...device, ...rules].map(optional), nft(noTableText(table))];
}

export interface TunnelListings {
  /** The output of `ip -j addr show` and `iptables -S`. */
  readonly links: string;
  readonly filter: string;
  /** The output of `listRules` and `listPeers`. */
  readonly rules: string;
  readonly dump: string;
}

/** Whether the host may have a part of a tunnel. */
export function hasTraces({ links, filter }: Pick<TunnelListings, "links" | "filter">): boolean {
  return filter.includes(chain) || links.includes(`"${tunnelName}"`);
}

export function tunnelOf({ links, filter, rules, dump }: TunnelListings, publicKey: string): Tunnel | undefined {
  const device = parseList<Device>(links).find(({ ifname }) => ifname === tunnelName);
  const [[, ownKey, port = "0"] = [], ...peers] = dump
    .trim()
    .split("\n")
    .map((line) => line.split("\t"));
  if (rules === "" && peers.length === 0 && !filter.includes(chain)) return undefined;
  const listed = rulesIn(parseListed(rules));
  const guarded = listed[0]?.expr?.at(-2)?.match?.right as number | { readonly set?: readonly number[] } | undefined;
  const vnis = new Set(typeof guarded === "number" ? [guarded] : guarded?.set);
  const hasDevice = isUp(device) && (device?.addr_info ?? []).some(({ local }) => local === deviceAddress);
  const isAccepted = [acceptRule(Number(port)), jump].every((rule) => filter.split("\n").includes(`-A ${rule}`));
  return {
    udpPort: Number(port) - 1,
    mtu: device?.mtu ?? 0,
    vnis,
    peers: new Map(peers.map(([key = "", , , allowed = ""]) => [key, allowed.replace(/\/32$/, "")])),
    isIntact: hasDevice && isAccepted && ownKey === publicKey && areRulesOf(chainsOf(0, vnis), listed),
  };
}

/** The tunnel's firewall chains. The VXLAN id is 24 bits long, and starts 96 bits after the start of the UDP header. */
function chainsOf(udpPort: number, vnis: ReadonlySet<number>): readonly BaseChain[] {
  const plain = `udp dport ${udpPort} iifname != "${tunnelName}" @th,96,24 { ${[...vnis].join(", ")} } drop`;
  const onlyFrames = [`iifname "${tunnelName}" udp dport ${udpPort} accept`, `iifname "${tunnelName}" drop`];
  return [
    { name: "c_plain", hook: "filter hook input priority -10", rules: [plain] },
    { name: "c_frames", hook: "filter hook prerouting priority -300", rules: onlyFrames },
  ];
}

function acceptRule(port: number): string {
  return `${chain} -p udp -m udp --dport ${port} -j ACCEPT`;
}

/** The key reaches no file and no command line. wg cannot open the socket that Node gives as input, so cat adds a pipe. */
function configure(input: string): Batch {
  return { command: ["sh", "-c", `cat | wg syncconf ${tunnelName} /dev/stdin`], input };
}
