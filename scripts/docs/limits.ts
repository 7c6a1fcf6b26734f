// The page of limits, from the constants whose comment has `@limit Section: what it bounds`.

import { page, table } from "./markdown.ts";
import { findTags, type Source } from "./source.ts";

export interface Limit {
  readonly section: string;
  readonly what: string;
  readonly value: string;
}

export function limitsPage(sources: readonly Source[]): string {
  const limits = sources.flatMap(findLimits);
  const sections = [...new Set(limits.map(({ section }) => section))].sort();
  return page(
    "Limits",
    "These are Skep's built-in limits and timeouts. Each value is a maximum, unless its row says otherwise. The ranges " +
      "of [labels](labels.md) and the timeouts of [deploys](deploys.md#startup-timeouts), [requests to sites]" +
      "(sites.md#requests-during-updates-and-crashes) and [node failures](operations.md#node-failures) are on those pages.",
    ...sections.flatMap((title) => [
      `## ${title}`,
      table(
        ["limit", "value"],
        limits.filter(({ section }) => section === title).map(({ what, value }) => [what, value]),
      ),
    ]),
  );
}

export function findLimits({ path, text: source }: Source): readonly Limit[] {
  return findTags("limit", source).map(({ text, code }) => {
    const [, section, what] = /^([A-Z][\w ,]*): (.+)$/.exec(text) ?? [];
    const [, name, expression] = /^(?:export )?(?:const )?(\w+)(?: =|:) ([^;,\n]+)/.exec(code) ?? [];
    if (section === undefined || what === undefined || name === undefined || expression === undefined)
      throw new Error(`${path}: write '@limit Section: what it bounds' right above a constant, not '@limit ${text}'`);
    return { section, what, value: formatAmount(name, evaluate(expression, { path, text: source })) };
  });
}

/** Computes products, powers and shifts of numbers and of constants of the same file. */
function evaluate(expression: string, source: Source): number {
  const evaluateAll = (operator: string): number[] => expression.split(operator).map((part) => evaluate(part, source));
  if (expression.includes(" << ")) return evaluateAll(" << ").reduce((base, bits) => base * 2 ** bits);
  if (expression.includes(" * ")) return evaluateAll(" * ").reduce((product, factor) => product * factor);
  if (expression.includes(" ** ")) return evaluateAll(" ** ").reduce((base, exponent) => base ** exponent);
  if (/^\d[\d_.]*$/.test(expression)) return Number(expression.replaceAll("_", ""));
  const constant = /^\w+$/.test(expression) ? new RegExp(`const ${expression} = ([^;]+);`).exec(source.text) : null;
  if (constant?.[1] === undefined)
    throw new Error(`${source.path}: a @limit needs a product of numbers: ${expression}`);
  return evaluate(constant[1], source);
}

const timeUnits = { d: 864e5, h: 36e5, min: 6e4, s: 1e3, ms: 1 };
const sizeUnits = { GiB: 2 ** 30, MiB: 2 ** 20, KiB: 2 ** 10 };

/** The name of the constant gives the unit. The largest unit that leaves a whole number wins. */
function formatAmount(name: string, amount: number): string {
  const isSize = /^bytes|Bytes/.test(name);
  const units = /Ms(Max|Min)?$/.test(name) ? timeUnits : isSize ? { ...sizeUnits, bytes: 1 } : {};
  const [unit, factor] = Object.entries<number>(units).find(([, size]) => amount % size === 0) ?? ["", 1];
  return `${(amount / factor).toLocaleString("en")} ${unit}`.trim();
}
