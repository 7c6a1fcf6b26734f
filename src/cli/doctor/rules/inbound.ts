// Follows a stranger's first packet through the input chains of a host. A probe cannot do that on a single host.
// Where a rule is not understood, the packet gets the benefit of the doubt.
import { getOrInsert, isRecord, parseOutput } from "../../../base/index.js";

export interface Packet {
  /** TCP when absent. */
  readonly protocol?: "tcp" | "udp";
  readonly port: number;
  readonly device: string;
}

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

type Chains = ReadonlyMap<string, readonly Rule[]>;

const depthMax = 30;
const protocolNumbers: Readonly<Record<string, number>> = { tcp: 6, udp: 17 };

/** The chains that drop the packet, as a user finds them. Throws if `nft` is no JSON. */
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
    // A port that is open for some clients is closed for the others on purpose.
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
  const chains = new Map<string, Rule[]>();
  for (const [, chain = "", text = ""] of listing.matchAll(/^-A (\S+) (.*)$/gm)) {
    const rest = text.replace(/"(\\.|[^"\\])*"/g, "text");
    const [, matches = "", jump, target = ""] = /^(.*?)-([jg]) (\S+)/.exec(rest) ?? [];
    const options = [...matches.matchAll(/(! )?(--?[a-z][\w-]*)(?: ([^-! ]\S*))?/g)];
    const has = (...flags: readonly string[]): boolean => options.some(([, , flag = ""]) => flags.includes(flag));
    getOrInsert(chains, chain, () => []).push({
      conditions: options.map(([, not, flag = "", value = ""]) => negated(optionHolds(flag, value, packet), !!not)),
      namesSource: has("-s", "--src-range", "--match-set"),
      namesPort: has("--dport", "--dports"),
      target: iptablesTargets[target] ?? target,
      isGoto: jump === "g",
    });
  }
  const policy = /^-P INPUT DROP$/m.test(listing) ? "drop" : "accept";
  return (verdictOf(chains, "INPUT") ?? policy) === "drop" ? ["the iptables chain INPUT"] : [];
}

function optionHolds(flag: string, value: string, { protocol = "tcp", port, device }: Packet): Holds {
  const values = value.split(",");
  if (["-m", "--comment", "-s", "--syn"].includes(flag)) return flag === "-s" ? undefined : true;
  if (flag === "-p") return value === protocol || Number(value) === protocolNumbers[protocol];
  if (flag === "-i") return value.endsWith("+") ? device.startsWith(value.slice(0, -1)) : value === device;
  if (flag === "--ctstate" || flag === "--state") return values.includes("NEW");
  if (flag === "--dst-type") return values.includes("LOCAL");
  if (flag !== "--dport" && flag !== "--dports") return undefined;
  return values.map((each) => each.split(":").map(Number)).some(([from = 0, to = from]) => from <= port && port <= to);
}

function negated(holds: Holds, isNegated: boolean): Holds {
  return holds === undefined ? undefined : holds !== isNegated;
}

interface NftObject {
  readonly chain?: { family: string; table: string; name: string; hook?: string; policy?: string };
  readonly rule?: { family: string; table: string; chain: string; expr?: readonly unknown[] };
}

function nftDrops(listing: string, packet: Packet): readonly string[] {
  const objects = (parseOutput("nft", listing) as { nftables?: readonly NftObject[] } | undefined)?.nftables ?? [];
  const chains = new Map<string, Rule[]>();
  for (const { rule } of objects) {
    if (!rule) continue;
    const table = `${rule.family} ${rule.table}`;
    getOrInsert(chains, `${table} ${rule.chain}`, () => []).push(...nftRulesOf(table, rule.expr ?? [], packet));
  }
  return objects.flatMap(({ chain }) => {
    const name = `${chain?.family} ${chain?.table} ${chain?.name}`;
    // The listing of iptables has the chains of iptables-nft.
    if (chain?.hook !== "input" || !/^(ip|inet) (?!skep)/.test(name) || /^ip \w+ INPUT$/.test(name)) return [];
    return (verdictOf(chains, name) ?? chain.policy) === "drop" ? `the nft chain ${name}` : [];
  });
}

/** A map of verdicts counts as one rule for each of its entries. */
function nftRulesOf(table: string, expr: readonly unknown[], packet: Packet): readonly Rule[] {
  const statements = expr.filter(isRecord);
  const vmap = statements.map((each) => each["vmap"]).find(isRecord);
  if (vmap) {
    const entries = fieldsOf(vmap["data"])["set"];
    if (!Array.isArray(entries)) return [{ conditions: [], namesSource: false, namesPort: false, target: "accept" }];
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
  const conditions = matches.map(({ op, left, right }) => negated(matchHolds(keyOf(left), right, packet), op === "!="));
  return [
    {
      conditions: has("limit") || has("xt") ? [...conditions, undefined] : conditions,
      namesSource: keys.includes("ip saddr"),
      namesPort: keys.some((key) => key.endsWith(" dport")),
      target: jump ? `${table} ${String(jump["target"])}` : verdict,
      isGoto: has("goto"),
    },
  ];
}

function matchHolds(key: string, right: unknown, { protocol = "tcp", port, device }: Packet): Holds {
  if (/^(tcp|udp|sctp|icmp|icmpv6|igmp|ip6) /.test(key) && !key.startsWith(protocol)) return false;
  const values: Readonly<Record<string, string | number>> = {
    [`${protocol} dport`]: port,
    "th dport": port,
    "meta iifname": device,
    "meta iif": device,
    "meta l4proto": protocol,
    "ip protocol": protocol,
    "meta nfproto": "ipv4",
    "ct state": "new",
    "ct status": "",
  };
  const value = values[key];
  // The listing leaves out the elements of named sets.
  return value === undefined || String(right).startsWith("@") ? undefined : includes(right, value);
}

function includes(right: unknown, value: string | number): boolean {
  const { set = right, range } = fieldsOf(right);
  if (Array.isArray(set)) return set.some((each) => includes(each, value));
  if (Array.isArray(range)) return range[0] <= value && value <= range[1];
  if (typeof right === "string" && right.endsWith("*")) return String(value).startsWith(right.slice(0, -1));
  return right === value || (typeof right === "number" && right === protocolNumbers[value]);
}

function keyOf(left: unknown): string {
  const { payload, meta, ct } = fieldsOf(left);
  if (isRecord(payload)) return `${String(payload["protocol"])} ${String(payload["field"])}`;
  return isRecord(meta) ? `meta ${String(meta["key"])}` : `ct ${String(fieldsOf(ct)["key"])}`;
}

function fieldsOf(value: unknown): Readonly<Record<string, unknown>> {
  return isRecord(value) ? value : {};
}
