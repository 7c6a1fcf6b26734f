// Finds the bind mounts of a Compose project that must be on one node, because services exchange files through them.
//
// For example, `a` mounts ./in:ro, `b` mounts ./out:ro, and `tool` writes to both:
//
// 1. `a` and `b` start first. They share no path, so the scheduler could place them on different nodes.
// 2. `tool` starts later, perhaps only through `compose run`. No node would then have both directories.
// 3. So the deploy stores [./in, ./out] in the project's record beforehand, and scheduler/homes/trees.ts places every
//    mount of either path on the same node.

import { noGroup, type ProjectLayout, pathRoleOf, pathsOverlap, placementGroup } from "../../model/index.ts";
import { child, entriesOf, itemsOf, type Tree, textAt } from "../tree.ts";
import { mountTreesIn } from "./project-paths.ts";

interface Link {
  readonly paths: readonly string[];
  readonly serviceCount: number;
}

/**
 * Only project paths count that some service may write, directly or through a parent or child (`showsWrites`). Two of
 * them are linked if they overlap, or if one service mounts both. A set with one service or one path needs no link.
 */
export function linkedPathsOf(services: Tree | undefined, layout: ProjectLayout): readonly (readonly string[])[] {
  const showsWrites = (path: string) => layout.projectPaths.has(path) && pathRoleOf(path, layout).showsWrites;
  let links: readonly Link[] = [];
  for (const [, service] of entriesOf(services)) {
    const paths = mountTreesIn(service)
      .flatMap((mount) => textAt(mount, "source") ?? [])
      .filter(showsWrites);
    if (paths.length === 0 || choosesNodes(child(service, "deploy"))) continue;
    const joined = links.filter((link) => link.paths.some((a) => paths.some((b) => pathsOverlap(a, b))));
    const link = {
      paths: [...new Set([...joined.flatMap((each) => each.paths), ...paths])],
      serviceCount: joined.reduce((sum, { serviceCount }) => sum + serviceCount, 1),
    };
    links = [...links.filter((each) => !joined.includes(each)), link];
  }
  return links.flatMap(({ paths, serviceCount }) => (serviceCount > 1 && paths.length > 1 ? [paths] : []));
}

/** Such a service is meant to see only its own node's files. */
function choosesNodes(deploy: Tree | undefined): boolean {
  const labels = child(deploy, "labels");
  const optsOut =
    textAt(labels, placementGroup.name) === noGroup ||
    itemsOf(labels).some((each) => each.kind === "scalar" && each.value === `${placementGroup.name}=${noGroup}`);
  const isConstrained = itemsOf(child(child(deploy, "placement"), "constraints")).length > 0;
  return optsOut || isConstrained || textAt(deploy, "mode")?.startsWith("global") === true;
}
