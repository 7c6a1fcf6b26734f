// Tells where the tasks of a node would go if the node were drained.

import type { DrainedService, DrainPlan } from "../../docker/index.js";
import type { Service, Task } from "../../gen/skep/v1/objects.js";
import { NodeAvailability } from "../../gen/skep/v1/specs.js";
import { isOnNode, isWanted } from "../../model/index.js";
import { type NodeSet, nodeSetBySteps, planPlacement } from "../../scheduler/index.js";
import { specOf, type View } from "../../store/index.js";
import { findNode } from "../control/index.js";
import { naturally } from "./names.js";
import { countByNode } from "./placing.js";
import { inTurns, type Turn } from "./plan.js";
import { isUnplaced, placedMax, toPlace } from "./trial.js";

/** `input`: id, hostname or id prefix. */
export async function planDrain(view: View, input: string, nowMs: number, turn: Turn): Promise<DrainPlan> {
  const node = findNode(view, input);
  const nodes = await inTurns(nodeSetBySteps(view, nowMs), turn);
  nodes.put({ ...node, spec: node.spec && { ...node.spec, availability: NodeAvailability.DRAIN } });
  const all = [...view.table("task").by("node", node.id)].filter((task) => isWanted(task) && isOnNode(task));
  const tried = all.slice(0, placedMax);
  const services = [...new Set(tried.map(({ serviceId }) => serviceId))]
    .flatMap((id) => view.table("service").get(id) ?? [])
    .sort((a, b) => naturally(a.name, b.name));
  const tasksOf = ({ id }: Service): readonly Task[] => tried.filter(({ serviceId }) => serviceId === id);
  return {
    Services: services.map((service) => drained(view, service, tasksOf(service), { nodes, nowMs })),
    LeftOut: all.length - tried.length,
  };
}

function drained(
  view: View,
  service: Service,
  tasks: readonly Task[],
  where: { readonly nodes: NodeSet; readonly nowMs: number },
): DrainedService {
  const moved = tasks.filter(({ slot }) => slot > 0);
  const replacements = toPlace(view, { service, spec: specOf(view, service) }, moved);
  const placements = planPlacement(view, replacements, { ...where, leaving: tasks.map(({ id }) => id) });
  const unplaced = placements.filter(isUnplaced);
  return {
    Name: service.name,
    Stopped: tasks.length - moved.length,
    Placed: countByNode(view, placements),
    Unplaced: unplaced.length,
    Reason: unplaced[0]?.reason,
  };
}
