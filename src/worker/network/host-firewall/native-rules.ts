// Repeats an iptables call through nft when iptables fails on a chain with a native nftables rule. A user's ruleset may
// have such a rule, and so does a saved copy of the engine's rules. iptables then refuses to list the table, or to find
// a rule in that chain.

import { tryParseJson } from "../../../base/index.ts";
import type { Batch, Result } from "../batch.ts";

interface Listed {
  readonly chain?: { readonly name: string; readonly policy?: string };
  readonly rule?: { readonly chain: string; readonly handle: number; readonly expr?: readonly Statement[] };
}

interface Statement {
  readonly jump?: { readonly target: string };
  readonly goto?: { readonly target: string };
  readonly xt?: { readonly name: string } | null;
}

/** Stands in a listing for a rule with a condition. */
export const unknownRule = "-m other";

const families: Readonly<Record<string, string>> = { iptables: "ip", ip6tables: "ip6" };

/** Runs the batch. If iptables fails at a rule of nft's own, this repeats a listing, or the check or removal of a jump. */
export async function despiteNativeRules(batch: Batch, run: (batch: Batch) => Promise<Result>): Promise<Result> {
  const result = await run(batch);
  const [program, ...words] = batch.command;
  const family = families[program];
  if (!family || result.code <= 0 || !/is incompatible|Parsing nftables rule failed/.test(result.stderr)) return result;
  // Matches `-S`, or `-C` or `-D` with a plain jump such as `FORWARD -j SKEP-FORWARD`.
  const [, verb, wanted] = /-(S|[CD](?= (\S+ -j \S+)$))/.exec(words.join(" ")) ?? [];
  if (verb === undefined) return result;
  const listing = await run({ command: ["nft", "-j", "list", "table", family, "filter"] });
  const listed = (tryParseJson(listing.stdout) as { nftables?: readonly Listed[] } | undefined)?.nftables;
  if (listed === undefined) return result;
  if (verb === "S") {
    // Skep's chains are listed one by one. A chain that iptables cannot list counts as empty, so it is written again.
    const own = listed.flatMap(({ chain }) => (chain && isOwn(chain.name) ? chain.name : []));
    const lists = await Promise.all(own.map((chain) => run({ command: [program, "-S", chain] })));
    return { code: 0, stdout: [...listed.map(lineOf), ...lists.map(({ stdout }) => stdout)].join(""), stderr: "" };
  }
  const rule = listed.find((each) => lineOf(each) === `-A ${wanted}\n`)?.rule;
  if (rule === undefined) return { ...result, code: 1 };
  if (verb === "C") return { code: 0, stdout: "", stderr: "" };
  return await run({ command: ["nft", `delete rule ${family} filter ${rule.chain} handle ${rule.handle}`] });
}

function isOwn(chain: string): boolean {
  return chain.startsWith("SKEP-");
}

/** A policy or another program's rule, as in `iptables -S`. A rule with a condition only keeps its place. */
function lineOf({ chain, rule }: Listed): string {
  if (chain?.policy) return `-P ${chain.name} ${chain.policy.toUpperCase()}\n`;
  return rule && !isOwn(rule.chain) ? `-A ${rule.chain} ${verdictOf(rule.expr ?? []) ?? unknownRule}\n` : "";
}

function verdictOf(statements: readonly Statement[]): string | undefined {
  const isPassive = (each: Statement): boolean => "counter" in each || "log" in each || each.xt?.name === "comment";
  // A condition would come before the verdict.
  const first = statements.find((each) => !isPassive(each));
  if (first === undefined) return undefined;
  if (first.jump) return `-j ${first.jump.target}`;
  if (first.goto) return `-g ${first.goto.target}`;
  const word = first.xt?.name ?? Object.keys(first).join().toUpperCase();
  return /^(ACCEPT|DROP|REJECT|RETURN)$/.test(word) ? `-j ${word}` : undefined;
}
