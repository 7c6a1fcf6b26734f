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
    const [first, second] = users.get(textAt(volume.tree, "name")) ?? [];
    if (second)
      volume.warn(
        `${first} and ${second} share its data only on the same node. Add placement constraints`,
        "shared volume",
      );
  }
}

/** An external volume has no labels, and its driver is unknown. */
function isLocalVolume({ VolumeOptions }: Mount): boolean {
  const { Name = "local", Options } = VolumeOptions?.DriverConfig ?? {};
  return VolumeOptions?.Labels !== undefined && Name === "local" && Options === undefined;
}
