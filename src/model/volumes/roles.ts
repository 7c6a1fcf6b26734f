// The role of each path that a project mounts. It follows from the whole Compose file, and from nothing else. Pure.

import { isWithin } from "./folders.js";
import { holdsData } from "./uses.js";

export interface PathRole {
  /**
   * `data`: tasks write it, so it belongs to the swarm. `project file`: it belongs to the checkout. `host path`: it
   * belongs to each node.
   */
  readonly role: "data" | "project file" | "host path";
  readonly reason: string;
}

export interface ProjectLayout {
  /** `/home/alice/shop/conf` → `./conf` */
  readonly projectPaths: ReadonlyMap<string, string>;
  /** For each path that is mounted without `:ro`, the first such service. Profiles make no difference. */
  readonly writtenPaths: ReadonlyMap<string, string>;
}

export function pathRoleOf(path: string, { projectPaths, writtenPaths }: ProjectLayout): PathRole {
  if (!holdsData(path)) return { role: "host path", reason: "it is a socket, a device or a system file" };
  const [written] = [...writtenPaths.keys()].filter((each) => isWithin(path, each)).sort((a, b) => b.length - a.length);
  if (written !== undefined) {
    const what = written === path ? "it" : (projectPaths.get(written) ?? written);
    return { role: "data", reason: `${writtenPaths.get(written)} may write ${what}` };
  }
  return { role: projectPaths.has(path) ? "project file" : "host path", reason: "no service writes it" };
}
