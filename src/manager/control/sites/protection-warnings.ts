// Tells a user what a change means for the routes whose services have no label for a guard.

import type { Service } from "../../../gen/skep/v1/objects.js";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.js";
import {
  inheritedRows,
  type Protections,
  routeKey,
  routesOf,
  type SiteAddress,
  type SiteGuard,
  siteGuards,
  withoutRow,
} from "../../../model/index.js";
import { heldSpecOf, protectionsOf, specOf, type View } from "../../../store/index.js";

const warningsMax = 10;

/** `view` has the change. `before`: the service's spec with the labels that held before it. */
export function protectionWarnings(view: View, service: Service, before: ServiceSpec | undefined): readonly string[] {
  const spec = heldSpecOf(view, service);
  const had = new Set(routesOf(before).map(routeKey));
  const gained = routesOf(spec).filter((route) => !had.has(routeKey(route)));
  const isAdded = ({ valueIn }: SiteGuard): boolean => !!valueIn(spec) && !(before && valueIn(before));
  if (spec.sites === undefined || (gained.length === 0 && !siteGuards.some(isAdded))) return [];
  const rows = protectionsOf(view);
  const warnings = siteGuards.flatMap((guard) => {
    if (guard.valueIn(spec) === undefined)
      return gained.flatMap((route) => warningOf(rows, guard, route, service.name));
    const added = new Set((isAdded(guard) ? routesOf(spec) : gained).map(routeKey));
    return [...view.table("service").all()].flatMap((other) =>
      guard.valueIn(specOf(view, other)) === undefined
        ? routesOf(specOf(view, other)).flatMap((route) => warningOf(rows, guard, route, other.name, added))
        : [],
    );
  });
  return warnings.slice(0, warningsMax);
}

/** With `added`, it warns only of an open route below one of these routes. */
function warningOf(
  rows: Protections,
  guard: SiteGuard,
  route: SiteAddress,
  service: string,
  added?: ReadonlySet<string>,
) {
  const [key, { noun, label, open }] = [routeKey(route), guard];
  const own = rows.get(key)?.[guard.key];
  const wider = inheritedRows(withoutRow(rows, route), guard, route).find(({ id }) => added?.has(id) ?? true);
  if (wider === undefined || (own ? !own.isOpen : added)) return [];
  return own
    ? `${key} stays open, although ${wider.id} is protected. To protect it too, set ${label.name} on ${service}.`
    : `${key} gets the ${noun} of ${wider.id}. To open it, set ${label.name}=${open} on ${service}.`;
}

/** Warns in a plan of a label that opens a route. */
export function openingWarnings(before: ServiceSpec | undefined, after: ServiceSpec): readonly string[] {
  const lost = before?.sites && after.sites && siteGuards.find(({ valueIn }) => valueIn(before) && !valueIn(after));
  return lost ? [`This opens the site to the visitors that ${lost.label.name} keeps out now.`] : [];
}
