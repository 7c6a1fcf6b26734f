// Decides which volumes a deployer may mount and manage. The store knows no owner of a volume, so the name decides.

import type { VolumeCopy } from "../../../../gen/skep/v1/copies.ts";
import { type Mount, MountType, type ServiceSpec } from "../../../../gen/skep/v1/specs.ts";
import {
  claims,
  deepEqual,
  exactly,
  isGranted,
  isPlainVolume,
  managesStack,
  type NamePattern,
  type Need,
  needIf,
  overlap,
  patternOf,
  patternText,
  stackIn,
  stackOf,
} from "../../../../model/index.ts";
import { conflictingStackFor, ownStackOf } from "./names.ts";
import { ownerText, type Reach } from "./reach.ts";

/** An anonymous volume's name is 64 hex digits. Fewer match too, because a template may supply the rest. */
const anonymousName = /^[0-9a-f]{32,64}$/;
/** The name of a task's container ends with the id of the task. */
const taskContainerName = /\.[0-9a-z]{25}$/;

export interface MountedVolume {
  readonly name: NamePattern;
  readonly mount: Mount;
}

const known = new WeakMap<ServiceSpec, readonly MountedVolume[]>();

/** The named volumes of a spec. */
export function volumesOf(spec: ServiceSpec): readonly MountedVolume[] {
  const volumes =
    known.get(spec) ??
    (spec.task?.container?.mounts ?? [])
      .filter(({ type, source }) => type === MountType.VOLUME && source !== "")
      .map((mount) => ({ mount, name: patternOf(mount.source, spec) }));
  known.set(spec, volumes);
  return volumes;
}

/**
 * Lists what the spec's volumes need beyond the deployer's role. `reach`: its rights, and who uses what in the swarm.
 */
export function volumeNeeds(reach: Reach, spec: ServiceSpec): readonly Need[] {
  const labelled = (spec.task?.container?.mounts ?? []).flatMap(({ volume }) => stackIn(volume?.labels) ?? []);
  return [
    ...labelled.flatMap((stack) =>
      needIf(!managesStack(reach.rights, stack), `a volume label of the stack ${stack}`, undefined),
    ),
    ...volumesOf(spec).flatMap(({ name }) => needFor(name, otherOwner(reach, name) ?? optionsOfOthers(reach, name))),
  ];
}

/** Says whose volume this is, as words that follow its name in an error. Undefined: it is the deployer's. */
export function otherOwner(reach: Reach, given: NamePattern): string | undefined {
  const name = wholeVolume(given);
  const uses = usesVolume(name);
  const surelyUses = (spec: ServiceSpec): boolean => volumesOf(spec).some((each) => deepEqual(each.name, name));
  // Present if a service with more access to its host uses the volume, and none of the deployer's services does.
  const stronger = reach.strongerOwner(uses, surelyUses);
  // A deployer that is not limited to certain stacks may use any other volume, except an anonymous one.
  if (!reach.isLimited) return anonymousName.test(name.fixed) ? "of another container" : stronger;
  // A limited deployer may use only names that one of its stacks claims, such as `shop_db` for `shop`.
  if (ownStackOf(reach, name) === undefined) return ownerText(undefined);
  // Both `shop` and `shop_x` may claim the name `shop_x_db`. Then the stack that uses the volume keeps it.
  if (reach.usersOf(surelyUses).some((spec) => managesStack(reach.rights, stackOf(spec)))) return stronger;
  const stacks = reach.usersOf(uses).flatMap((spec) => stackOf(spec) ?? []);
  const conflict =
    stacks.find((stack) => !managesStack(reach.rights, stack) && claims(stack, name)) ??
    conflictingStackFor(reach, name);
  return conflict === undefined ? stronger : ownerText(conflict);
}

/** Finds volume options that others set. An engine keeps the options of the first mount that names a volume. */
function optionsOfOthers(reach: Reach, name: NamePattern): string | undefined {
  if (isGranted(reach.rights.grants, "volume-options")) return undefined;
  const hasOptions = ({ mount: { volume } }: MountedVolume): boolean =>
    !isPlainVolume(volume?.driver?.name ?? "", volume?.driver?.options ?? {});
  const [spec] = reach.usersOf((each) => volumesOf(each).some((one) => overlap(one.name, name) && hasOptions(one)));
  return spec && `with the driver options of the service ${spec.annotations?.name}`;
}

export function usesVolume(name: NamePattern): (spec: ServiceSpec) => boolean {
  return (spec) => volumesOf(spec).some((each) => overlap(each.name, name));
}

/** Maps the name of one of Skep's copies, such as `db.skep-aside-1`, to the volume whose data it has: `db`. */
export function wholeVolume(name: NamePattern): NamePattern {
  const volume = /^(.+?)\.skep-/.exec(name.head)?.[1];
  return volume === undefined ? name : exactly(volume);
}

/** For a volume that a node has already. A mount gets it as it is, whatever options the mount has. */
export function copyNeeds(
  { rights }: Reach,
  { name, driver, options, labels, containers }: VolumeCopy,
  { node, isNew }: { readonly node: string; readonly isNew: boolean },
): readonly Need[] {
  const stack = stackIn(labels);
  if (stack !== undefined && !managesStack(rights, stack)) return needFor(exactly(name), ownerText(stack));
  if (!isPlainVolume(driver, options) && !isGranted(rights.grants, "volume-options"))
    return needFor(exactly(name), `with a driver or driver options on ${node}`);
  // A volume that the service has not mounted before must not belong to a standalone container.
  const standalone = isNew ? containers.find((each) => !taskContainerName.test(each.name)) : undefined;
  return needFor(exactly(name), standalone && `of the container ${standalone.name} on ${node}`);
}

function needFor(name: NamePattern, owner: string | undefined): readonly Need[] {
  const grant = name.isExact ? (`volume=${name.head}` as const) : undefined;
  return needIf(owner !== undefined, `the volume ${patternText(name)} ${owner}`, grant);
}
