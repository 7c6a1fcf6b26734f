// Lists the mounts of a service that its node must check before each start, if a user with the role `deployer` has
// chosen them. The leader cannot settle these: an existing volume may have options that reach the host, and a read-only
// directory may gain a writable submount.

import type { Confinement } from "../../../gen/skep/v1/objects.ts";
import { type Mount, MountType, type ServiceSpec, type TaskSpec } from "../../../gen/skep/v1/specs.ts";
import { dockerSocketPaths } from "../socket-paths.ts";
import { isGranted } from "./grants.ts";
import { patternOf } from "./name-pattern.ts";
import { isPlainVolume, sourceNeeds } from "./needs.ts";

export type CheckedMounts = Pick<Confinement, "volumes" | "readOnlyBinds">;

/** The sources in the spec that need a check with these grants. */
export function mountsToCheck(spec: ServiceSpec, grants: readonly string[]): CheckedMounts {
  const mounts = spec.task?.container?.mounts ?? [];
  // A plain mount gets whichever volume the node has under that name, with its options, unless a grant allows that.
  const isUnknownVolume = ({ type, source, volume }: Mount): boolean => {
    if (type !== MountType.VOLUME || source === "" || isGranted(grants, "volume-options")) return false;
    // A mount with its own driver options needs no check, because only an admin or a grant can have put them there.
    if (!isPlainVolume(volume?.driver?.name ?? "", volume?.driver?.options ?? {})) return false;
    const { head, isExact } = patternOf(source, spec);
    return !(isExact && isGranted(grants, `volume=${head}`));
  };
  // The grants allow this bind mount only because it is read-only.
  const mustStayReadOnly = (mount: Mount): boolean =>
    mount.type === MountType.BIND &&
    mount.readOnly &&
    !dockerSocketPaths.includes(mount.source) &&
    sourceNeeds({ ...mount, readOnly: false }).some(({ grant }) => !grant || !isGranted(grants, grant));
  const sources = (some: readonly Mount[]): readonly string[] => [...new Set(some.map(({ source }) => source))];
  return { volumes: sources(mounts.filter(isUnknownVolume)), readOnlyBinds: sources(mounts.filter(mustStayReadOnly)) };
}

/**
 * The part of a service's *confinement*, its stored list of mounts to check, that concerns one spec. Undefined: its
 * tasks need no check.
 */
export function confinementOfSpec(
  confinement: Confinement | undefined,
  spec: ServiceSpec,
  grants: readonly string[] = [],
): Confinement | undefined {
  if (confinement === undefined) return undefined;
  const open = mountsToCheck(spec, grants);
  const volumes = open.volumes.filter((source) => confinement.volumes.includes(source));
  const readOnlyBinds = open.readOnlyBinds.filter((source) => confinement.readOnlyBinds.includes(source));
  return volumes.length + readOnlyBinds.length === 0 ? undefined : { ...confinement, volumes, readOnlyBinds };
}

/** Adds a tag to a name such as `db`, which an engine would otherwise take for the start of an image's id. */
export function withTaggedImage(task: TaskSpec | undefined): TaskSpec | undefined {
  if (task?.container === undefined || !/^[0-9a-f]{1,3}$/.test(task.container.image)) return task;
  return { ...task, container: { ...task.container, image: `${task.container.image}:latest` } };
}
