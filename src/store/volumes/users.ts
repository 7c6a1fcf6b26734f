// Narrows the search for the users of one volume or directory to a few services.

import type { Service } from "../../gen/skep/v1/objects.ts";
import { anyTemplate, overlapKeys, stepKey } from "../index-keys.ts";
import { servicesThatHad } from "../joins.ts";
import { nameKey } from "../schema.ts";
import type { View } from "../view.ts";

/** Includes each service of which a spec or a task mounts the data, one of its parents or one of its children. */
export function possibleUsersOf(view: View, id: string): readonly Service[] {
  // No spec names a retained anonymous volume. Its row names the service that keeps it, whose `pre_start` steps may use
  // it too. A source with a template may expand to any name, so those services are always included.
  const keeper = view.table("volume").get(id)?.keptAt?.service;
  const keys = [...overlapKeys(id), anyTemplate, ...(keeper ? [stepKey(keeper)] : [])];
  const keepers = keeper ? view.table("service").by("name", nameKey(keeper)) : [];
  return [...new Map([...keepers, ...servicesThatHad(view, "data", keys)].map((each) => [each.id, each])).values()];
}
