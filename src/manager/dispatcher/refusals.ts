// Why a session is refused, in a text for the agent's log.

import {
  type AgentOpen,
  type NodeQuestion,
  type NodeStandings,
  type Refusal,
  RefusalKind,
} from "../../gen/skep/v1/dispatcher.ts";
import type { NodeDescription } from "../../gen/skep/v1/objects.ts";
import { duplicateError } from "../../model/index.ts";
import { oldestRunningLevel, tooOldText, type View } from "../../store/index.ts";

/** The version of the protocol that this leader uses. */
export const protocolFormat = 1;

/** Undefined: the node may have a session. */
export function refusalFor(nodeId: string, open: AgentOpen, view: View): Refusal | undefined {
  return nodeRefusal(nodeId, view) ?? protocolRefusal(open.format) ?? releaseRefusal(open.description);
}

/** The agent stops no container for this refusal, and keeps trying. */
export const tooOld = refusal(RefusalKind.PROTOCOL, tooOldText);

/** The refusal of an agent that is too old. An agent whose engine does not respond has no description yet. */
export function releaseRefusal(description: NodeDescription | undefined): Refusal | undefined {
  return description?.level && description.level < oldestRunningLevel ? tooOld : undefined;
}

/** The refusal of a node that is no member. */
export function nodeRefusal(nodeId: string, view: View): Refusal | undefined {
  // A removed node must stop its containers. An unknown node may have reached the wrong swarm, so it stops nothing.
  if (view.cluster?.removedNodes.some((removed) => removed.nodeId === nodeId)) {
    return refusal(RefusalKind.NODE_REMOVED, `node ${nodeId} was removed from swarm`);
  }
  if (view.table("node").get(nodeId)) return undefined;
  return refusal(RefusalKind.NODE_UNKNOWN, `node ${nodeId} is not a node of this swarm`);
}

/** Tells an agent whether the nodes that share its engine still manage their containers, or were removed. */
export function nodeStatesFor(
  { nodeIds }: NodeQuestion,
  view: View,
  hasSession: (nodeId: string) => boolean,
): NodeStandings {
  const removed = new Set(view.cluster?.removedNodes.map(({ nodeId }) => nodeId));
  return {
    // A node's row says Ready for up to 30 s after its daemon stopped.
    ready: nodeIds.filter(hasSession),
    removed: nodeIds.filter((id) => removed.has(id)),
  };
}

export const superseded = refusal(
  RefusalKind.SUPERSEDED,
  "another session of this node took over: is the same node running twice?",
);

/** The refusal of a host while another one runs as its node. */
export function duplicateRefusal(nodeId: string, view: View): Refusal {
  return refusal(
    RefusalKind.DUPLICATE,
    duplicateError(nodeId, view.table("node").get(nodeId)?.status?.addr ?? "another address"),
  );
}

export const undecided = refusal(
  RefusalKind.SUPERSEDED,
  "waiting to see whether this node is still running at its previous address",
);

export const notLeading = refusal(RefusalKind.NOT_LEADER, "this manager does not lead the swarm any more");

function protocolRefusal(format: number): Refusal | undefined {
  if (format === protocolFormat) return undefined;
  const [whose, age] = format > protocolFormat ? ["manager", "newer"] : ["node", "older"];
  const text = `the node uses session format ${format}, ${age} than this manager's ${protocolFormat}: upgrade the ${whose}`;
  return refusal(RefusalKind.PROTOCOL, text);
}

function refusal(kind: RefusalKind, message: string): Refusal {
  return { kind, message, leaderAddr: "" };
}
