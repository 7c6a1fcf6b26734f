// Predicts on which nodes the tasks of a planned change would run, and why some would find no node.

import { plural, wallTime } from "../../../base/index.ts";
import type { ExplainedWait, PlacedTasks, Plan, PlannedData } from "../../../docker/index.ts";
import { type Service, type Task, TaskState } from "../../../gen/skep/v1/objects.ts";
import { UpdateOrder } from "../../../gen/skep/v1/specs.ts";
import { effectiveUpdateConfig, newTask, singleWriterDataOf, updatesReaders } from "../../../model/index.ts";
import { type NodeSet, type PlannedPlacement, placementRequest, withGroup } from "../../../scheduler/index.ts";
import { networkIdsOf, type Transaction, type View } from "../../../store/index.ts";
import { isRollingBack } from "../../orchestrator/index.ts";
import type { MoveFacts } from "../../volumes/mover/index.ts";
import { firstHints, placementHints } from "../explain/help.ts";
import { evaluateNodes, explainNode, rejectionsByFilter } from "../explain/nodes.ts";
import { namesMax } from "../explain/waits.ts";
import { compareNatural, hostname, timeText } from "../names.ts";
import {
  isUnplaced,
  place,
  placedMax,
  placeSurgeTasks,
  type ServiceChange,
  type TaskToPlace,
  tasksToPlace,
  type Unplaced,
} from "../trial.ts";
import { dataHelp } from "../volumes/help.ts";
import { DataPlanner } from "../volumes/plan-steps.ts";
import type { TaskDiff } from "./tasks-between.ts";

/** The maximum number of nodes listed with the tasks they would get. */
export const placesMax = 100;

type PlacementPlan = Pick<Plan, "Placed" | "PlacedLeftOut" | "Unplaced" | "UnplacedWhy" | "Warnings" | "WouldHelp"> &
  PlannedData;

interface PlacingInputs {
  readonly nodes: NodeSet;
  readonly nowMs: number;
  readonly facts: MoveFacts;
  readonly isBrief: boolean | undefined;
}

export const noPlacements: PlacementPlan = { Placed: [], PlacedLeftOut: 0, Unplaced: 0, WouldHelp: [], Warnings: [] };

/** Afterwards `draft` and `nodes` contain the placed tasks. So the caller can see what refuses the others. */
export function* planPlacements(
  draft: Transaction,
  change: ServiceChange,
  { nodes, nowMs, facts, isBrief }: PlacingInputs,
): Generator<void, PlacementPlan> {
  const { service, spec, diff } = change;
  const data = new DataPlanner(draft, facts);
  data.dropped(service, diff.replaced, spec);
  data.dropped(service, diff.removed, undefined);
  const replaced = data.move(service, spec, diff.replaced);
  const needingNodes = [...data.move(service, spec, diff.added), ...replaced];
  data.moveIdle(service, spec);
  const tried = tasksToPlace(draft, change, needingNodes.slice(0, placedMax));
  const { order, isDefaultOrder } = effectiveUpdateConfig(spec, isRollingBack(service), updatesReaders(service));
  const startFirst = order === UpdateOrder.START_FIRST;
  // Under start-first, the new tasks need capacity beside the old ones, for as many slots as change at a time.
  const crowded = startFirst ? placeSurgeTasks(draft, change, nodes, nowMs).filter(isUnplaced) : [];
  // If the user asked for start-first, the update waits for capacity. If that is only the default, an old task stops
  // first.
  const blockedSurge = isDefaultOrder ? [] : crowded;
  const leaving = [...diff.removed, ...replaced].map(({ id }) => id);
  const placements = place(draft, tried, { nodes, leaving, nowMs });
  data.placed(tried, placements);
  yield;
  const unschedulable = placements.filter(isUnplaced);
  if (unschedulable.length > 0) applyToDraft(draft, service, tried, { placements, leaving });
  const worst = unschedulable.length > 0 ? unschedulable : blockedSurge;
  const names = new Map(tried.map(({ taskId, name }) => [taskId, name]));
  const why =
    worst.length === 0 ? undefined : explainUnplaced(draft, change, { unschedulable: worst, names, nowMs, isBrief });
  const listed = countByNode(draft, placements);
  return {
    // Tasks that cannot start beside the old ones have no node yet.
    Placed: blockedSurge.length > 0 ? [] : listed.slice(0, placesMax),
    PlacedLeftOut: Math.max(0, listed.length - placesMax),
    Unplaced: unschedulable.length,
    ...(why === undefined ? {} : { UnplacedWhy: why.wait }),
    ...data.planned,
    WouldHelp: why?.help ?? [],
    Warnings: warnings({
      diff,
      unschedulable: unschedulable.length,
      blockedSurge: blockedSurge.length,
      makesRoom: isDefaultOrder && crowded.length > 0,
      startFirst,
      mayStartFirst: updatesReaders(service) || singleWriterDataOf(spec) === undefined,
      requested: needingNodes.length,
    }),
  };
}

function applyToDraft(
  draft: Transaction,
  service: Service,
  tried: readonly TaskToPlace[],
  { placements, leaving }: { readonly placements: readonly PlannedPlacement[]; readonly leaving: readonly string[] },
): void {
  for (const id of leaving) if (draft.table("task").get(id)) draft.delete("task", id);
  const slots = new Map(tried.map(({ taskId, slot }) => [taskId, slot]));
  for (const { taskId: id, nodeId } of placements)
    if (nodeId !== undefined) putPlacedTask(draft, service, { id, slot: slots.get(id) ?? 0, nodeId });
}

export function putPlacedTask(
  draft: Transaction,
  { id: serviceId, revision }: Service,
  { id, slot, nodeId }: Pick<Task, "id" | "slot" | "nodeId">,
): void {
  const task = newTask({ id, serviceId, revision, slot, now: wallTime(0) });
  draft.put("task", { ...task, nodeId, status: task.status && { ...task.status, state: TaskState.ASSIGNED } });
}

export function countByNode(view: View, placements: readonly PlannedPlacement[]): readonly PlacedTasks[] {
  const counts = new Map<string, number>();
  for (const { nodeId } of placements) if (nodeId !== undefined) counts.set(nodeId, (counts.get(nodeId) ?? 0) + 1);
  return [...counts]
    .map(([NodeID, Tasks]) => ({ NodeID, Hostname: hostname(view, NodeID), Tasks }))
    .sort((a, b) => b.Tasks - a.Tasks || compareNatural(a.Hostname, b.Hostname));
}

function explainUnplaced(
  view: View,
  { service, spec }: ServiceChange,
  found: {
    readonly unschedulable: readonly Unplaced[];
    readonly names: ReadonlyMap<string, string>;
    readonly nowMs: number;
    readonly isBrief: boolean | undefined;
  },
): { readonly wait: ExplainedWait; readonly help: readonly string[] } {
  const { unschedulable, names, nowMs, isBrief } = found;
  const data = unschedulable[0]?.data;
  const wait = {
    Stage: "scheduler",
    State: "pending",
    Reason: unschedulable[0]?.reason ?? "",
    ...(data && { DataCause: data.cause }),
    Since: timeText(nowMs),
    Tasks: unschedulable.slice(0, namesMax).map(({ taskId }) => names.get(taskId) ?? taskId),
    TaskCount: unschedulable.length,
  } as const;
  const help = data ? dataHelp(view, data, nowMs) : [];
  if (isBrief) return { wait, help };
  const request = withGroup(view, placementRequest(view, service.id, spec, networkIdsOf(view, spec)), { slot: 1 });
  // Other nodes do not matter to a task that waits for its home.
  const home = view.table("node").get(view.table("volume").get(data?.volume ?? "")?.home ?? "");
  const { nodes, leftOut } = evaluateNodes(view, request, data ? (home ? [home] : []) : view.table("node").all());
  const subject = { serviceName: service.name, constraints: spec.task?.placement?.constraints ?? [] };
  const Nodes = nodes.map((node) => explainNode(view, node));
  return {
    wait: { ...wait, Nodes, NodesLeftOut: leftOut, Refused: rejectionsByFilter(nodes) },
    help: [...new Set([...help, ...firstHints(placementHints(view, request, subject, nodes))])],
  };
}

function warnings(found: {
  readonly diff: TaskDiff;
  readonly unschedulable: number;
  readonly blockedSurge: number;
  readonly makesRoom: boolean;
  readonly startFirst: boolean;
  readonly mayStartFirst: boolean;
  readonly requested: number;
}): readonly string[] {
  const { diff, unschedulable, blockedSurge, startFirst, mayStartFirst, requested } = found;
  return [
    ...(requested > placedMax ? [`Only ${placedMax} of ${requested} new tasks were checked for placement.`] : []),
    ...(unschedulable > 0
      ? [`${plural(unschedulable, "new task")} would have no suitable node and stay pending.`]
      : []),
    ...(unschedulable > 0 && diff.replaced.length > 0 && !startFirst && mayStartFirst
      ? [
          "With order stop-first an old task is stopped before its replacement has a node. With --update-order start-first the old task would keep running.",
        ]
      : []),
    ...(unschedulable === 0 && found.makesRoom
      ? ["There is no capacity for a new task alongside the old tasks, so an old task would stop first."]
      : []),
    ...(unschedulable === 0 && blockedSurge > 0
      ? [
          "There is no capacity for a new task alongside the old tasks, so the update would wait. Use --update-order stop-first to avoid this.",
        ]
      : []),
  ];
}
