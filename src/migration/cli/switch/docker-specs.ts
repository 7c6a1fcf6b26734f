// Builds the Docker specs with which `skep move back` restarts a service on the nodes that have its data. Docker
// forgets a slot's node once the service is scaled to zero, so temporary specs steer each slot back. Pure.

import type { ServiceSpec } from "../../../docker/index.ts";
import type { PlannedService } from "../plan.ts";

/** Marks a spec that still differs from the original one. */
export const returningLabel = "skep.move.returning";

export function isReturning({ Labels }: ServiceSpec): boolean {
  return Labels?.[returningLabel] !== undefined;
}

/** The nodes of the slots 1, 2, …, as far as the service may have data on them. */
export function dataNodes({ spec, homes }: PlannedService): readonly string[] {
  const hasData = spec.TaskTemplate.ContainerSpec?.Mounts?.some(({ Type }) => Type !== "tmpfs") === true;
  const sorted = [...homes].sort((a, b) => a.slot - b.slot).slice(0, replicasOf(spec));
  return hasData ? sorted.map(({ nodeId }) => nodeId) : [];
}

/** All tasks go to one node. When the constraint is removed later, they stay. */
export function pinnedSpec(spec: ServiceSpec, nodeId: string): ServiceSpec {
  const { Placement } = spec.TaskTemplate;
  const Constraints = [...(Placement?.Constraints ?? []), `node.id==${nodeId}`];
  return {
    ...marked(spec, "pinned"),
    TaskTemplate: { ...spec.TaskTemplate, Placement: { ...Placement, Constraints } },
  };
}

/** Scales the service up to the next slot. The caller pauses all nodes but the one that must get that slot. */
export function scaledSpec(spec: ServiceSpec, replicas: number): ServiceSpec {
  return { ...marked(spec, "placing"), Mode: { Replicated: { Replicas: replicas } } };
}

/** Whether a command was interrupted between two slots. */
export function isUnplaced({ Labels }: ServiceSpec): boolean {
  return Labels?.[returningLabel] === "placing";
}

/** The spec that Docker gets back. */
export function tidySpec(spec: ServiceSpec, current: ServiceSpec): ServiceSpec {
  // Docker's updater reads `Placement` when the constraints change, so removing the pin must leave an empty one.
  const isNeeded = !spec.TaskTemplate.Placement && current.TaskTemplate.Placement;
  return isNeeded ? { ...spec, TaskTemplate: { ...spec.TaskTemplate, Placement: {} } } : spec;
}

export function replicasOf({ Mode }: ServiceSpec): number {
  return Mode.Replicated?.Replicas ?? 0;
}

function marked(spec: ServiceSpec, stage: "pinned" | "placing"): ServiceSpec {
  return { ...spec, Labels: { ...spec.Labels, [returningLabel]: stage } };
}
