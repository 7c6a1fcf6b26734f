// Finds the paths that a project mounts from its *checkout*, its directory on a node. They share one backup. A
// directory that Skep has tied to a node (its *home*) is left out, because it has a backup of its own.

import type { Service } from "../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import {
  backupSchedule,
  backupUnsaved,
  cleanPath,
  dataPolicy,
  isBindDirectory,
  isDataMount,
  isOnNode,
  isWanted,
  savesCheckouts,
  withParents,
  withPlainSlashes,
} from "../../model/index.ts";
import type { View } from "../view.ts";
import { type MountedPath, mountedPathsOf } from "../volumes/paths.ts";

/** @limit Backups: mounted paths of one project in the backup of its files */
export const checkoutPathsMax = 200;

export interface CheckoutPath extends MountedPath {
  /** Every service that mounts it has opted out of its backup by a label. */
  readonly isDeclined: boolean;
  readonly services: readonly Service[];
}

export interface Checkout {
  readonly stack: string;
  /** The node on which the tasks mount the most paths. Empty: no task is on a node. */
  readonly nodeId: string;
  /** What the backup is to hold. Empty until the user has asked for the backups of checkouts. */
  readonly paths: readonly CheckoutPath[];
  /** The stack's other bind mounts without a home. */
  readonly others: readonly CheckoutPath[];
  /** Those of `others` for which the backup has no room. */
  readonly surplus: readonly CheckoutPath[];
}

/** The directories that have backups of their own. */
export function homedDirectories(view: View): readonly string[] {
  return [...view.table("volume").all()].flatMap(({ id, home }) => (home && isBindDirectory(id) ? id : []));
}

/** One for each stack with bind mounts. It reads every service. */
export function checkoutsOf(view: View): readonly Checkout[] {
  const isOn = savesCheckouts(view.cluster);
  const mounted = mountedPathsOf(view);
  const homed = new Set(mounted.length > 0 ? homedDirectories(view).map(withPlainSlashes) : []);
  return [...Map.groupBy(mounted, ({ stack }) => stack)].map(([stack, own]) => {
    const all = own.filter(({ path }) => !withParents(path).some((each) => homed.has(each))).map(withServices);
    const wanted = all.filter(({ isInProject, isDeclined }) => isOn && isInProject && !isDeclined);
    const nodeId = busiestNode(view, wanted);
    // The backup is taken on one node, so it leaves out the paths that only tasks on other nodes mount.
    const isHere = (each: CheckoutPath) => {
      const nodeIds = nodesOf(view, each);
      return nodeIds.length === 0 || nodeIds.includes(nodeId);
    };
    const here = wanted.filter(isHere);
    const paths = here.slice(0, checkoutPathsMax);
    return {
      stack,
      nodeId,
      paths,
      others: all.filter((each) => !paths.includes(each)),
      surplus: here.slice(checkoutPathsMax),
    };
  });
}

/** Whether the service's labels accept that no backup holds what it mounts at this target. */
export function declinesBackup(spec: ServiceSpec, target: string, isWritten = true): boolean {
  // With `skep.data=prefer`, the service already accepts starting without the data that it wrote.
  if (backupSchedule.of(spec) === "off" || (dataPolicy.of(spec) === "prefer" && isWritten)) return true;
  return backupUnsaved.of(spec)?.some((path) => cleanPath(path) === cleanPath(target)) ?? false;
}

function withServices(path: MountedPath): CheckoutPath {
  return {
    ...path,
    isDeclined: path.uses.every(({ spec, mount }) => declinesBackup(spec, mount.target, isDataMount(mount))),
    services: [...new Set(path.uses.map(({ service }) => service))],
  };
}

function nodesOf(view: View, { services }: CheckoutPath): readonly string[] {
  const tasks = services.flatMap(({ id }) => [...view.table("task").by("service", id)]);
  return [...new Set(tasks.flatMap((task) => (isWanted(task) && isOnNode(task) ? task.nodeId : [])))];
}

function busiestNode(view: View, paths: readonly CheckoutPath[]): string {
  const byNode = Map.groupBy(paths.flatMap((each) => nodesOf(view, each)).sort(), (id) => id);
  return [...byNode].sort(([, a], [, b]) => b.length - a.length)[0]?.[0] ?? "";
}
