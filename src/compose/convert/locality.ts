// Warns where a Compose file assumes a single host, as when several nodes would each get their own copy of a volume. A
// service with placement constraints gets no warning, because its author has chosen its nodes.

import { type Mount, modelOf, type ServiceSpec } from "../../docker/index.ts";
import {
  boundDirectoryOf,
  dataLabel,
  dataWriters,
  hasOneSlot,
  isLocalVolume,
  sidecarLabel,
  whyReplicasSpread,
} from "../../model/index.ts";
import { resolvePath } from "../paths.ts";
import { child, textAt } from "../tree.ts";
import { mountTreesOf } from "./project-paths.ts";
import type { Defaults, Scope } from "./scope.ts";

/** `services`: by their keys. */
export function warnOfLocalData(
  services: ReadonlyMap<string, { readonly spec: ServiceSpec }>,
  { root, defaults }: Scope,
): void {
  const users = new Map<string | undefined, Set<string>>();
  for (const [key, { spec }] of services) {
    const { Placement, ContainerSpec } = spec.TaskTemplate;
    // A sidecar always runs on its owner's node.
    if (Placement?.Constraints?.length || ContainerSpec?.Labels?.[sidecarLabel.name]) continue;
    const mounts = ContainerSpec?.Mounts ?? [];
    for (const { Source } of mounts.filter(isOwnLocalVolume))
      users.set(Source, (users.get(Source) ?? new Set()).add(key));
  }
  for (const [, volume] of root.at("volumes").entries) {
    const keys = [...(users.get(textAt(volume.tree, "name")) ?? [])];
    // Services with one task all run on the node that has the volume's data, its *home*. The tasks of a larger service
    // may be placed before the volume has a home.
    const spread = keys.find((key) => spreadsTasks(services.get(key)?.spec, defaults));
    const other = keys.find((key) => key !== spread);
    if (spread && other)
      volume.warn(
        `${spread} has several tasks, which share this volume's data with ${other} only when they run on the same node. Give the service the label ${dataWriters.name}=replicas`,
        "shared volume",
      );
  }
}

/**
 * Maps each bind source that depends on the project's location to the part of its path that is the same in every
 * checkout, such as `/srv/shop/data` to `/data`.
 */
export function projectDirectoriesOf({ root, reading }: Scope): ReadonlyMap<string, string> {
  const mounts = mountTreesOf(root.tree);
  const directories = new Map<string, string>();
  for (const source of mounts.map((mount) => child(mount, "source"))) {
    // Only a bind mount has `typed`, the path as the file writes it. `value` is the absolute path.
    if (source?.kind !== "scalar" || source.typed === undefined) continue;
    const path = String(source.value);
    if (path.startsWith(`${reading.directory}/`)) directories.set(path, path.slice(reading.directory.length));
    else if (/^[.~]/.test(source.typed)) directories.set(path, resolvePath("/", source.typed.replace(/^~/, ".")));
  }
  return new Map([...directories].filter(([, end]) => end !== "/"));
}

/** Whether replicas that write a named volume run on its home. */
export function staysTogether(spec: ServiceSpec, defaults: Defaults): boolean {
  const { [dataLabel]: policy, [dataWriters.name]: writers } = spec.Labels ?? {};
  if (policy === "pin" || writers === "replicas") return true;
  return defaults === "compose" && policy !== "prefer" && writers !== "one" && !whyReplicasSpread(modelOf(spec));
}

function spreadsTasks(spec: ServiceSpec | undefined, defaults: Defaults): boolean {
  if (spec?.Mode.Replicated && staysTogether(spec, defaults)) return false;
  return spec !== undefined && !hasOneSlot(modelOf(spec));
}

/** An external volume has no labels, and its driver is unknown. */
const isOwnLocalVolume = (mount: Mount): boolean => mount.VolumeOptions?.Labels !== undefined && isNodeVolume(mount);

/** Whether each node has its own data for this volume. A directory that a volume binds may be on a shared file system. */
export function isNodeVolume({ Type, VolumeOptions }: Mount): boolean {
  const { Name = "", Options } = VolumeOptions?.DriverConfig ?? {};
  return Type === "volume" && isLocalVolume(Name, Options ?? {}) && boundDirectoryOf(Options ?? {}) === undefined;
}
