// Tells whether a node responds, and whether a task ended while its node did not.

import { millis } from "../../base/index.ts";
import { type Node, NodeState, type Task } from "../../gen/skep/v1/objects.ts";
import { diskFaultOf } from "../nodes/faults.ts";
import { statusAtMs } from "./task.ts";

/** A node that is back has this long to inspect its containers, and to report those that ended meanwhile. */
const reportGraceMs = 30_000;

/** For a task that has ended: whether it ended during an outage of its node, as in a power cut. */
export function endedInOutage(task: Task): boolean {
  const { outage } = task;
  if (outage === undefined) return false;
  return outage.endedAt === undefined || Math.abs(statusAtMs(task) - millis(outage.endedAt)) <= reportGraceMs;
}

/** Whether both the node's daemon and its engine answer. They also do with a full disk. */
export function isResponsive(node: Node | undefined): boolean {
  return node?.status?.state === NodeState.READY && (!node.status.suspended || diskFaultOf(node) !== undefined);
}
