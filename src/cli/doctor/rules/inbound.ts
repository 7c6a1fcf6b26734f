// Simulates a host's firewall rules for the first packet of an outside client, to find the chains that drop it. On a
// single host, there is no peer that could probe that. A rule that is not understood is assumed not to drop the packet.
//
// Each condition of a rule becomes true, false or undefined (not understood) for the packet. For example, for 443/tcp:
//
// 1. `-A INPUT -p tcp --dport 22 -j ACCEPT` has a false condition, so `verdictOf` skips it.
// 2. `-A INPUT -m mark --mark 1 -j DROP` has an undefined one. Only a sure drop counts, so the walk goes on.
// 3. The chain ends without a verdict, and its policy decides. With `-P INPUT DROP`, the chain is reported.

import { isRecord, parseOutput } from "../../../base/index.ts";
import { contains } from "../addresses.ts";
import { rangesOf } from "./firewall-listings.ts";

export interface Packet {
  /** TCP when absent. */
  readonly protocol?: "tcp" | "udp";
  readonly port: number;
  readonly device: string;
  /** Absent: an IPv4 packet for the host, from any client and to any of its addresses. */
  readonly stranger?: Stranger;
}

/** The rest of a packet from a client on the internet that no rule and no set names. */
export interface Stranger {
  readonly family: "ip" | "ip6";
  readonly destination: string;
  /** Set once NAT has translated the packet. `port` is the one that the client used. */
  readonly forwarded?: { readonly port: number; readonly outDevice: string };
}

/** The sources that include a stranger. */
const everyone = ["0.0.0.0/0", "::/0", "2000::/3"];

/** Undefined: the condition is not understood. */
type Holds = boolean | undefined;

interface Rule {
  readonly conditions: readonly Holds[];
  /** The rule is about some clients only. */
  readonly namesSource: boolean;
  readonly namesPort: boolean;
  /** `accept`, `drop`, `return`, a chain, or anything else. */
  readonly target: string;
  readonly isGoto?: boolean;
}

export type Chains = ReadonlyMap<string, readonly Rule[]>;

const depthMax = 30;
const protocolNumbers: Readonly<Record<string, number>> = { tcp: 6, udp: 17 };

/** The chains that drop the packet, as a user finds them. Throws if `nft` is not JSON. */
export function chainsThatDrop(
  listings: { readonly iptables: string; readonly nft: string },
  packet: Packet,
): string[] {
  return [...iptablesDrops(listings.iptables, packet), ...nftDrops(listings.nft, packet)];
}

/** Undefined: the chain ends without a verdict. */
function verdictOf(chains: Chains, chain: string, depth = 0): string | undefined {
  for (const { conditions, namesSource, namesPort, target, isGoto } of chains.get(chain) ?? []) {
    if (conditions.includes(false) || depth > depthMax) continue;
    // A rule for some clients counts only if it names the port. If it accepts them, the port is closed to the others on
    // purpose, which is not reported. A rule that admits an office to every port says nothing about this one.
    if (namesSource && !namesPort) continue;
    const isSure = !namesSource && !conditions.includes(undefined);
    if (target === "return" && isSure) return undefined;
    const verdict = chains.has(target) ? verdictOf(chains, target, depth + 1) : target;
    if (verdict === "accept" || (isSure && verdict === "drop")) return verdict;
    if (isGoto && isSure) return undefined;
  }
  return undefined;
}

const iptablesTargets: Readonly<Record<string, string>> = {
  ACCEPT: "accept",
  DROP: "drop",
  REJECT: "drop",
  RETURN: "return",
};

function iptablesDrops(listing: string, packet: Packet): readonly string[] {
  const verdict = verdictOf(iptablesChains(listing, packet), "INPUT") ?? iptablesPolicy(listing, "INPUT");
  return verdict === "drop" ? ["the iptables chain INPUT"] : [];
}

export function iptablesPolicy(listing: string, chain: string): string {
  return listing.split("\n").includes(`-P ${chain} DROP`) ? "drop" : "accept";
}

export function iptablesChains(listing: string, packet: Packet): Chains {
  const chains = new Map<string, Rule[]>();
  for (const [, chain = "", text = ""] of listing.matchAll(/^-A (\S+) (.*)$/gm)) {
    // Gives each option one word as its value: `--match-set office src` becomes `--match-set office/src`.
    const rest = text.replace(/"(\\.|[^"\\])*"/g, "text").replace(/(--tcp-flags|--match-set) (\S+) /g, "$1 $2/");
    const [, matches = "", jump, target = ""] = /^(.*?)-([jg]) (\S+)/.exec(rest) ?? [];
    const options = [...matches.matchAll(/(! )?(--?[a-z][\w-]*)(?: ([^-! ]\S*))?/g)];
    const has = (...flags: readonly string[]): boolean => options.some(([, , flag = ""]) => flags.includes(flag));
    chains
      .getOrInsertComputed(chain, () => [])
      .push({
        conditions: options.map(([, not, flag = "", value = ""]) => negated(optionHolds(flag, value, packet), !!not)),
        namesSource: has("-s", "--src-range", "--match-set"),
        namesPort: has("--dport", "--dports"),
        target: iptablesTargets[target] ?? target,
        isGoto: jump === "g",
      });
  }
  return chains;
}

function optionHolds(flag: string, value: string, packet: Packet): Holds {
  const { protocol = "tcp", port, device, stranger } = packet;
  const known = stranger && strangerOptionHolds(flag, value, port, stranger);
  if (known !== undefined) return known;
  const values = value.split(",");
  if (["-m", "--comment", "--syn"].includes(flag)) return true;
  if (flag === "-p") return value === protocol || Number(value) === protocolNumbers[protocol];
  if (flag === "-i") return includes(value.replace(/\+$/, "*"), device);
  if (flag === "--ctstate" || flag === "--state") return values.includes("NEW");
  if (flag === "--dst-type") return values.includes("LOCAL");
  return flag === "--dport" || flag === "--dports" ? listsPort(value, port) : undefined;
}

/** An option with two values has them as `FIRST/SECOND`. */
function strangerOptionHolds(flag: string, value: string, port: number, { destination, forwarded }: Stranger): Holds {
  switch (flag) {
    case "-s":
    case "--src-range":
      return everyone.includes(value);
    case "--match-set":
      return value.endsWith("/src") ? false : undefined;
    case "-d":
      return contains(value, destination);
    case "-o":
      return includes(value.replace(/\+$/, "*"), forwarded?.outDevice ?? "");
    case "--ctorigdstport":
      return listsPort(value, forwarded?.port ?? port);
    case "--dst-type":
      return value.includes(forwarded ? "UNICAST" : "LOCAL");
    case "--ctdir":
      return value === "ORIGINAL";
    case "--ctstate":
      return forwarded && value.includes("DNAT") ? true : undefined;
    case "--tcp-flags":
      // The value is `MASK/SET`. A first packet has only SYN set, so it matches `FIN,SYN/SYN` and `FIN,ACK/NONE`.
      return /SYN.*\/SYN$/.test(value) || /^(?!.*SYN).*\/NONE$/.test(value);
    // A first packet is within every rate limit.
    case "--limit":
    case "--limit-burst":
      return true;
    default:
      return undefined;
  }
}

function listsPort(list: string, port: number): boolean {
  const ranges = list.split(",").map((each) => each.split(":").map(Number));
  return ranges.some(([from = 0, to = from]) => from <= port && port <= to);
}

function negated(holds: Holds, isNegated: boolean): Holds {
  return holds === undefined ? undefined : holds !== isNegated;
}

export interface NftObject {
  readonly chain?: { family: string; table: string; name: string; hook?: string; prio?: number; policy?: string };
  readonly rule?: { family: string; table: string; chain: string; expr?: readonly unknown[] };
}

/** Throws if the listing is not JSON. */
export function nftObjects(listing: string): readonly NftObject[] {
  return (parseOutput("nft", listing) as { nftables?: readonly NftObject[] } | undefined)?.nftables ?? [];
}

/** By family, table and name. */
export function nftChains(objects: readonly NftObject[], packet: Packet): Chains {
  const chains = new Map<string, Rule[]>();
  for (const { rule } of objects) {
    if (!rule) continue;
    const table = `${rule.family} ${rule.table}`;
    chains.getOrInsertComputed(`${table} ${rule.chain}`, () => []).push(...nftRulesOf(table, rule.expr ?? [], packet));
  }
  return chains;
}

function nftDrops(listing: string, packet: Packet): readonly string[] {
  const objects = nftObjects(listing);
  const chains = nftChains(objects, packet);
  return objects.flatMap(({ chain }) => {
    const name = `${chain?.family} ${chain?.table} ${chain?.name}`;
    const isUsersIpv4Chain = /^(ip|inet) (?!skep)/.test(name);
    // The listing of iptables has the chains of iptables-nft.
    const isOfIptables = /^ip \w+ INPUT$/.test(name);
    if (chain?.hook !== "input" || !isUsersIpv4Chain || isOfIptables) return [];
    return (verdictOf(chains, name) ?? chain.policy) === "drop" ? `the nft chain ${name}` : [];
  });
}

/** A map of verdicts counts as one rule for each of its entries. */
function nftRulesOf(table: string, expr: readonly unknown[], packet: Packet): readonly Rule[] {
  const statements = expr.filter(isRecord);
  const vmap = statements.map((each) => each["vmap"]).find(isRecord);
  if (vmap) {
    const entries = fieldsOf(vmap["data"])["set"];
    if (!Array.isArray(entries))
      return [{ conditions: [undefined], namesSource: false, namesPort: false, target: "accept" }];
    const others = statements.filter((each) => !("vmap" in each));
    return entries.flatMap(([right, verdict]) =>
      nftRulesOf(table, [...others, { match: { left: vmap["key"], right } }, verdict], packet),
    );
  }
  const matches = statements.map(({ match }) => match).filter(isRecord);
  const keys = matches.map(({ left }) => keyOf(left));
  const has = (name: string): boolean => statements.some((each) => name in each);
  const jump = statements.map((each) => each["jump"] ?? each["goto"]).find(isRecord);
  const verdict = has("reject") ? "drop" : (["accept", "drop", "return"].find(has) ?? "");
  const conditions = matches.map(({ op, left, right }) => {
    if (packet.stranger && !hasHeader(keyOf(left), packet)) return false;
    return negated(matchHolds(keyOf(left), right, packet), op === "!=");
  });
  // A first packet is within every rate limit.
  const limits = statements.map(({ limit }) => limit).filter(isRecord);
  const isWithin = limits.map(({ inv }) => packet.stranger && inv !== true);
  // The listing does not show what an extension of iptables matches.
  const opaque = has("xt") ? [undefined] : [];
  // In Skep's copy of the input rules, a rule that updates a set is a rate limit.
  if (has("set") && table === "inet skep_input") return [];
  return [
    {
      conditions: [...conditions, ...isWithin, ...opaque],
      namesSource: keys.includes("ip saddr"),
      namesPort: keys.some((key) => key.endsWith(" dport")),
      target: jump ? `${table} ${String(jump["target"])}` : verdict,
      isGoto: has("goto"),
    },
  ];
}

/** Whether the packet has the header that a match needs. Without it, the match fails even if it is negated. */
function hasHeader(key: string, { protocol = "tcp", stranger }: Packet): boolean {
  const [header = ""] = /^(tcp|udp|sctp|icmp|icmpv6|igmp|ip|ip6)(?= )/.exec(key) ?? [];
  return ["", protocol, stranger?.family ?? "ip"].includes(header);
}

function matchHolds(key: string, right: unknown, packet: Packet): Holds {
  const { protocol = "tcp", port, device, stranger } = packet;
  if (!hasHeader(key, packet)) return false;
  if (stranger && /^(ip6?|ct ip6?) saddr$/.test(key)) return rangesOf(right).some((range) => everyone.includes(range));
  // The listing leaves out the elements of named sets.
  if (String(right).startsWith("@")) return undefined;
  if (stranger && /^ip6? daddr$/.test(key))
    return rangesOf(right).some((range) => contains(range, stranger.destination));
  const values: Readonly<Record<string, string | number>> = {
    [`${protocol} dport`]: port,
    "th dport": port,
    "meta iifname": device,
    "meta iif": device,
    "meta l4proto": protocol,
    "ip protocol": protocol,
    "ip6 nexthdr": protocol,
    "meta nfproto": stranger?.family === "ip6" ? "ipv6" : "ipv4",
    "ct state": "new",
    "ct status": stranger?.forwarded ? "dnat" : "",
    ...(stranger && {
      "meta oifname": stranger.forwarded?.outDevice ?? "",
      "meta oif": stranger.forwarded?.outDevice ?? "",
      "fib daddr type": stranger.forwarded ? "unicast" : "local",
      "ct direction": "original",
      "ct proto-dst": stranger.forwarded?.port ?? port,
    }),
  };
  const value = values[key];
  return value === undefined ? undefined : includes(right, value);
}

function includes(right: unknown, value: string | number): boolean {
  const { set = right, range } = fieldsOf(right);
  if (Array.isArray(set)) return set.some((each) => includes(each, value));
  if (Array.isArray(range)) return range[0] <= value && value <= range[1];
  if (typeof right === "string" && right.endsWith("*")) return String(value).startsWith(right.slice(0, -1));
  return right === value || (typeof right === "number" && right === protocolNumbers[value]);
}

function keyOf(left: unknown): string {
  const { payload, meta, ct, fib } = fieldsOf(left);
  if (isRecord(fib)) return `fib ${String(fib["flags"])} ${String(fib["result"])}`;
  if (isRecord(payload)) return `${String(payload["protocol"])} ${String(payload["field"])}`;
  return isRecord(meta) ? `meta ${String(meta["key"])}` : `ct ${String(fieldsOf(ct)["key"])}`;
}

function fieldsOf(value: unknown): Readonly<Record<string, unknown>> {
  return isRecord(value) ? value : {};
}
