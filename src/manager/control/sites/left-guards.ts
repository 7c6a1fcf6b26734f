// Remembers the protection of a stack's routes while no service has them. Docker's `stack deploy --prune` removes a
// renamed service before it creates the new one, so no other row would tell that the route had a password.

import type { LeftGuard } from "../../../gen/skep/v1/releases.js";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.js";
import {
  pathCovers,
  routeKey,
  routeOfKey,
  type SiteClaim,
  siteClaimsOf,
  siteGuards,
  wildcardOver,
} from "../../../model/index.js";
import {
  leftGuardsId,
  mayWrite,
  specOf,
  type Transaction,
  unmentionedGuards,
  type View,
} from "../../../store/index.js";
import { makeRoom } from "../make-room.js";

/** @limit Sites: stacks whose removed protected routes Skep remembers */
const stacksMax = 1_000;
/** @limit Sites: removed protected routes that Skep remembers of a stack */
const routesMax = 200;

interface SpecChange {
  /** Absent: the service is new. */
  readonly before?: ServiceSpec;
  /** Absent: the service is removed. */
  readonly after?: ServiceSpec;
}

/** Notes the protected routes that a service gives up or gains, and forgets the routes that it opens on purpose. */
export function recordLeftGuards(tx: Transaction, serviceId: string, { before, after }: SpecChange): void {
  if (!mayWrite(tx, "leftGuards")) return;
  const id = leftGuardsId(after ?? before);
  const known = tx.table("leftGuards").get(id)?.routes ?? [];
  const left = before ? guardsLeftBy(tx, serviceId, before, new Set(after && routesOf(after))) : [];
  // An automatic rollback drops the gained routes, and control does not see it.
  const gained = before && after ? guardsLeftBy(tx, serviceId, after, new Set(routesOf(before))) : [];
  const noted = [...left, ...gained];
  const isOpened = (each: LeftGuard): boolean => [before, after].some((spec) => opens(tx, serviceId, spec, each));
  const kept = known.filter((each) => !noted.some(({ route }) => route === each.route) && !isOpened(each));
  if (noted.length === 0 && kept.length === known.length) return;
  const routes = [...noted, ...kept].slice(0, routesMax);
  if (routes.length === 0) return tx.delete("leftGuards", id);
  if (known.length === 0) makeRoom(tx, "leftGuards", stacksMax);
  tx.put("leftGuards", { id, meta: undefined, routes });
}

/** Returns the protection that these routes last had in the spec's stack. */
export function leftGuardsOf(view: View, spec: ServiceSpec, claims: readonly SiteClaim[]): readonly LeftGuard[] {
  const asked = new Set(claims.map(routeKey));
  const { routes = [] } = view.table("leftGuards").get(leftGuardsId(spec)) ?? {};
  return routes.filter(({ route }) => asked.has(route));
}

/** Whether the spec takes the route's requests without one of its guards. Only a user can have asked for that. */
function opens(view: View, id: string, spec: ServiceSpec | undefined, left: LeftGuard): boolean {
  if (spec === undefined || left.labels.every((name) => guardsOf(spec).includes(name))) return false;
  if (routesOf(spec).includes(left.route)) return true;
  const own = closeness(spec, left.route);
  if (own < 0 || unmentionedGuards(spec, left).length > 0) return false;
  return otherSpecs(view, id).every((other) => closeness(other, left.route) <= own);
}

/** Ranks the spec's routes as the proxy does: a name before its wildcard, and then the longest path. -1: none fits. */
function closeness(spec: ServiceSpec, route: string): number {
  const { name, path } = routeOfKey(route);
  const ranks = siteClaimsOf(spec)
    .filter((each) => !each.redirectTo && [name, wildcardOver(name)].includes(each.name) && pathCovers(each.path, path))
    .map((each) => each.path.length + (each.name === name ? path.length + 1 : 0));
  return Math.max(-1, ...ranks);
}

function guardsLeftBy(view: View, id: string, spec: ServiceSpec, taken: ReadonlySet<string>): readonly LeftGuard[] {
  const dropped = routesOf(spec).filter((route) => !taken.has(route));
  if (dropped.length === 0) return [];
  const labels = guardsOf(spec);
  if (labels.length === 0) return [];
  const served = new Set(otherSpecs(view, id).flatMap(routesOf));
  const service = spec.annotations?.name ?? "";
  return dropped.filter((route) => !served.has(route)).map((route) => ({ route, service, labels }));
}

function otherSpecs(view: View, id: string): readonly ServiceSpec[] {
  return [...view.table("service").all()].flatMap((each) => (each.id === id ? [] : specOf(view, each)));
}

function routesOf(spec: ServiceSpec): readonly string[] {
  return siteClaimsOf(spec).flatMap((claim) => (claim.redirectTo ? [] : routeKey(claim)));
}

function guardsOf(spec: ServiceSpec): readonly string[] {
  return siteGuards.flatMap(({ label }) => (label.of(spec)?.length ? label.name : []));
}
