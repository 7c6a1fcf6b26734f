// Finds the bind mounts that name files of the project.

import { isDirectoryPath } from "../../model/index.ts";
import { resolvePath } from "../paths.ts";
import { child, entriesOf, itemsOf, type Tree, textAt } from "../tree.ts";
import type { Scope } from "./scope.ts";

/**
 * `/home/alice/shop/conf` → `./conf`. A path from `~` belongs to the host, even if the project is in that directory.
 */
export function projectPathsOf({ reading }: Scope, services: Tree | undefined): ReadonlyMap<string, string> {
  const mounts = entriesOf(services).flatMap(([, service]) => mountTreesIn(service));
  const paths = new Map<string, string>();
  for (const source of mounts.map((mount) => child(mount, "source"))) {
    // Only a bind mount has `typed`, the path as the file writes it. `value` is the absolute path.
    if (source?.kind !== "scalar" || source.typed === undefined || source.typed.startsWith("~")) continue;
    const path = String(source.value);
    const relative = relativePath(reading.directory, resolvePath("/", path));
    // A relative path always counts, even `../conf`. An absolute one counts only inside the project directory.
    if (!source.typed.startsWith("/") || (reading.directory !== "/" && !relative.startsWith("..")))
      paths.set(path, relative);
  }
  return paths;
}

/** `/home/alice/shop/data` → `db`, for each path that one of these services binds without `:ro`. */
export function writtenPathsOf(services: Tree | undefined): ReadonlyMap<string, string> {
  const written = entriesOf(services).flatMap(([key, service]) =>
    mountTreesIn(service)
      .filter((mount) => textAt(mount, "type") === "bind" && textAt(mount, "read_only") !== "true")
      .map((mount) => [textAt(mount, "source") ?? "", key] as const),
  );
  return new Map(written.filter(([path]) => isDirectoryPath(path)).toReversed());
}

/** The mounts of all services and their `pre_start` steps. */
export function mountTreesOf(project: Tree | undefined): readonly Tree[] {
  return entriesOf(child(project, "services")).flatMap(([, service]) => mountTreesIn(service));
}

export function mountTreesIn(service: Tree): readonly Tree[] {
  return [service, ...itemsOf(child(service, "pre_start"))].flatMap((each) => itemsOf(child(each, "volumes")));
}

function relativePath(directory: string, path: string): string {
  const partsOf = (text: string): string[] => text.split("/").filter(Boolean);
  const from = partsOf(directory);
  const to = partsOf(path);
  const shared = from.findIndex((part, at) => part !== to[at]);
  const up = shared === -1 ? ["."] : from.slice(shared).map(() => "..");
  return [...up, ...to.slice(shared === -1 ? from.length : shared)].join("/");
}
