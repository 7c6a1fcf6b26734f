// The names that a template can give, before the task and its node are known.

import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import { expandSource } from "../../tasks/templates.ts";

/** All names that start with `head` and end with `tail`. An exact name is its own head and tail. */
export interface NamePattern {
  readonly head: string;
  readonly tail: string;
  /** All parts that do not depend on the task, without gaps. */
  readonly fixed: string;
  readonly isExact: boolean;
}

/** Stands for each value that is not known yet. No name can contain it. */
const unknown = "\0";
/** Matches `{{.Task.Slot}}` or `{{index .Service.Labels "tier"}}`. */
const plainAction = /\{\{ *(?:\.(?:Service|Node|Task)(?:\.\w+)+|index \.Service\.Labels "[\w.-]+") *\}\}/g;

/** Whether the text only inserts values. With a condition or a function, `patternOf` may miss names. */
export function hasPlainTemplates(text: string): boolean {
  return !text.replace(plainAction, unknown).includes("{{");
}

export function exactly(name: string): NamePattern {
  return { head: name, tail: name, fixed: name, isExact: true };
}

/** `data-{{.Task.Slot}}-x` gives the head `data-` and the tail `-x`. */
export function patternOf(template: string, { annotations }: ServiceSpec): NamePattern {
  const { name = "", labels = {} } = annotations ?? {};
  const expanded = expandSource(template, {
    service: { id: unknown, name, labels },
    node: { id: unknown, hostname: unknown, architecture: unknown, os: unknown },
    task: { id: unknown, name: `${name}.${unknown}`, slot: unknown },
  });
  const parts = (expanded ?? unknown).split(unknown);
  return { head: parts[0] ?? "", tail: parts.at(-1) ?? "", fixed: parts.join(""), isExact: parts.length === 1 };
}

/** Whether a name may fit both patterns. */
export function overlap(a: NamePattern, b: NamePattern): boolean {
  if (a.isExact && b.isExact) return a.head === b.head;
  const startsLike = (x: NamePattern, y: NamePattern): boolean => !y.isExact && x.head.startsWith(y.head);
  const endsLike = (x: NamePattern, y: NamePattern): boolean => !y.isExact && x.tail.endsWith(y.tail);
  return (startsLike(a, b) || startsLike(b, a)) && (endsLike(a, b) || endsLike(b, a));
}

/** `shop_data-*` */
export function patternText({ head, tail, isExact }: NamePattern): string {
  return isExact ? head : `${head}*${tail}`;
}
