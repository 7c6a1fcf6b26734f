// The input rules of a host's firewall, as far as they concern the first packet of a connection to the host. ufw.ts and
// firewalld.ts read them from the kernel. A rule with a match or a target that they do not know is marked, and never
// guessed at.

export type Family = "ipv4" | "ipv6";
export type Protocol = "tcp" | "udp" | "sctp";
export type PortRange = readonly [first: number, last: number];

export const protocols: readonly Protocol[] = ["tcp", "udp", "sctp"];

export interface InputRule {
  /** Identifies the rule, also to the user. */
  readonly text: string;
  readonly protocols: readonly Protocol[];
  /** Absent: all ports. */
  readonly ports?: { readonly ranges: readonly PortRange[]; readonly isNegated: boolean };
  /** The other conditions, as nft takes them. */
  readonly matches: readonly string[];
  /** Whether those hold for a *stranger*: a client that no rule names, on an interface that no rule names. */
  readonly holdsForStranger: boolean;
  readonly isUnderstood: boolean;
  readonly target: "accept" | "drop" | "return" | { readonly chain: string; readonly isGoto: boolean };
}

/** By name. The walk starts at `INPUT`. */
export type InputChains = ReadonlyMap<string, readonly InputRule[]>;

export interface InputRules extends Readonly<Record<Family, InputChains>> {
  readonly owner: "ufw" | "firewalld";
  /** The same rules for a stranger on each interface that has a zone of firewalld. */
  readonly zones: readonly Readonly<Record<Family, InputChains>>[];
}

/** Follows the jumps from `INPUT`. A chain that can only return, such as one that logs, is left out with the jumps to it. */
export function decidingChains(rulesOf: (chain: string) => readonly InputRule[]): InputChains {
  const chains = new Map<string, readonly InputRule[]>();
  const decides = (chain: string): boolean => {
    if (!chains.has(chain)) {
      chains.set(chain, []);
      chains.set(
        chain,
        rulesOf(chain).flatMap((rule) => {
          if (typeof rule.target === "string" || decides(rule.target.chain)) return rule;
          // After a goto, the rest of this chain is skipped. So a goto to a chain that decides nothing acts as a
          // return.
          return rule.target.isGoto ? { ...rule, target: "return" as const } : [];
        }),
      );
    }
    return chains.get(chain)?.some(({ target }) => target !== "return") ?? false;
  };
  decides("INPUT");
  return new Map([...chains].filter(([chain]) => chain === "INPUT" || decides(chain)));
}

/** An nft set of ports. */
export function rangesText(ranges: readonly PortRange[]): string {
  return `{ ${ranges.map(([first, last]) => (first === last ? first : `${first}-${last}`)).join(", ")} }`;
}
