// Finds the removed protected routes whose requests a wider route would get. That route may lead to the same
// application, so the proxies refuse those requests.

import type { LeftGuard } from "../../gen/skep/v1/releases.js";
import type { ServiceSpec } from "../../gen/skep/v1/specs.js";
import { pathCovers, routeOfKey, siteGuards, stackOf, wildcardOver } from "../../model/index.js";
import { specOf } from "../joins.js";
import type { View } from "../view.js";

export interface ClosedRoute {
  readonly name: string;
  readonly path: string;
  /** The name of the service that had the route. */
  readonly holder: string;
  /** The service of the wider route. */
  readonly serviceId: string;
  /** The guards that this service does not mention. */
  readonly missing: readonly (typeof siteGuards)[number][];
}

/** Returns the routes of a name, or undefined if no site has that name. */
type RoutesOf = (name: string) => readonly { readonly path: string; readonly serviceId: string }[] | undefined;

export function closedRoutesOf(view: View, routesOf: RoutesOf): readonly ClosedRoute[] {
  return [...view.table("leftGuards").all()].flatMap(({ id, routes }) =>
    routes.flatMap((left): ClosedRoute | [] => {
      const { name, path } = routeOfKey(left.route);
      const service = view.table("service").get(widerServiceId(name, path, routesOf) ?? "");
      if (service === undefined) return [];
      const spec = specOf(view, service);
      const missing = leftGuardsId(spec) === id ? unmentionedGuards(spec, left) : [];
      return missing.length > 0 ? { name, path, holder: left.service, serviceId: service.id, missing } : [];
    }),
  );
}

/** Returns the id of the row that remembers the spec's routes. The services outside a stack share one row. */
export function leftGuardsId(spec: ServiceSpec | undefined): string {
  return stackOf(spec) || "/";
}

/** Returns the guards of the route that the spec neither sets nor opens on purpose. */
export function unmentionedGuards(spec: ServiceSpec, { labels }: LeftGuard): ClosedRoute["missing"] {
  return siteGuards.filter(({ label }) => labels.includes(label.name) && label.textIn(spec) === undefined);
}

/** Returns the service that gets the requests of a route, unless a service has that very route. */
function widerServiceId(name: string, path: string, routesOf: RoutesOf): string | undefined {
  const own = routesOf(name);
  if (own?.some((each) => each.path === path)) return undefined;
  const wider = (own ?? routesOf(wildcardOver(name)) ?? []).filter((each) => pathCovers(each.path, path));
  return wider.toSorted((a, b) => b.path.length - a.path.length)[0]?.serviceId;
}
