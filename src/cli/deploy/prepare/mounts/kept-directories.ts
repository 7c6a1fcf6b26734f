// Keeps a project on its existing data directory when it is deployed from another checkout.
//
// For example, the data is in /srv/old/data, and the deploy runs in /srv/new. `./data` then still mounts /srv/old/data.
// Mounts of that directory's parents and children follow it, also in services that the command does not select.

import type { Stack, StackService } from "../../../../compose/index.ts";
import { mountsOf, type PathPresence, type Service } from "../../../../docker/index.ts";
import { isDirectoryPath, isWithin, pathRoleOf, pathsOverlap } from "../../../../model/index.ts";
import type { Client } from "../../../client.ts";
import { localContentOf, locateSources } from "./path-presence.ts";
import { layoutOf, withBinds } from "./project-paths.ts";

/** The deploy mounts `From` in place of `To`, which the file names. */
export interface KeptDirectory {
  readonly From: string;
  readonly To: string;
}

export function withKeptDirectories<S extends Stack>(stack: S, kept: readonly KeptDirectory[]): S {
  const innerFirst = kept.toSorted((a, b) => b.To.length - a.To.length);
  return withBinds(stack, (mount) => {
    const { Source = "" } = mount;
    const above = innerFirst.find(({ To }) => isWithin(Source, To));
    return above && [{ ...mount, Source: above.From + Source.slice(above.To.length) }];
  });
}

/** The file's unselected services that share a directory tree of the project with the selected ones. */
export function unselectedSharers(stack: Stack, file: Stack): readonly StackService[] {
  const own = projectSourcesOf(stack.services, file);
  return file.services.filter(
    (other) =>
      !stack.services.some(({ name }) => name === other.name) &&
      projectSourcesOf([other], file).some((path) => own.some((each) => pathsOverlap(each, path))),
  );
}

export interface KeptQuery {
  readonly stack: Stack;
  readonly file: Stack;
  readonly members: readonly Service[];
  /** The directories that the leader keeps for their writers. */
  readonly kept: readonly KeptDirectory[];
}

/** Adds the directories that unselected services mount now, and the parents of all of them. */
export async function completeKept({ stack, file, members, kept }: KeptQuery, client: Client) {
  const isKept = (path: string): boolean => kept.some(({ To }) => isWithin(path, To));
  const mounted = mountedDirectories(stack, file, members).filter(({ To }) => !isKept(To));
  const parents = [...kept, ...mounted]
    .flatMap((child) => parentsOf(child, stack, file))
    .filter(({ To }) => !isKept(To));
  const found = await locateSources(
    [...mounted, ...parents].flatMap(({ From, To }) => [From, To]),
    client,
  );
  // A path is redirected only if no node has files there, so that no data is hidden.
  const isVacant = ({ To }: KeptDirectory): boolean => found.get(To)?.Having === 0;
  const all = [...kept, ...mounted.filter(isVacant)];
  const warnings: string[] = [];
  for (const parent of parents.filter(({ child }) => all.includes(child))) {
    const { From, To, child, service } = parent;
    if (isVacant(parent) && mayReplace(To, found.get(From))) all.push({ From, To });
    else if (!all.some((each) => isWithin(To, each.To)))
      warnings.push(
        `${service} mounts ${To}, but will not see the data of ${child.To}, which is in ${child.From}. Mount that directory too, or deploy from its checkout`,
      );
  }
  return { kept: all, warnings };
}

/**
 * Whether the earlier directory may be mounted in place of `path`: it is empty, deploys sync files into it (`Laid`), or
 * this checkout has no files there. Otherwise it would hide this checkout's files, because a deploy sends nothing into
 * it.
 */
function mayReplace(path: string, earlier: PathPresence | undefined): boolean {
  return earlier?.Having === 0 || earlier?.Laid === true || localContentOf(path) === "nothing";
}

/** The written directories that unselected services mount from another checkout now. */
function mountedDirectories(stack: Stack, file: Stack, members: readonly Service[]): readonly KeptDirectory[] {
  const layout = layoutOf(file, file.services);
  return unselectedSharers(stack, file).flatMap((service) => {
    const present = members.flatMap(({ Spec }) => (Spec.Name === service.name ? mountsOf(Spec) : []));
    return mountsOf(service.spec).flatMap(({ Source: To = "", Target }) => {
      const From = present.find((each) => each.Type === "bind" && each.Target === Target)?.Source;
      // The deployed service mounts the same relative path, such as `/data`, from another project directory.
      const isOtherCheckout = From !== undefined && From !== To && From.endsWith(file.directories.get(To) ?? "");
      return isOtherCheckout && isOfProject(To, file) && pathRoleOf(To, layout).showsWrites ? { From, To } : [];
    });
  });
}

/** The mounted parents of a kept directory. A service that mounts the directory itself has its files already. */
function parentsOf(child: KeptDirectory, stack: Stack, file: Stack) {
  return stack.services.flatMap((service) => {
    const sources = projectSourcesOf([service], file);
    return (sources.includes(child.To) ? [] : sources).flatMap((To) => {
      const rest = child.To.slice(To.length);
      const isParent = isWithin(child.To, To) && !isWithin(child.From, To) && child.From.endsWith(rest);
      const From = child.From.slice(0, -rest.length);
      return isParent && From !== "" ? { From, To, child, service: service.name } : [];
    });
  });
}

function projectSourcesOf(services: readonly StackService[], file: Stack): readonly string[] {
  return services.flatMap(({ spec }) =>
    mountsOf(spec).flatMap(({ Source = "" }) => (isOfProject(Source, file) ? Source : [])),
  );
}

function isOfProject(path: string, { directories, projectPaths }: Stack): boolean {
  return isDirectoryPath(path) && (directories.has(path) || projectPaths.has(path));
}
