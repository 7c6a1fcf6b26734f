// Dry-runs the scheduler for a plan, to see where tasks that do not exist yet would be placed. Nothing is stored.

import type { Node, Service, Task } from "../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { effectiveUpdateConfig } from "../../model/index.ts";
import {
  explainRefusals,
  firstFilterFailure,
  type NodeSet,
  nodeInfoOf,
  type PlacementRequest,
  type PlannedPlacement,
  type PlannedTask,
  placementRequest,
  planPlacement,
  reserveOnNode,
} from "../../scheduler/index.ts";
import { networkIdsOf, type View } from "../../store/index.ts";
import { isRollingBack } from "../orchestrator/index.ts";
import { slotName } from "./names.ts";
import type { TaskDiff } from "./plan/tasks-between.ts";

/**
 * The maximum number of tasks placed on trial. The others are assumed to go the same way.
 * @limit Requests: tasks that a plan tries to place
 */
export const placedMax = 1_000;

/** A change, as far as it is known before its tasks have nodes. */
export interface ServiceChange {
  readonly service: Service;
  readonly spec: ServiceSpec;
  readonly diff: TaskDiff;
}

/** A task to place; it has a node if that is decided already. */
export interface TaskToPlace extends PlannedTask {
  readonly node: Node | undefined;
  readonly slot: number;
  /** `web.3` */
  readonly name: string;
}

interface PlacementOptions {
  readonly nodes: NodeSet;
  readonly leaving: readonly string[];
  readonly nowMs: number;
}

export function place(view: View, tasks: readonly TaskToPlace[], where: PlacementOptions): readonly PlannedPlacement[] {
  for (const taskId of where.leaving) where.nodes.vacate(taskId);
  // Only the tasks of a global service already have a node.
  const free = tasks.filter(({ node }) => node === undefined);
  const [first] = tasks;
  const request = first && placementRequest(view, first.serviceId, first.spec, first.networkIds, where.nodes.census);
  const settled = tasks.flatMap((task) =>
    task.node === undefined || request === undefined
      ? []
      : [checkPreassigned(view, task, task.node, { request, nodes: where.nodes })],
  );
  return [...settled, ...planPlacement(view, free, where)];
}

/** In a global service the slot is the node, which takes the task or refuses it. */
function checkPreassigned(
  view: View,
  task: TaskToPlace,
  node: Node,
  { request, nodes }: { readonly request: PlacementRequest; readonly nodes: NodeSet },
): PlannedPlacement {
  const info = nodes.get(node.id);
  const refusal = firstFilterFailure(request, info ?? nodeInfoOf(view, node));
  if (refusal === undefined && info !== undefined) reserveOnNode(nodes, request, task.taskId, info);
  if (refusal === undefined) return { taskId: task.taskId, nodeId: node.id };
  const refused = [{ filter: refusal.filter, count: 1 }];
  return { taskId: task.taskId, nodeId: undefined, reason: explainRefusals(refused), refused };
}

export function tasksToPlace(
  view: View,
  { service, spec }: Omit<ServiceChange, "diff">,
  tasks: readonly Task[],
): readonly TaskToPlace[] {
  const networkIds = networkIdsOf(view, spec);
  return tasks.map(({ id, slot, nodeId, jobIteration }) => ({
    taskId: `new-${id}`,
    serviceId: service.id,
    revision: service.revision,
    spec,
    networkIds,
    node: slot === 0 ? view.table("node").get(nodeId) : undefined,
    slot,
    name: slotName(view, service.name, { slot, nodeId, jobIteration }),
  }));
}

/** The first tasks that would be replaced, each placed beside its old one. Afterwards `nodes` are as before. */
export function placeSurgeTasks(
  view: View,
  change: ServiceChange,
  nodes: NodeSet,
  nowMs: number,
): readonly PlannedPlacement[] {
  const { service, spec, diff } = change;
  const { parallelism } = effectiveUpdateConfig(spec, isRollingBack(service));
  const first = diff.replaced.slice(0, parallelism === 0 ? placedMax : Math.min(parallelism, placedMax));
  const tasks = tasksToPlace(view, change, first).map((task, at) => ({
    ...task,
    beside: view.table("node").get(first[at]?.nodeId ?? ""),
  }));
  const placements = place(view, tasks, { nodes, leaving: diff.removed.map(({ id }) => id), nowMs });
  for (const { taskId } of tasks) nodes.vacate(taskId);
  return placements;
}

export type Unplaced = PlannedPlacement & { readonly nodeId: undefined };

export function isUnplaced(placement: PlannedPlacement): placement is Unplaced {
  return placement.nodeId === undefined;
}
