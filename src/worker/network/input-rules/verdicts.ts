// Says what the input rules mean for a port. The kernel decides about each packet, so this serves only reports and the
// choice of the ports that an upgrade keeps open.

import { type InputChains, type InputRule, type InputRules, type Protocol, protocols } from "./rules.ts";
import { userChains } from "./ufw.ts";

export interface Port {
  readonly protocol: Protocol;
  readonly number: number;
}

export interface Verdict {
  /** Whether a *stranger* gets in: a client that no rule names, on an interface that no rule names. */
  readonly isOpen: boolean;
  /** The rules that a client of the port may reach, and that are not understood. They count as absent. */
  readonly skipped: readonly string[];
}

/** The most ranges of one protocol that a node reports. */
const rangesMax = 100;
const lastPort = 65_535;

export function verdictOn(chains: InputChains, port: Port): Verdict {
  const skipped = new Set<string>();
  const walk = (chain: string): string => {
    for (const rule of (chains.get(chain) ?? []).filter((each) => covers(each, port))) {
      if (!rule.isUnderstood) {
        skipped.add(rule.text);
        continue;
      }
      const { target, holdsForStranger } = rule;
      const end = typeof target === "string" ? target : walk(target.chain);
      // A chain that returns continues here after a jump, but not after a goto.
      const goesOn = end === "return" && typeof target !== "string" && !target.isGoto;
      if (holdsForStranger && !goesOn) return end;
    }
    return "return";
  };
  return { isOpen: walk("INPUT") !== "drop", skipped: [...skipped] };
}

/** The user's rules that name the port. The `ufw` command knows no SCTP, so those rules are in before.rules. */
export function rulesFor({ owner, ipv4, ipv6 }: InputRules, port: Port): readonly InputRule[] {
  const own = port.protocol === "sctp" ? ["ufw-before-input", "ufw6-before-input"] : Object.values<string>(userChains);
  const all = [...ipv4, ...ipv6].flatMap(([chain, rules]) =>
    owner === "firewalld" || own.includes(chain) ? rules : [],
  );
  return all.filter((rule) => rule.ports !== undefined && covers(rule, port));
}

/** The ports that the firewall closes to strangers without a rule that names them, such as `23-79/tcp`. */
export function portsWithoutRule(rules: InputRules): readonly string[] {
  const ranges = [...rules.ipv4.values(), ...rules.ipv6.values()].flat().flatMap(({ ports }) => ports?.ranges ?? []);
  // The verdict can change only where a rule's range begins or ends, so one port stands for all up to the next edge.
  const edges = [...new Set([1, ...ranges.flatMap(([first, last]) => [first, last + 1])])]
    .filter((edge) => edge >= 1 && edge <= lastPort)
    .sort((a, b) => a - b);
  return protocols.flatMap((protocol) => {
    const closed: [number, number][] = [];
    for (const [at, number] of edges.entries()) {
      if (closed.length > rangesMax) break;
      const port = { protocol, number };
      if (rulesFor(rules, port).length > 0 || verdictOn(rules.ipv4, port).isOpen) continue;
      const last = (edges[at + 1] ?? lastPort + 1) - 1;
      const before = closed.at(-1);
      if (before?.[1] === number - 1) before[1] = last;
      else closed.push([number, last]);
    }
    return closed.slice(0, rangesMax).map(([first, last]) => `${first}-${last}/${protocol}`);
  });
}

function covers({ protocols: own, ports }: InputRule, { protocol, number }: Port): boolean {
  if (!own.includes(protocol)) return false;
  return !ports || ports.ranges.some(([first, last]) => first <= number && number <= last) !== ports.isNegated;
}
