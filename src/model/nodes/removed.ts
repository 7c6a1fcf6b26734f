// The removed nodes in the cluster row. Each node's certificate is refused until it has expired.

import { millis, rpcError, wallTime } from "../../base/index.ts";
import type { Cluster, Node } from "../../gen/skep/v1/objects.ts";

/** Docker's default validity, for a node whose certificate was not recorded. */
const unknownValidityMs = 90 * 24 * 3_600_000;

/**
 * Two thirds of a transaction. No entry is dropped for room, because that node's certificate would count again.
 * @limit Nodes: removed nodes whose certificates have not expired; a further removal is refused
 */
const removedNodesMax = 15_000;

/** Call it before the removal changes anything. */
export function checkRoomToRemove(cluster: Cluster | undefined, nowMs: number): void {
  const endsMs = (cluster?.removedNodes ?? []).map(({ until }) => millis(until)).filter((ms) => ms > nowMs);
  if (endsMs.length < removedNodesMax) return;
  const first = new Date(endsMs.reduce((a, b) => Math.min(a, b))).toISOString();
  throw rpcError(
    "ResourceExhausted",
    `the swarm already refuses the certificates of ${removedNodesMax} removed nodes, and the first expires at ${first}. With a shorter --cert-expiry, it forgets removed nodes sooner`,
  );
}

/** The cluster after `node` is removed. Write it in the transaction that deletes the node's row. */
export function withRemovedNode(cluster: Cluster, node: Node, nowMs: number): Cluster {
  const until = node.certificate?.notAfter ?? wallTime(nowMs + unknownValidityMs);
  const others = cluster.removedNodes.filter(({ nodeId, until: end }) => nodeId !== node.id && millis(end) > nowMs);
  return { ...cluster, removedNodes: [...others, { nodeId: node.id, until }] };
}
