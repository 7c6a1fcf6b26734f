// Up to format 4, a task could replace another without storing the cause. Pure.

import { CanaryFlag } from "../../gen/skep/v1/migrations.ts";
import { Task } from "../../gen/skep/v1/objects.ts";
import type { ReplacementCause } from "../../model/index.ts";
import { takeRetired } from "./retired-fields.ts";

export function taskWithReplacement(stored: Task): Task {
  const { row = stored, retired } = takeRetired(Task, CanaryFlag, stored) ?? {};
  const { replacement, restart } = row;
  // Format 5 had a cause of its own for new addresses.
  if (replacement?.cause === "addresses") return { ...row, replacement: { ...replacement, cause: "update" } };
  const cause = replacement ? undefined : causeOf(row, retired?.isCanary ?? false);
  return cause ? { ...row, replacement: { of: restart?.replaces ?? "", cause } } : row;
}

/** An outage, a move and a drain count as updates, because their rules look at the old task. */
function causeOf({ targetNodeId, restart }: Task, isCanary: boolean): ReplacementCause | undefined {
  if (isCanary) return "canary";
  if (targetNodeId !== undefined) return "rebalance";
  if (!restart?.replaces) return undefined;
  return restart.backoffMs > 0 ? "restart" : "update";
}
