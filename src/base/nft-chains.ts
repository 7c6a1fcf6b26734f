// Finds the forward chains of nftables that drop every packet which no rule has accepted.

import { parseOutput } from "./program-output.ts";

interface Listed {
  readonly chain?: { family: string; table: string; name: string; hook?: string; policy?: string };
  readonly rule?: { family: string; table: string; chain: string; expr?: readonly object[] };
}

type Rule = NonNullable<Listed["rule"]>;

/**
 * The IPv4 forward chains in `nft -j list ruleset` that end by dropping, such as `inet filter forward`. A chain is open
 * if it has an accept or a jump for this device, or if a chain without a hook in its table has one.
 */
export function closedNftChains(listing: string, device: string): readonly string[] {
  const listed = (parseOutput("nft", listing) as { readonly nftables: readonly Listed[] } | undefined)?.nftables ?? [];
  const rules = listed.flatMap(({ rule }) => rule ?? []);
  const chains = listed.flatMap(({ chain }) => chain ?? []);
  const hooked = new Set(chains.filter(({ hook }) => hook).map((chain) => `${tableOf(chain)} ${chain.name}`));
  const withFinalDrop = new Set(rules.filter(dropsAll).map(chainOf));
  const admitting = rules.filter((rule) => admitsDevice(rule, device));
  const openChains = new Set(admitting.map(chainOf));
  const openTables = new Set(admitting.filter((rule) => !hooked.has(chainOf(rule))).map(tableOf));
  return chains.flatMap((chain) => {
    const seesIpv4 = chain.family === "ip" || chain.family === "inet";
    if (chain.hook !== "forward" || !seesIpv4) return [];
    const name = `${tableOf(chain)} ${chain.name}`;
    if (openChains.has(name) || openTables.has(tableOf(chain))) return [];
    return chain.policy === "drop" || withFinalDrop.has(name) ? name : [];
  });
}

const tableOf = ({ family, table }: Pick<Rule, "family" | "table">): string => `${family} ${table}`;
const chainOf = (rule: Rule): string => `${tableOf(rule)} ${rule.chain}`;

/** Whether the rule drops or rejects without a condition, as `counter log drop` does. */
function dropsAll({ expr = [] }: Rule): boolean {
  const words = expr.flatMap((each) => Object.keys(each)).filter((word) => word !== "counter" && word !== "log");
  return /^(drop|reject)$/.test(words.join());
}

/** Whether the rule accepts the device's packets or hands them to another chain, as `iifname "skep0" accept` does. */
function admitsDevice({ expr = [] }: Rule, device: string): boolean {
  const text = JSON.stringify(expr);
  const namesDevice = text.includes(`"${device}"`) && !text.includes('"!="');
  return namesDevice && /"(accept|jump|goto)":/.test(text);
}
