// Lists the host paths that services bind-mount, with each path's role and the services that write it. Pure.

import { append } from "../../base/index.ts";
import type { Service } from "../../gen/skep/v1/objects.ts";
import { type Mount, MountType, type ServiceSpec } from "../../gen/skep/v1/specs.ts";
import {
  allMountsOf,
  isDataMount,
  isDataSource,
  isDirectoryPath,
  isWithin,
  type PathRole,
  pathRoleOf,
  stackOf,
  withPlainSlashes,
} from "../../model/index.ts";
import { syncsOneFile } from "../images.ts";
import { specOf } from "../joins.ts";
import type { View } from "../view.ts";

export interface MountedPath {
  /** The services without a stack share the stack "". */
  readonly stack: string;
  readonly path: string;
  readonly role: PathRole["role"];
  readonly isInProject: boolean;
  readonly uses: readonly PathUse[];
  /**
   * The uses without `:ro`. A path can have the role `data` without any, if a service writes its parent, or if its
   * writer is in a Compose profile that has not run.
   */
  readonly writers: readonly PathUse[];
}

export interface PathUse {
  readonly service: Service;
  readonly spec: ServiceSpec;
  readonly mount: Mount;
}

/** Sorted by path within each stack. Sockets, devices and templates are left out. It reads every service. */
export function mountedPathsOf(view: View): readonly MountedPath[] {
  const uses = new Map<string, PathUse[]>();
  for (const service of view.table("service").all()) {
    const spec = specOf(view, service);
    for (const mount of service.oneOffOf ? [] : allMountsOf(spec).filter(isPlainBind))
      append(uses, stackOf(spec) ?? "", { service, spec, mount });
  }
  return [...uses].flatMap(([stack, own]) => pathsOfStack(view, stack, own));
}

/**
 * Whether the path is a single file. The project's record, which the last deploy stored, lists only the paths of that
 * checkout. For the path of an earlier checkout, the files that were uploaded for it decide.
 */
export function mountsOneFile(view: View, spec: ServiceSpec, path: string): boolean {
  const { filePaths = [] } = view.table("project").get(stackOf(spec) ?? "")?.declared ?? {};
  return filePaths.includes(path) || syncsOneFile(view, spec, path);
}

/** Whether the path belongs to the stack's project, and not to each host. */
export function isProjectPath(view: View, stack: string, path: string): boolean {
  const { paths = [], source } = view.table("project").get(stack)?.declared ?? {};
  // The directory also covers the services of other profiles, and a record that lists no paths.
  return [...paths, source?.directory ?? ""].some((root) => isWithin(path, root) && isDirectoryPath(root));
}

function isPlainBind({ type, source }: Mount): boolean {
  return type === MountType.BIND && isDirectoryPath(source) && isDataSource(source) && !source.includes("{{");
}

function pathsOfStack(view: View, stack: string, uses: readonly PathUse[]): readonly MountedPath[] {
  const { writtenPaths = [] } = view.table("project").get(stack)?.declared ?? {};
  const byPath = Map.groupBy(uses, ({ mount }) => withPlainSlashes(mount.source));
  const inProject = [...byPath.keys()].filter((path) => isProjectPath(view, stack, path));
  const layout = {
    projectPaths: new Map(inProject.map((path) => [path, path])),
    filePaths: new Set(
      uses.flatMap(({ spec, mount: { source } }) => (mountsOneFile(view, spec, source) ? source : [])),
    ),
    // A service may keep the directory of an earlier checkout, or have got a mount since the deploy.
    writtenPaths: new Map([
      ...writtenPaths.filter(isDirectoryPath).map((path) => [path, stack] as const),
      ...uses.filter(writes).map(({ mount, service }) => [mount.source, service.name] as const),
    ]),
  };
  return [...byPath]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([path, own]) => ({
      stack,
      path,
      role: pathRoleOf(path, layout).role,
      isInProject: layout.projectPaths.has(path),
      uses: own,
      writers: own.filter(writes),
    }));
}

const writes = ({ mount }: PathUse): boolean => isDataMount(mount);
