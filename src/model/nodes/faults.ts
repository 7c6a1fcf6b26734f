// The faults of a node that still answers: a disk that it cannot use, and a wrong clock.

import type { DiskFault, Node, NodeStatus } from "../../gen/skep/v1/objects.js";
import { legacyDiskFault } from "./legacy-status.js";

/**
 * A smaller difference is no fault. A skewed clock counts as right again below half of this.
 * @limit Nodes: clock skew that is reported as a problem
 */
export const clockSkewMinMs = 30_000;

/** Introduces a disk fault in a status message. Older managers match this wording. @compat 0.6 */
export const diskFaultPrefix = "disk unusable: ";

/** Names the folder and its fault, as in "Skep's folder /var/lib/skep is full". Undefined: the disks are usable. */
export function diskFaultOf(node: Node): string | undefined {
  const fault = storedDiskFault(node.status);
  return fault?.isOnlyReason ? fault.message : undefined;
}

/** Whether a disk suspends the node. Unlike `diskFaultOf`, it also holds beside a second reason, such as a restart. */
export function hasDiskFault(node: Node): boolean {
  return storedDiskFault(node.status) !== undefined;
}

export function storedDiskFault(status: NodeStatus | undefined): DiskFault | undefined {
  return status && (status.diskFault ?? legacyDiskFault(status));
}
