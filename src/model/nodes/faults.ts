// The faults of a node that still answers: a disk that it cannot use, and a wrong clock.

import { type Node, NodeState } from "../../gen/skep/v1/objects.js";

/**
 * A smaller difference is no fault. A skewed clock counts as right again below half of this.
 * @limit Nodes: clock skew that is reported as a problem
 */
export const clockSkewMinMs = 30_000;

/** The status of a suspended node begins with this text if its disk is the cause. Every release can store that. */
export const diskFaultPrefix = "disk unusable: ";

/** Names the folder and its fault, as in "Skep's folder /var/lib/skep is full". Undefined: the disks are usable. */
export function diskFaultOf({ status }: Node): string | undefined {
  const hasFault = status?.state === NodeState.READY && status.suspended && status.message.startsWith(diskFaultPrefix);
  return hasFault ? status.message.slice(diskFaultPrefix.length) : undefined;
}

/** Whether a disk suspends the node. Unlike `diskFaultOf`, it also holds beside a second reason, such as a restart. */
export function hasDiskFault({ status }: Node): boolean {
  return status?.state === NodeState.READY && status.suspended && status.message.includes(diskFaultPrefix);
}
