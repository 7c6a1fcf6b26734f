// Rules that hide parts of the engine's JSON. Numbers keep their digits, and fields keep their order.

import { type Json, JsonObject } from "../../docker/index.ts";
import { hiddenValue } from "../../model/index.ts";

export type Rule = (json: Json) => Json;

export const keep: Rule = (json) => json;

/** An empty value stays, because it tells nothing. */
export const hide: Rule = (json) => (json === null || json === "" ? json : hiddenValue);

/** Keeps only the fields that are named, so that a field of a newer engine stays hidden. */
export function only(kept: string, rules: Readonly<Record<string, Rule>> = {}): Rule {
  const known = new Map([...kept.split(/\s+/).map((name) => [name, keep] as const), ...Object.entries(rules)]);
  return fields((name) => known.get(name));
}

/** Keeps the fields that are not named. */
export function changing(rules: Readonly<Record<string, Rule>>): Rule {
  const known = new Map(Object.entries(rules));
  return fields((name) => known.get(name) ?? keep);
}

/** The rule for an object, which drops fields without a rule. Here and below, an unexpected type becomes null. */
export function fields(ruleOf: (name: string) => Rule | undefined): Rule {
  return (json) => {
    if (!(json instanceof JsonObject)) return null;
    return new JsonObject(
      json.entries.flatMap(([name, value]) => {
        const rule = ruleOf(name);
        return rule ? [[name, rule(value)] as const] : [];
      }),
    );
  };
}

export function each(rule: Rule): Rule {
  return (json) => (Array.isArray(json) ? json.map((item: Json) => rule(item)) : null);
}

export function text(change: (value: string) => string): Rule {
  return (json) => (typeof json === "string" ? change(json) : null);
}

export function words(change: (values: readonly string[]) => readonly string[]): Rule {
  return (json) =>
    Array.isArray(json) ? change(json.map((item: Json) => (typeof item === "string" ? item : ""))) : null;
}

export function at(json: Json | undefined, ...path: readonly string[]): Json | undefined {
  return path.reduce((value, name) => (value instanceof JsonObject ? value.field(name) : undefined), json);
}
