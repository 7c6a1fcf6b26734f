// Compares the volumes of a file with those that the nodes have. Pure.
import type { Stack } from "../../../compose/index.ts";
import { type Mount, mountsOf, type Service, type SwarmVolume, type SwarmVolumeList } from "../../../docker/index.ts";
import { deepEqual, isVolumeName, redactOptions } from "../../../model/index.ts";

/** The external volumes that the deploy would give their first task. A template is no name: each task expands it. */
export function addedExternalVolumes({ services, externalVolumes }: Stack, members: readonly Service[]): string[] {
  const started = members.filter(({ Spec, Stopped }) => !Stopped && Spec.Mode.Replicated?.Replicas !== 0);
  const mounted = new Set(started.flatMap(({ Spec }) => mountsOf(Spec)).map(({ Source }) => Source));
  const wanted = new Set(services.flatMap(({ spec }) => mountsOf(spec)).map(({ Source }) => Source));
  return [...externalVolumes].filter((name) => isVolumeName(name) && wanted.has(name) && !mounted.has(name));
}

/** An engine creates a volume that it lacks, so a typo or a node that is down would start an empty database. */
export function externalVolumeRefusal(
  stack: Stack,
  members: readonly Service[],
  { Volumes, Warnings }: SwarmVolumeList,
): string | undefined {
  const added = addedExternalVolumes(stack, members);
  const missing = added.filter((name) => !Volumes.some(({ Name }) => Name === name));
  const away = Volumes.flatMap(({ Name, Copies }) => {
    const home = Copies.find(({ Role }) => Role === "home");
    const isAway = added.includes(Name) && home?.Presence === "unknown" && home.Node.State !== "removed";
    return isAway ? `external volume "${Name}" is on ${home.Node.Hostname}, which is not responding` : [];
  });
  if (missing.length + away.length === 0) return undefined;
  const isCertain = Warnings.length + away.length === 0;
  return [
    ...missing.map((name) => `external volume "${name}" not found${isCertain ? "" : " on the nodes that respond"}`),
    ...away,
    ...Warnings,
    isCertain ? "Nothing was changed. Check the name with 'skep volume ls'." : retryAdvice,
    ...(missing.length > 0 ? [creationAdvice(missing)] : []),
  ].join("\n");
}

/** The missing external volumes that a silent node may have. `stack deploy` creates a missing one, as Docker's does. */
export function silentVolumes(
  stack: Stack,
  members: readonly Service[],
  { Volumes, Warnings }: SwarmVolumeList,
): string[] {
  if (Warnings.length === 0) return [];
  return addedExternalVolumes(stack, members).filter((name) => !Volumes.some(({ Name }) => Name === name));
}

export function silentVolumeRefusal(missing: readonly string[], { Warnings }: SwarmVolumeList): string {
  return [
    ...missing.map((name) => `external volume "${name}" not found on the nodes that respond`),
    ...Warnings,
    retryAdvice,
    creationAdvice(missing),
  ].join("\n");
}

const retryAdvice = "Nothing was changed. Try again once that node is back.";

const creationAdvice = ([name]: readonly string[]): string =>
  `To start with an empty volume, run 'docker volume create ${name}' on a node or with DOCKER_HOST set to the swarm, or remove "external" from the Compose file.`;

/** Whether a service gets a volume that it does not mount with the same driver and options already. */
export function mayDifferFromVolumes(stack: Stack, members: readonly Service[]): boolean {
  const present = members.flatMap(({ Spec }) => mountsOf(Spec));
  return ownVolumes(stack).some(
    ({ mount }) => !present.some((each) => each.Source === mount.Source && deepEqual(driverOf(each), driverOf(mount))),
  );
}

/** An engine applies the driver and its options only when it creates a volume. The values may be secret. */
export function changedVolumeWarnings(stack: Stack, volumes: readonly SwarmVolume[]): string[] {
  const byName = new Map(ownVolumes(stack).map((each) => [each.mount.Source, each]));
  return volumes.flatMap(({ Name, Copies }) => {
    const { mount, origin } = byName.get(Name) ?? {};
    if (mount === undefined) return [];
    const { name, options } = driverOf(mount);
    const used = Copies.filter(
      ({ Role, Presence }) => Presence === "present" && ["home", "local", "remote"].includes(Role),
    );
    const isSame = {
      driver: used.every(({ Driver }) => Driver.replace(/:latest$/, "") === name),
      // A limited credential sees no values in a volume that its stacks did not create.
      driver_opts: used.every(
        ({ Options }) => deepEqual(Options, options) || deepEqual(Options, redactOptions(options)),
      ),
    };
    const keys = Object.entries(isSame).flatMap(([key, same]) => (same ? [] : key));
    return keys.length === 0
      ? []
      : `${origin}: the volume ${Name} already exists, so its changed settings (${keys.join(", ")}) are ignored. ` +
          "They apply only to a new volume: give it another name, and copy the data.";
  });
}

function ownVolumes({ services, externalVolumes }: Stack) {
  return services.flatMap(({ spec, origin }) =>
    mountsOf(spec).flatMap((mount) =>
      mount.Type === "volume" && mount.Source && !externalVolumes.has(mount.Source) ? { mount, origin } : [],
    ),
  );
}

function driverOf({ VolumeOptions }: Mount) {
  const { Name, Options } = VolumeOptions?.DriverConfig ?? {};
  return { name: Name?.replace(/:latest$/, "") || "local", options: Options ?? {} };
}
