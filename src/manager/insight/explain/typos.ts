// Finds constraints that look mistyped, and the constraint that the user probably meant.

import { nearest } from "../../../base/index.ts";
import type { Node } from "../../../gen/skep/v1/objects.ts";
import { attributeReader, type Constraint, normalizeArchitecture, satisfies } from "../../../model/index.ts";

export interface Typo {
  /** Why the constraint looks wrong. */
  readonly why: string;
  /** Undefined: no known key or value is similar. */
  readonly suggestion: Constraint | undefined;
  /** Whether no change of a node could satisfy the constraint. */
  readonly isCertain: boolean;
}

const plainKeys = ["node.id", "node.hostname", "node.ip", "node.role", "node.platform.os", "node.platform.arch"];
const labelKeys = ["node.labels", "engine.labels"];
/** Other words for the last part of a key. */
const synonyms = new Map(Object.entries({ name: "hostname", host: "hostname", architecture: "arch" }));
const roles = ["manager", "worker"];
/** Longer words are not compared, because the comparison takes quadratic time. */
const wordMax = 100;

/** Undefined if a node satisfies the constraint, or nothing suggests a typing error. */
export function typoIn(constraint: Constraint, nodes: readonly Node[]): Typo | undefined {
  const { key, value } = constraint;
  const read = attributeReader(key);
  if (read === undefined) return unknownKey(constraint, nodes);
  if (!constraint.equal || nodes.some((node) => satisfies(node, constraint))) return undefined;
  if (key.toLowerCase() === "node.role") return unknownRole(constraint);
  const values = [...new Set(nodes.map(read))].filter((each) => each !== "");
  if (values.length === 0) return unknownLabel(constraint, nodes);
  const suggestion =
    key.toLowerCase() === "node.platform.arch"
      ? values.find((each) => normalizeArchitecture(each) === normalizeArchitecture(value.toLowerCase()))
      : similar(value, values.filter(mayBeMistypedAs(value)));
  if (suggestion === undefined) return undefined;
  return { why: `no node has ${key} "${value}"`, suggestion: { ...constraint, value: suggestion }, isCertain: false };
}

function unknownKey(constraint: Constraint, nodes: readonly Node[]): Typo {
  const key = suggestedKey(constraint.key, nodes);
  const known = [...plainKeys, ...labelKeys.map((prefix) => `${prefix}.NAME`)].join(", ");
  return {
    why: `${constraint.key} is not a known attribute${key === undefined ? ` (known attributes: ${known})` : ""}`,
    suggestion: key === undefined ? undefined : { ...constraint, key },
    isCertain: true,
  };
}

function suggestedKey(key: string, nodes: readonly Node[]): string | undefined {
  const parts = key.split(".");
  // `node.label.tier`, `nodes.lables.tier` and `labels.tier`
  const at = parts.findIndex((part) => similar(part.toLowerCase(), ["labels"]) !== undefined);
  if (at >= 0 && at < parts.length - 1) {
    const isEngine = similar(parts[0]?.toLowerCase() ?? "", ["engine"]) !== undefined;
    return [isEngine ? "engine" : "node", "labels", ...parts.slice(at + 1)].join(".");
  }
  const last = parts.at(-1)?.toLowerCase() ?? "";
  return (
    // `node.tier` and `tier`
    labelsOf(nodes).find((each) => each.endsWith(`.labels.${key.replace(/^(node|engine)\./i, "")}`)) ??
    similarKey(synonyms.get(last) ?? last, plainKeys)
  );
}

function unknownRole(constraint: Constraint): Typo | undefined {
  const value = constraint.value.toLowerCase();
  if (roles.includes(value)) return undefined;
  const suggestion = ["master", "leader"].includes(value) ? "manager" : similar(value, roles);
  const why = `a role must be ${roles.join(" or ")}`;
  return {
    why,
    suggestion: suggestion === undefined ? undefined : { ...constraint, value: suggestion },
    isCertain: true,
  };
}

/** Finds a mistyped label. No node has the label, but a label with a similar name has the wanted value. */
function unknownLabel(constraint: Constraint, nodes: readonly Node[]): Typo | undefined {
  const key = similarKey(constraint.key, labelsOf(nodes));
  if (key === undefined || !nodes.some((node) => satisfies(node, { ...constraint, key }))) return undefined;
  return { why: `no node has ${constraint.key}`, suggestion: { ...constraint, key }, isCertain: false };
}

function labelsOf(nodes: readonly Node[]): readonly string[] {
  const keys = nodes.flatMap(({ spec, description }) => [
    ...Object.keys(spec?.annotations?.labels ?? {}).map((name) => `node.labels.${name}`),
    ...Object.keys(description?.engine?.labels ?? {}).map((name) => `engine.labels.${name}`),
  ]);
  return [...new Set(keys)];
}

/** Compares the last parts, because the common beginning would make all keys similar. */
function similarKey(key: string, known: readonly string[]): string | undefined {
  const last = (each: string): string => each.slice(each.lastIndexOf(".") + 1).toLowerCase();
  const suggestion = similar(last(key), known.map(last).filter(mayBeMistypedAs(last(key))));
  return known.find((each) => last(each) === last(key)) ?? known.find((each) => last(each) === suggestion);
}

/** `db-1` and `db-2` are two hosts, and `zone-a` and `zone-b` two zones. Neither is a typing error of the other. */
function mayBeMistypedAs(word: string): (other: string) => boolean {
  // Masks numbers and a last single letter: `db-1` becomes `db-#`, and `zone-a` becomes `zone-#`.
  const stem = (text: string): string => text.toLowerCase().replace(/\d+[a-z]?|(?<=[-_.])[a-z]$/g, "#");
  return (other) => word.length > 3 && stem(other) !== stem(word);
}

/** Undefined if several words are equally similar. */
function similar(word: string, known: readonly string[]): string | undefined {
  if (word.length > wordMax) return undefined;
  const close = known.filter((each) => Math.abs(each.length - word.length) <= 2);
  const [suggestion, other] = nearest(word, close);
  return other === undefined ? suggestion : undefined;
}
