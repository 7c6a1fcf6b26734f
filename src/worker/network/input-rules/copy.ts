// Writes the nft table that applies a firewall's input rules to published ports, before NAT takes their packets past INPUT.
//
// It is a copy, because a jump into ufw's chains makes `ufw reload` fail and leaves the host's input open, and firewalld's
// chains are in a table of its own. The host and its containers are no clients from outside, so they pass.

import { noTableText } from "../nft.ts";
import { uplinkName } from "../uplink.ts";
import { type Family, type InputChains, type InputRule, type InputRules, protocols, rangesText } from "./rules.ts";
import type { Port } from "./verdicts.ts";

export const copyTable = "inet skep_input";

export interface GuardedPort extends Port {
  /** NAT translates its IPv6 clients too. Those of the routing mesh reach a socket, so the firewall itself sees them. */
  readonly isHostPort: boolean;
}

/** The clients that the copy of `ufw limit` remembers. Further clients are not limited. */
const recentMax = 65_535;

/** `bridges`: those of the engine that have only containers. */
export function copyText(rules: InputRules, ports: readonly GuardedPort[], bridges: Iterable<string>): string {
  const local = [...new Set(["lo", uplinkName, ...bridges])].sort().map((name) => `"${name}"`);
  const families = ["ipv4", "ipv6"] as const;
  const entries = families.flatMap((family) =>
    protocols.flatMap((protocol) => {
      const own = ports.filter((port) => port.protocol === protocol && (family === "ipv4" || port.isHostPort));
      const numbers = [...new Set(own.map(({ number }) => number))].sort((a, b) => a - b);
      const match = `meta nfproto ${family} meta l4proto ${protocol} th dport { ${numbers.join(", ")} }`;
      return own.length > 0 ? `${match} fib daddr type local goto ${nameOf(rules[family], family, "INPUT")}` : [];
    }),
  );
  const body = [
    ...families.map(
      (family) =>
        `set recent_${family} { type ${family}_addr; flags dynamic, timeout; timeout 30s; size ${recentMax}; }`,
    ),
    ...families.flatMap((family) =>
      [...rules[family]].flatMap(([chain, all]) =>
        chainLines(
          nameOf(rules[family], family, chain),
          all.filter(({ isUnderstood }) => isUnderstood).map((rule) => ruleText(rule, rules[family], family)),
        ),
      ),
    ),
    ...chainLines("c_pre", [
      "type filter hook prerouting priority -150;",
      "ct state != new accept",
      `iifname { ${local.join(", ")} } accept`,
      ...entries,
    ]),
  ];
  return `${noTableText(copyTable)}table ${copyTable} {\n  ${body.join("\n  ")}\n}\n`;
}

function chainLines(name: string, rules: readonly string[]): readonly string[] {
  return [`chain ${name} {`, ...rules.map((rule) => `  ${rule}`), "}"];
}

/** The number keeps names apart that differ only in characters that nft does not take. */
function nameOf(chains: InputChains, family: Family, chain: string): string {
  return `${family}_${[...chains.keys()].indexOf(chain)}_${chain.replace(/\W/g, "_")}`;
}

function ruleText({ protocols: own, ports, matches, target }: InputRule, chains: InputChains, family: Family): string {
  return [
    ...(own.length < protocols.length ? [`meta l4proto { ${own.join(", ")} }`] : []),
    ...(ports ? [`th dport ${ports.isNegated ? "!= " : ""}${rangesText(ports.ranges)}`] : []),
    ...matches,
    typeof target === "string" ? target : `${target.isGoto ? "goto" : "jump"} ${nameOf(chains, family, target.chain)}`,
  ].join(" ");
}
