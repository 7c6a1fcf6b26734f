// Refuses a change that leaves a route public below a protected one, unless a label of that route asks for it.
//
// With a password on a.test, the service of a.test/api needs its own `skep.http.password`, which may be `none`. Only a
// route that is added below an older rule needs no label, because it inherits the rule. Any other route may be a webhook
// that must stay open. protection.ts applies this rule to a single request, and this file to a whole deploy.

import { rpcError, type SwarmError } from "../../../base/index.ts";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import {
  inheritedRows,
  type Protections,
  protects,
  reaches,
  routeKey,
  routesOf,
  type SiteAddress,
  type SiteGuard,
  siteGuards,
  stackOf,
  withoutRow,
} from "../../../model/index.ts";
import { heldSpecOf, opening, type View } from "../../../store/index.ts";

/**
 * `view` is from before the deploy, which sends these specs and replaces or removes the services `changedIds`. A route
 * that is already exempt blocks only the deploys of its own stack.
 */
export function refusePublicRoutes(view: View, sent: readonly ServiceSpec[], changedIds: readonly string[]): void {
  const stacks = new Set(sent.map(stackOf));
  const changed = new Set(changedIds);
  const others = [...view.table("service").all()].filter(({ id }) => !changed.has(id));
  const specs = [...sent, ...others.map((service) => heldSpecOf(view, service))].filter(({ sites }) => sites);
  // A guard is a kind of access rule, such as a password. `valueIn` gives its label's value: "" for `none`, and
  // undefined without the label. `added` are the routes that this deploy protects for the first time.
  for (const guard of siteGuards) {
    const opened = sent.filter((spec) => guard.valueIn(spec) === "").flatMap(routesOf);
    const rows = withOpenings(view.table("protection"), guard, opened);
    const guardOf = (route: SiteAddress) => rows.get(routeKey(route))?.[guard.key];
    const added = sent.flatMap((spec) => (guard.valueIn(spec) ? routesOf(spec) : [])).filter((r) => !guardOf(r)?.value);
    for (const spec of specs.filter((each) => guard.valueIn(each) === undefined))
      for (const route of routesOf(spec)) {
        const above = added.find((each) => routeKey(each) !== routeKey(route) && reaches(each, route));
        if (above && !protects(guardOf(route)) && inheritedRows(rows, guard, route).length === 0)
          throw publicRouteError(guard, route, spec, routeKey(above));
        if (stacks.has(stackOf(spec))) refuseExemption(rows, guard, route, spec);
      }
  }
}

/** Throws if the route's row exempts it from a wider guard. `spec` has no label for that guard. */
export function refuseExemption(rows: Protections, guard: SiteGuard, route: SiteAddress, spec: ServiceSpec): void {
  if (!rows.get(routeKey(route))?.[guard.key]?.isOpen) return;
  const [wider] = inheritedRows(withoutRow(rows, route), guard, route);
  if (wider) throw publicRouteError(guard, route, spec, wider.id);
}

export function publicRouteError(guard: SiteGuard, route: SiteAddress, spec: ServiceSpec, wider: string): SwarmError {
  const { noun, label, open } = guard;
  return rpcError(
    "FailedPrecondition",
    `${routeKey(route)} would be exempt from the ${noun} of ${wider}, because ${spec.annotations?.name} has no label ${label.name}: set it to protect the route too, or set it to ${open} to leave the route open`,
  );
}

/** The stored rules as they will be once the deploy has exempted these routes from the guard. */
function withOpenings(rows: Protections, { key }: SiteGuard, routes: readonly SiteAddress[]): Protections {
  const ids = new Set(routes.map(routeKey));
  const get = (id: string) => {
    const row = rows.get(id);
    return row && ids.has(id) ? { ...row, [key]: opening } : row;
  };
  return { get, all: () => rows.all() };
}
