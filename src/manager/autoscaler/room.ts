// Finds out how many more tasks of a service the scheduler would place.

import type { Service } from "../../gen/skep/v1/objects.ts";
import { UpdateOrder } from "../../gen/skep/v1/specs.ts";
import { effectiveUpdateConfig, stableRevisionOf } from "../../model/index.ts";
import { type NodeSet, planPlacement } from "../../scheduler/index.ts";
import { networkIdsOf, revisionOf, specOf, type View } from "../../store/index.ts";

const addedPerStepMax = 1_000;

/**
 * At most `wanted`. Those tasks stay counted in `nodes`. A service that updates start-first keeps capacity for one more
 * task, or its next update could not begin. While canaries wait, new tasks get the old spec.
 */
export function roomFor(
  view: View,
  service: Service,
  wanted: number,
  where: { nodes: NodeSet; nowMs: number },
): number {
  const stable = stableRevisionOf(service);
  const spec = stable === undefined ? specOf(view, service) : revisionOf(view, service.id, stable).spec;
  const spare = Number(effectiveUpdateConfig(spec, false).order === UpdateOrder.START_FIRST);
  const task = {
    serviceId: service.id,
    revision: stable ?? service.revision,
    spec,
    networkIds: networkIdsOf(view, spec),
  };
  const length = Math.min(wanted, addedPerStepMax) + spare;
  const tasks = Array.from({ length }, (_, at) => ({ ...task, taskId: `new-${service.id}-${at}` }));
  return Math.max(0, planPlacement(view, tasks, where).filter(({ nodeId }) => nodeId !== undefined).length - spare);
}
