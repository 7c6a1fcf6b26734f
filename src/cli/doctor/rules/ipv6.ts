// Finds ports that a firewall closes to strangers over IPv4, but leaves open over IPv6. The two families have separate
// rules, and even separate chains: NAT forwards an IPv4 client of a published port, while an IPv6 client usually reaches
// a socket of the host.
//
// A warning needs certainty on both sides. A port is *closed* if no reading of the rules that are not understood lets
// the packet in. It is *open* if the packet gets in without them. Any other port is only named as not checked.
//
// A *stranger* is a client on the internet that no rule names. For example, iptables accepts 5432/tcp only from an
// office, and ip6tables has no rules. The port is closed over IPv4 and open over IPv6, so it gets a warning.
import { proxyPorts } from "../../../model/index.ts";
import { addressFacing, routeTo } from "../addresses.ts";
import { type CheckResult, someOf, warning } from "../diagnostic.ts";
import { type Context, type Host, isMember } from "../facts.ts";
import {
  type Chains,
  iptablesChains,
  iptablesPolicy,
  type NftObject,
  nftChains,
  nftObjects,
  type Packet,
  type Stranger,
} from "./inbound.ts";

type Family = Stranger["family"];
type Access = "open" | "closed" | "unknown";

/** The priority at which NAT translates a destination. */
const natPriority = -100;
const depthMax = 30;

/** `note` continues the message of a check that passes. Throws if nft's listing is not JSON. */
export function ipv6Exposure(host: Host, { udpPort }: Context): { problems: readonly CheckResult[]; note: string } {
  const { ipv6, translations = [] } = host;
  if (!ipv6 || !isMember(host) || addressFacing(host) === "") return { problems: [], note: "" };
  const own = [...(host.hasProxy ? proxyPorts : []), ...(host.isManager ? [host.tcpPort] : [])];
  // The published ports, those of the proxy and the manager, and the tunnel's, which follows the overlay's UDP port.
  const all = [...translations.map(({ port }) => port), ...own.map((port) => `${port}/tcp`), `${udpPort + 1}/udp`];
  const objects = nftObjects(host.nft ?? "");
  const restricted = [...new Set(all)]
    .filter((port) => ipv6.boundPorts.has(port) || translationOf(host, port, "ip6"))
    .filter((port) => accessTo(host, port, "ip", objects) === "closed")
    .map((port) => ({ port, access: accessTo(host, port, "ip6", objects) }));
  const unknown = restricted.flatMap(({ port, access }) => (access === "unknown" ? port : []));
  return {
    problems: restricted.flatMap(({ port, access }) => (access === "open" ? exposed(host, port, ipv6.address) : [])),
    note: unknown.length > 0 ? `. Not checked: whether ${someOf(unknown)} is open over IPv6` : "",
  };
}

function exposed(host: Host, port: string, address: string): CheckResult {
  const [number, protocol] = port.split("/");
  const rule = translationOf(host, port, "ip6")
    ? `FORWARD -i ${host.ipv6?.device} -p ${protocol} -m conntrack --ctorigdstport ${number} --ctdir ORIGINAL`
    : `INPUT -i ${host.ipv6?.device} -p ${protocol} --dport ${number}`;
  const other = translationOf(host, port, "ip") ? "Publish the port on 0.0.0.0, or restrict" : "Restrict";
  return warning(
    "ipv6-open",
    `The firewall restricts ${port} over IPv4, but accepts any client at ${address}`,
    `${other} it for IPv6 too. To close it, add this rule and make it persistent: ip6tables -I ${rule} -j DROP`,
  );
}

/** What the firewall does with a stranger's first packet to a port such as `80/tcp`. */
export function accessTo(host: Host, port: string, family: Family, objects: readonly NftObject[]): Access {
  const { arriving, routed } = packetsOf(host, port, family);
  const hook = routed === arriving ? "input" : "forward";
  const listings = family === "ip" ? [host.iptables ?? "", host.otherIptables] : (host.ip6tables ?? []);
  const base = hook.toUpperCase();
  const early = nftChains(objects, arriving);
  const late = nftChains(objects, routed);
  const results = [
    ...listings.map((listing) => accessThrough(iptablesChains(listing, routed), base, iptablesPolicy(listing, base))),
    ...objects.flatMap(({ chain }) => {
      if (!chain || ![family, "inet"].includes(chain.family)) return [];
      if (chain.hook !== hook && chain.hook !== "prerouting") return [];
      const name = `${chain.family} ${chain.table} ${chain.name}`;
      // The listings of iptables have the filter table of iptables-nft.
      if (/^skep(?!_input)/.test(chain.table) || name === `${family} filter ${base}`) return [];
      // A chain that runs before NAT sees the packet as it arrives, and a later one sees the translated destination.
      const isEarly = chain.hook === "prerouting" && (chain.prio ?? 0) <= natPriority;
      return accessThrough(isEarly ? early : late, name, chain.policy ?? "accept");
    }),
  ];
  return (["closed", "unknown"] as const).find((access) => results.includes(access)) ?? "open";
}

function translationOf({ translations = [] }: Host, port: string, family: Family) {
  return translations.find((each) => each.port === port && each.toAddress.includes(":") === (family === "ip6"));
}

/** The packet before and after NAT. They are one object if the port is the host's own. */
function packetsOf(host: Host, port: string, family: Family): { arriving: Packet; routed: Packet } {
  const facing = addressFacing(host);
  const ipv4 = { address: facing, device: host.links.find(({ addresses }) => addresses.includes(facing))?.name ?? "" };
  const { address, device } = (family === "ip6" && host.ipv6) || ipv4;
  const protocol = port.endsWith("/udp") ? "udp" : "tcp";
  const number = Number.parseInt(port, 10);
  const arriving: Packet = { protocol, port: number, device, stranger: { family, destination: address } };
  const to = translationOf(host, port, family);
  if (!to) return { arriving, routed: arriving };
  const forwarded = { port: number, outDevice: routeTo(host, to.toAddress)?.device ?? "" };
  return {
    arriving,
    routed: { ...arriving, port: to.toPort, stranger: { family, destination: to.toAddress, forwarded } },
  };
}

function accessThrough(chains: Chains, base: string, policy: string): Access {
  const mayEnter = (hasDoubts: boolean): boolean => {
    const ends = endsOf(chains, base, hasDoubts);
    return ends.has("accept") || (ends.has("return") && policy === "accept");
  };
  if (mayEnter(false)) return "open";
  return mayEnter(true) ? "unknown" : "closed";
}

/**
 * The ways in which the packet can leave a chain: `accept`, `drop` or `return`. A rule that is not understood is
 * followed both ways with `hasDoubts`, and skipped otherwise.
 */
function endsOf(chains: Chains, chain: string, hasDoubts: boolean, depth = 0): ReadonlySet<string> {
  const ends = new Set<string>();
  for (const { conditions, target, isGoto } of depth > depthMax ? [] : (chains.get(chain) ?? [])) {
    const isSure = !conditions.includes(undefined);
    const isFollowed = isSure || hasDoubts;
    if (conditions.includes(false) || !isFollowed) continue;
    const isVerdict = ["accept", "drop", "return"].includes(target);
    const own = isVerdict ? new Set([target]) : endsOf(chains, target, hasDoubts, depth + 1);
    // After a jump, a `return` leads to this chain's next rule, and is no end.
    const comesBack = !isVerdict && !isGoto && own.has("return");
    for (const end of own) if (end !== "return" || !comesBack) ends.add(end);
    if (isSure && !comesBack) return ends;
  }
  return ends.add("return");
}
