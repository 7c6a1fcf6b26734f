// Resolves a service's retained anonymous volumes into mounts. They are recorded in the `volume` table, not in a
// revision, so they outlast deploys and rollbacks. Two things make them ordinary volumes to all other code: `revisionOf`
// returns only resolved specs, and control loops are notified of a service whenever its retained volumes change.

import type { Service, Task } from "../../gen/skep/v1/objects.ts";
import type { Mount, ServiceSpec } from "../../gen/skep/v1/specs.ts";
import type { KeptAt, Volume } from "../../gen/skep/v1/volume.ts";
import {
  acceptsEmptyVolumes,
  asNamedMount,
  deepEqual,
  hasOneTask,
  isPlainMount,
  isUnnamedAt,
  isWanted,
  keptMount,
  keptMountsOf,
  mountAt,
  preStartOwnerOf,
  retainsImageFiles,
  stackOf,
  withKeptMounts,
} from "../../model/index.ts";
import { stepKey } from "../index-keys.ts";
import { nameKey, revisionId, slotKey } from "../schema.ts";
import type { View } from "../view.ts";
import type { RowChange } from "../watch.ts";

export type KeptVolume = Volume & { readonly keptAt: KeptAt };

/** Callers cache by the spec's identity, so the result stays the same object until a volume changes. */
const lastResults = new WeakMap<ServiceSpec, ServiceSpec>();

/** Adds the retained volumes to a spec. Pass `rows` to resolve against rows that are not stored yet. */
export function withKeptVolumes(view: View, spec: ServiceSpec, rows?: readonly KeptVolume[]): ServiceSpec {
  if (rows === undefined && view.table("volume").size === 0) return spec;
  const kept = rows ?? keptVolumesOf(view, spec);
  if (kept.length + keptMountsOf(spec).length === 0) return spec;
  // A service with one task gets its volumes. After a scale-up, it keeps only those that one slot is to retain.
  const isEligible = mayRetain(view, spec);
  const mounts = kept
    .filter((row) => (isEligible || (row.keptAt.followsSlot && mayRetainInSlot(spec))) && isMounted(view, row, spec))
    .map((row) => mountOf(view, row, spec))
    .sort((a, b) => (a.target < b.target ? -1 : 1));
  const last = lastResults.get(spec) ?? spec;
  const result = deepEqual(keptMountsOf(last), mounts) ? last : withKeptMounts(spec, mounts);
  lastResults.set(spec, result);
  return result;
}

const withoutKept = new WeakMap<ServiceSpec, ServiceSpec>();

/** The resolved spec as one slot gets it. Of several slots, only the one that had the volumes alone mounts them. */
export function specInSlot(
  view: View,
  spec: ServiceSpec,
  { serviceId, slot }: Pick<Task, "serviceId" | "slot">,
): ServiceSpec {
  const [first] = keptMountsOf(spec);
  if (first === undefined || hasOneTask(spec) || !mayRetainInSlot(spec)) return spec;
  const row = view.table("volume").get(first.source);
  if (row && owningSlot(view, serviceId, row) === slot) return spec;
  return withoutKept.getOrInsertComputed(spec, () => withKeptMounts(spec, []));
}

/** The row's slot, or the first slot if the service no longer has that slot. */
export function owningSlot(view: View, serviceId: string, { slot }: Volume): number {
  if (slot <= 1) return 1;
  for (const task of view.table("task").by("slot", slotKey(serviceId, slot, ""))) if (isWanted(task)) return slot;
  return 1;
}

/** Whether one slot may retain volumes, although the spec allows several tasks. */
export function mayRetainInSlot(spec: ServiceSpec): boolean {
  return spec.mode?.$case === "replicated" && !acceptsEmptyVolumes(spec.annotations?.labels);
}

/** The mount of the volume that Skep names for this path of the spec's service. */
export function ownMountOf(view: View, spec: ServiceSpec, path: string): Mount {
  const name = ownerNameOf(spec);
  const [service] = view.table("service").by("name", nameKey(name));
  return keptMount(name, stackOf(spec), path, service?.id);
}

export function keptVolumesOf(view: View, spec: ServiceSpec): readonly KeptVolume[] {
  const rows = [...view.table("volume").by("keeper", ownerNameOf(spec))];
  return rows.filter((row): row is KeptVolume => row.keptAt?.stack === (stackOf(spec) ?? ""));
}

/** Names the service whose retained volumes the spec mounts. A `pre_start` step shares those of its service. */
export function ownerNameOf(spec: ServiceSpec): string {
  return preStartOwnerOf(spec) ?? spec.annotations?.name ?? "";
}

/** Whether the spec is eligible for retained volumes. In a first deploy, a step runs before its service exists. */
export function mayRetain(view: View, spec: ServiceSpec): boolean {
  if (preStartOwnerOf(spec) === undefined) return hasOneTask(spec);
  const owner = serviceOfStep(view, spec);
  return owner === undefined || hasOneTask(owner.spec);
}

/** Finds the service that a `pre_start` step precedes. It must belong to the same stack. */
export function serviceOfStep(view: View, step: ServiceSpec): { id: string; spec: ServiceSpec } | undefined {
  const name = preStartOwnerOf(step);
  const [service] = name === undefined ? [] : view.table("service").by("name", nameKey(name));
  const spec = service && storedSpecOf(view, service);
  return service && spec && stackOf(spec) === stackOf(step) ? { id: service.id, spec } : undefined;
}

/** Returns a change for each service whose resolved spec is affected, although its own row is unchanged. */
export function impliedServiceChanges(view: View, changes: readonly RowChange[]): readonly RowChange[] {
  const owners = new Set<string>();
  for (const { table, row, previous } of changes) {
    if (table !== "volume" || deepEqual(row?.keptAt, previous?.keptAt)) continue;
    for (const each of [row, previous]) if (each?.keptAt) owners.add(each.keptAt.service);
  }
  if (owners.size === 0) return [];
  const ids = [...owners].flatMap((name) => [
    ...Array.from(view.table("service").by("name", nameKey(name)), ({ id }) => id),
    ...Array.from(view.table("revision").by("data", stepKey(name)), ({ serviceId }) => serviceId),
  ]);
  return [...new Set(ids)].flatMap((id): readonly RowChange[] => {
    const row = view.table("service").get(id);
    const spec = row && storedSpecOf(view, row);
    return spec && owners.has(ownerNameOf(spec)) ? [{ table: "service", id: row.id, row, previous: row }] : [];
  });
}

function storedSpecOf(view: View, { id, revision }: Service): ServiceSpec | undefined {
  return view.table("revision").get(revisionId(id, revision))?.spec;
}

/** Whether the spec's tasks get this retained volume. */
function isMounted(view: View, { id, keptAt }: KeptVolume, spec: ServiceSpec): boolean {
  const own = spec.task?.container?.mounts ?? [];
  const mount = mountAt(own, keptAt.path);
  const labels = spec.annotations?.labels;
  // Whether the volume has the name that Skep gives it for this service and path.
  const isOwn = id === ownMountOf(view, spec, keptAt.path).source;
  // With `skep.data=prefer`, a task gets a new volume if the old one would hide the image's files, or outside a stack.
  const wantsNew = keptAt.hasImageFiles ? !retainsImageFiles(labels) : stackOf(spec) === undefined;
  if (isOwn && wantsNew && acceptsEmptyVolumes(labels)) return false;
  // A volume that only a mount without a source has asked for is dropped together with that mount.
  if (isUnnamedAt(own, keptAt.path)) return !keptAt.isFromMount || mount !== undefined;
  // A deploy that names the volume moves the files after its steps have run, so a step still needs the old volume.
  if (preStartOwnerOf(spec) === undefined || !isOwn) return false;
  return mount !== undefined && isPlainMount(mount) && !view.table("volume").get(mount.source);
}

/** A volume that a user has named since stays an ordinary volume, even after a rollback. */
function mountOf(view: View, { id, keptAt }: KeptVolume, spec: ServiceSpec): Mount {
  const mount = ownMountOf(view, spec, keptAt.path);
  return id === mount.source && keptAt.service === spec.annotations?.name ? mount : asNamedMount(mount, id);
}
