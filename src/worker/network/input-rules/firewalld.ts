// Reads firewalld's input rules from `nft -j list table inet firewalld`, whose format libnftables-json(5) describes.
//
//   ip saddr 192.0.2.0/24 tcp dport 5432 accept
//   → for tcp 5432, if `ip saddr { 192.0.2.0/24 }`, accept
//
// The rules in the kernel count, so zones, services, policies and rich rules need no code of their own. The walk starts
// at the chain on the input hook, whatever its name. An ipset is written out, because no table can use another's sets.

import { isRecord, parseOutput } from "../../../base/index.ts";
import {
  decidingChains,
  type Family,
  type InputChains,
  type InputRule,
  type InputRules,
  type PortRange,
  protocols,
  rangesText,
} from "./rules.ts";

type Json = Readonly<Record<string, unknown>>;

interface Table {
  /** The statements of each chain's rules. */
  readonly chains: ReadonlyMap<string, readonly (readonly Json[])[]>;
  /** The elements, by `@NAME`. */
  readonly sets: ReadonlyMap<unknown, unknown>;
}

/** A client that no rule names by its address. The rules are read once for each family and input device it may use. */
interface Stranger {
  readonly family: Family;
  /** Undefined: one that no rule names. */
  readonly device: string | undefined;
}

/** These statements leave the packet's fate to the rest of the rule. */
const passive = ["counter", "log", "ct helper", "mangle"];
const verdicts: Readonly<Record<string, InputRule["target"]>> = {
  accept: "accept",
  drop: "drop",
  reject: "drop",
  return: "return",
};
const protocolNumbers: Readonly<Record<string, string>> = { 6: "tcp", 17: "udp", 132: "sctp" };
const addressForm = /^[\da-f:.]+(\/\d+|-[\da-f:.]+)?$/;

/** Throws if the listing is not JSON, or has no chain on the input hook. */
export function firewalldRulesIn(listing: string): InputRules {
  const table = tableIn(listing);
  const on = (device: string | undefined) => ({
    ipv4: chainsOf(table, { family: "ipv4", device }),
    ipv6: chainsOf(table, { family: "ipv6", device }),
  });
  const plain = on(undefined);
  const devices = [...plain.ipv4.values()].flat().flatMap(({ matches }) => matches.flatMap(devicesNamedBy));
  return { owner: "firewalld", ...plain, zones: [...new Set(devices)].map(on) };
}

/** For `iifname { "eth0", "eth1" }`, these are the two names with their quotes. */
function devicesNamedBy(match: string): readonly string[] {
  if (!match.startsWith("iifname")) return [];
  return match.match(/"[^"]+"/g) ?? [];
}

function tableIn(listing: string): Table {
  const objects = listOf(fieldsOf(parseOutput("nft", listing))["nftables"]).map(fieldsOf);
  const all = (kind: string): readonly Json[] => objects.map((each) => each[kind]).filter(isRecord);
  const base = all("chain").find(({ hook, type }) => hook === "input" && type === "filter");
  if (base === undefined) throw new Error("its table has no input chain");
  const chains = new Map<string, (readonly Json[])[]>();
  const add = (chain: unknown, statements: readonly Json[]) =>
    chains.getOrInsert(chain === base["name"] ? "INPUT" : String(chain), []).push(statements);
  for (const { chain, expr } of all("rule")) add(chain, listOf(expr).map(fieldsOf));
  if (base["policy"] === "drop") add(base["name"], [{ drop: null }]);
  return { chains, sets: new Map(all("set").map(({ name, elem = [] }) => [`@${String(name)}`, elem])) };
}

function chainsOf(table: Table, stranger: Stranger): InputChains {
  return decidingChains((chain) =>
    (table.chains.get(chain) ?? []).flatMap((statements) => ruleOf(chain, statements, table, stranger) ?? []),
  );
}

/** Undefined: the rule never decides about a first packet. */
function ruleOf(chain: string, statements: readonly Json[], table: Table, stranger: Stranger): InputRule | undefined {
  const active = statements.filter((each) => !passive.some((name) => name in each));
  const last = active.at(-1) ?? { match: null };
  if ("match" in last || "limit" in last) return undefined;
  // nft does not list a match of the family if the type of a `reject` implies it.
  if (fieldsOf(last["reject"])["type"] === (stranger.family === "ipv4" ? "icmpv6" : "icmp")) return undefined;
  const [kind = ""] = Object.keys(last);
  const next = fieldsOf(last["jump"] ?? last["goto"])["target"];
  const target = typeof next === "string" ? { chain: next, isGoto: kind === "goto" } : verdicts[kind];
  let rule: InputRule | undefined = {
    text: `in ${chain}, ${JSON.stringify(active)}`,
    protocols,
    matches: [],
    holdsForStranger: true,
    isUnderstood: target !== undefined,
    target: target ?? "drop",
  };
  for (const { match, limit } of active.slice(0, -1))
    rule &&= isRecord(match) ? withMatch(rule, match, table, stranger) : withLimit(rule, fieldsOf(limit));
  return rule;
}

/** Skep's copy of the rules keeps its own count for a rate limit. A stranger's first packet is within every limit. */
function withLimit(rule: InputRule, { rate, per, burst, ...rest }: Json): InputRule {
  const text = `limit rate ${String(rate)}/${String(per)}${burst ? ` burst ${Number(burst)} packets` : ""}`;
  const isPlain = Object.keys(rest).length === 0 && /^limit rate \d+\/[a-z]+( burst \d+ packets)?$/.test(text);
  return isPlain ? { ...rule, matches: [...rule.matches, text] } : { ...rule, isUnderstood: false };
}

/** Undefined: the match never holds. Only values of a known form get into `matches`. */
function withMatch(
  rule: InputRule,
  { op, left, right }: Json,
  table: Table,
  stranger: Stranger,
): InputRule | undefined {
  const unknown = { ...rule, isUnderstood: false };
  const isNegated = op === "!=";
  if (!isNegated && op !== "==" && op !== "in") return unknown;
  const { payload, meta, ct } = fieldsOf(left);
  const { protocol: header = meta ? "meta" : "ct", field, key = field } = fieldsOf(payload ?? meta ?? ct);
  const values = listOf(table.sets.get(right) ?? fieldsOf(right)["set"] ?? right).map(valueText);
  // For a condition that is the same for all first packets: the rule stays as it is, or never applies.
  const constant = (holds: boolean): InputRule | undefined => (holds === isNegated ? undefined : rule);
  // Adds a condition that the kernel has to check. `holds`: whether a stranger meets it, before any negation.
  const match = (base: InputRule, text: string, all: readonly string[], holds = false): InputRule => ({
    ...base,
    matches: [...base.matches, `${text} ${isNegated ? "!= " : ""}${all.length > 1 ? `{ ${all.join(", ")} }` : all[0]}`],
    holdsForStranger: base.holdsForStranger && holds !== isNegated,
  });
  // Narrows the rule's protocols.
  const only = (isKept: (protocol: string) => boolean): InputRule | undefined => {
    const left = rule.protocols.filter(isKept);
    return left.length > 0 ? { ...rule, protocols: left } : undefined;
  };
  // What the match tests, such as `ip saddr`, `tcp dport` or `ct state`.
  const name = `${String(header)} ${String(key)}`;
  const [, ip] = /^(ip6?) [sd]addr$/.exec(name) ?? [];
  const isOtherProtocol = /^(icmp|icmpv6|igmp|dccp) /.test(name);
  const ownIp = stranger.family === "ipv4" ? "ip" : "ip6";
  const isOtherFamily = ip !== undefined && ip !== ownIp;
  if (isOtherProtocol || isOtherFamily) return undefined;
  if (values.length === 0) return constant(false);
  if (ip || name === "ether saddr")
    return values.every((each) => addressForm.test(each)) ? match(rule, name, values) : unknown;
  if (/^(tcp|udp|sctp) [sd]port$/.test(name)) {
    const narrowed = only((each) => each === header);
    if (narrowed === undefined) return undefined;
    if (!values.every((each) => /^\d+(-\d+)?$/.test(each))) return { ...narrowed, isUnderstood: false };
    const ranges = values.map((each): PortRange => [Number.parseInt(each, 10), Number(each.split("-").at(-1))]);
    if (key === "sport") return match(narrowed, "th sport", [rangesText(ranges)]);
    return rule.ports ? unknown : { ...narrowed, ports: { ranges, isNegated } };
  }
  switch (name) {
    case "meta l4proto":
      return only((each) => values.some((value) => (protocolNumbers[value] ?? value) === each) !== isNegated);
    case "meta nfproto":
      return constant(values.includes(stranger.family));
    case "ct state":
      return constant(values.includes("new"));
    // The copy sees a packet before NAT.
    case "ct status":
      return values.join() === "dnat" ? constant(false) : unknown;
    case "meta iifname": {
      const quoted = values.map((each) => `"${each}"`);
      const isKnown = values.every((each) => /^[\w.@-]{0,15}\*?$/.test(each));
      return isKnown ? match(rule, "iifname", quoted, quoted.includes(stranger.device ?? "")) : unknown;
    }
    default:
      return unknown;
  }
}

/** As nft takes it. An element with a timeout counts until it is gone from the listing. */
function valueText(value: unknown): string {
  const { elem, prefix, range } = fieldsOf(value);
  if (isRecord(elem)) return valueText(elem["val"]);
  if (isRecord(prefix)) return `${String(prefix["addr"])}/${String(prefix["len"])}`;
  if (Array.isArray(range)) return range.join("-");
  return isRecord(value) ? JSON.stringify(value) : String(value);
}

const fieldsOf = (value: unknown): Json => (isRecord(value) ? value : {});
const listOf = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : [value]);
