// The loop that rejects tasks whose node no longer meets their constraints or reservations, or no longer offers
// their host access or overlay networks.

import { type WallTime, wallTime } from "../../../base/index.ts";
import { type Node, type Task, TaskState } from "../../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import { managerStatus } from "../../../model/index.ts";
import {
  LeaderLoop,
  type RowChange,
  specOf,
  type Transaction,
  taskSpecOf,
  volumesToMove,
} from "../../../store/index.ts";
import { hasUpdate } from "../service-context.ts";
import { take } from "../take.ts";
import { type Rejection, rejections } from "./violations.ts";

/** The maximum number of nodes and rows checked in one transaction. The next one takes the others. */
const nodesMax = 100;
const rowsMax = 500;

export class Enforcer extends LeaderLoop {
  readonly tables = ["node"] as const;
  readonly #nodes = new Set<string>();

  override *rebuild(): Iterable<void> {
    for (const node of this.modules.store.table("node").all()) {
      this.#nodes.add(node.id);
      yield;
    }
  }

  override onChanges(changes: readonly RowChange[]): void {
    for (const change of changes) {
      if (change.table === "node" && change.row && isDifferent(change.row, change.previous)) this.#nodes.add(change.id);
    }
    if (this.#nodes.size > 0) this.wakeup.notify();
  }

  /** Takes some nodes per transaction: one node has far fewer tasks than a transaction may change. */
  async work(signal: AbortSignal): Promise<void> {
    const { store, writer, clock } = this.modules;
    while (this.#nodes.size > 0) {
      const ids = take(this.#nodes, nodesMax);
      const left = await writer.update((tx) => enforceBatch(tx, ids, wallTime(clock.now())));
      for (const id of left) this.#nodes.add(id);
      // A transaction without writes did not yield to other work, so the loop does it here.
      if (this.#nodes.size > 0) await store.turns.next(signal);
    }
  }
}

/** Returns the nodes that are left for the next transaction. */
function enforceBatch(tx: Transaction, nodeIds: readonly string[], now: WallTime): readonly string[] {
  let rowsRead = 0;
  for (const [at, id] of nodeIds.entries()) {
    if (rowsRead >= rowsMax) return nodeIds.slice(at);
    rowsRead += enforce(tx, id, now);
  }
  return [];
}

/** Rejects the tasks that the node may no longer run, and returns how many rows were read. */
function enforce(tx: Transaction, nodeId: string, now: WallTime): number {
  const node = tx.table("node").get(nodeId);
  if (node === undefined) return 1;
  const placed = [...tx.table("task").by("node", nodeId)].flatMap((task) => {
    // Only the tasks of services are checked.
    if (task.serviceId === "") return [];
    const isInOverlay = [...tx.table("address").by("owner", task.id)].length > 0;
    const taskSpec = taskSpecOf(tx, task);
    const current = currentSpecFor(tx, task);
    // The task's volume has yet to move away from this node, which is its *home*.
    const waitsForMove = volumesToMove(tx, current ?? taskSpec, task)[0]?.home === nodeId;
    return [{ task, taskSpec, current, isInOverlay, waitsForMove }];
  });
  for (const each of rejections(node, placed).slice(0, rejectionsMax)) tx.setStatus(each.task.id, rejected(each, now));
  return 1 + placed.length;
}

/** The service's current spec. Undefined if an update under way will still replace the task. */
function currentSpecFor(tx: Transaction, task: Task): ServiceSpec | undefined {
  const service = tx.table("service").get(task.serviceId);
  if (service === undefined || (task.revision !== service.revision && hasUpdate(service))) return undefined;
  return specOf(tx, service);
}

/** The maximum number of rejections in one transaction. The rest is found at the node's next change. */
const rejectionsMax = 1_000;

function rejected({ task, reason }: Rejection, now: WallTime): NonNullable<Task["status"]> {
  const message = "task rejected by constraint enforcer";
  return managerStatus(task, now, { state: TaskState.REJECTED, message, err: reason });
}

/** Whether something changed that constraints and reservations depend on. */
function isDifferent(row: Node, previous: Node | undefined): boolean {
  return (
    row.spec !== previous?.spec ||
    row.description !== previous?.description ||
    row.role !== previous?.role ||
    row.status?.addr !== previous?.status?.addr
  );
}
