// Decides which paths of a project a deploy sends. Pure.

import { storedRepository } from "../../../base/index.js";
import type { Stack, StackService } from "../../../compose/index.js";
import type { Mount, PathPresence, Service, ServiceSpec } from "../../../docker/index.js";
import { boundFolderOf, isFolderPath, isWithin } from "../../../model/index.js";

/** A path of the project, with all its mounts. */
export interface ProjectPath {
  /** On this machine. */
  readonly path: string;
  /** `./conf` */
  readonly shown: string;
  /** The name of its image. */
  readonly name: string;
  readonly services: readonly StackService[];
  /** The image that the services have now. */
  readonly present: string | undefined;
  /** Whether a service mounts the node's own path now. */
  readonly isBound: boolean;
}

export type PathVerdict = "send" | "leave" | { readonly warning: string };

const nameLengthMax = 100;

/** The paths of which each node can get a copy. A reader of files that a service writes needs the folder itself. */
export function readOnlyPaths(stack: Stack, members: readonly Service[]): readonly ProjectPath[] {
  const written = stack.services.flatMap(({ spec }) => mountsOf(spec)).flatMap((mount) => writtenPathOf(mount) ?? []);
  const isWritten = (path: string): boolean => written.some((each) => isWithin(each, path) || isWithin(path, each));
  return projectPaths(stack, members).filter(({ path }) => !isWritten(path));
}

/** `found`: an answer for each service that mounts the path. */
export function judgeReadOnlyPath({ path, shown, isBound }: ProjectPath, found: readonly PathPresence[]): PathVerdict {
  if (found.every(({ Having, Lacking }) => Having > 0 && Lacking === 0)) return "leave";
  const isSomewhere = found.some(({ Having }) => Having > 0);
  // Somebody may change the files on the node, and the running tasks see that.
  if (isBound && isSomewhere)
    return { warning: `only some nodes have ${path}. Use a placement constraint, or deploy from another folder` };
  const isUnknown = found.every(({ Lacking }) => Lacking === 0) || (isBound && found.some(({ Unknown }) => Unknown));
  const obstacle = isUnknown
    ? "a node that may have it did not answer"
    : found.find(({ Obstacle }) => Obstacle)?.Obstacle;
  return obstacle ? { warning: notSentText(shown, obstacle) } : "send";
}

export function notSentText(shown: string, reason: string): string {
  return `${shown} is not sent, so it is empty on a node that lacks it: ${reason}`;
}

export function mountsOf({ TaskTemplate }: ServiceSpec): readonly Mount[] {
  return TaskTemplate.ContainerSpec?.Mounts ?? [];
}

export const binds = (path: string) => (mount: Mount) => mount.Type === "bind" && mount.Source === path;

function projectPaths(stack: Stack, members: readonly Service[]): readonly ProjectPath[] {
  const presentMounts = members.flatMap(({ Spec }) => mountsOf(Spec));
  return [...stack.projectPaths].flatMap(([path, shown]) => {
    const services = stack.services.filter(({ spec }) => mountsOf(spec).some(binds(path)));
    if (services.length === 0 || !isFolderPath(path)) return [];
    const targets = services.flatMap(({ spec }) => mountsOf(spec).filter(binds(path))).map(({ Target }) => Target);
    const name = imageNameOf(shown);
    const prefix = `${storedRepository(stack.name, name)}@`;
    const present = presentMounts.find(({ Source, Target }) => Source?.startsWith(prefix) && targets.includes(Target));
    return { path, shown, name, services, present: present?.Source, isBound: presentMounts.some(binds(path)) };
  });
}

/** `./conf` → `files/conf`, and `../conf` → `files/up/conf`. */
function imageNameOf(shown: string): string {
  const parts = shown.slice(-nameLengthMax).split("/");
  const named = parts.filter((part) => part !== "." && part !== "").map((part) => (part === ".." ? "up" : part));
  return ["files", ...(named.length > 0 ? named : ["project"])].join("/");
}

function writtenPathOf({ Type, Source, ReadOnly, VolumeOptions }: Mount): string | undefined {
  if (ReadOnly) return undefined;
  return Type === "bind" ? Source : boundFolderOf(VolumeOptions?.DriverConfig?.Options ?? {});
}
