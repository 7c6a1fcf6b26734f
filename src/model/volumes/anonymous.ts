// Finds the anonymous volumes that Skep does not retain from task to task. If one lies below a named mount, that mount
// lacks the files that its user expects there.

import { type Mount, MountType, type ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { cleanPath } from "../access/task-socket.ts";
import { parseCopyName } from "./copies/names.ts";
import { isUnnamedAt, mountAt, nameFromPath } from "./unnamed.ts";

/** Days that the set-aside copy of an anonymous volume is retained. */
export const anonymousKeptDays = 7;

/** An anonymous volume below a named mount. */
export interface NestedVolume {
  readonly service: string;
  /** The anonymous volume's path in the container. */
  readonly path: string;
  /** The source and the target of the named mount, as the spec has them. */
  readonly source: string;
  readonly target: string;
  /** The volumes or directories that the source stands for. */
  readonly ids: readonly string[];
  /** Whether one task has it, so that a volume that is named later gets its files. */
  readonly isFollowed: boolean;
}

/**
 * The named mount that would get the files at this path. A mount without a source inside a bind-mounted directory is a
 * common way to hide a part of that directory, so it has none.
 */
export function namedMountAbove(spec: ServiceSpec, path: string): Mount | undefined {
  const mounts = spec.task?.container?.mounts ?? [];
  const [above] = mounts
    .filter((mount) => isBelow(path, mount.target) && !isUnnamedAt(mounts, cleanPath(mount.target)))
    .sort((a, b) => cleanPath(b.target).length - cleanPath(a.target).length);
  if (above === undefined || above.readOnly) return undefined;
  const isFromImage = mountAt(mounts, path) === undefined;
  return above.type === MountType.VOLUME || (above.type === MountType.BIND && isFromImage) ? above : undefined;
}

function isBelow(path: string, directory: string): boolean {
  return path.startsWith(`${cleanPath(directory)}/`);
}

/** One sentence, without its full stop. */
export function nestedText({ service, path, source, target }: NestedVolume): string {
  return `${service} keeps ${path} in an anonymous volume, so ${source} at ${target} does not contain those files, and each new task starts without them`;
}

export function nestedRemedy({ service, path, source, isFollowed }: NestedVolume): string {
  const name = `${source.startsWith("/") ? service : source}-${nameFromPath(path.slice(path.lastIndexOf("/")))}`;
  const files = isFollowed
    ? "Skep then moves the files into that volume"
    : `The old files are kept for ${anonymousKeptDays} days as a set-aside copy`;
  return `add the mount type=volume,source=${name},target=${path}. ${files}`;
}

export function nestedWarning(nested: NestedVolume): string {
  return `${nestedText(nested)}. Possible fix: ${nestedRemedy(nested)}.`;
}

/** For the anonymous volumes of a single replica that are below no named mount. */
export function anonymousText(service: string, paths: readonly string[]): string {
  const what = paths.length === 1 ? "an anonymous volume" : "anonymous volumes";
  return `${service} keeps ${paths.join(", ")} in ${what}, so each new task starts without those files. Old files are kept for ${anonymousKeptDays} days as a set-aside copy. To persist them, mount a named volume at that path.`;
}

/** The labels of an anonymous volume's set-aside copy. */
export const anonymousCopyLabels = {
  /** The copy's own name. A restore passes the labels on to another volume, which must never expire. */
  name: "skep.anonymous.copy",
  /** The engine's name of the anonymous volume. */
  source: "skep.anonymous.source",
  service: "skep.anonymous.service",
  /** Not the label of a stack, which a restore would pass on to another volume. */
  stack: "skep.anonymous.stack",
  path: "skep.anonymous.path",
  /** The service's next task takes the files over, so the copy stays for as long as it has them. Also on the container. */
  isAwaited: "skep.anonymous.awaited",
  atMs: "skep.anonymous.set-aside-ms",
  bytes: "skep.anonymous.bytes",
  lastWriteMs: "skep.anonymous.last-write-ms",
  /** The time from the container's creation to the last write. */
  usedMs: "skep.anonymous.used-ms",
} as const;

export function isAnonymousCopy(name: string, labels: Readonly<Record<string, string>>): boolean {
  return parseCopyName(name)?.kind === "aside" && labels[anonymousCopyLabels.name] === name;
}
