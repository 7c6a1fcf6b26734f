// Tells where the tasks of a node and their data would go if the node were drained, or changed in another way.

import type { DrainedService, DrainPlan } from "../../../docker/index.ts";
import type { Node, Service, Task } from "../../../gen/skep/v1/objects.ts";
import { NodeAvailability, type NodeSpec } from "../../../gen/skep/v1/specs.ts";
import { type Volume } from "../../../gen/skep/v1/volume.ts";
import { isOnlyAttempt, isOnNode, isWanted } from "../../../model/index.ts";
import { buildNodeSetInSteps, type NodeSet, planPlacement } from "../../../scheduler/index.ts";
import { heldDirectoryOf, pinned, specOf, taskSpecOf, type View } from "../../../store/index.ts";
import { adoptDirectories, type Control, findUnhomedDirectories } from "../../control/index.ts";
import { rejections } from "../../orchestrator/index.ts";
import { type MoveFacts } from "../../volumes/mover/index.ts";
import { compareNatural } from "../names.ts";
import { isUnplaced, placedMax, tasksToPlace } from "../trial.ts";
import { type AskedNodes, withMoveFacts } from "../volumes/move-facts.ts";
import { DataPlanner } from "../volumes/plan-steps.ts";
import { countByNode } from "./placing.ts";
import { inTurns, type Turn } from "./plan.ts";

export interface NodeRequest {
  /** An id, a hostname or an id prefix. */
  readonly node: string;
  readonly spec: NodeSpec;
}

/** Refuses what the change itself would refuse. */
export async function planNode(
  control: Control,
  request: NodeRequest,
  nowMs: number,
  turn: Turn,
  volumes?: AskedNodes,
): Promise<DrainPlan> {
  const { view } = control;
  const { id, spec } = control.nodes.dryRun(request.node, request.spec).node;
  const drained = spec?.availability === NodeAvailability.DRAIN ? [...view.table("task").by("node", id)] : [];
  // A drain moves only the directories that Skep has tied to their node, their *home*. So the draft gives one to the
  // directories of these tasks. With `movesDirectories` that covers all tasks, and otherwise each task that is the only
  // writer of a directory with content, because such a task stays with its directory as if that had a home.
  const tasks = drained.filter((task) => spec?.movesDirectories ?? heldDirectoryOf(view, task));
  const adopted = await findUnhomedDirectories(view, volumes, tasks);
  const { draft } = control.nodes.dryRun(request.node, request.spec);
  adoptDirectories(draft, adopted);
  const plan = (facts: MoveFacts) => planWith(control, request, { nowMs, turn, facts, adopted });
  return withMoveFacts(draft, volumes, plan, (planned) => planned);
}

interface PlanInputs {
  readonly nowMs: number;
  readonly turn: Turn;
  readonly facts: MoveFacts;
  readonly adopted: readonly Volume[];
}

async function planWith(
  control: Control,
  request: NodeRequest,
  { nowMs, turn, facts, adopted }: PlanInputs,
): Promise<DrainPlan> {
  using before = pinned(control.view);
  const nodes = await inTurns(buildNodeSetInSteps(before, nowMs), turn);
  const { draft, node } = control.nodes.dryRun(request.node, request.spec, before);
  adoptDirectories(draft, adopted);
  // The role follows a moment later, and constraints can name it.
  const changed = { ...node, role: request.spec.desiredRole };
  draft.put("node", changed);
  nodes.put(changed);
  const all = evictedTasks(draft, changed);
  const tried = all.slice(0, placedMax);
  const services = [...new Set(tried.map(({ serviceId }) => serviceId))]
    .flatMap((id) => draft.table("service").get(id) ?? [])
    .sort((a, b) => compareNatural(a.name, b.name));
  const tasksOf = Map.groupBy(tried, ({ serviceId }) => serviceId);
  const data = new DataPlanner(draft, facts);
  const Services: DrainedService[] = [];
  for (const service of services) {
    Services.push(planDrainedService(draft, service, tasksOf.get(service.id) ?? [], { nodes, nowMs, data }));
    await turn();
  }
  // The node may also have the data of slots without a task, as in a service that is scaled to 0. That moves too.
  const hasData = [...draft.table("volume").by("home", node.id)].length > 0;
  for (const service of hasData ? [...draft.table("service").all()] : []) {
    data.moveIdle(service, specOf(draft, service), node.id);
    await turn();
  }
  return {
    Services,
    LeftOut: all.length - tried.length,
    ...data.planned,
  };
}

function evictedTasks(view: View, node: Node): readonly Task[] {
  const tasks = [...view.table("task").by("node", node.id)].filter((task) => isWanted(task) && isOnNode(task));
  if (node.spec?.availability === NodeAvailability.DRAIN) return tasks;
  const placed = tasks.flatMap((task) => {
    const service = view.table("service").get(task.serviceId);
    return service ? { task, taskSpec: taskSpecOf(view, task), current: specOf(view, service) } : [];
  });
  return rejections(node, placed).map(({ task }) => task);
}

function planDrainedService(
  view: View,
  service: Service,
  tasks: readonly Task[],
  { data, ...where }: { readonly nodes: NodeSet; readonly nowMs: number; readonly data: DataPlanner },
): DrainedService {
  const spec = specOf(view, service);
  // A global service's task (slot 0) gets no replacement, and nor does that of a job that runs at most once.
  const ends = (task: Task): boolean => task.slot === 0 || isOnlyAttempt(task, taskSpecOf(view, task));
  const stopped = tasks.filter(ends);
  const moved = data.move(
    service,
    spec,
    tasks.filter((task) => !ends(task)),
  );
  const replacements = tasksToPlace(view, { service, spec }, moved);
  const placements = planPlacement(view, replacements, {
    ...where,
    leaving: [...stopped, ...moved].map(({ id }) => id),
  });
  data.placed(replacements, placements);
  const unplaced = placements.filter(isUnplaced);
  return {
    Name: service.name,
    Stopped: stopped.length,
    ...(stopped.some(({ slot }) => slot > 0) && { RunsAtMostOnce: true }),
    Placed: countByNode(view, placements),
    Unplaced: unplaced.length,
    Reason: unplaced[0]?.reason,
  };
}
