// Reads the forward chains of other programs, to find those that drop every packet which no rule has accepted.

import { grouped } from "../collections.js";
import { parseOutput } from "../json.js";

const jump = "-j SKEP-FORWARD";
/** ufw logs each packet that reaches this chain as blocked. Only its default action follows. */
const ufwEnd = "-j ufw-after-logging-forward";
const dropsAll = /^(-m comment --comment ("[^"]*"|\S+) )?-j (DROP|REJECT)\b/;

/** The rules of `iptables -S` by chain, without `-A CHAIN`. */
function rulesOf(listing: string): ReadonlyMap<string, readonly string[]> {
  const rules = [...listing.matchAll(/^-A (\S+) (.*)$/gm)];
  const chains = grouped(rules, ([, chain = ""]) => chain);
  return new Map([...chains].map(([chain, all]) => [chain, all.map(([, , rule = ""]) => rule)]));
}

/**
 * The input for iptables-restore that moves Skep's jump before a rule that drops everything. Such a rule acts like the
 * policy DROP, which Skep's traffic passes, too. The user's rules for single clients still come first. Undefined: the
 * jump is in its place, or missing.
 */
export function movedJump(listing: string): string | undefined {
  const forward = rulesOf(listing).get("FORWARD") ?? [];
  const end = forward.findIndex((rule) => dropsAll.test(rule) || rule.replace("ufw6", "ufw") === ufwEnd);
  if (end < 0 || forward.indexOf(jump) < end) return undefined;
  return `*filter\n-D FORWARD ${jump}\n-I FORWARD ${end + 1} ${jump}\nCOMMIT\n`;
}

/** The chain in `iptables -S` that drops every forwarded packet before Skep's jump, if there is one. */
export function closedIptablesChain(listing: string): string | undefined {
  const chains = rulesOf(listing);
  const seen = new Set<string>();
  const closedIn = (chain: string): string | undefined => {
    if (seen.has(chain)) return undefined;
    seen.add(chain);
    for (const rule of chains.get(chain) ?? []) {
      if (rule === jump || rule === "-j RETURN" || rule === "-j ACCEPT") return undefined;
      const closed = dropsAll.test(rule) ? chain : closedIn(/^-[jg] (\S+)$/.exec(rule)?.[1] ?? "");
      if (closed !== undefined) return closed;
    }
    return chain === "FORWARD" && /^-P FORWARD DROP$/m.test(listing) ? chain : undefined;
  };
  return closedIn("FORWARD");
}

interface Listed {
  readonly chain?: { family: string; table: string; name: string; hook?: string; policy?: string };
  readonly rule?: { family: string; table: string; chain: string; expr?: readonly object[] };
}

/**
 * The IPv4 forward chains in `nft -j list ruleset` that end by dropping, such as `inet filter forward`. A chain is open
 * if it has an accept or a jump for this device, or if a chain without a hook in its table has one.
 */
export function closedNftChains(listing: string, device: string): readonly string[] {
  const listed = (parseOutput("nft", listing) as { readonly nftables: readonly Listed[] } | undefined)?.nftables ?? [];
  const withFinalDrop = new Set(
    listed.flatMap(({ rule }) => {
      const words = rule?.expr?.flatMap((each) => Object.keys(each)).filter((word) => !/^(counter|log)$/.test(word));
      return rule && /^(drop|reject)$/.test(words?.join() ?? "") ? `${rule.family} ${rule.table} ${rule.chain}` : [];
    }),
  );
  const bases = new Set(
    listed.flatMap(({ chain }) => (chain?.hook ? `${chain.family} ${chain.table} ${chain.name}` : [])),
  );
  const open = new Set(
    listed.flatMap(({ rule }) => {
      const text = JSON.stringify(rule?.expr ?? []);
      if (!rule || !text.includes(`"${device}"`) || !/"(accept|jump|goto)":/.test(text) || text.includes('"!="'))
        return [];
      const table = `${rule.family} ${rule.table}`;
      return bases.has(`${table} ${rule.chain}`) ? `${table} ${rule.chain}` : table;
    }),
  );
  return listed.flatMap(({ chain }) => {
    if (chain?.hook !== "forward" || (chain.family !== "ip" && chain.family !== "inet")) return [];
    const name = `${chain.family} ${chain.table} ${chain.name}`;
    if (open.has(name) || open.has(`${chain.family} ${chain.table}`)) return [];
    return chain.policy === "drop" || withFinalDrop.has(name) ? name : [];
  });
}
