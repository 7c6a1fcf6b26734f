// Warns where a file assumes one host. A service with constraints gets no warning, because its author chose its nodes.
import type { Mount, ServiceSpec } from "../../docker/index.js";
import { textAt } from "../tree.js";
import type { Scope } from "./scope.js";

/** `services`: by their keys. */
export function warnOfLocalData(
  services: ReadonlyMap<string, { readonly spec: ServiceSpec }>,
  { root, reading }: Scope,
): void {
  const users = new Map<string | undefined, Set<string>>();
  const isInProject = ({ Type, Source }: Mount) => Type === "bind" && `${Source}/`.startsWith(`${reading.folder}/`);
  for (const [key, { spec }] of services) {
    const { Placement, ContainerSpec } = spec.TaskTemplate;
    if (Placement?.Constraints?.length) continue;
    const mounts = ContainerSpec?.Mounts ?? [];
    const bind = mounts.find(isInProject);
    const volumes = root.at("services").at(key).at("volumes");
    if (bind)
      volumes.warn(
        `${bind.Source} is not copied to other nodes. Use a config, or a placement constraint`,
        "local bind",
      );
    for (const { Source } of mounts.filter(isLocalVolume)) users.set(Source, (users.get(Source) ?? new Set()).add(key));
  }
  for (const [, volume] of root.at("volumes").entries) {
    const keys = [...(users.get(textAt(volume.tree, "name")) ?? [])];
    // Services with one task meet on the volume's home. Other tasks may be placed before the volume has a home.
    const spread = keys.find((key) => hasSeveralTasks(services.get(key)?.spec));
    const other = keys.find((key) => key !== spread);
    if (spread && other)
      volume.warn(
        `${spread} has several tasks, which share its data with ${other} only on the same node. Add placement constraints`,
        "shared volume",
      );
  }
}

function hasSeveralTasks(spec: ServiceSpec | undefined): boolean {
  const { Replicated, ReplicatedJob, Global, GlobalJob } = spec?.Mode ?? {};
  return Boolean(Global ?? GlobalJob) || (Replicated?.Replicas ?? ReplicatedJob?.TotalCompletions ?? 1) > 1;
}

/** An external volume has no labels, and its driver is unknown. */
function isLocalVolume({ VolumeOptions }: Mount): boolean {
  const { Name = "local", Options } = VolumeOptions?.DriverConfig ?? {};
  return VolumeOptions?.Labels !== undefined && Name === "local" && Options === undefined;
}
