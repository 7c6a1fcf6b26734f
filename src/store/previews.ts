// Finds *previews*: temporary stacks, as for a pull request. A credential's name pattern covers only such stacks.

import type { Task } from "../gen/skep/v1/objects.ts";
import type { Preview } from "../gen/skep/v1/releases.ts";
import { isStackPattern, patternsFor, stackOf } from "../model/index.ts";
import type { Transaction } from "./draft.ts";
import { taskSpecOf } from "./joins.ts";
import type { View } from "./view.ts";

export function previewOf(view: View, stack: string | undefined): Preview | undefined {
  return stack === undefined ? undefined : view.table("stack").get(stack)?.preview;
}

export function previewsIn(view: View): readonly (readonly [stack: string, preview: Preview])[] {
  return [...view.table("stack").all()].flatMap(({ id, preview }) => (preview ? [[id, preview] as const] : []));
}

/** Records that the node gets a task of a preview, and may therefore have its volumes long after the task is deleted. */
export function notePreviewNode(tx: Transaction, task: Task, nodeId: string): void {
  if (tx.table("stack").size === 0) return;
  const row = tx.table("stack").get(stackOf(taskSpecOf(tx, task)) ?? "");
  if (!row?.previewNodes || row.previewNodes.ids.includes(nodeId)) return;
  const ids = [...row.previewNodes.ids.filter((id) => tx.table("node").get(id)), nodeId];
  tx.put("stack", { ...row, previewNodes: { ids } });
}

/**
 * Adds the present previews that the patterns cover. The patterns stay, because an empty list means all stacks. Never
 * store the result: an ordinary stack may get such a name later.
 */
export function withPreviews<T extends { readonly stacks: readonly string[] }>(view: View, holder: T): T {
  const { stacks } = holder;
  if (!stacks.some(isStackPattern)) return holder;
  const covered = previewsIn(view).flatMap(([name]) => (patternsFor(stacks, name).length > 0 ? name : []));
  return { ...holder, stacks: [...new Set([...stacks, ...covered])] };
}
