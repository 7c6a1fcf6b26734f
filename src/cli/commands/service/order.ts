// Sorts a body's keys in the order of Docker's structs, as the docker command line sends them.

import { shapeOf } from "../../../docker/index.ts";

/** `type`: the struct's name in Docker's Go packages. Keys that the struct lacks come last. */
export function inGoFieldOrder<T extends object>(type: string, value: T): T {
  // These two fields come from an embedded struct, whose fields Go merges into the others.
  const keys = ["Name", "Labels", ...shapeOf(type).keys()];
  // Only a ServiceSpec begins with them. For any other struct, the search skips these two.
  const first = type === "swarm.ServiceSpec" ? 0 : 2;
  const rank = (key: string): number => {
    const at = keys.indexOf(key, first);
    return at < 0 ? keys.length : at;
  };
  return Object.fromEntries(Object.entries(value).sort(([a], [b]) => rank(a) - rank(b))) as T;
}
