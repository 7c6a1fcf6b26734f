// Remembers removed services and nodes, because a node keeps logs and requests under the ID of their service.
//
// After `compose down` and `up`, `shop_web` has a new ID, and a tombstone has the old one under the same name. Its stack
// decides who may read the old logs. The tombstone of a node says which period may be missing.

import { millis } from "../base/index.ts";
import { type Node, NodeState } from "../gen/skep/v1/objects.ts";
import { Tombstone } from "../gen/skep/v1/tombstone.ts";
import { logTimeText, nodeName } from "../model/index.ts";
import type { Transaction } from "./draft.ts";
import { mayWrite } from "./format.ts";
import type { View } from "./view.ts";

/** @limit Logs and dashboards: removed services and nodes that the log commands know of */
const tombstonesMax = 5_000;

/** Call it in the transaction that deletes the service or the node. */
export function bury(tx: Transaction, tombstone: Tombstone): void {
  if (!mayWrite(tx, "tombstone")) return;
  const oldest = oldestOfFullTable(tx);
  if (oldest) tx.delete("tombstone", oldest.id);
  tx.put("tombstone", tombstone);
}

export function nodeTombstone(node: Node): Tombstone {
  const { id, meta, status } = node;
  const downMs = status?.state === NodeState.DOWN ? millis(status.since) : undefined;
  return Tombstone.fromPartial({ id, isNode: true, name: nodeName(node), createdMs: millis(meta?.createdAt), downMs });
}

/** Says what may be missing between two times because of removals. `createdMs`: since when the services existed. */
export function removalGaps(view: View, sinceMs: number, untilMs: number, createdMs: number) {
  const gaps = [...view.table("tombstone").all()]
    .filter((each) => each.isNode && each.createdMs <= untilMs && endOf(each) >= Math.max(sinceMs, createdMs))
    .map((node) => ({ node, text: `it was removed from the swarm with its logs up to ${logTimeText(endOf(node))}` }));
  const oldest = oldestOfFullTable(view);
  if (!oldest || endOf(oldest) < sinceMs) return gaps;
  const text = `the swarm has forgotten the services and nodes that were removed before ${logTimeText(endOf(oldest))}`;
  return [...gaps, { node: { id: "unknown", name: "unknown" }, text }];
}

const endOf = ({ downMs, meta }: Tombstone): number => downMs ?? millis(meta?.createdAt);

const oldestOfFullTable = (view: View): Tombstone | undefined =>
  view.table("tombstone").size >= tombstonesMax ? view.table("tombstone").oldest() : undefined;
