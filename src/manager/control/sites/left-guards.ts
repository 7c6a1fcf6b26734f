// Remembers the protection of a stack's routes while no service has them. Docker's `stack deploy --prune` removes a
// renamed service before it creates the new one, so no other row would tell that the route had a password.

import type { LeftGuard } from "../../../gen/skep/v1/releases.js";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.js";
import { routeKey, type SiteClaim, siteClaimsOf, siteGuards, stackOf } from "../../../model/index.js";
import { mayWrite, specOf, type Transaction, type View } from "../../../store/index.js";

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

/** Notes the protected routes that a service gives up, and forgets the routes that it has from now on. */
export function recordLeftGuards(tx: Transaction, serviceId: string, { before, after }: SpecChange): void {
  const stack = stackOf(after ?? before);
  if (!stack || !mayWrite(tx, "leftGuards")) return;
  const known = tx.table("leftGuards").get(stack)?.routes ?? [];
  const taken = new Set(after && routesOf(after));
  const left = before ? guardsLeftBy(tx, serviceId, before, taken) : [];
  const kept = known.filter(({ route }) => !taken.has(route));
  if (left.length === 0 && kept.length === known.length) return;
  const routes = [...left, ...kept].slice(0, routesMax);
  if (routes.length === 0) return tx.delete("leftGuards", stack);
  if (known.length === 0) makeRoom(tx);
  tx.put("leftGuards", { id: stack, meta: undefined, routes });
}

/** Returns the protection that these routes last had in the spec's stack. */
export function leftGuardsOf(view: View, spec: ServiceSpec, claims: readonly SiteClaim[]): readonly LeftGuard[] {
  const asked = new Set(claims.map(routeKey));
  const { routes = [] } = view.table("leftGuards").get(stackOf(spec) ?? "") ?? {};
  return routes.filter(({ route }) => asked.has(route));
}

function guardsLeftBy(view: View, id: string, spec: ServiceSpec, taken: ReadonlySet<string>): readonly LeftGuard[] {
  const dropped = routesOf(spec).filter((route) => !taken.has(route));
  if (dropped.length === 0) return [];
  const labels = siteGuards.flatMap(({ label }) => (label.of(spec)?.length ? label.name : []));
  if (labels.length === 0) return [];
  const others = [...view.table("service").all()].filter((each) => each.id !== id);
  const served = new Set(others.flatMap((each) => routesOf(specOf(view, each))));
  const service = spec.annotations?.name ?? "";
  return dropped.filter((route) => !served.has(route)).map((route) => ({ route, service, labels }));
}

function routesOf(spec: ServiceSpec): readonly string[] {
  return siteClaimsOf(spec).flatMap((claim) => (claim.redirectTo ? [] : routeKey(claim)));
}

function makeRoom(tx: Transaction): void {
  const rows = [...tx.table("leftGuards").all()];
  const newestFirst = rows.sort((a, b) => (b.meta?.version ?? 0) - (a.meta?.version ?? 0));
  for (const { id } of newestFirst.slice(stacksMax - 1)) tx.delete("leftGuards", id);
}
