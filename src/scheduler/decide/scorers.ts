// The scorers that rank the nodes which passed the filters. The first scorer that tells two nodes apart
// decides. Docker ranks by failures, by the tasks of the service and by all tasks.

import { zoneOf } from "../../model/index.ts";
import type { Needs, PlacementRequest } from "./needs.ts";
import type { NodeInfo } from "./node-info.ts";
import type { NodeSet } from "./node-set.ts";

export interface Scorer {
  readonly name: string;
  /** Whether the scorer has anything to rank for tasks with these needs. Absent: always. */
  isActive?(needs: Needs): boolean;
  /**
   * Set it if placing a task can change the score of other nodes, as a rule about a whole zone does. Then all nodes are
   * ranked again for each task.
   */
  readonly dependsOnOtherNodes?: true;
  /** Returns the function that scores a node. The lower score is better. */
  prepare(context: ScoreContext): (info: NodeInfo) => number;
}

export interface ScoreContext extends PlacementRequest {
  /** Service and revision. */
  readonly key: string;
  readonly nodes: NodeSet;
  readonly nowMs: number;
}

export const scorers: readonly Scorer[] = [
  {
    // Avoids nodes that cannot reach some other nodes through the overlay networks.
    name: "lost paths",
    isActive: (needs) => needs.joinsOverlay,
    prepare: ({ nodes: { lostPaths } }) => (lostPaths.isEmpty ? () => 0 : (info) => lostPaths.scoreOf(info)),
  },
  { name: "disk pressure", prepare: () => (info) => (info.node.status?.diskPressure ? 1 : 0) },
  {
    name: "recent failures",
    prepare({ nodes, key, nowMs }) {
      const penalties = nodes.failures.penalties(key, nowMs);
      return penalties.size === 0 ? () => 0 : (info) => penalties.get(info) ?? 0;
    },
  },
  {
    // Wishes are affinity rules that are not required. A node also gains for each service that runs there and wants to
    // be with this one.
    name: "wishes",
    isActive: (needs) => needs.affinity !== undefined,
    prepare:
      ({ needs: { affinity } }) =>
      ({ node }) =>
        affinity === undefined ? 0 : affinity.unmetWishes(node) - affinity.waitingFollowers(node),
  },
  {
    name: "zone of the stack",
    isActive: (needs) => needs.joinsOverlay,
    prepare(context) {
      const zones = context.nodes.zones?.wantedFor(context);
      return zones?.size ? ({ node }) => Number(!zones.has(zoneOf(node))) : () => 0;
    },
  },
  // A packed service fills one node after the other. `staying` counts a node's tasks, without those that a stop-first
  // update is about to stop.
  { name: "most tasks", isActive: (needs) => needs.isPacked, prepare: () => (info) => -info.staying },
  { name: "least free resources", isActive: (needs) => needs.isPacked, prepare: () => (info) => info.freeScore },
  {
    name: "tasks of the service",
    // Most nodes have no such task, and one set answers faster than the counts of every node.
    prepare:
      ({ nodes, serviceId }) =>
      (info) =>
        nodes.holders(serviceId)?.has(info) ? info.stayingOf(serviceId) : 0,
  },
  { name: "all tasks", prepare: () => (info) => info.staying },
  { name: "free resources", prepare: () => (info) => -info.freeScore },
];

/** Negative if `a` is the better node. */
export type Comparator = (a: NodeInfo, b: NodeInfo) => number;

/** The scorers that have something to rank for tasks with these needs. */
export function activeScorers(needs: Needs, table = scorers): readonly Scorer[] {
  return table.filter((scorer) => scorer.isActive?.(needs) ?? true);
}

/** Sorts the best node first. Among equal nodes the lower id wins, so that the order is deterministic. */
export function comparator(context: ScoreContext, active = activeScorers(context.needs)): Comparator {
  const scores = active.map((scorer) => scorer.prepare(context));
  return (a, b) => {
    for (const score of scores) {
      const difference = score(a) - score(b);
      if (difference !== 0) return difference;
    }
    return a.id < b.id ? -1 : 1;
  };
}
