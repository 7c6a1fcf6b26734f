// Placement constraints, `key==value` and `key!=value`: parses them and compares them with a node.

import { parseRange, SwarmError, startsIn } from "../../base/index.ts";
import type { Node } from "../../gen/skep/v1/objects.ts";
import { NodeRole, type ServiceSpec } from "../../gen/skep/v1/specs.ts";

export interface Constraint {
  /** The key as the user wrote it. */
  readonly key: string;
  readonly equal: boolean;
  readonly value: string;
}

const operators = ["==", "!="] as const;
const keyPattern = /^[a-z_][a-z0-9\-_.]+$/i;
const valuePattern = /^[a-z0-9:\-_\s.*()?+[\]\\^$|/]+$/i;

/** Parses all expressions. The first wrong one is an InvalidArgument with Docker's text. */
export function parseConstraints(expressions: readonly string[]): readonly Constraint[] {
  return expressions.map(parseConstraint);
}

/**
 * The constraints of a spec. The control API refuses expressions that do not parse. If a stored one does not, all are
 * ignored, as in Docker.
 */
export function placementConstraints({ task }: ServiceSpec): readonly Constraint[] {
  try {
    return parseConstraints(task?.placement?.constraints ?? []);
  } catch {
    return [];
  }
}

/** Whether a node satisfies every constraint. */
export function satisfiesAll(node: Node, constraints: readonly Constraint[]): boolean {
  return constraintsMatcher(constraints)(node);
}

/** Whether a node satisfies one constraint. An unknown key never matches. */
export function satisfies(node: Node, constraint: Constraint): boolean {
  return constraintsMatcher([constraint])(node);
}

/** The same as `satisfiesAll`, but prepared for many nodes. */
export function constraintsMatcher(constraints: readonly Constraint[]): (node: Node) => boolean {
  const matchers = constraints.map(constraintMatcher);
  return (node) => matchers.every((matches) => matches(node));
}

/**
 * A function that reads the value of a constraint's key from a node; an absent label is "". Undefined for an unknown
 * key.
 */
export function attributeReader(key: string): ((node: Node) => string) | undefined {
  const lower = key.toLowerCase();
  // The names of labels are case-sensitive; only the prefix is not.
  if (lower.startsWith(nodeLabel)) {
    const label = key.slice(nodeLabel.length);
    return (node) => node.spec?.annotations?.labels[label] ?? "";
  }
  if (lower.startsWith(engineLabel)) {
    const label = key.slice(engineLabel.length);
    return (node) => node.description?.engine?.labels[label] ?? "";
  }
  return nodeAttributes[lower];
}

function parseConstraint(expression: string): Constraint {
  for (const operator of operators) {
    const at = expression.indexOf(operator);
    if (at < 0) continue;
    const key = expression.slice(0, at).trim();
    const value = expression.slice(at + operator.length).trim();
    if (!keyPattern.test(key)) throw new SwarmError("InvalidArgument", `key '${key}' is invalid`);
    if (!valuePattern.test(value)) throw new SwarmError("InvalidArgument", `value '${value}' is invalid`);
    return { key, equal: operator === "==", value };
  }
  throw new SwarmError("InvalidArgument", `constraint expected one operator from ${operators.join(", ")}`);
}

const nodeAttributes: Readonly<Record<string, (node: Node) => string>> = {
  "node.id": (node) => node.id,
  "node.hostname": (node) => node.description?.hostname ?? "",
  "node.ip": (node) => node.status?.addr ?? "",
  "node.role": (node) => (node.role === NodeRole.MANAGER ? "manager" : "worker"),
  "node.platform.os": (node) => node.description?.platform?.os ?? "",
  "node.platform.arch": (node) => node.description?.platform?.architecture ?? "",
};
const nodeLabel = "node.labels.";
const engineLabel = "engine.labels.";

function constraintMatcher({ key, equal, value }: Constraint): (node: Node) => boolean {
  const read = attributeReader(key);
  if (read === undefined) return () => false;
  if (key.toLowerCase() === "node.ip") {
    // Compares with an address or a CIDR. Any other value never matches, not even with `!=`.
    const range = parseRange(value);
    return (node) => range !== undefined && startsIn(parseRange(read(node)), range) === equal;
  }
  const wanted = value.toLowerCase();
  return (node) => {
    const actual = read(node);
    return (actual === value || actual.toLowerCase() === wanted) === equal;
  };
}
