// Decides which anonymous volumes survive a task. Such a volume comes from an image's VOLUME, or from a mount without a
// source. For a single replica, Skep *retains* it by giving it a name, at once or after its first write. All others are
// deleted with their container.

import { keptPathLabel } from "../../base/index.ts";
import { Mount, MountType, type ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { stackLabel, stackOf } from "../access/confinement/stacks.ts";
import { cleanPath } from "../access/task-socket.ts";
import { autoscalingOf } from "../labels/autoscale.ts";
import { canaryCount } from "../labels/canary.ts";
import { networkRowHash } from "../networks/rows.ts";
import { dataLabel } from "./data.ts";
import { hasOneSlot } from "./uses.ts";

/** Whether one task follows the other, so that a volume can pass from each to the next. */
export function hasOneTask(spec: ServiceSpec): boolean {
  const isReplicated = (spec.mode?.$case ?? "replicated") === "replicated";
  return isReplicated && hasOneSlot(spec) && autoscalingOf(spec) === undefined && canaryCount.of(spec) === undefined;
}

/**
 * Whether the node names the volumes before a task has written them. It does not for a service outside a stack with
 * `skep.data=prefer`, whose tasks get new volumes.
 */
export function keepsUnnamed(spec: ServiceSpec): boolean {
  return hasOneTask(spec) && (stackOf(spec) !== undefined || !acceptsEmptyVolumes(spec.annotations?.labels));
}

/** Whether the service's own label lets a task start without what its predecessor wrote to an anonymous volume. */
export function acceptsEmptyVolumes(labels: Readonly<Record<string, string>> | undefined): boolean {
  return labels?.[dataLabel] === "prefer";
}

export const anonymousLabel = "skep.stack.anonymous";
/** The service was created by `compose up --renew-anon-volumes`. */
export const renewedLabel = "skep.stack.renewed";

/** Whether a volume is also retained where the image has files, as under Compose. It then hides a later image's files. */
export function retainsImageFiles(labels: Readonly<Record<string, string>> | undefined): boolean {
  return labels?.[anonymousLabel] === "retain";
}

/**
 * The mount of the volume that Skep names for a path. Users' volumes have this name, so it must never change. Outside a
 * stack it depends on the service's ID, because the next service of that name has nothing to do with this one.
 */
export function keptMount(service: string, stack: string | undefined, path: string, serviceId = ""): Mount {
  // The hash tells `/a/b` from `/a-b`, and one stack's service from another's of the same name.
  const hash = networkRowHash(new TextEncoder().encode(`${stack ?? serviceId} ${service} ${path}`)).toString(36);
  const source = `${service}.${nameFromPath(path).slice(-60)}.${hash.slice(-4)}`;
  const labels = { ...(stack && { [stackLabel]: stack }), [keptPathLabel]: path };
  return Mount.fromPartial({ type: MountType.VOLUME, source, target: path, volume: { labels } });
}

/** Drops the label of a retained volume, so that the node mounts `source` instead of deriving the name itself. */
export function asNamedMount(mount: Mount, source = mount.source): Mount {
  const { [keptPathLabel]: _, ...labels } = mount.volume?.labels ?? {};
  return { ...mount, source, volume: mount.volume && { ...mount.volume, labels } };
}

export function isKeptMount({ volume }: Mount): boolean {
  return volume?.labels[keptPathLabel] !== undefined;
}

/** The paths that get a volume without a name, and may hold data. `imagePaths`: the image's VOLUME paths. */
export function unnamedPathsOf(mounts: readonly Mount[], imagePaths: readonly string[]): readonly string[] {
  const paths = new Set([...mounts.map(({ target }) => target), ...imagePaths].map(cleanPath));
  return [...paths].filter((path) => !isDisposable(path) && isUnnamedAt(mounts, path)).sort();
}

export function isUnnamedAt(mounts: readonly Mount[], path: string): boolean {
  const mount = mountAt(mounts, path);
  return mount === undefined || (mount.source === "" && isPlainMount(mount));
}

export function mountAt(mounts: readonly Mount[], path: string): Mount | undefined {
  return mounts.find(({ target }) => cleanPath(target) === path);
}

/** Whether a task writes a whole volume of the local driver through this mount. */
export function isPlainMount({ type, source, readOnly, volume }: Mount): boolean {
  const { name = "", options = {} } = volume?.driver ?? {};
  const isPlain = (name === "" || name === "local") && Object.keys(options).length === 0;
  return type === MountType.VOLUME && !readOnly && isPlain && !volume?.subpath && !source.includes("{{");
}

/** The Filesystem Hierarchy Standard lets a system delete what is in these directories. */
export function isDisposable(path: string): boolean {
  return /^\/(tmp|run|dev\/shm|var\/(tmp|run|lock|cache))(\/|$)/.test(path);
}

/** `/db/data` gives `db-data`. */
export function nameFromPath(path: string): string {
  return path.match(/[a-zA-Z0-9_]+/g)?.join("-") ?? "data";
}
