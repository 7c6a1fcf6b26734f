// Where the tasks of a planned change would go, and why some would find no node.

import { plural, wallTime } from "../../base/index.js";
import type { ExplainedWait, PlacedTasks, Plan, PlannedData } from "../../docker/index.js";
import { type Service, TaskState } from "../../gen/skep/v1/objects.js";
import { UpdateOrder } from "../../gen/skep/v1/specs.js";
import { newTask, updateOf } from "../../model/index.js";
import { askedBy, type NodeSet, type PlannedPlacement } from "../../scheduler/index.js";
import { networkIdsOf, type Transaction, type View } from "../../store/index.js";
import { isRollingBack } from "../orchestrator/index.js";
import { dataHelp } from "./data-help.js";
import { DataTrial } from "./data-steps.js";
import { wouldHelp } from "./help.js";
import { hostname, naturally, timeText } from "./names.js";
import { examine, explainNode, refusals } from "./nodes.js";
import type { TasksBetween } from "./tasks-between.js";
import {
  firstExtras,
  isUnplaced,
  place,
  placedMax,
  type ServiceChange,
  type ToPlace,
  toPlace,
  type Unplaced,
} from "./trial.js";
import { namesMax } from "./waits.js";

/** The maximum number of nodes listed with the tasks they would get. */
export const placesMax = 100;

type Places = Pick<Plan, "Placed" | "PlacedLeftOut" | "Unplaced" | "UnplacedWhy" | "Warnings" | "WouldHelp"> &
  PlannedData;

/** Afterwards `draft` and `nodes` contain the placed tasks. So the caller can see what refuses the others. */
export function* placing(
  draft: Transaction,
  change: ServiceChange,
  nodes: NodeSet,
  nowMs: number,
): Generator<void, Places> {
  const { service, spec, between } = change;
  const data = new DataTrial(draft);
  data.dropped(service, between.replaced, spec);
  data.dropped(service, between.removed, undefined);
  const replaced = data.move(service, spec, between.replaced);
  const asking = [...data.move(service, spec, between.added), ...replaced];
  const tried = toPlace(draft, change, asking.slice(0, placedMax));
  const startFirst = updateOf(spec, isRollingBack(service)).order === UpdateOrder.START_FIRST;
  // Under start-first, the new tasks need room beside the old ones, for as many slots as change at a time.
  const cramped = startFirst ? firstExtras(draft, change, nodes, nowMs).filter(isUnplaced) : [];
  const gone = [...between.removed, ...replaced].map(({ id }) => id);
  const placements = place(draft, tried, { nodes, leaving: gone, nowMs });
  data.placed(tried, placements);
  yield;
  const homeless = placements.filter(isUnplaced);
  if (homeless.length > 0) settleDraft(draft, service, tried, { placements, gone });
  const worst = homeless.length > 0 ? homeless : cramped;
  const names = new Map(tried.map(({ taskId, name }) => [taskId, name]));
  const why = worst.length === 0 ? undefined : unplaced(draft, change, { homeless: worst, names, nowMs });
  const listed = countByNode(draft, placements);
  return {
    // Tasks that cannot start beside the old ones have no node yet.
    Placed: cramped.length > 0 ? [] : listed.slice(0, placesMax),
    PlacedLeftOut: Math.max(0, listed.length - placesMax),
    Unplaced: homeless.length,
    ...(why === undefined ? {} : { UnplacedWhy: why.wait }),
    ...data.planned,
    WouldHelp: why?.help ?? [],
    Warnings: warnings({
      between,
      homeless: homeless.length,
      cramped: cramped.length,
      startFirst,
      asked: asking.length,
    }),
  };
}

function settleDraft(
  draft: Transaction,
  { id: serviceId, revision }: Service,
  tried: readonly ToPlace[],
  { placements, gone }: { readonly placements: readonly PlannedPlacement[]; readonly gone: readonly string[] },
): void {
  for (const id of gone) draft.delete("task", id);
  const slots = new Map(tried.map(({ taskId, slot }) => [taskId, slot]));
  for (const { taskId: id, nodeId } of placements) {
    if (nodeId === undefined) continue;
    const task = newTask({ id, serviceId, revision, slot: slots.get(id) ?? 0, now: wallTime(0) });
    draft.put("task", { ...task, nodeId, status: task.status && { ...task.status, state: TaskState.ASSIGNED } });
  }
}

export function countByNode(view: View, placements: readonly PlannedPlacement[]): readonly PlacedTasks[] {
  const counts = new Map<string, number>();
  for (const { nodeId } of placements) if (nodeId !== undefined) counts.set(nodeId, (counts.get(nodeId) ?? 0) + 1);
  return [...counts]
    .map(([NodeID, Tasks]) => ({ NodeID, Hostname: hostname(view, NodeID), Tasks }))
    .sort((a, b) => b.Tasks - a.Tasks || naturally(a.Hostname, b.Hostname));
}

function unplaced(
  view: View,
  { service, spec }: ServiceChange,
  found: {
    readonly homeless: readonly Unplaced[];
    readonly names: ReadonlyMap<string, string>;
    readonly nowMs: number;
  },
): { readonly wait: ExplainedWait; readonly help: readonly string[] } {
  const { homeless, names, nowMs } = found;
  const asked = askedBy(view, service.id, spec, networkIdsOf(view, spec));
  const data = homeless[0]?.data;
  // Other nodes do not matter to a task that waits for its home.
  const home = view.table("node").get(view.table("volume").get(data?.volume ?? "")?.home ?? "");
  const { nodes, leftOut } = examine(view, asked, data ? (home ? [home] : []) : view.table("node").all());
  const asker = { serviceName: service.name, constraints: spec.task?.placement?.constraints ?? [] };
  return {
    wait: {
      Stage: "scheduler",
      State: "pending",
      Reason: homeless[0]?.reason ?? "",
      ...(data && { DataCause: data.cause }),
      Since: timeText(nowMs),
      Tasks: homeless.slice(0, namesMax).map(({ taskId }) => names.get(taskId) ?? taskId),
      TaskCount: homeless.length,
      Nodes: nodes.map((node) => explainNode(view, node)),
      NodesLeftOut: leftOut,
      Refused: refusals(nodes),
    },
    help: [...new Set([...(data ? dataHelp(view, data) : []), ...wouldHelp(view, asked, asker, nodes)])],
  };
}

function warnings(found: {
  readonly between: TasksBetween;
  readonly homeless: number;
  readonly cramped: number;
  readonly startFirst: boolean;
  readonly asked: number;
}): readonly string[] {
  const { between, homeless, cramped, startFirst, asked } = found;
  return [
    ...(asked > placedMax ? [`Only ${placedMax} of ${asked} new tasks were checked for placement.`] : []),
    ...(homeless > 0 ? [`${plural(homeless, "new task")} would find no node and wait.`] : []),
    ...(homeless > 0 && between.replaced.length > 0 && !startFirst
      ? [
          "With order stop-first an old task is stopped before its replacement has a node. With --update-order start-first the old task would keep running.",
        ]
      : []),
    ...(homeless === 0 && cramped > 0
      ? [
          "There is no room for a new task beside the old tasks, so the update would wait. Use --update-order stop-first to avoid this.",
        ]
      : []),
  ];
}
