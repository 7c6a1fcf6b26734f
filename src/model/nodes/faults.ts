// The faults of a node that still answers: a disk that it cannot use, and a wrong clock.

import type { Node } from "../../gen/skep/v1/objects.ts";

/**
 * The clock skew that is reported as a problem. A smaller one is tolerated. A skewed clock counts as right again
 * below half of this.
 */
export const clockSkewMinMs = 30_000;

/**
 * Names the directory and its fault, as in "Skep's directory /var/lib/skep is full". Undefined: the disks are usable.
 */
export function diskFaultOf(node: Node): string | undefined {
  const fault = node.status?.diskFault;
  return fault?.isOnlyReason ? fault.message : undefined;
}

/** Whether a disk suspends the node. Unlike `diskFaultOf`, it also holds beside a second reason, such as a restart. */
export function hasDiskFault(node: Node): boolean {
  return node.status?.diskFault !== undefined;
}
