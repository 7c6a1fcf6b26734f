// Decides which paths of a project a deploy sends. Pure.

import { storedRepository } from "../../../base/index.js";
import type { Stack, StackService } from "../../../compose/index.js";
import type { Mount, PathPresence, Service, ServiceSpec } from "../../../docker/index.js";
import { boundFolderOf, isFolderPath, isWithin } from "../../../model/index.js";
import { withContainer } from "./specs.js";

/** A path of the project, with all its mounts. */
export interface ProjectPath {
  /** On this machine. */
  readonly path: string;
  /** On the nodes. A service may keep the folder of an earlier checkout. */
  readonly source: string;
  /** `./conf` */
  readonly shown: string;
  /** The name of its image. */
  readonly name: string;
  readonly services: readonly StackService[];
  /** Whether the stack writes it, or a path inside it or above it. Then also a reader needs the folder itself. */
  readonly isWritten: boolean;
  /** A mount through which a service gets sent files of this path now. */
  readonly present: Mount | undefined;
  /** Whether a service mounts `source` now, and gets no sent files there. */
  readonly isBound: boolean;
}

export type PathVerdict = "send" | "leave" | { readonly warning: string };

const nameLengthMax = 100;

/** The paths that are still bind mounts in `stack`. `read`: the same stack, as its file has it. */
export function projectPaths(read: Stack, stack: Stack, members: readonly Service[]): readonly ProjectPath[] {
  const mountsIn = (name: string) => stack.services.flatMap((each) => (each.name === name ? mountsOf(each.spec) : []));
  const presentMounts = members.flatMap(({ Spec }) => mountsOf(Spec));
  const written = stack.services.flatMap(({ spec }) => mountsOf(spec)).flatMap((mount) => writtenPathOf(mount) ?? []);
  return [...read.projectPaths].flatMap(([path, shown]) => {
    const services = read.services.filter(({ spec }) => mountsOf(spec).some(binds(path)));
    const targets = services.flatMap(({ spec }) => mountsOf(spec).filter(binds(path))).map(({ Target }) => Target);
    const { Type, Source: source = "" } =
      mountsIn(services[0]?.name ?? "").find(({ Target }) => Target === targets[0]) ?? {};
    if (Type !== "bind" || !isFolderPath(source) || source.includes("{{")) return [];
    const name = imageNameOf(shown);
    const isOfPath = ({ Source, Files = Source, Target }: Mount) =>
      Files?.startsWith(`${storedRepository(read.name, name)}@`) && (targets.includes(Target) || Source === source);
    return {
      path,
      source,
      shown,
      name,
      services,
      isWritten: written.some((each) => isWithin(each, source) || isWithin(source, each)),
      present: presentMounts.find(isOfPath),
      isBound: presentMounts.some((mount) => binds(source)(mount) && !mount.Files),
    };
  });
}

/** For a path that nobody writes. `found`: an answer for each set of constraints among its services. */
export function judgeCopy(each: ProjectPath, found: readonly PathPresence[]): PathVerdict {
  if (each.present?.Type === "image") return "send";
  if (found.every(({ Having, Lacking }) => Having > 0 && Lacking === 0)) return "leave";
  const isSomewhere = found.some(({ Having }) => Having > 0);
  // A copy would hide what tasks have written beside the sent files.
  if (each.present) return isSomewhere ? "leave" : "send";
  // Somebody may change the files on the node, and the running tasks see that.
  if (each.isBound && isSomewhere)
    return {
      warning: `only some nodes have ${each.source}. Use a placement constraint, or deploy from another folder`,
    };
  return judgeLacking(each, found);
}

/** For a path that stays a folder of its nodes. */
export function judgeLaying(each: ProjectPath, found: readonly PathPresence[], stack: string): PathVerdict {
  const { source, shown, services } = each;
  if (isLaid(each)) return "send";
  const other = found.flatMap(({ Stacks }) => Stacks).find((name) => name !== stack);
  if (other !== undefined)
    return {
      warning: `${shown} is not sent, because ${source} has the files of the stack ${other}. ${readOnlyRemedy}`,
    };
  // The folder is left from a removed stack.
  if (found.some(({ Laid }) => Laid)) return "send";
  if (found.every(({ Having }) => Having === 0)) return judgeLacking(each, found);
  const spreads = services.some(({ spec: { Mode } }) => (Mode.Global ? 2 : (Mode.Replicated?.Replicas ?? 1)) > 1);
  if (!spreads || found.every(({ Lacking }) => Lacking === 0)) return "leave";
  return { warning: `only some nodes have ${source}. ${readOnlyRemedy}` };
}

export const readOnlyRemedy = "If no task writes it, mount it with :ro";

/** Whether the nodes get sent files at its source already. */
export const isLaid = ({ present, source }: ProjectPath): boolean => present?.Source === source;

function judgeLacking({ shown, isBound }: ProjectPath, found: readonly PathPresence[]): PathVerdict {
  const isUnknown = found.every(({ Lacking }) => Lacking === 0) || (isBound && found.some(({ Unknown }) => Unknown));
  const obstacle = isUnknown
    ? "a node that may have it did not answer"
    : found.find(({ Obstacle }) => Obstacle)?.Obstacle;
  return obstacle ? { warning: notSentText(shown, obstacle) } : "send";
}

export function notSentText(shown: string, reason: string): string {
  return `${shown} is not sent, so it is empty on a node that lacks it: ${reason}`;
}

/** Replaces each bind mount that `change` has an answer for. An empty list leaves the mount out. */
export function withBinds<S extends Stack>(stack: S, change: (mount: Mount) => readonly Mount[] | undefined): S {
  const services = stack.services.map((service) => {
    const Mounts = mountsOf(service.spec).flatMap((mount) => (mount.Type === "bind" && change(mount)) || mount);
    return mountsOf(service.spec).length === 0
      ? service
      : { ...service, spec: withContainer(service.spec, { Mounts }) };
  });
  return { ...stack, services };
}

function mountsOf({ TaskTemplate }: ServiceSpec): readonly Mount[] {
  return TaskTemplate.ContainerSpec?.Mounts ?? [];
}

const binds = (path: string) => (mount: Mount) => mount.Type === "bind" && mount.Source === path;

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
