// Puts the elements of named nftables sets and maps into the rules that use them, so that other rules need not know them.
import { isRecord } from "../../../base/index.ts";
import type { CheckResult } from "../diagnostic.ts";
import type { Context, Host } from "../facts.ts";
import { nftObjects } from "./inbound.ts";

type Rule = (host: Host, context: Context) => readonly CheckResult[];

/**
 * Runs one of the doctor's rules with the sets' elements in place. A failure that only those elements show becomes a
 * warning, because it would change the exit code for a host that has always passed.
 */
export function withNamedSets(rule: Rule): Rule {
  return (host, context) => {
    const without = rule(host, context);
    const nft = inlined(host);
    if (nft === undefined) return without;
    const known = new Set(without.map(({ Message }) => Message));
    return rule({ ...host, nft }, context).map((result) =>
      result.Severity === "failure" && !known.has(result.Message) ? { ...result, Severity: "warning" } : result,
    );
  };
}

/** Undefined: there is nothing to put in. */
function inlined({ nft = "", nftSets = [] }: Host): string | undefined {
  const sets = new Map(nftSets.flatMap(objectsOf).flatMap(setOf));
  const objects = sets.size > 0 ? objectsOf(nft) : [];
  if (objects.length === 0) return undefined;
  const texts = objects.map((object) => {
    const { family, table } = isRecord(object["rule"]) ? object["rule"] : { family: "", table: "" };
    return JSON.stringify(object, (key, value: unknown) => {
      // In nft's JSON, a rule names a set as `"right": "@admins"`, and a map as `"data": "@ports"`.
      const isUse = (key === "right" || key === "data") && typeof value === "string";
      const set = isUse ? sets.get(`${String(family)} ${String(table)} ${value}`) : undefined;
      return set ? { set } : value;
    });
  });
  return `{"nftables":[${texts.join()}]}`;
}

/** A listing that was cut off has none. */
function objectsOf(listing: string): readonly Readonly<Record<string, unknown>>[] {
  try {
    return (nftObjects(listing) as readonly unknown[]).filter(isRecord);
  } catch {
    return [];
  }
}

function setOf({ map, set = map }: Readonly<Record<string, unknown>>): readonly (readonly [string, unknown[]])[] {
  if (!isRecord(set)) return [];
  const { family, table, name, elem } = set;
  return [[`${String(family)} ${String(table)} @${String(name)}`, Array.isArray(elem) ? elem.map(valueOfElement) : []]];
}

/** An element with a comment, a counter or a timeout is wrapped. That of a map is a pair. */
function valueOfElement(element: unknown): unknown {
  if (Array.isArray(element)) return element.map(valueOfElement);
  return isRecord(element) && isRecord(element["elem"]) ? element["elem"]["val"] : element;
}
