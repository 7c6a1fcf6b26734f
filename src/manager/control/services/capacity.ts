// Checks whether the swarm has capacity for a service's tasks, beside those of all other services.

import { rpcError } from "../../../base/index.ts";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import { isGlobal, tasksMax } from "../../../model/index.ts";
import type { View } from "../../../store/index.ts";

/** Refuses a service that grows beyond what the managers can hold. One that is no larger than `current` passes. */
export function checkTaskCapacity(view: View, asked: ServiceSpec, current?: ServiceSpec): void {
  const more = requestedTaskCount(view, asked) - (current ? requestedTaskCount(view, current) : 0);
  const { size } = view.table("task");
  if (more <= 0 || size + more <= tasksMax) return;
  throw rpcError(
    "FailedPrecondition",
    `the service needs ${more} more tasks, but the swarm already has ${size} including task history, and the limit is ${tasksMax}`,
  );
}

function requestedTaskCount(view: View, spec: ServiceSpec): number {
  if (isGlobal(spec)) return view.table("node").size;
  if (spec.mode?.$case === "replicatedJob") return spec.mode.value.totalCompletions;
  return spec.mode?.$case === "replicated" ? spec.mode.value.replicas : 0;
}
