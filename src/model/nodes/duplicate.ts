// The texts about a host that has the files of another running node, such as a clone of its disk.

/**
 * A host with the hostname and the volumes of a Down node would take over that node's homes. The volumes must stay:
 * if the clone has booted while the original was off, the original is the duplicate, and has the newest writes.
 */
export const duplicateFix = "run 'skep swarm leave', give it its own hostname, and run 'skep swarm join'";

/** The error on the duplicate. `addr`: where the node is running. */
export function duplicateError(nodeId: string, addr: string): string {
  return `this host is a duplicate of node ${nodeId}, which was already running at ${addr}. To make this host a new node, ${duplicateFix}`;
}
