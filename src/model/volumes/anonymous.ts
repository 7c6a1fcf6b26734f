// The anonymous volumes of a task. They come from the image's VOLUME, or from a mount without a source. Each task gets
// new ones, so a named mount above one lacks the files that its user expects there.

import { type Mount, MountType, type ServiceSpec } from "../../gen/skep/v1/specs.js";
import { parseCopyName } from "./copies.js";

/** @limit Volumes: days that the set-aside copy of an anonymous volume stays */
export const anonymousKeptDays = 7;

/** An anonymous volume below a named mount. */
export interface NestedVolume {
  readonly service: string;
  /** The anonymous volume's path in the container. */
  readonly path: string;
  /** The source and the target of the named mount, as the spec has them. */
  readonly source: string;
  readonly target: string;
  /** The volumes or folders that the source stands for. */
  readonly ids: readonly string[];
  /** The hostnames of nodes whose release deletes the anonymous volume with its task. */
  readonly olderNodes: readonly string[];
}

/** `imagePaths`: the VOLUME paths of the image. A mount at the same path takes the place of such a volume. */
export function anonymousPathsOf(spec: ServiceSpec, imagePaths: readonly string[]): readonly string[] {
  const mounts = mountsOf(spec);
  const declared = mounts.filter(isAnonymousMount).map(({ target }) => cleanPath(target));
  return [...new Set([...declared, ...withoutMounted(spec, imagePaths)])].sort();
}

/** The paths at which the spec mounts nothing. */
export function withoutMounted(spec: ServiceSpec, paths: readonly string[]): readonly string[] {
  return paths.filter((path) => mountAt(spec, path) === undefined);
}

export function mountAt(spec: ServiceSpec, path: string): Mount | undefined {
  return mountsOf(spec).find(({ target }) => cleanPath(target) === path);
}

/**
 * The named mount that would get the files at this path. A mount without a source inside a bind folder is a common way
 * to hide a part of that folder, so it has none.
 */
export function namedMountAbove(spec: ServiceSpec, path: string): Mount | undefined {
  const [above] = mountsOf(spec)
    .filter((mount) => isBelow(path, mount.target) && !isAnonymousMount(mount))
    .sort((a, b) => cleanPath(b.target).length - cleanPath(a.target).length);
  if (above === undefined || above.readOnly) return undefined;
  const isFromImage = mountAt(spec, path) === undefined;
  return above.type === MountType.VOLUME || (above.type === MountType.BIND && isFromImage) ? above : undefined;
}

function isBelow(path: string, folder: string): boolean {
  return path.startsWith(`${cleanPath(folder)}/`);
}

/** One sentence, without its full stop. */
export function nestedText({ service, path, source, target }: NestedVolume): string {
  return `${service} keeps ${path} in an anonymous volume, so ${source} at ${target} lacks those files, and each new task starts without them`;
}

export function nestedRemedy({ service, path, source, olderNodes }: NestedVolume): string {
  const name = `${source.startsWith("/") ? service : source}-${nameFromPath(path.slice(path.lastIndexOf("/")))}`;
  return `add the mount type=volume,source=${name},target=${path}. ${rescueText(service, name, olderNodes)}`;
}

/** For a change that mounts a named volume in the place of an anonymous volume. */
export function replacedText(service: string, path: string, source: string): string {
  return `${source} will not get the files that ${service} has in its anonymous volume at ${path}. ${rescueText(service, source, [])}.`;
}

/** The steps that save the data. The scale to 0 sets the anonymous volume aside. */
function rescueText(service: string, volume: string, olderNodes: readonly string[]): string {
  const steps = [
    ...(olderNodes.length > 0 ? [`upgrade Skep on ${olderNodes.join(", ")}`] : []),
    `'skep service scale ${service}=0'`,
    "find the set-aside COPY and its NODE in 'skep volume ls'",
    "'skep volume backup COPY -o FILE'",
    `'skep volume restore ${volume} -i FILE --node NODE --yes'`,
  ];
  return `To keep the files, first do this: ${steps.join(", then ")}`;
}

export function nestedWarning(nested: NestedVolume): string {
  return `${nestedText(nested)}. Possible fix: ${nestedRemedy(nested)}.`;
}

/** For the anonymous volumes of a single replica that are below no named mount. */
export function anonymousText(service: string, paths: readonly string[]): string {
  const what = paths.length === 1 ? "an anonymous volume" : "anonymous volumes";
  return `${service} keeps ${paths.join(", ")} in ${what}, so each new task starts without those files. Old files stay for ${anonymousKeptDays} days as a set-aside copy. A named volume at that path keeps them.`;
}

/** The labels of an anonymous volume's set-aside copy. */
export const anonymousCopyLabels = {
  /** The copy's own name. A restore passes the labels on to another volume, which must never expire. */
  name: "skep.anonymous.copy",
  /** The engine's name of the anonymous volume. */
  source: "skep.anonymous.source",
  service: "skep.anonymous.service",
  path: "skep.anonymous.path",
  atMs: "skep.anonymous.set-aside-ms",
  bytes: "skep.anonymous.bytes",
  lastWriteMs: "skep.anonymous.last-write-ms",
  /** The time from the container's creation to the last write. */
  usedMs: "skep.anonymous.used-ms",
} as const;

export function isAnonymousCopy(name: string, labels: Readonly<Record<string, string>>): boolean {
  return parseCopyName(name)?.kind === "aside" && labels[anonymousCopyLabels.name] === name;
}

/** `/db/data` gives `db-data`. */
export function nameFromPath(path: string): string {
  return path.match(/[a-zA-Z0-9_]+/g)?.join("-") ?? "data";
}

function mountsOf({ task }: ServiceSpec): readonly Mount[] {
  return task?.container?.mounts ?? [];
}

function isAnonymousMount({ type, source, readOnly, volume }: Mount): boolean {
  return type === MountType.VOLUME && source === "" && !readOnly && volume?.driver?.options["type"] !== "tmpfs";
}

/** As the engine reports a mount's target. */
function cleanPath(path: string): string {
  return path.replace(/\/+(\.(\/+|$))*/g, "/").replace(/\/$/, "");
}
