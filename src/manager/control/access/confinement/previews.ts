// Lets a credential with a stack pattern, such as `shop-pr-*`, create previews under new names, up to its quota. A
// pattern never covers a regular stack.

import type { StackRecord } from "../../../../gen/skep/v1/releases.ts";
import { patternsFor, permissionDenied } from "../../../../model/index.ts";
import { previewsIn } from "../../../../store/index.ts";
import { objectOfStack } from "../../previews/open.ts";
import type { Reach } from "./reach.ts";

/** The most previews per stack pattern, without the `previews` grant. */
const previewsDefault = 10;

/**
 * Passes for a stack that the credential manages, and for an unused name that matches one of its patterns. It serves
 * the request that creates a *preview* (a temporary stack), and the removal of a preview that does not exist.
 */
export function requireStackOrNewName(reach: Reach, stack: string): void {
  if (reach.manages(stack)) return;
  const { view, rights } = reach;
  const isNew = () => !view.table("stackLock").get(stack) && objectOfStack(view, stack) === undefined;
  if (patternsFor(rights.stacks, stack).length === 0 || !isNew()) reach.requireOwnStack(stack);
}

/** Only a new preview counts against the limit, so the limit blocks no update. */
export function checkStackRecord(reach: Reach, { id, preview }: StackRecord): void {
  requireStackOrNewName(reach, id);
  if (reach.manages(id) || preview === undefined) return;
  const { stacks, grants } = reach.rights;
  const granted = grants.flatMap((grant) => Number(/^previews=(\d+)$/.exec(grant)?.[1] ?? 0) || []);
  const max = granted.length > 0 ? Math.max(...granted) : previewsDefault;
  const running = previewsIn(reach.view).flatMap(([name, { removal }]) => (removal ? [] : patternsFor(stacks, name)));
  const patterns = patternsFor(stacks, id);
  if (patterns.some((pattern) => running.filter((each) => each === pattern).length < max)) return;
  throw permissionDenied(
    `${patterns[0]} has reached its limit of ${max} previews: remove one, or ask an admin for the grant previews=NUMBER`,
    "needs-grant-previews",
  );
}
