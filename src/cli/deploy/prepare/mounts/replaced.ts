// Implements `--replace-changed`, which lets a deploy overwrite the project files that a task has modified. It stores
// the named paths in the field `ReplaceChanged` of each affected mount.

import { relative } from "node:path";
import type { Stack } from "../../../../compose/index.ts";
import { type Mount, mountsOf, type ProblemList, type ServiceSpec } from "../../../../docker/index.ts";
import { formatReplaced, isWithin, parseReplaced } from "../../../../model/index.ts";
import type { Client } from "../../../client.ts";
import type { Mounters, ProjectPath } from "./project-paths.ts";
import { withBinds } from "./project-paths.ts";
import { mountedPathOf } from "./untracked-paths.ts";

interface Replacement {
  /** The values of the flag. */
  readonly given: readonly string[];
  /** The names of the services that report a conflict now. */
  readonly inConflict: readonly string[];
}

/**
 * The leader takes each new value of `ReplaceChanged` as one consent. So a mount keeps its value while it keeps its
 * files, and the next deploy changes nothing, unless the flag names more, or is repeated against a new conflict.
 */
export function withReplaced<S extends Stack>(
  stack: S,
  { given, inConflict }: Replacement,
  paths: readonly ProjectPath[],
  { read, members }: Mounters,
): S {
  // Changing the mode may recreate the service, and its old value would then count as a new consent.
  const lasting = members.filter(({ Spec }) =>
    stack.services.every(({ name, spec }) => name !== Spec.Name || modeOf(spec) === modeOf(Spec)),
  );
  const present = lasting.flatMap(({ Spec }) => mountsOf(Spec).map((mount) => ({ ...mount, service: Spec.Name })));
  // A problem names the path on the node, which may be in an earlier checkout.
  const named = given.map((each) => {
    const above = paths.find(({ source }) => isWithin(each, source));
    return above ? above.path + each.slice(above.source.length) : mountedPathOf(each, read, "--replace-changed");
  });
  // The value lists the names to overwrite, relative to the mount, where `.` is all of it. It also has a counter,
  // `round`, which makes the value new when the same names are given again. `Files` is the uploaded version of the
  // files.
  const textOf = ({ Source, Target, Files }: Mount, service: string): string | undefined => {
    const path = paths.find(({ source }) => source === Source)?.path ?? "";
    const before = present.find((each) => each.service === service && each.Target === Target && each.Files === Files);
    const added = named.flatMap((each) =>
      isWithin(each, path) ? relative(path, each) || "." : isWithin(path, each) ? "." : [],
    );
    const sharing = present.filter((each) => each.Source === Source && each.Files === Files);
    const isKnown = added.every((name) => parseReplaced(before?.ReplaceChanged).names.includes(name));
    const isRepeated = added.length > 0 && sharing.some((each) => inConflict.includes(each.service ?? ""));
    if (isKnown && !isRepeated) return before?.ReplaceChanged;
    const rounds = sharing.flatMap(({ ReplaceChanged: text }) => (text ? parseReplaced(text).round + 1 : []));
    return formatReplaced({ names: [...new Set(added)], round: Math.max(0, ...rounds) });
  };
  const services = stack.services.flatMap(
    (service) =>
      withBinds({ ...stack, services: [service] }, (mount) => {
        const ReplaceChanged = mount.Files ? textOf(mount, service.name) : undefined;
        return ReplaceChanged === undefined ? undefined : [{ ...mount, ReplaceChanged }];
      }).services,
  );
  return { ...stack, services };
}

const modeOf = ({ Mode }: ServiceSpec): string => Object.keys(Mode ?? {}).join();

/** The names of those services whose nodes have kept their own version of a project file. */
export async function servicesInConflict(specs: readonly ServiceSpec[], client: Client): Promise<readonly string[]> {
  const names = specs.flatMap((spec) => (mountsOf(spec).some(({ Files }) => Files) ? (spec.Name ?? "") : []));
  if (names.length === 0) return [];
  const { Problems } = await client.get<ProblemList>("/skep/v1/problems", { query: { kind: "file-conflict" } });
  return names.filter((name) => Problems.some(({ Object: { Name } }) => Name === name));
}
