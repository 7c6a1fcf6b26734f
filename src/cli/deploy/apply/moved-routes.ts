// Orders the services of a deploy that moves a route: the old service keeps the route until the new service runs.

import type { DeployedChange } from "../decide/operations.ts";
import { routesIn } from "../decide/successions.ts";

type Change = Pick<DeployedChange, "name" | "spec" | "present" | "dependencies" | "after">;

/** For each service, the services that take over its routes. A wait that would close a circle is left out. */
export function routeSuccessors(changes: readonly Change[]): ReadonlyMap<string, readonly string[]> {
  const successors = new Map<string, readonly string[]>();
  const byName = new Map(changes.map((change) => [change.name, change]));
  // Whether `name` is `goal`, or waits for it directly or through other services.
  const awaits = (name: string, goal: string): boolean => {
    const reached = new Set([name]);
    for (const each of reached) {
      const { dependencies = [], after = [] } = byName.get(each) ?? {};
      for (const next of [...dependencies.map(({ service }) => service), ...after, ...(successors.get(each) ?? [])])
        reached.add(next);
    }
    return reached.has(goal);
  };
  const owners = new Map(changes.flatMap(({ name, spec }) => routesIn(spec).map((route) => [route, name] as const)));
  for (const { name, present } of changes) {
    const takers = new Set(routesIn(present?.Spec).flatMap((route) => owners.get(route) ?? []));
    successors.set(
      name,
      [...takers].filter((taker) => !awaits(taker, name)),
    );
  }
  return successors;
}
