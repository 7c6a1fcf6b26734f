// Protection as format 5 stored it: in the labels of the services, and in `leftGuards` for removed routes.

import type { Service } from "../../gen/skep/v1/objects.ts";
import { Protection, type RouteGuard } from "../../gen/skep/v1/protection.ts";
import type { LeftGuard } from "../../gen/skep/v1/releases.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import {
  inheritedRows,
  routeFor,
  routeKey,
  routeOfKey,
  type SiteAddress,
  type SiteGuard,
  siteGuards,
  stackOf,
  wildcardOver,
} from "../../model/index.ts";
import { clusterLevel } from "../format.ts";
import { revisionOf, specOf } from "../joins.ts";
import { previousSpecOf } from "../rollback.ts";
import type { View } from "../view.ts";
import { type ServiceClaim, type Site, sitesOf } from "./sites.ts";

/** The format that has the table `protection`. */
const firstLevelWithProtection = 6;

/** Whether the table `protection` does not count yet, because no leader has filled it. */
export function isProtectedByLabels(view: View): boolean {
  return clusterLevel(view.cluster) < firstLevelWithProtection || view.cluster?.isFillingProtection === true;
}

/** Returns the rows that close exactly the requests that format 5 closes, by id. */
export function rowsOfLabels(view: View): ReadonlyMap<string, Protection> {
  const sites = new Map(sitesOf(view).map((site) => [site.name, site]));
  const rows = new Map<string, Protection>();
  const set = (id: string, fields: Partial<Protection>): void =>
    void rows.set(id, { ...(rows.get(id) ?? Protection.fromPartial({ id })), ...fields });
  const setOn = (claim: ServiceClaim, fields: Partial<Protection>): void =>
    set(routeKey(claim), { stack: claim.stack ?? "", service: claim.service.name, ...fields });
  const served = [...sites.values()].flatMap(({ claims }) => claims.filter(({ redirectTo }) => !redirectTo));
  const protections = { get: (id: string) => rows.get(id), all: () => rows.values() };
  for (const guard of siteGuards) {
    for (const { id, routes } of view.table("leftGuards").all())
      for (const left of routes.filter((each) => staysClosed(view, sites, id, each, guard)))
        set(left.route, { stack: id === "/" ? "" : id, service: left.service, [guard.key]: unknown });
    const valueOf = ({ service }: ServiceClaim) => guard.valueIn(specOf(view, service));
    for (const claim of served.filter(valueOf))
      setOn(claim, {
        [guard.key]: { isOpen: false, value: valueOf(claim), since: sinceOf(view, claim.service, guard) },
      });
    for (const claim of served.filter((each) => !valueOf(each)))
      if (inheritedRows(protections, guard, claim).length > 0) setOn(claim, { [guard.key]: opening });
  }
  for (const { name, claims, shadowed } of sites.values()) {
    const [first] = [...claims, ...shadowed].filter(({ service }) => service.maintenance?.names.includes(name));
    if (first) set(name, { stack: rows.get(name)?.stack ?? first.stack ?? "", isInMaintenance: true });
  }
  return rows;
}

export const opening: RouteGuard = { isOpen: true, value: "", since: 0 };
const unknown: RouteGuard = { isOpen: false, value: "", since: 0 };

/** Returns the id of the row that remembers the spec's routes. The services outside a stack share one row. */
function leftGuardsId(spec: ServiceSpec | undefined): string {
  return stackOf(spec) || "/";
}

/** A removed route stays closed while nothing serves it, or a wider route of its stack that lacks the label. */
function staysClosed(view: View, sites: ReadonlyMap<string, Site>, id: string, left: LeftGuard, guard: SiteGuard) {
  if (!left.labels.includes(guard.label.name)) return false;
  const claim = claimFor(sites, routeOfKey(left.route));
  if (claim === undefined) return true;
  const spec = specOf(view, claim.service);
  return routeKey(claim) !== left.route && leftGuardsId(spec) === id && guard.label.textIn(spec) === undefined;
}

/** Returns the route that gets the requests of an address. */
export function claimFor(
  sites: Pick<ReadonlyMap<string, Site>, "get">,
  { name, path }: SiteAddress,
): ServiceClaim | undefined {
  const claim = routeFor((sites.get(name) ?? sites.get(wildcardOver(name)))?.claims ?? [], path);
  return claim?.redirectTo === undefined ? claim : undefined;
}

function sinceOf(view: View, service: Service, { valueIn }: SiteGuard): number {
  const previous = previousSpecOf(view, service);
  return previous && valueIn(previous) ? 0 : (revisionOf(view, service.id, service.revision).meta?.version ?? 0);
}
