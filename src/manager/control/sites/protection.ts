// Stores the access rules of routes (password, allowlist, single sign-on) in the table `protection`, and warns of their
// effects. Only the labels in a user's create or update write a row, so no rollback or removal makes a route public.
// The code calls a password or an allowlist a *guard*. A *wider* route covers others, by its path or a wildcard.
//
// For example:
//
// 1. `web` serves a.test, and gets `skep.http.password`. `protect` writes a row for a.test.
// 2. A later deploy adds `api` with the route a.test/api and no label. `inherit` accepts that, because the row of
//    a.test covers the route, and `routeWarnings` tells the user.
// 3. `api` gets `skep.http.password=none`. `open` writes a row that exempts a.test/api, called an *opening*.
// 4. An update of `web` omits the label. It is refused, because only `none` removes a rule.

import { firstMessages, rpcError, type SwarmError } from "../../../base/index.ts";
import type { Service } from "../../../gen/skep/v1/objects.ts";
import { Protection, type RouteGuard } from "../../../gen/skep/v1/protection.ts";
import { PortProtocol, type ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import {
  deepEqual,
  inheritedRows,
  openPortFault,
  type Protections,
  protects,
  reaches,
  routeKey,
  routeOfKey,
  routesOf,
  type SiteAddress,
  type SiteClaim,
  type SiteGuard,
  siteGuards,
  stackOf,
  withoutRow,
} from "../../../model/index.ts";
import {
  belowKey,
  claimFor,
  heldSpecOf,
  opening,
  servicesBy,
  siteNamed,
  specOf,
  type Transaction,
  type View,
} from "../../../store/index.ts";
import { publicRouteError, refuseExemption } from "./public-routes.ts";
import { checkSignIn, signInRecords } from "./sign-in.ts";

/** @limit Sites: routes with an access rule, an exemption from one, or maintenance mode */
const rowsMax = 10_000;

/**
 * - `plan`: a deploy that public-routes.ts has judged as a whole.
 * - `file`: a deploy of Docker's CLI, which shows its services one by one.
 * - `history`: a spec that has run before, and is not refused for a route that it leaves public.
 */
export type SpecSource = "plan" | "file" | "history";

interface LabelChange {
  readonly serviceId: string;
  /** Absent: the service is new. */
  readonly before?: ServiceSpec | undefined;
  readonly after: ServiceSpec;
  /** The version of the store at which the stack's deploy began. Absent: the change is not part of a deploy. */
  readonly deploySince?: number | undefined;
  /** Absent: a single command. */
  readonly source?: SpecSource | undefined;
}

/**
 * Records what a user's create or update does to a service's routes. It refuses a spec that only leaves a guard out,
 * and gives its routes the guards that it names.
 */
export function recordRoutes(tx: Transaction, change: LabelChange): void {
  const { before, after } = change;
  if (after.sites === undefined) return;
  for (const guard of siteGuards) {
    const value = guard.valueIn(after);
    // The label is absent (undefined), sets a rule (any text), or asks for no rule, as `none` does ("").
    if (value === undefined) inherit(tx, change, guard);
    else if (value !== "") for (const route of routesOf(after)) protect(tx, change, guard, route, value);
    else open(tx, change, guard, before?.sites !== undefined && guard.valueIn(before) !== "");
  }
  if (change.deploySince === undefined) checkSignIn(tx, change.serviceId, after, before);
  for (const { id, signIn } of signInRecords(tx, change.serviceId, after)) putProtection(tx, id, { signIn });
}

/** Changes a row, and deletes it once it says nothing. */
export function putProtection(tx: Transaction, id: string, fields: Partial<Protection>): void {
  const stored = tx.table("protection").get(id);
  const row = { ...(stored ?? Protection.fromPartial({ id })), ...fields };
  const isEmpty = !siteGuards.some(({ key }) => row[key]) && !row.signIn && !row.isInMaintenance;
  if (isEmpty) {
    if (stored) tx.delete("protection", id);
    return;
  }
  if (stored === undefined && tx.table("protection").size >= rowsMax) {
    const labels = siteGuards.map(({ label, open: text }) => `${label.name}=${text}`).join(" and ");
    throw rpcError(
      "ResourceExhausted",
      `cannot protect ${id}, because the swarm already has the maximum of ${rowsMax} protected routes: release unused ones by assigning them to a service with ${labels}`,
    );
  }
  if (!deepEqual(row, stored)) tx.put("protection", row);
}

/** Handles a spec without the label. A new route gets the guard of a wider route that an earlier deploy has set. */
function inherit(tx: Transaction, change: LabelChange, guard: SiteGuard): void {
  const { before, after, source } = change;
  const rows = tx.table("protection");
  if (before?.sites && guard.valueIn(before)) throw forgottenLabelError(guard, nameOf(before), true);
  const had = new Set(routesOf(before).map(routeKey));
  for (const route of routesOf(after)) {
    const own = rows.get(routeKey(route));
    // The route has a rule of its own, perhaps from a removed service. Omitting the label must not drop that rule.
    if (own && protects(own[guard.key])) {
      const claim = claimFor(sitesIn(tx), route);
      const isServed = claim !== undefined && routeKey(claim) === own.id;
      throw forgottenLabelError(guard, isServed ? claim.service.name : own.service, isServed);
    }
    const isNew = !had.has(routeKey(route));
    // A command may restart or scale a service whose route is already exempt.
    const isAsBefore = before !== undefined && !isNew && guard.valueIn(before) === undefined;
    const isChangingCommand = source === undefined && !isAsBefore;
    if (source === "file" || isChangingCommand) refuseExemption(rows, guard, route, after);
    const wider = inheritedRows(rows, guard, route);
    if (wider[0] === undefined) continue;
    // The wider rule comes with this very deploy, so the user must say whether it covers the new route.
    if (isNew && source !== "history" && wider.every((row) => isOfDeploy(row, guard, change)))
      throw publicRouteError(guard, route, after, wider[0].id);
    // A published port would let clients bypass the inherited rule. A port that the route already had is tolerated.
    if (isNew || !publishes(before, route)) refuseOpenPort(after, route, guard, wider[0].id);
  }
}

function forgottenLabelError({ label, open: text }: SiteGuard, holder: string, isPresent: boolean): SwarmError {
  const role = isPresent ? `protects ${holder} now` : `previously protected this site in ${holder}`;
  return rpcError(
    "FailedPrecondition",
    `the label ${label.name} is missing, but ${role}: keep it, or set it to ${text} to make the site public`,
  );
}

/** Whether the deploy that makes this change has also set the row's guard. */
function isOfDeploy(row: Protection, { key }: SiteGuard, { after, deploySince }: LabelChange): boolean {
  return deploySince !== undefined && (row[key]?.since ?? 0) > deploySince && row.stack === stackOf(after);
}

/** Stores the guard for the route. `since` stays the store version at which any guard of this kind first covered it. */
function protect(tx: Transaction, change: LabelChange, guard: SiteGuard, route: SiteClaim, value: string): void {
  const rows = tx.table("protection");
  const own = rows.get(routeKey(route))?.[guard.key];
  const earlier = own?.value ? own : inheritedRows(rows, guard, route)[0]?.[guard.key];
  if (!own?.value) keepOpenBelow(tx, change, guard, route);
  setGuard(tx, route, change.after, guard, { isOpen: false, value, since: earlier?.since ?? tx.version + 1 });
}

/** Exempts the open routes of other services from a new guard. Each must have a label, or get it later in this deploy. */
function keepOpenBelow(tx: Transaction, change: LabelChange, guard: SiteGuard, wider: SiteAddress): void {
  const { serviceId, after, deploySince = 0, source } = change;
  const rows = tx.table("protection");
  for (const service of servicesBelow(tx, [wider])) {
    const spec = specOf(tx, service);
    if (service.id === serviceId || guard.valueIn(spec)) continue;
    const isOfSameStack = stackOf(spec) !== undefined && stackOf(spec) === stackOf(after);
    const mayGetLabelLater = isOfSameStack && service.specVersion <= deploySince;
    const lacksLabel = guard.valueIn(spec) === undefined && !mayGetLabelLater && source !== "history";
    for (const route of routesOf(spec)) {
      const isBelow = routeKey(route) !== routeKey(wider) && reaches(wider, route);
      if (!isBelow) continue;
      const isDecided = rows.get(routeKey(route))?.[guard.key] || inheritedRows(rows, guard, route).length > 0;
      if (isDecided) continue;
      if (lacksLabel) throw publicRouteError(guard, route, spec, routeKey(wider));
      setGuard(tx, route, spec, guard, opening);
    }
  }
}

/**
 * Handles a label that asks for no guard. `isNewLabel`: the label also opens the stack's removed routes whose requests
 * the service gets.
 */
function open(tx: Transaction, change: LabelChange, guard: SiteGuard, isNewLabel: boolean): void {
  const { after } = change;
  const rows = tx.table("protection");
  const closed = routesOf(after).filter(
    (route) => protects(rows.get(routeKey(route))?.[guard.key]) || inheritedRows(rows, guard, route).length > 0,
  );
  const removed = isNewLabel ? removedRoutesOf(tx, change, guard) : [];
  for (const { id } of removed) putProtection(tx, id, { [guard.key]: undefined });
  for (const route of closed) setGuard(tx, route, after, guard, opening);
  const changed = [...closed, ...removed.map(({ id }) => routeOfKey(id))];
  if (changed.length === 0) return;
  // An opening is no longer needed once nothing above it is protected.
  for (const { id } of [...rows.all()].filter((row) => row[guard.key]?.isOpen)) {
    const route = routeOfKey(id);
    if (!changed.some((each) => reaches(each, route))) continue;
    if (inheritedRows(withoutRow(rows, route), guard, route).length === 0)
      putProtection(tx, id, { [guard.key]: undefined });
  }
}

/** The protected routes that the stack no longer has, and whose requests a wider route of this service now gets. */
function removedRoutesOf(tx: Transaction, { serviceId, after }: LabelChange, guard: SiteGuard): readonly Protection[] {
  const sites = sitesIn(tx);
  return [...tx.table("protection").all()].filter((row) => {
    if (!protects(row[guard.key]) || row.stack !== (stackOf(after) ?? "")) return false;
    const claim = claimFor(sites, routeOfKey(row.id));
    return claim?.service.id === serviceId && routeKey(claim) !== row.id;
  });
}

function setGuard(tx: Transaction, route: SiteAddress, spec: ServiceSpec, { key }: SiteGuard, set: RouteGuard): void {
  putProtection(tx, routeKey(route), { stack: stackOf(spec) ?? "", service: nameOf(spec), [key]: set });
}

function refuseOpenPort(spec: ServiceSpec, route: SiteClaim, guard: SiteGuard, wider: string): void {
  if (!publishes(spec, route)) return;
  throw rpcError(
    "InvalidArgument",
    `the ${guard.noun} of ${wider} ${openPortFault([route], [route.port])}, or set ${guard.label.name} to ${guard.open}`,
  );
}

function publishes(spec: ServiceSpec | undefined, { port }: SiteClaim): boolean {
  return spec?.endpoint?.ports.some((each) => each.protocol === PortProtocol.TCP && each.targetPort === port) ?? false;
}

const nameOf = (spec: ServiceSpec): string => spec.annotations?.name ?? "";

const sitesIn = (tx: Transaction) => ({ get: (name: string) => siteNamed(tx, name) });

/** The services with routes that a guard of these routes may reach. */
function servicesBelow(view: View, routes: readonly SiteAddress[]): readonly Service[] {
  return servicesBy(
    view,
    "site",
    routes.flatMap(({ name }) => [name, belowKey(name)]),
  );
}

const warningsMax = 10;

/**
 * Says what a change means for the routes whose services have no label for a guard. `view` has the change. `before`: the
 * service's spec with the labels that held before it.
 */
export function routeWarnings(view: View, service: Service, before: ServiceSpec | undefined): readonly string[] {
  const spec = heldSpecOf(view, service);
  const had = new Set(routesOf(before).map(routeKey));
  const gained = routesOf(spec).filter((route) => !had.has(routeKey(route)));
  const isAdded = ({ valueIn }: SiteGuard): boolean => !!valueIn(spec) && !(before && valueIn(before));
  if (spec.sites === undefined) return [];
  if (gained.length === 0 && !siteGuards.some(isAdded)) return [];
  const rows = view.table("protection");
  const warnings = siteGuards.flatMap((guard) => {
    if (guard.valueIn(spec) === undefined)
      return gained.flatMap((route) => warningOf(rows, guard, route, service.name));
    const added = new Set((isAdded(guard) ? routesOf(spec) : gained).map(routeKey));
    return servicesBelow(view, routesOf(spec)).flatMap((other) =>
      guard.valueIn(specOf(view, other)) === undefined
        ? routesOf(specOf(view, other)).flatMap((route) => warningOf(rows, guard, route, other.name, added))
        : [],
    );
  });
  return firstMessages(warnings, warningsMax, "warnings about access rules");
}

/** Warns of the service's routes that are open below a protected route, although no label asks for that. */
export function openRouteWarnings(view: View, service: Service): readonly string[] {
  const spec = heldSpecOf(view, service);
  if (spec.sites === undefined) return [];
  const rows = view.table("protection");
  const warnings = siteGuards.flatMap((guard) =>
    routesOf(spec)
      .filter((route) => guard.valueIn(spec) === undefined && rows.get(routeKey(route))?.[guard.key]?.isOpen)
      .flatMap((route) => warningOf(rows, guard, route, service.name)),
  );
  return firstMessages(warnings, warningsMax, "warnings about access rules");
}

/** With `added`, it warns only of an open route below one of these routes. */
function warningOf(
  rows: Protections,
  guard: SiteGuard,
  route: SiteAddress,
  service: string,
  added?: ReadonlySet<string>,
) {
  const key = routeKey(route);
  const { noun, label, open } = guard;
  const own = rows.get(key)?.[guard.key];
  const wider = inheritedRows(withoutRow(rows, route), guard, route).find(({ id }) => added?.has(id) ?? true);
  if (wider === undefined) return [];
  if (own?.isOpen)
    return `${key} remains public, although ${wider.id} is protected. To protect it too, set ${label.name} on ${service}.`;
  if (own || added) return [];
  return `${key} inherits the ${noun} of ${wider.id}. To make it public, set ${label.name}=${open} on ${service}.`;
}

/** A plan also warns of a label that opens a route. */
export function plannedRouteWarnings(
  draft: View,
  service: Service,
  before: ServiceSpec | undefined,
): readonly string[] {
  const after = heldSpecOf(draft, service);
  const lost = before?.sites && after.sites && siteGuards.find(({ valueIn }) => valueIn(before) && !valueIn(after));
  const opened = lost ? [`This opens the site to the clients that ${lost.label.name} currently blocks.`] : [];
  return [...opened, ...routeWarnings(draft, service, before)];
}
