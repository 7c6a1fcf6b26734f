// Lets a user scale a service that is a sidecar only because of its `volumes_from`.
//
// For example, `web` has `volumes_from: [assets]`, and both have two replicas:
//
// 1. The image of `assets` may have a VOLUME, so a deploy *pairs* them: `web` becomes a sidecar of `assets`.
// 2. The tasks of `assets` report no anonymous volume.
// 3. A user scales `web` to 3. `withPairing` removes the sidecar label, and marks the service as unpaired.

import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import { replicasOf, sidecarLabel, stackOf, unpairedLabel, volumesFrom } from "../../../model/index.ts";
import { hasAnonymousVolumes, ownersOf, specOf, stackServiceNamed, type View } from "../../../store/index.ts";

/**
 * Returns the spec to store. Later deploys leave the service unpaired while its sources have no anonymous volumes,
 * because its tasks may have data on other nodes by then.
 */
export function withPairing(view: View, spec: ServiceSpec, current: ServiceSpec, isDeploy: boolean): ServiceSpec {
  const [owner] = isPaired(spec) ? ownersOf(view, spec) : [];
  if (owner === undefined) return spec;
  const sources = volumesFrom.of(spec)?.flatMap(({ service }) => stackServiceNamed(view, spec, service) ?? []) ?? [];
  if (sources.some((source) => hasAnonymousVolumes(view, source))) return spec;
  if (isDeploy) return isUnpaired(current) ? unpaired(spec) : spec;
  // The new number of replicas differs from both the service's own and its owner's.
  const isScaled = isPaired(current) && ![current, specOf(view, owner)].map(replicasOf).includes(replicasOf(spec));
  // Only a source that has had a container is known to have no anonymous volume.
  const areKnown = sources.every(({ id }) =>
    [...view.table("task").by("service", id)].some(({ status }) => status?.container?.containerId),
  );
  return isScaled && areKnown ? unpaired(spec) : spec;
}

/** Whether the service is a sidecar only because of its `volumes_from`. */
export function isPaired(spec: ServiceSpec): boolean {
  const sidecar = sidecarLabel.of(spec);
  const isSource = volumesFrom.of(spec)?.some(({ service }) => service === sidecar?.owner) ?? false;
  return isSource && sidecar?.options.length === 0 && stackOf(spec) !== undefined;
}

export function isUnpaired({ annotations }: ServiceSpec): boolean {
  return annotations?.labels[unpairedLabel] !== undefined;
}

export function unpaired(spec: ServiceSpec): ServiceSpec {
  const { annotations, task } = spec;
  if (annotations === undefined || task?.container === undefined) return spec;
  const { [sidecarLabel.name]: _, [volumesFrom.name]: __, ...labels } = task.container.labels;
  return {
    ...spec,
    annotations: { ...annotations, labels: { ...annotations.labels, [unpairedLabel]: "true" } },
    task: { ...task, container: { ...task.container, labels } },
  };
}

export function unpairedWarning(before: ServiceSpec, after: ServiceSpec): string | undefined {
  if (!isPaired(before) || !isUnpaired(after)) return undefined;
  return `${after.annotations?.name} no longer runs beside each task of ${sidecarLabel.of(before)?.owner}, so its tasks are replaced. Tasks share their data only when they run on the same node.`;
}
