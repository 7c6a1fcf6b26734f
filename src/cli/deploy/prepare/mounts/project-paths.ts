// Finds the paths of a project that a stack mounts, and how its services mount them now. Pure.

import { posix } from "node:path";
import { storedRepository } from "../../../../base/index.ts";
import type { Stack, StackService } from "../../../../compose/index.ts";
import { type Mount, mountsOf, type Service, withContainer } from "../../../../docker/index.ts";
import {
  boundDirectoryOf,
  isDirectoryPath,
  isWithin,
  type PathRole,
  type ProjectLayout,
  pathRoleOf,
} from "../../../../model/index.ts";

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
  readonly role: PathRole;
  /**
   * Whether a service of the active profiles may write the path, a parent or a child. Then even a read-only mount needs
   * the directory itself, because a copy would lack those writes.
   */
  readonly isWritten: boolean;
  /** The same, for a service of another profile that is in the swarm. */
  readonly hasOtherWriter: boolean;
  /** A mount through which a service gets project files of this path now. */
  readonly present: Mount | undefined;
  /** Whether a service mounts `source` now, and gets no project files there. */
  readonly isBound: boolean;
  /** Whether a service gets project files in a parent of `source` now. */
  readonly hasSyncedParent: boolean;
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
  const isOfOtherProfile = (name: string) => ![...read.services, ...others].some((each) => each.name === name);
  const presentMounts = members.flatMap(({ Spec }) => mountsOf(Spec));
  // Each layout lists the paths that one set of services may write.
  const file = layoutOf(read, [...read.services, ...others], read.writtenPaths);
  const selected = layoutOf(read, stack.services);
  const unselected = layoutOf(read, others);
  const otherProfiles = layoutOf(
    read,
    members.flatMap(({ Spec: spec, Spec: { Name: key = "" } }) => (isOfOtherProfile(key) ? { key, spec } : [])),
  );
  const repositories = [...read.projectPaths.values()].map((shown) => storedRepository(read.name, imageNameOf(shown)));
  return [...read.projectPaths].flatMap(([path, shown]) => {
    const services = read.services.filter(({ spec }) => mountsOf(spec).some(binds(path)));
    const targets = services.flatMap(({ spec }) => mountsOf(spec).filter(binds(path))).map(({ Target }) => Target);
    const { Type, Source: source = "" } =
      mountsIn(services[0]?.name ?? "").find(({ Target }) => Target === targets[0]) ?? {};
    // `source` is the path on the nodes that the mount has in `stack`, which may differ from the one in the file.
    if (Type !== "bind" || !isDirectoryPath(source) || source.includes("{{")) return [];
    const name = imageNameOf(shown);
    const repository = storedRepository(read.name, name);
    // Project files are uploaded as an image. A copy has that image as its `Source`, and a synced bind mount in
    // `Files`.
    const sent = presentMounts.filter(({ Source, Files = Source }) => Files?.startsWith(`${repository}@`));
    // Two paths may have one image name. Otherwise a copy is this path's even if its target has changed.
    const isUnique = repositories.indexOf(repository) === repositories.lastIndexOf(repository);
    const present =
      sent.find(({ Source, Target }) => targets.includes(Target) || Source === source) ??
      sent.find(({ Type }) => isUnique && Type === "image");
    const role = pathRoleOf(path, file);
    // For `./conf` or `../conf`, this matches a plain bind mount at the same target whose source ends in `/conf`.
    const isCheckout = ({ Type, Source = "", Target, Files }: Mount) =>
      Type === "bind" && !Files && targets.includes(Target) && Source.endsWith(shown.replace(/^\.+(\/\.\.)*/, ""));
    return {
      path,
      source,
      shown,
      name,
      services,
      role,
      isWritten: pathRoleOf(source, selected).showsWrites || pathRoleOf(path, unselected).showsWrites,
      hasOtherWriter: role.showsWrites && pathRoleOf(source, otherProfiles).showsWrites,
      present,
      isBound: presentMounts.some((mount) => binds(source)(mount) && !mount.Files),
      hasSyncedParent: presentMounts.some(
        ({ Source = "", Files }) => Files && Source !== source && isWithin(source, Source),
      ),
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

/**
 * Finds the host paths that these services may write, also through a volume that binds a directory. Each is paired with
 * its first writer, unless `declared` names one.
 */
export function layoutOf(
  { projectPaths }: Stack,
  services: readonly Pick<StackService, "key" | "spec">[],
  declared: ProjectLayout["writtenPaths"] = new Map(),
): ProjectLayout {
  const written = services.flatMap(({ key, spec }) =>
    mountsOf(spec)
      .flatMap((mount) => writtenPathOf(mount) ?? [])
      .map((path) => [path, key] as const),
  );
  return { projectPaths, writtenPaths: new Map([...written.toReversed(), ...declared]) };
}

function writtenPathOf({ Type, Source, ReadOnly, VolumeOptions }: Mount): string | undefined {
  if (ReadOnly) return undefined;
  return Type === "bind" ? Source : boundDirectoryOf(VolumeOptions?.DriverConfig?.Options ?? {});
}
