// Format 5 stored protection in the labels of the services, and in `leftGuards` for removed routes. Pure.

import type { Service } from "../../gen/skep/v1/objects.ts";
import { Protection, type RouteGuard } from "../../gen/skep/v1/protection.ts";
import type { LeftGuard } from "../../gen/skep/v1/releases.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import {
  deepEqual,
  inheritedRows,
  routeKey,
  routeOfKey,
  type SiteGuard,
  siteGuards,
  stackOf,
} from "../../model/index.ts";
import { revisionOf, specOf } from "../joins.ts";
import { previousSpecOf } from "../rollback.ts";
import type { TableName } from "../schema.ts";
import { claimFor, opening } from "../sites/protection.ts";
import { type ServiceClaim, type Site, sitesOf } from "../sites/sites.ts";
import { Table } from "../table.ts";
import type { View } from "../view.ts";
import { lacksProtection } from "./level.ts";
import type { Write } from "./writes.ts";

/**
 * Yields the writes that make the table `protection` match the labels. It compares all rows each time, because an
 * earlier leader may have changed services between two steps.
 */
export function* protectionOfLabels(view: View): Iterable<Write> {
  const { cluster } = view;
  if (!cluster?.isFillingProtection) return;
  const wanted = rowsOfLabels(view);
  const table = view.table("protection");
  for (const { id } of table.all()) if (!wanted.has(id)) yield { kind: "delete", table: "protection", id };
  for (const row of wanted.values()) {
    const stored = table.get(row.id);
    if (!deepEqual({ ...row, meta: stored?.meta }, stored)) yield { kind: "put", table: "protection", row };
  }
  yield { kind: "put", table: "cluster", row: { ...cluster, isFillingProtection: undefined } };
}

/**
 * The view, with the protection that the next leader will store. Without it, a manager that has no quorum after an upgrade
 * would list a closed site as open.
 */
export function asMigrated(view: View): View {
  const { version, cluster } = view;
  if (cluster === undefined || !lacksProtection(cluster)) return view;
  const protection = new Table("protection");
  for (const row of rowsOfLabels(view).values()) protection.set(row);
  const table = (name: TableName) => (name === "protection" ? protection : view.table(name));
  return { version, cluster, table: table as View["table"] };
}

/** Runs once `protection` has their routes. */
export function* withoutLeftGuards(view: View): Iterable<Write> {
  for (const { id } of view.table("leftGuards").all()) yield { kind: "delete", table: "leftGuards", id };
}

/** Returns the rows that close exactly the requests that format 5 closes, by id. */
function rowsOfLabels(view: View): ReadonlyMap<string, Protection> {
  const sites = new Map(sitesOf(view).map((site) => [site.name, site]));
  const rows = new Map<string, Protection>();
  const set = (id: string, fields: Partial<Protection>): void =>
    void rows.set(id, { ...(rows.get(id) ?? Protection.fromPartial({ id })), ...fields });
  const setOn = (claim: ServiceClaim, fields: Partial<Protection>): void =>
    set(routeKey(claim), { stack: claim.stack ?? "", service: claim.service.name, ...fields });
  const served = [...sites.values()].flatMap(({ claims }) => claims.filter(({ redirectTo }) => !redirectTo));
  const protections = { get: (id: string) => rows.get(id), all: () => rows.values() };
  // A *guard* is a kind of access rule: an allowlist, a password or single sign-on. A *claim* is a service's route.
  for (const guard of siteGuards) {
    for (const { id, routes } of view.table("leftGuards").all())
      for (const left of routes.filter((each) => staysClosed(view, sites, id, each, guard)))
        set(left.route, { stack: id === "/" ? "" : id, service: left.service, [guard.key]: unknown });
    const valueOf = ({ service }: ServiceClaim) => guard.valueIn(specOf(view, service));
    for (const claim of served.filter(valueOf))
      setOn(claim, {
        [guard.key]: { isOpen: false, value: valueOf(claim), since: sinceOf(view, claim.service, guard) },
      });
    // A route without the label was open. If it would inherit a wider route's guard, it gets an explicit exemption.
    for (const claim of served.filter((each) => !valueOf(each)))
      if (inheritedRows(protections, guard, claim).length > 0) setOn(claim, { [guard.key]: opening });
  }
  for (const { name, claims, shadowed } of sites.values()) {
    const [first] = [...claims, ...shadowed].filter(({ service }) => service.maintenance?.names.includes(name));
    if (first) set(name, { stack: rows.get(name)?.stack ?? first.stack ?? "", isInMaintenance: true });
  }
  return rows;
}

/** A closed route whose password, allowlist or sign-in address was not kept. Nobody may enter. */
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

/** The store's version from which the route has been protected. 0: the previous spec already had the label. */
function sinceOf(view: View, service: Service, { valueIn }: SiteGuard): number {
  const previous = previousSpecOf(view, service);
  return previous && valueIn(previous) ? 0 : (revisionOf(view, service.id, service.revision).meta?.version ?? 0);
}
