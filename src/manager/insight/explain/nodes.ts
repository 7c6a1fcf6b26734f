// A table of nodes and filters: what each filter says of each node, for a task that waits for a node.

import type { ExplainedNode, NodeCheck } from "../../../docker/index.ts";
import { type Node, NodeState } from "../../../gen/skep/v1/objects.ts";
import { NodeAvailability } from "../../../gen/skep/v1/specs.ts";
import { nodeName, satisfiesAll } from "../../../model/index.ts";
import {
  type FilterName,
  type FilterResult,
  type NodeInfo,
  type NodeSet,
  nodeInfoOf,
  type PlacementRequest,
  runFilters,
} from "../../../scheduler/index.ts";
import { derived, type View } from "../../../store/index.ts";
import { compareNatural, nameOfTask } from "../names.ts";

/** Nodes checked and listed for one cause. Nodes that could most easily take the task come first. */
export const nodesListedMax = 100;

/** A node that was checked, with all its reasons to refuse. */
export interface EvaluatedNode {
  readonly info: NodeInfo;
  readonly checks: readonly FilterResult[];
  readonly refused: number;
}

export interface Evaluation {
  readonly nodes: readonly EvaluatedNode[];
  readonly leftOut: number;
}

/** Checks the candidate nodes, and only as many as are listed. `planned`: the nodes as a plan has filled them. */
export function evaluateNodes(
  view: View,
  request: PlacementRequest,
  among: Iterable<Node>,
  planned?: NodeSet,
): Evaluation {
  const ranked = [...among]
    .map((node) => ({ node, name: nodeName(node), rank: distance(node, request) }))
    .sort((a, b) => a.rank - b.rank || compareNatural(a.name, b.name));
  const nodes = ranked
    .slice(0, nodesListedMax)
    .map(({ node }) => evaluateNode(request, planned?.get(node.id) ?? sharedInfoOf(view, node)))
    .sort((a, b) => a.refused - b.refused);
  return { nodes, leftOut: Math.max(0, ranked.length - nodesListedMax) };
}

/** The overview explains every service, and a node may have the tasks of them all. */
const knownInfos = derived((view) => ({ view, byNode: new WeakMap<Node, NodeInfo>() }));

function sharedInfoOf(asked: View, node: Node): NodeInfo {
  const { view, byNode } = knownInfos(asked);
  return byNode.getOrInsertComputed(node, () => nodeInfoOf(view, node));
}

export function explainNode(view: View, { info, checks }: EvaluatedNode): ExplainedNode {
  return {
    ID: info.id,
    Hostname: nodeName(info.node),
    Checks: checks.map((check) => explainCheck(view, check)),
  };
}

/** How many nodes each filter refuses, the largest number first. */
export function rejectionsByFilter(
  nodes: readonly EvaluatedNode[],
): readonly { readonly Filter: string; readonly Nodes: number }[] {
  const counts = new Map<FilterName, number>();
  for (const { checks } of nodes) {
    for (const { filter, failure } of checks) if (failure) counts.set(filter, (counts.get(filter) ?? 0) + 1);
  }
  return [...counts]
    .sort((a, b) => b[1] - a[1])
    .map(([filter, count]) => ({ Filter: filterNames[filter], Nodes: count }));
}

function evaluateNode(request: PlacementRequest, info: NodeInfo): EvaluatedNode {
  const checks = runFilters(request, info);
  return { info, checks, refused: checks.filter(({ failure }) => failure !== undefined).length };
}

/**
 * How far the node is from taking the task, estimated from its row alone. So the tasks of most nodes need not be read.
 */
function distance(node: Node, { needs }: PlacementRequest): number {
  const isActive = (node.spec?.availability ?? NodeAvailability.ACTIVE) === NodeAvailability.ACTIVE;
  const isReady = node.status?.state === NodeState.READY;
  return Number(!isReady) + Number(!isActive) + Number(!satisfiesAll(node, needs.constraints));
}

const filterNames: Readonly<Record<FilterName, string>> = {
  ready: "node",
  resource: "resources",
  plugin: "plugins",
  constraint: "constraint",
  platform: "platform",
  "host port": "port",
  "max replicas": "max-replicas-per-node",
  engine: "engine",
  version: "version",
  allowance: "host-access",
  encryption: "encryption",
  network: "network",
  affinity: "affinity",
  group: "group",
};

function explainCheck(view: View, { filter, failure }: FilterResult): NodeCheck {
  const Filter = filterNames[filter];
  if (failure === undefined) return { Filter, Passes: true, Says: "ok" };
  const { detail, holderId } = failure;
  const named = holderId === undefined ? detail : detail.replace(`task ${holderId}`, nameOfTask(view, holderId));
  // The text is shown next to the filter's name.
  return { Filter, Passes: false, Says: named.replace(/^port /, "") };
}
