// Chooses nodes for the tasks of one group. Each task goes to the node that is best at that moment.

import type { GenericResource } from "../../gen/skep/v1/specs.ts";
import { claimGeneric, zoneOf } from "../../model/index.ts";
import { Candidates, type Group } from "./candidates.ts";
import { passesAll } from "./filters.ts";
import type { NodeInfo } from "./node-info.ts";
import type { NodeSet } from "./node-set.ts";
import { activeScorers, comparator } from "./scorers.ts";

export type { Group };

export interface Placement {
  readonly taskId: string;
  readonly info: NodeInfo;
  readonly generic: readonly GenericResource[];
}

/**
 * Places as many of `taskIds` as the nodes can take, in order, and counts them on their nodes at once. A task that is
 * missing in the result found no node.
 */
export function place(
  nodes: NodeSet,
  group: Group,
  taskIds: readonly string[],
  nowMs: number,
  scorers = activeScorers(group.needs),
): readonly Placement[] {
  const context = { needs: group.needs, serviceId: group.serviceId, key: group.key, nodes, nowMs };
  // Usually a placement changes only its own node's rank. A rule about a whole zone changes that of other nodes too.
  const ranksEachTask = group.needs.affinity?.dependsOnOwnTasks || scorers.some((scorer) => scorer.dependsOnOtherNodes);
  const placements: Placement[] = [];
  // The zones in which the service should get a task, to be near the rest of its stack.
  let wantedZones = nodes.zones?.wantedFor(group);
  let candidates: Candidates | undefined;
  for (const taskId of taskIds) {
    if (candidates === undefined || ranksEachTask)
      candidates = new Candidates(nodes, group, comparator(context, scorers), ranksEachTask ? 1 : taskIds.length);
    const info = candidates.take();
    if (info === undefined) break;
    placements.push(reserveOnNode(nodes, group, taskId, info));
    // Puts the node back with its new task counted, so that it competes for the next task.
    candidates.add(info, 1);
    // One task near the stack's data is enough, so the nodes are ranked again for the others.
    if (wantedZones?.has(zoneOf(info.node))) [candidates, wantedZones] = [undefined, undefined];
  }
  return placements;
}

/**
 * Places one task that replaces another, on the other's node. It is allowed only where nothing but the limit of
 * replicas per node refuses it: the old task still counts there. Otherwise a start-first update of a full service would
 * wait forever.
 */
export function placeBesideReplaced(
  set: NodeSet,
  group: Group,
  taskId: string,
  replacedId: string,
): Placement | undefined {
  const info = set.nodeOfTask(replacedId);
  if (info === undefined || !mayExceedLimit(info, group, replacedId)) return undefined;
  const others = group.filters.filter((filter) => filter.name !== "max replicas");
  return passesAll(info, { ...group, filters: others }) ? reserveOnNode(set, group, taskId, info) : undefined;
}

/** Whether the node keeps the limit of replicas once the replaced task has left it. */
export function mayExceedLimit(info: NodeInfo, { serviceId, needs }: Group, replacedId: string): boolean {
  const replaced = info.occupants.get(replacedId);
  return (
    replaced?.isActive === true && replaced.serviceId === serviceId && info.countOf(serviceId) <= needs.maxReplicas
  );
}

/** Counts the task on its node at once. */
export function reserveOnNode(
  set: NodeSet,
  { needs, serviceId }: Pick<Group, "needs" | "serviceId">,
  taskId: string,
  info: NodeInfo,
): Placement {
  const generic = needs.generic.length === 0 ? none : claimGeneric(info.freeGeneric, needs.generic).claimed;
  set.occupy(info, { taskId, serviceId, needs, generic, isActive: true });
  return { taskId, info, generic };
}

const none: readonly GenericResource[] = [];
