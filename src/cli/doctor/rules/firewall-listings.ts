// Reads the user's filter rules from the listings of iptables and nft, into one form.
import { ipv4Text, isRecord, parseIpv4, parseOutput } from "../../../base/index.ts";

export interface FirewallRule {
  /** How the user finds it. */
  readonly text: string;
  /** The hooks from which packets get to it. */
  readonly hooks: ReadonlySet<string>;
  readonly blocks: boolean;
  readonly accepts: boolean;
  /** The subnets and devices that it matches. A negated match is left out. */
  readonly source: readonly string[];
  readonly destination: readonly string[];
  readonly inDevice: readonly string[];
  readonly outDevice: readonly string[];
  /** It matches the addresses of a named set, whose elements are unknown. */
  readonly usesSet: boolean;
}

interface Listed extends Omit<FirewallRule, "hooks" | "blocks" | "accepts"> {
  readonly chain: string;
  /** `drop`, `accept`, a chain, or anything else. */
  readonly target: string;
  readonly isUnconditional: boolean;
}

/** The engine and Skep keep their own chains up to date, so those are skipped. DOCKER-USER belongs to the user. */
const managedChain = /^(SKEP-|DOCKER$|DOCKER-(?!USER$))/;
const iptablesTargets: Readonly<Record<string, string>> = { DROP: "drop", REJECT: "drop", ACCEPT: "accept" };

export function iptablesRules(listing: string): readonly FirewallRule[] {
  const listed = [...listing.matchAll(/^-A (\S+) (.*)$/gm)].flatMap(([text, chain = "", quoted = ""]): Listed[] => {
    // Comments and other quoted texts are removed, because their words could be taken for options.
    const rest = quoted.replace(/-m comment --comment ("(\\.|[^"\\])*"|\S+) ?/, "").replace(/"(\\.|[^"\\])*"/g, "");
    const words = rest.split(" ");
    const values = (flag: string): string[] =>
      words.flatMap((word, at) => (word === flag && words[at - 1] !== "!" ? (words[at + 1] ?? []) : []));
    const [target = ""] = [...values("-j"), ...values("-g")];
    const source = values("-s");
    const destination = values("-d");
    const inDevice = values("-i");
    const outDevice = values("-o");
    const rule = { text, chain, source, destination, inDevice, outDevice, isUnconditional: /^-[jg] /.test(rest) };
    const usesSet = words.includes("--match-set");
    return managedChain.test(chain) ? [] : [{ ...rule, usesSet, target: iptablesTargets[target] ?? target }];
  });
  return resolve(listed, new Map(["INPUT", "FORWARD"].map((chain) => [chain, chain.toLowerCase()])));
}

/** `table` is a family and a name. */
export function isUsersTable(table: string): boolean {
  return !/^\S+ (skep.*|docker-bridges|firewalld.*)$/.test(table);
}

interface NftObject {
  readonly chain?: { family: string; table: string; name: string; hook?: string };
  readonly rule?: { family: string; table: string; chain: string; handle?: number; expr?: readonly unknown[] };
}

/** Leaves out the chains of iptables-nft, which `iptablesRules` reads. Throws if the listing is not JSON. */
export function nftRules(listing: string, family: "ip" | "ip6" = "ip"): readonly FirewallRule[] {
  const objects = (parseOutput("nft", listing) as { nftables?: readonly NftObject[] } | undefined)?.nftables ?? [];
  const bases = objects.flatMap(({ chain }) => {
    const table = `${chain?.family} ${chain?.table}`;
    const isOfIptables = table === `${family} filter` && /^[A-Z]+$/.test(chain?.name ?? "");
    const isOfFamily = [family, "inet"].includes(chain?.family ?? "");
    const isManaged = /^\S+ (skep|docker-bridges)/.test(table);
    const counts = isOfFamily && !isManaged && !isOfIptables;
    return chain?.hook !== undefined && counts ? [[`${table} ${chain.name}`, chain.hook] as const] : [];
  });
  const listed = objects.flatMap(({ rule }): Listed[] => {
    if (rule === undefined) return [];
    const table = `${rule.family} ${rule.table}`;
    const statements = (rule.expr ?? []).filter(isRecord);
    const matches = statements.map(({ match }) => match).filter(isRecord);
    const values = (...keys: readonly string[]): string[] =>
      matches.flatMap(({ op, left, right }) => (op !== "!=" && keys.includes(keyOf(left)) ? rangesOf(right) : []));
    const jump = statements.map((each) => each["jump"] ?? each["goto"]).find(isRecord);
    return [
      {
        text: `handle ${rule.handle} in the nft chain ${table} ${rule.chain}`,
        chain: `${table} ${rule.chain}`,
        target: jump === undefined ? verdictIn(statements) : `${table} ${String(jump["target"])}`,
        isUnconditional: matches.length === 0,
        source: values(`${family} saddr`),
        destination: values(`${family} daddr`),
        inDevice: values("iifname", "iif"),
        outDevice: values("oifname", "oif"),
        usesSet: values(`${family} saddr`, `${family} daddr`).some((each) => each.startsWith("@")),
      },
    ];
  });
  return resolve(listed, new Map(bases));
}

function verdictIn(statements: readonly object[]): string {
  const has = (verdict: string): boolean => statements.some((each) => verdict in each);
  if (has("drop") || has("reject")) return "drop";
  return has("accept") ? "accept" : "";
}

function keyOf(left: unknown): string {
  const { payload, meta } = isRecord(left) ? left : ({} as Record<string, unknown>);
  if (isRecord(payload)) return `${String(payload["protocol"])} ${String(payload["field"])}`;
  return isRecord(meta) ? String(meta["key"]) : "";
}

/** A range counts as the smallest subnet around it. A named set is not read. */
export function rangesOf(right: unknown): string[] {
  if (typeof right === "string") return [right];
  const { set, prefix, range } = isRecord(right) ? right : ({} as Record<string, unknown>);
  if (Array.isArray(set)) return set.flatMap(rangesOf);
  if (isRecord(prefix)) return [`${String(prefix["addr"])}/${String(prefix["len"])}`];
  const [first, last] = Array.isArray(range) ? range.map((each) => parseIpv4(String(each))) : [];
  return first === undefined || last === undefined ? [] : [`${ipv4Text(first)}/${Math.clz32(first ^ last)}`];
}

/** Follows the jumps from the base chains. A jump blocks if its chain drops everything, as that of ufw-docker does. */
function resolve(listed: readonly Listed[], bases: ReadonlyMap<string, string>): readonly FirewallRule[] {
  const chains = new Map<string, Listed[]>();
  for (const rule of listed) chains.getOrInsertComputed(rule.chain, () => []).push(rule);
  const hooks = new Map<string, Set<string>>();
  for (const [base, hook] of bases) {
    const reached = new Set([base]);
    for (const chain of reached) {
      hooks.getOrInsertComputed(chain, () => new Set()).add(hook);
      for (const { target } of chains.get(chain) ?? []) if (chains.has(target)) reached.add(target);
    }
  }
  const dropsAll = (rules: readonly Listed[]): boolean =>
    rules.some(({ target, isUnconditional }) => target === "drop" && isUnconditional);
  const dropping = new Set(["drop", ...[...chains].flatMap(([chain, rules]) => (dropsAll(rules) ? chain : []))]);
  return listed.flatMap((rule) => {
    const own = hooks.get(rule.chain);
    return own ? { ...rule, hooks: own, blocks: dropping.has(rule.target), accepts: rule.target === "accept" } : [];
  });
}
