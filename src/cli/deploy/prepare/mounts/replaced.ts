// Applies `--replace-changed` to the synced mounts. Pure.

import { relative } from "node:path";
import type { Stack } from "../../../../compose/index.js";
import { type Mount, mountsOf } from "../../../../docker/index.js";
import { isWithin } from "../../../../model/index.js";
import type { Mounters, ProjectPath } from "./project-paths.js";
import { withBinds } from "./project-paths.js";
import { mountedPathOf } from "./untracked-paths.js";

/** A mount keeps its names while it keeps its files, so that the next deploy without the flag changes nothing. */
export function withReplaced<S extends Stack>(
  stack: S,
  given: readonly string[],
  paths: readonly ProjectPath[],
  { read, members }: Mounters,
): S {
  const present = members.flatMap(({ Spec }) => mountsOf(Spec).map((mount) => ({ ...mount, service: Spec.Name })));
  // A problem names the path on the node, which may be in an earlier checkout.
  const named = given.map((each) => {
    const above = paths.find(({ source }) => isWithin(each, source));
    return above ? above.path + each.slice(above.source.length) : mountedPathOf(each, read, "--replace-changed");
  });
  const namesOf = ({ Source, Target, Files }: Mount, service: string): readonly string[] => {
    const path = paths.find(({ source }) => source === Source)?.path ?? "";
    const before = present.find((each) => each.service === service && each.Target === Target && each.Files === Files);
    const added = named.flatMap((each) =>
      isWithin(each, path) ? relative(path, each) || "." : isWithin(path, each) ? "." : [],
    );
    return [...new Set([...(before?.ReplaceChanged?.split("\n") ?? []), ...added])];
  };
  const services = stack.services.flatMap(
    (service) =>
      withBinds({ ...stack, services: [service] }, (mount) => {
        const names = mount.Files ? namesOf(mount, service.name) : [];
        return names.length > 0 ? [{ ...mount, ReplaceChanged: names.join("\n") }] : undefined;
      }).services,
  );
  return { ...stack, services };
}
