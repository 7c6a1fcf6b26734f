// Narrows the search for the users of volumes or directories to a few services.

import type { Service } from "../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { dataUsesOf } from "../../model/index.ts";
import { anyTemplate, overlapKeys, stepKey } from "../index-keys.ts";
import { servicesThatHad } from "../joins.ts";
import { nameKey } from "../schema.ts";
import type { View } from "../view.ts";
import { keptVolumesOf } from "./kept.ts";

/** Includes each service of which a spec or a task mounts the data, one of its parents or one of its children. */
export function possibleUsersOf(view: View, ids: string | readonly string[]): readonly Service[] {
  // No spec names a retained anonymous volume. Its row names the service that keeps it, whose `pre_start` steps may use
  // it too. A source with a template may expand to any name, so those services are always included.
  const rows = view.table("volume");
  const all = [ids].flat();
  const names = all
    .flatMap((id) => [rows.get(id), ...rows.by("keptFrom", id)])
    .flatMap((row) => row?.keptAt?.service || []);
  const keys = [...new Set([...all.flatMap(overlapKeys), anyTemplate, ...names.map(stepKey)])];
  const keepers = names.flatMap((name) => [...view.table("service").by("name", nameKey(name))]);
  return [...new Map([...keepers, ...servicesThatHad(view, "data", keys)].map((each) => [each.id, each])).values()];
}

/** The reverse: the data of a stored spec, with its retained volumes. Undefined: a template may expand to any name. */
export function possibleDataOf(view: View, spec: ServiceSpec): readonly string[] | undefined {
  if (spec.task?.container?.mounts.some(({ source }) => source.includes("{{"))) return undefined;
  return [...dataUsesOf(spec), ...keptVolumesOf(view, spec)].map(({ id }) => id);
}
