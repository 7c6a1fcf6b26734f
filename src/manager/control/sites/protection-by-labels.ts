// Protects routes while an older manager may lead. That manager reads only labels and `leftGuards`, so each change that
// would open a route for it is refused. @compat 0.5

import { rpcError, type SwarmError } from "../../../base/index.js";
import type { Protection } from "../../../gen/skep/v1/protection.js";
import type { LeftGuard } from "../../../gen/skep/v1/releases.js";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.js";
import {
  claimsCollide,
  inheritedRows,
  routeKey,
  routeOfKey,
  routesOf,
  type SiteClaim,
  type SiteGuard,
  siteGuards,
  stackOf,
} from "../../../model/index.js";
import {
  claimFor,
  isProtectedByLabels,
  leftGuardsId,
  protectionsOf,
  sitesOf,
  specOf,
  type Transaction,
  type View,
} from "../../../store/index.js";
import { makeRoom } from "../make-room.js";
import { otherClaims } from "./sites.js";

/** The bounds of format 5. */
const stacksMax = 1_000;
const routesMax = 200;

export interface LabelChange {
  readonly serviceId: string;
  /** Absent: the service is new. */
  readonly before?: ServiceSpec | undefined;
  readonly after: ServiceSpec;
  /** The version of the store at which the stack's deploy began. Absent: the change is not part of a deploy. */
  readonly deploySince?: number | undefined;
}

export type SpecChange = Omit<LabelChange, "after"> & { readonly after?: ServiceSpec };

/** Handles a user's create or update. */
export function protectByLabels(tx: Transaction, change: LabelChange): void {
  const { after } = change;
  for (const guard of after.sites ? siteGuards : []) {
    if (guard.label.textIn(after) !== undefined) continue;
    const holder = holderOf(tx, change, guard);
    if (holder) throw forgottenLabelError(guard, holder.name, holder.isPresent);
    refuseOpenPath(tx, change, guard);
  }
  recordLeftGuards(tx, change);
}

/** Handles a rollback or a removal. From format 6 on it does nothing. */
export function keepLabelProtection(tx: Transaction, change: SpecChange): void {
  if (!isProtectedByLabels(tx)) return;
  const { after } = change;
  const lost =
    after?.sites && siteGuards.find((each) => !each.valueIn(after) && holderOf(tx, { ...change, after }, each));
  if (lost)
    throw rpcError(
      "FailedPrecondition",
      `a rollback would open the site that ${lost.label.name} protects: update ${after.annotations?.name} to its earlier image and settings instead, or upgrade all managers first`,
    );
  recordLeftGuards(tx, change);
}

export function forgottenLabelError({ label, open }: SiteGuard, holder: string, isPresent: boolean): SwarmError {
  const role = isPresent ? `protects ${holder} now` : `previously protected this site in ${holder}`;
  return rpcError(
    "FailedPrecondition",
    `the label ${label.name} is missing, but ${role}: keep it, or set it to ${open} to make the site public`,
  );
}

/** Whether the deploy that makes this change has also set the row's guard. */
export function isOfDeploy(row: Protection, { key }: SiteGuard, { after, deploySince }: LabelChange): boolean {
  return deploySince !== undefined && (row[key]?.since ?? 0) > deploySince && row.stack === stackOf(after);
}

/** Finds the service whose guard the spec would lose: its own, or that of a route which it takes. */
function holderOf(view: View, change: LabelChange, { label, valueIn }: SiteGuard) {
  const { serviceId, before, after } = change;
  const gained = gainedRoutes(change);
  const givers = (gained.length > 0 ? otherClaims(view, serviceId) : [])
    .filter((other) => !other.redirectTo && gained.some((each) => claimsCollide(each, other)))
    .map(({ service }) => specOf(view, service));
  const present = [...(before?.sites ? [before] : []), ...givers].find(valueIn);
  if (present) return { name: present.annotations?.name ?? "", isPresent: true };
  const left = leftOf(view, after).find(
    ({ route, labels }) => labels.includes(label.name) && gained.some((each) => routeKey(each) === route),
  );
  return left && { name: left.service, isPresent: false };
}

function refuseOpenPath(view: View, change: LabelChange, guard: SiteGuard): void {
  const gained = gainedRoutes(change);
  if (gained.length === 0) return;
  const rows = protectionsOf(view);
  for (const route of gained) {
    const wider = inheritedRows(rows, guard, route).find((row) => !isOfDeploy(row, guard, change));
    if (wider)
      throw rpcError(
        "FailedPrecondition",
        `${routeKey(route)} would not inherit the ${guard.noun} of ${wider.id} until all managers are upgraded: set the label ${guard.label.name}, or set it to ${guard.open} to make the route public`,
      );
  }
}

/** Notes the protected routes that a service gives up or gains, and forgets the routes that it opens on purpose. */
function recordLeftGuards(tx: Transaction, { serviceId, before, after }: SpecChange): void {
  const id = leftGuardsId(after ?? before);
  const known = leftOf(tx, after ?? before);
  // An automatic rollback drops the gained routes, and control does not see it.
  const noted = before ? [...leftBy(tx, serviceId, before, after), ...leftBy(tx, serviceId, after, before)] : [];
  const isOpened = (each: LeftGuard): boolean => [before, after].some((spec) => opens(tx, serviceId, spec, each));
  const kept = known.filter((each) => !noted.some(({ route }) => route === each.route) && !isOpened(each));
  if (noted.length === 0 && kept.length === known.length) return;
  const routes = [...noted, ...kept].slice(0, routesMax);
  if (routes.length === 0) return tx.delete("leftGuards", id);
  if (known.length === 0) makeRoom(tx, "leftGuards", stacksMax);
  tx.put("leftGuards", { id, meta: undefined, routes });
}

/** Whether the spec takes the route's requests without one of its guards. Only a user can have asked for that. */
function opens(view: View, serviceId: string, spec: ServiceSpec | undefined, left: LeftGuard): boolean {
  const guards = siteGuards.filter(({ label }) => left.labels.includes(label.name));
  if (spec === undefined || guards.every(({ valueIn }) => valueIn(spec))) return false;
  if (routesOf(spec).some((route) => routeKey(route) === left.route)) return true;
  if (guards.some(({ label }) => label.textIn(spec) === undefined)) return false;
  const sites = new Map(sitesOf(view).map((site) => [site.name, site]));
  return claimFor(sites, routeOfKey(left.route))?.service.id === serviceId;
}

function leftBy(view: View, serviceId: string, from: ServiceSpec | undefined, to: ServiceSpec | undefined) {
  const labels = siteGuards.flatMap(({ label, valueIn }) => (from && valueIn(from) ? label.name : []));
  const dropped = from && labels.length > 0 ? gainedRoutes({ before: to, after: from }).map(routeKey) : [];
  if (dropped.length === 0) return [];
  const others = [...view.table("service").all()].filter(({ id }) => id !== serviceId);
  const served = new Set(others.flatMap((each) => routesOf(specOf(view, each)).map(routeKey)));
  const service = from?.annotations?.name ?? "";
  return dropped.filter((route) => !served.has(route)).map((route): LeftGuard => ({ route, service, labels }));
}

function gainedRoutes({ before, after }: Pick<LabelChange, "before" | "after">): readonly SiteClaim[] {
  return routesOf(after).filter((each) => !routesOf(before).some((old) => claimsCollide(each, old)));
}

function leftOf(view: View, spec: ServiceSpec | undefined): readonly LeftGuard[] {
  return view.table("leftGuards").get(leftGuardsId(spec))?.routes ?? [];
}
