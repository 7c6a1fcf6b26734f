// Remembers removed services and nodes, because a node keeps logs and requests under the ID of their service.
//
// After `compose down` and `up`, `shop_web` has a new ID, and a tombstone has the old one under the same name. Its stack
// decides who may read the old logs. The tombstone of a node says which period may be missing, and the mark `ran/<ID>`
// of a service says on which nodes its deleted tasks ran.

import { millis } from "../base/index.ts";
import { JournalMark } from "../gen/skep/v1/journal.ts";
import { type Node, NodeState } from "../gen/skep/v1/objects.ts";
import { Tombstone } from "../gen/skep/v1/tombstone.ts";
import { nodeName } from "../model/index.ts";
import type { Transaction } from "./draft.ts";
import { mayWrite } from "./format.ts";
import type { View } from "./view.ts";

/** @limit Logs and dashboards: removed services and nodes that the log commands know of */
const tombstonesMax = 5_000;
/** @limit Logs and dashboards: nodes that are noted for a service's deleted tasks; beyond it, any node may have their logs */
const notedNodesMax = 50;
/** A mark names a node by the start of its ID, so that those of many deletions fit one transaction. */
const keyLength = 8;

/** Call it in the transaction that deletes the service or the node. */
export function bury(tx: Transaction, tombstone: Tombstone): void {
  if (!mayWrite(tx, "tombstone")) return;
  const oldest = oldestOfFullTable(tx);
  if (oldest) tx.delete("tombstone", oldest.id);
  if (oldest && nodesOf(tx, oldest.id).length > 0) tx.delete("journalMark", `ran/${oldest.id}`);
  tx.put("tombstone", tombstone);
}

export function nodeTombstone(node: Node): Tombstone {
  const { id, meta, status } = node;
  const downMs = status?.state === NodeState.DOWN ? millis(status.since) : undefined;
  return Tombstone.fromPartial({ id, isNode: true, name: nodeName(node), createdMs: millis(meta?.createdAt), downMs });
}

/** Deletes a task, and notes its node, which may keep its lines. */
export function deleteTask(tx: Transaction, id: string): void {
  const { serviceId = "", nodeId = "" } = tx.table("task").get(id) ?? {};
  tx.delete("task", id);
  const service = tx.table("service").get(serviceId);
  // The node is noted for an ordinary service, or a removed one with a tombstone, but not for a one-off job.
  const hasPast = service ? !service.oneOffOf : tx.table("tombstone").get(serviceId) !== undefined;
  if (!hasPast || nodeId === "" || !mayWrite(tx, "tombstone") || isNoted(tx, serviceId, nodeId)) return;
  const state = [...nodesOf(tx, serviceId), nodeId.slice(0, keyLength)].join(" ");
  tx.put("journalMark", JournalMark.fromPartial({ id: `ran/${serviceId}`, state }));
}

/** Stores that tasks have been deleted without a note until now, as before an upgrade or a restore. */
export function beginNotingNodes(tx: Transaction): void {
  if (mayWrite(tx, "tombstone")) tx.put("journalMark", JournalMark.fromPartial({ id: "ran/" }));
}

/** Since when each removal has left a tombstone or a note. */
export function notedSinceMs(view: View): number {
  return mayWrite(view, "tombstone") ? millis(view.table("journalMark").get("ran/")?.meta?.updatedAt) : Infinity;
}

/** False only if no task of the services has been on the node since that time. */
export function mayHaveRunOn(view: View, serviceIds: readonly string[], nodeId: string, sinceMs: number): boolean {
  const hasTask = (id: string) => [...view.table("task").by("service", id)].some((task) => task.nodeId === nodeId);
  return sinceMs < notedSinceMs(view) || serviceIds.some((id) => isNoted(view, id, nodeId) || hasTask(id));
}

/** The time before which removals may have been forgotten, because the table is full. 0: it is not full. */
export const forgottenUntilMs = (view: View): number => millis(oldestOfFullTable(view)?.meta?.createdAt);

function isNoted(view: View, serviceId: string, nodeId: string): boolean {
  const keys = nodesOf(view, serviceId);
  // A mark that has outgrown its limit stands for every node.
  return keys.length > notedNodesMax || keys.includes(nodeId.slice(0, keyLength));
}

const nodesOf = (view: View, id: string) => view.table("journalMark").get(`ran/${id}`)?.state.split(" ") ?? [];

const oldestOfFullTable = (view: View): Tombstone | undefined =>
  view.table("tombstone").size >= tombstonesMax ? view.table("tombstone").oldest() : undefined;
