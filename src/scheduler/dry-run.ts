// Answers without writing anything: why nodes refuse a task, and where tasks that do not exist yet would go. Pure.
//
// For example, a plan scales `web` by three tasks, and the nodes have memory for two. `planPlacement` copies the nodes
// into a `NodeSet`, and places the tasks there as the scheduler would. Two get a node, and the third gets a reason.

import type { Node, Service, Task } from "../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../gen/skep/v1/specs.ts";
import { hasLocalMounts, isGlobal, isOnNode, isWanted } from "../model/index.ts";
import {
  atOnce,
  dataUserForSpec,
  dataUserOf,
  groupMembersOf,
  groupNodeOf,
  isGrouped,
  networkIdsOf,
  nodeIdsOfMembers,
  nodeOfGroup,
  requiredMembersOf,
  revisionId,
  specOf,
  taskSpecOf,
  type View,
} from "../store/index.ts";
import { censusOf } from "./affinity/census.ts";
import { ruleIndexOf } from "./affinity/rule-index.ts";
import { besideOwnSlot, replacingOn } from "./affinity/slot.ts";
import { ClusterState } from "./cluster.ts";
import { activeFilters, countRejections, explain, type RejectionCount } from "./decide/filters.ts";
import type { Needs, PlacementRequest } from "./decide/needs.ts";
import { NodeInfo } from "./decide/node-info.ts";
import type { NodeSet } from "./decide/node-set.ts";
import { type Group, place, reserveOnNode } from "./decide/place.ts";
import { StackZones } from "./decide/zones.ts";
import { groupNameOf, groupNeedsOf } from "./groups/needs.ts";
import { decidePlacement } from "./groups/placement.ts";
import { nothingFound } from "./homes/decision.ts";
import type { Blocker, DataWait } from "./homes/waits.ts";
import { needsWithNetworks } from "./networks.ts";

/** The needs of a spec's tasks, whether the service exists yet or not. `census`: where affinity finds other tasks. */
export function placementRequest(
  view: View,
  serviceId: string,
  spec: ServiceSpec,
  networkIds: readonly string[],
  census = censusOf(view),
): PlacementRequest {
  return {
    serviceId,
    needs: ruleIndexOf(view).apply(needsWithNetworks(view, spec, networkIds), serviceId, census),
  };
}

/** The needs and filters of a service's next tasks. Its affinity rules see later changes of `nodes`. */
export function groupOfService(view: View, service: Service, nodes: NodeSet): Group {
  const spec = specOf(view, service);
  const own = placementRequest(view, service.id, spec, networkIdsOf(view, spec), nodes.census);
  const request = withGroup(view, own, { slot: 0 }, nodes.census);
  return { ...request, key: revisionId(service.id, service.revision), filters: activeFilters(request.needs) };
}

/** The needs of an existing task. */
export function placementRequestOfTask(view: View, task: Task): PlacementRequest {
  return withGroup(view, ownRequestOf(view, task), task);
}

function ownRequestOf(view: View, task: Task): PlacementRequest {
  return besideOwnSlot(view, placementRequest(view, task.serviceId, taskSpecOf(view, task), task.networkIds), task);
}

/**
 * Adds the needs of a service that must share a node with others. A sidecar requires the node of its owner's task, and
 * a group with a volume requires that volume's node. Otherwise the node must fit the other members too.
 */
export function withGroup(
  view: View,
  request: PlacementRequest,
  { slot, ownerTaskId }: Pick<Task, "slot" | "ownerTaskId">,
  census = censusOf(view),
): PlacementRequest {
  const { serviceId, needs } = request;
  const service = view.table("service").get(serviceId);
  const spec = service && specOf(view, service);
  if (spec === undefined || isGlobal(spec) || !isGrouped(view, spec)) return request;
  const all = groupMembersOf(view, serviceId);
  const required = requiredMembersOf(view, all, serviceId);
  // If the group is spread over several nodes, only the members that this service requires count.
  const members = required && nodeIdsOfMembers(view, all).length > 1 ? required : all;
  const node = members === all ? nodeOfGroup(view, serviceId, slot) : groupNodeOf(view, members, slot);
  const ownerNodeId = view.table("task").get(ownerTaskId ?? "")?.nodeId;
  const dataNodeId = node?.data && node.nodeId;
  const nodeId = ownerNodeId ?? dataNodeId;
  const group = nodeId
    ? { name: groupNameOf(members), nodeId, others: [] }
    : groupNeedsOf(view, members, { serviceId, slot }, census);
  return { serviceId, needs: { ...needs, group } };
}

/**
 * One node with the tasks on it now; reads only that node's tasks. `known`: needs by revision, which a caller keeps
 * while it checks several nodes.
 */
export function nodeInfoOf(view: View, node: Node, known: Map<string, Needs> = new Map()): NodeInfo {
  const info = new NodeInfo(node);
  for (const task of view.table("task").by("node", node.id)) {
    const { id: taskId, serviceId, assignedGeneric: generic } = task;
    if (!isOnNode(task)) continue;
    const key = revisionId(serviceId, task.revision);
    const needs = known.get(key) ?? needsWithNetworks(view, taskSpecOf(view, task), task.networkIds);
    known.set(key, needs);
    info.add({ taskId, serviceId, needs, generic, isActive: isWanted(task) });
  }
  return info;
}

/** All nodes with their tasks and recent failures. It reads every node and task, so do not call it for each event. */
export function nodeSetOf(view: View, nowMs: number): NodeSet {
  return atOnce(buildNodeSetInSteps(view, nowMs));
}

/** The same in steps of a few rows. Changes that come meanwhile may be in the result or not. */
export function* buildNodeSetInSteps(view: View, nowMs: number): Generator<void, NodeSet> {
  const cluster = new ClusterState(view);
  let seen = 0;
  for (const _ of cluster.rebuild(nowMs)) if (++seen % stepRows === 0) yield;
  return cluster.nodes;
}

/** Why a PENDING task waits for its data; undefined: its data does not hold it back. */
export function dataWaitOf(view: View, task: Task, nodes: NodeSet, nowMs: number): DataWait | undefined {
  const request = ownRequestOf(view, task);
  const group = { ...request, key: revisionId(task.serviceId, task.revision), filters: activeFilters(request.needs) };
  const decision = decidePlacement(dataUserOf(view, task), {
    view,
    nodes,
    group,
    task,
    locations: nothingFound,
    nowMs,
    isPlan: true,
  });
  // The cause `group` means that no node fits the task's group of services, which has nothing to do with data.
  return decision.kind === "wait" && decision.wait.cause !== "group" ? decision.wait : undefined;
}

/** Rows read in one step. */
const stepRows = 256;

/** A task to place. It need not exist. */
export interface PlannedTask {
  readonly taskId: string;
  readonly serviceId: string;
  readonly revision: number;
  readonly spec: ServiceSpec;
  readonly networkIds: readonly string[];
  /** Absent: the task's data is not considered. */
  readonly slot?: number;
  /** The node of the task that keeps running until this task replaces it. */
  readonly beside?: Node | undefined;
}

export type PlannedPlacement =
  | {
      readonly taskId: string;
      readonly nodeId: string;
      /**
       * Present: the task starts without its data, as the data policy `prefer` allows. It says what rules out the
       * data's node.
       */
      readonly leaves?: Blocker;
    }
  | {
      readonly taskId: string;
      readonly nodeId: undefined;
      readonly reason: string;
      readonly refused: readonly RejectionCount[];
      /** Present: the task waits for its data. */
      readonly data?: DataWait;
    };

/**
 * Where these tasks would be placed if they were PENDING now, in their order. `leaving`: tasks that will have ended by
 * then, as under stop-first. Writes nothing; the scheduler may decide otherwise if the cluster changes meanwhile.
 * `nodes`, if given, keeps the placed tasks.
 */
export function planPlacement(
  view: View,
  tasks: readonly PlannedTask[],
  options: { readonly nowMs: number; readonly leaving?: Iterable<string>; readonly nodes?: NodeSet },
): readonly PlannedPlacement[] {
  const nodes = options.nodes ?? nodeSetOf(view, options.nowMs);
  nodes.zones = new StackZones(view, nodes);
  for (const taskId of options.leaving ?? []) nodes.vacate(taskId);
  return groupAdjacent(tasks).flatMap((run) => placeRun(view, run, nodes, options.nowMs));
}

/** Groups neighbours with the same needs, so that the nodes are checked once for all of them. */
function groupAdjacent(tasks: readonly PlannedTask[]): readonly (readonly PlannedTask[])[] {
  const runs: PlannedTask[][] = [];
  for (const task of tasks) {
    const run = runs.at(-1);
    const [first] = run ?? [];
    const isAlike = first?.spec === task.spec && first.serviceId === task.serviceId && first.revision === task.revision;
    if (isAlike) run?.push(task);
    else runs.push([task]);
  }
  return runs;
}

function placeRun(view: View, run: readonly PlannedTask[], nodes: NodeSet, nowMs: number): readonly PlannedPlacement[] {
  const [first] = run;
  if (first === undefined) return [];
  const request = placementRequest(view, first.serviceId, first.spec, first.networkIds, nodes.census);
  const key = revisionId(first.serviceId, first.revision);
  const shared = { ...request, key, filters: activeFilters(request.needs) };
  const followsGroup = isGrouped(view, first.spec) && !isGlobal(first.spec);
  const isTiedToNode = hasLocalMounts(first.spec) || followsGroup;
  // Affinity rules must not count the task that is being replaced, so such tasks are placed one by one.
  const dependsOnOldTask = first.beside && request.needs.affinity;
  if (!isTiedToNode && !dependsOnOldTask) return placeIgnoringData(run, shared, nodes, nowMs);
  return run.flatMap((task): readonly PlannedPlacement[] => {
    const { taskId, serviceId, slot, spec, beside } = task;
    const group = replacingOn(shared, beside ? [beside] : []);
    if (slot === undefined || !isTiedToNode) return placeIgnoringData([task], group, nodes, nowMs);
    const user = dataUserForSpec(view, { serviceId, slot }, spec);
    const decision = decidePlacement(user, { view, nodes, group, locations: nothingFound, nowMs, isPlan: true });
    if (decision.kind === "wait") return [waiting(taskId, decision.wait)];
    const placed =
      decision.kind === "node"
        ? [{ taskId, nodeId: reserveOnNode(nodes, group, taskId, decision.info).info.id }]
        : placeIgnoringData([task], group, nodes, nowMs);
    const leaves = decision.inputs.blocker;
    return placed.map((each) => (each.nodeId !== undefined && leaves ? { ...each, leaves } : each));
  });
}

function waiting(taskId: string, wait: DataWait): PlannedPlacement {
  return { taskId, nodeId: undefined, reason: wait.reason, refused: [], ...(wait.cause !== "group" && { data: wait }) };
}

function placeIgnoringData(
  run: readonly PlannedTask[],
  group: Group,
  nodes: NodeSet,
  nowMs: number,
): readonly PlannedPlacement[] {
  const ids = run.map(({ taskId }) => taskId);
  const placed = place(nodes, group, ids, nowMs).map(({ taskId, info }) => ({ taskId, nodeId: info.id }));
  if (placed.length === run.length) return placed;
  const refused = countRejections(nodes.all(), group);
  const reason = explain(refused);
  return [...placed, ...ids.slice(placed.length).map((taskId) => ({ taskId, nodeId: undefined, reason, refused }))];
}
