// Finds the paths that a project mounts from its directory on a node, and that no home covers. One backup holds them.

import { append, groupBy } from "../../base/index.js";
import type { Service } from "../../gen/skep/v1/objects.js";
import { type Mount, MountType } from "../../gen/skep/v1/specs.js";
import {
  allMountsOf,
  backupSchedule,
  backupUnsaved,
  cleanPath,
  dataPolicy,
  holdsData,
  isBindFolder,
  isDataMount,
  isFolderPath,
  isOnNode,
  isWanted,
  isWithin,
  type PathRole,
  pathRoleOf,
  stackOf,
  withPlainSlashes,
} from "../../model/index.js";
import { specOf } from "../joins.js";
import type { View } from "../view.js";

/** @limit Backups: mounted paths of one project in the backup of its files */
const checkoutPathsMax = 200;

export interface MountedPath {
  readonly path: string;
  readonly role: PathRole["role"];
  readonly isInProject: boolean;
  /** The labels of each of its services accept that it has no backup. */
  readonly isDeclined: boolean;
  readonly services: readonly Service[];
}

export interface Checkout {
  readonly stack: string;
  /** The node on which the tasks mount the most paths. Empty: no task is on a node. */
  readonly nodeId: string;
  /** What the backup is to hold. */
  readonly paths: readonly MountedPath[];
  /** The stack's other bind mounts without a home. */
  readonly others: readonly MountedPath[];
}

/** The directories that have backups of their own. */
export function homedDirectories(view: View): readonly string[] {
  return [...view.table("volume").all()].flatMap(({ id, home }) => (home && isBindFolder(id) ? id : []));
}

/** One for each stack with bind mounts. The services without a stack share the stack "". It reads every service. */
export function checkoutsOf(view: View): readonly Checkout[] {
  const uses = new Map<string, Use[]>();
  for (const service of view.table("service").all()) {
    const spec = specOf(view, service);
    for (const mount of service.oneOffOf ? [] : allMountsOf(spec).filter(isPlainBind))
      append(uses, stackOf(spec) ?? "", { service, mount });
  }
  const homed = uses.size > 0 ? homedDirectories(view) : [];
  return [...uses].map(([stack, own]) => {
    const all = mountedPathsOf(view, stack, own).filter(({ path }) => !homed.some((each) => isWithin(path, each)));
    const wanted = all.filter(({ isInProject, isDeclined }) => isInProject && !isDeclined);
    const nodeId = busiestNode(view, wanted);
    const isHere = (each: MountedPath) => {
      const nodeIds = nodesOf(view, each);
      return nodeIds.length === 0 || nodeIds.includes(nodeId);
    };
    const paths = wanted.filter(isHere).slice(0, checkoutPathsMax);
    return { stack, nodeId, paths, others: all.filter((each) => !paths.includes(each)) };
  });
}

interface Use {
  readonly service: Service;
  readonly mount: Mount;
}

function isPlainBind({ type, source }: Mount): boolean {
  return type === MountType.BIND && isFolderPath(source) && holdsData(source) && !source.includes("{{");
}

function mountedPathsOf(view: View, stack: string, uses: readonly Use[]): readonly MountedPath[] {
  const { paths = [], source } = view.table("project").get(stack)?.declared ?? {};
  // The directory also covers the services of other profiles, and the records that 0.8 wrote.
  const roots = [...paths, source?.directory ?? ""].filter(isFolderPath);
  const byPath = groupBy(uses, ({ mount }) => withPlainSlashes(mount.source));
  const layout = {
    projectPaths: new Map(
      [...byPath.keys()].flatMap((path) => (roots.some((root) => isWithin(path, root)) ? [[path, path]] : [])),
    ),
    writtenPaths: new Map(
      uses.flatMap(({ mount, service }) =>
        isDataMount(mount) ? [[withPlainSlashes(mount.source), service.name]] : [],
      ),
    ),
  };
  return [...byPath]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([path, own]) => ({
      path,
      role: pathRoleOf(path, layout).role,
      isInProject: layout.projectPaths.has(path),
      isDeclined: own.every((use) => declinesBackup(view, use)),
      services: [...new Set(own.map(({ service }) => service))],
    }));
}

function declinesBackup(view: View, { service, mount }: Use): boolean {
  const spec = specOf(view, service);
  if (backupSchedule.of(spec) === "off" || (dataPolicy.of(spec) === "prefer" && isDataMount(mount))) return true;
  return backupUnsaved.of(spec)?.some((path) => cleanPath(path) === cleanPath(mount.target)) ?? false;
}

function nodesOf(view: View, { services }: MountedPath): readonly string[] {
  const tasks = services.flatMap(({ id }) => [...view.table("task").by("service", id)]);
  return [...new Set(tasks.flatMap((task) => (isWanted(task) && isOnNode(task) ? task.nodeId : [])))];
}

function busiestNode(view: View, paths: readonly MountedPath[]): string {
  const byNode = groupBy(paths.flatMap((each) => nodesOf(view, each)).sort(), (id) => id);
  return [...byNode].sort(([, a], [, b]) => b.length - a.length)[0]?.[0] ?? "";
}
