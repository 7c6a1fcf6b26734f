// Finds the paths of a project that a stack mounts, and how its services mount them now. Pure.

import { posix } from "node:path";
import { storedRepository } from "../../../../base/index.js";
import type { Stack, StackService } from "../../../../compose/index.js";
import { type Mount, mountsOf, type Service, withContainer } from "../../../../docker/index.js";
import { boundFolderOf, isFolderPath, isWithin, pathsOverlap } from "../../../../model/index.js";

/** A path of the project, with all its mounts. */
export interface ProjectPath {
  /** On this machine. */
  readonly path: string;
  /** On the nodes. A service may keep the directory of an earlier checkout. */
  readonly source: string;
  /** `./conf` */
  readonly shown: string;
  /** The name of its image. */
  readonly name: string;
  readonly services: readonly StackService[];
  /** Whether the stack writes it, or a path inside it or above it. Then even a reader needs the directory itself. */
  readonly isWritten: boolean;
  /** A mount through which a service gets sent files of this path now. */
  readonly present: Mount | undefined;
  /** Whether a service mounts `source` now, and gets no sent files there. */
  readonly isBound: boolean;
  /** This path in a checkout on the nodes, if a service mounts it now. */
  readonly boundCheckout: string | undefined;
}

export interface Mounters {
  /** The selected services, as their file has them. */
  readonly read: Stack;
  /** The file's other services. */
  readonly others: readonly StackService[];
  /** The stack's services in the swarm. */
  readonly members: readonly Service[];
}

const nameLengthMax = 100;

/** The paths that are still bind mounts in `stack`. */
export function projectPaths(stack: Stack, { read, others, members }: Mounters): readonly ProjectPath[] {
  const mountsIn = (name: string) => stack.services.flatMap((each) => (each.name === name ? mountsOf(each.spec) : []));
  const presentMounts = members.flatMap(({ Spec }) => mountsOf(Spec));
  const repositories = [...read.projectPaths.values()].map((shown) => storedRepository(read.name, imageNameOf(shown)));
  return [...read.projectPaths].flatMap(([path, shown]) => {
    const services = read.services.filter(({ spec }) => mountsOf(spec).some(binds(path)));
    const targets = services.flatMap(({ spec }) => mountsOf(spec).filter(binds(path))).map(({ Target }) => Target);
    const { Type, Source: source = "" } =
      mountsIn(services[0]?.name ?? "").find(({ Target }) => Target === targets[0]) ?? {};
    if (Type !== "bind" || !isFolderPath(source) || source.includes("{{")) return [];
    const name = imageNameOf(shown);
    const repository = storedRepository(read.name, name);
    const sent = presentMounts.filter(({ Source, Files = Source }) => Files?.startsWith(`${repository}@`));
    // Two paths may have one image name. Otherwise a copy is this path's even if its target has changed.
    const isUnique = repositories.indexOf(repository) === repositories.lastIndexOf(repository);
    const present =
      sent.find(({ Source, Target }) => targets.includes(Target) || Source === source) ??
      sent.find(({ Type }) => isUnique && Type === "image");
    // A profile's service may write here at any time. A copy that tasks already have stays one until it does.
    const isWrittenLater =
      [...read.writtenPaths.keys()].some((each) => isWithin(each, path)) &&
      (present?.Type !== "image" || presentMounts.some((mount) => isWithin(writtenPathOf(mount) ?? "", source)));
    const isCheckout = ({ Type, Source = "", Target, Files }: Mount) =>
      Type === "bind" && !Files && targets.includes(Target) && Source.endsWith(shown.replace(/^\.+(\/\.\.)*/, ""));
    return {
      path,
      source,
      shown,
      name,
      services,
      isWritten: writes(stack.services, source) || writes(others, path) || isWrittenLater,
      present,
      isBound: presentMounts.some((mount) => binds(source)(mount) && !mount.Files),
      boundCheckout: presentMounts.find(isCheckout)?.Source,
    };
  });
}

/** Whether the nodes already sync project files into its source. */
export const isSynced = ({ present, source }: ProjectPath): boolean => present?.Source === source;

export const presentImageOf = ({ present }: ProjectPath): string | undefined => present?.Files ?? present?.Source;

/** The mounts whose target is inside a mount of this path, each with its name below the path. */
export function mountsInside({ path, services }: ProjectPath): readonly (readonly [string, Mount])[] {
  return services.flatMap(({ spec }) =>
    mountsOf(spec)
      .filter(binds(path))
      .flatMap((outer) => namesInside(outer, mountsOf(spec))),
  );
}

/** The names below the path that every one of its mounts hides with another mount. */
export function hiddenNamesOf(path: ProjectPath): readonly string[] {
  const [first = [], ...others] = path.services.flatMap((service) => {
    const mounts = mountsOf(service.spec);
    return mounts.filter(binds(path.path)).map((outer) => namesInside(outer, mounts).map(([name]) => name));
  });
  return first.filter((name) => others.every((names) => names.some((each) => isWithin(name, each))));
}

function namesInside({ Target: outer = "" }: Mount, mounts: readonly Mount[]) {
  return mounts
    .map((mount) => [posix.relative(outer, mount.Target ?? ""), mount] as const)
    .filter(([name]) => name !== "" && !isWithin(name, "..") && !name.includes("{{"));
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

const binds = (path: string) => (mount: Mount) => mount.Type === "bind" && mount.Source === path;

/** `./conf` → `files/conf`, and `../conf` → `files/up/conf`. */
function imageNameOf(shown: string): string {
  const parts = shown.slice(-nameLengthMax).split("/");
  const named = parts.filter((part) => part !== "." && part !== "").map((part) => (part === ".." ? "up" : part));
  return ["files", ...(named.length > 0 ? named : ["project"])].join("/");
}

/** Whether a service writes the path, or a path inside it or above it. */
export function writes(services: readonly StackService[], path: string): boolean {
  return services
    .flatMap(({ spec }) => mountsOf(spec).flatMap((mount) => writtenPathOf(mount) ?? []))
    .some((each) => pathsOverlap(each, path));
}

function writtenPathOf({ Type, Source, ReadOnly, VolumeOptions }: Mount): string | undefined {
  if (ReadOnly) return undefined;
  return Type === "bind" ? Source : boundFolderOf(VolumeOptions?.DriverConfig?.Options ?? {});
}
