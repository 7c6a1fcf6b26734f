// The number of replicas of an autoscaled service or a sidecar. Its revisions keep the number that it was created with.

import { plural } from "../../base/index.ts";
import type { Service } from "../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { autoscalingOf } from "../labels/autoscale.ts";
import { sidecarLabel } from "../labels/groups.ts";
import { withReplicas } from "../volumes/data.ts";
import { replicasOf } from "./policy.ts";

const anyCount = { min: 0, max: Number.POSITIVE_INFINITY };

/** Whether the user does not set the replicas: the autoscaler does, or a sidecar has one for each task of its owner. */
export function hasDerivedReplicas(spec: ServiceSpec): boolean {
  return autoscalingOf(spec) !== undefined || followsOwner(spec);
}

function followsOwner(spec: ServiceSpec): boolean {
  return sidecarLabel.of(spec) !== undefined && replicasOf(spec) !== undefined;
}

/** The last result for each stored spec. Returning the same object matters, because other caches use specs as keys. */
const scaledSpecs = new WeakMap<ServiceSpec, ServiceSpec>();

/** The stored spec with the autoscaler's count, within the spec's bounds. The same object for other services. */
export function withAutoscaledReplicas(stored: ServiceSpec, { autoscaledReplicas }: Service): ServiceSpec {
  const policy = autoscalingOf(stored) ?? (followsOwner(stored) ? anyCount : undefined);
  if (policy === undefined) return stored;
  const replicas = Math.min(policy.max, Math.max(policy.min, autoscaledReplicas ?? replicasOf(stored) ?? 1));
  const last = scaledSpecs.get(stored) ?? stored;
  if (replicasOf(last) === replicas) return last;
  const scaled = withReplicas(stored, replicas);
  scaledSpecs.set(stored, scaled);
  return scaled;
}

/** While a service scales automatically, an update does not change the stored number of replicas. */
export function keepingStoredReplicas(asked: ServiceSpec, stored: ServiceSpec): ServiceSpec {
  return hasDerivedReplicas(asked) && hasDerivedReplicas(stored) ? withReplicas(asked, replicasOf(stored) ?? 1) : asked;
}

/** For an update that asks for another number of replicas than the autoscaler has set. */
export function ignoredReplicasWarning(asked: ServiceSpec, updated: ServiceSpec): string | undefined {
  const policy = autoscalingOf(updated);
  const replicas = replicasOf(updated) ?? 0;
  if (!hasDerivedReplicas(updated) || replicasOf(asked) === replicas) return undefined;
  if (policy === undefined)
    return `${updated.annotations?.name} has ${plural(replicas, "replica")}, one for each task of ${sidecarLabel.of(updated)?.owner}. Scale that service instead.`;
  const range = `between ${policy.min} and ${policy.max}`;
  return `${updated.annotations?.name} has ${plural(replicas, "replica")}, because it scales automatically ${range}.`;
}
