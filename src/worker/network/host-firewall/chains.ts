// Reads the chains of iptables, to find the rules that drop Skep's traffic without being meant for it.

import { unknownRule } from "./native-rules.ts";

const jump = "-j SKEP-FORWARD";
const outputJump = "-j SKEP-OUTPUT";
/** A rule that blocks or diverts all packets to link-local addresses, at which the host reaches its tasks. */
const linkLocalRule = /(?<!! )-d 169\.254\.0\.0\/16 .*-[jg] (?!ACCEPT|LOG|RETURN)/;
/** Such a rule was written for certain users or ports, and so keeps its effect on them. */
const selective = /(?<!! )--([ug]id-owner|[ds]ports?) /;
/** ufw logs each packet that reaches this chain as blocked. Only its default action follows. */
const ufwEnd = "-j ufw-after-logging-forward";
const dropsAll = /^(-m comment --comment ("[^"]*"|\S+) )?-j (DROP|REJECT)\b/;

/** The rules of `iptables -S` by chain, without `-A CHAIN`. */
function rulesOf(listing: string): ReadonlyMap<string, readonly string[]> {
  const rules = [...listing.matchAll(/^-A (\S+) (.*)$/gm)];
  const chains = Map.groupBy(rules, ([, chain = ""]) => chain);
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

/**
 * Keeps the jump as late in OUTPUT as it can be, so that the rules for single users apply whenever they were added. It
 * precedes only a rule for all packets or all link-local addresses, as Oracle Cloud's images have to protect the
 * provider's services. `listing` has the whole table, because ufw and firewalld keep rules in other chains.
 */
export function movedOutputJump(listing: string): string | undefined {
  const chains = rulesOf(listing);
  const seen = new Set<string>();
  // Whether the rule, or a chain that it jumps to, would block the host's packets to its tasks.
  const covers = (rule: string): boolean => {
    const blocksLinkLocal = linkLocalRule.test(rule) && !selective.test(rule);
    if (dropsAll.test(rule) || blocksLinkLocal) return true;
    const chain = /^-[jg] (\S+)$/.exec(rule)?.[1];
    if (chain === undefined || seen.has(chain)) return false;
    seen.add(chain);
    return chains.get(chain)?.some(covers) ?? false;
  };
  const output = chains.get("OUTPUT") ?? [];
  const others = output.filter((rule) => rule !== outputJump);
  const end = others.findIndex(covers);
  const place = end < 0 ? others.length : end;
  const at = output.indexOf(outputJump);
  if (at < 0 || at === place) return undefined;
  // A rule whose condition is unknown may be one that covers Skep's addresses.
  if (at < place && listing.includes(unknownRule)) return undefined;
  return `*filter\n-D OUTPUT ${outputJump}\n-I OUTPUT ${place + 1} ${outputJump}\nCOMMIT\n`;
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
