// Combines the table `protection`, which has the access rules of routes, with the services that serve those routes. It
// splits each site into parts with one route and one set of rules.
//
// A *guard* is one such rule: an allowlist, a password or single sign-on. For example, `web` serves all of a.test, and
// a.test/admin has a password. The site has two parts, `/` and `/admin`, which both lead to `web`. If the password's
// secret is deleted, the part `/admin` lists that guard as `lacking`, and gets 404.

import type { Service } from "../../gen/skep/v1/objects.ts";
import type { RouteGuard } from "../../gen/skep/v1/protection.ts";
import { type PortConfig, PortProtocol, type ServiceSpec } from "../../gen/skep/v1/specs.ts";
import {
  guardsAt,
  type HeldGuard,
  httpStripPath,
  type Protections,
  protects,
  routeFor,
  routeKey,
  routeOfKey,
  routesOf,
  type SiteAddress,
  siteGuards,
  wildcardOver,
} from "../../model/index.ts";
import { specOf } from "../joins.ts";
import type { View } from "../view.ts";
import { sitePayloadOf } from "./rules.ts";
import { type Closure, type RoutesOfName, signInClosure } from "./sign-in.ts";
import type { ServiceClaim, Site } from "./sites.ts";

/** Exempts a route from the guard of a wider route. */
export const opening: RouteGuard = { isOpen: true, value: "", since: 0 };

/** Returns the route that gets the requests of an address. */
export function claimFor(
  sites: Pick<ReadonlyMap<string, Site>, "get">,
  { name, path }: SiteAddress,
): ServiceClaim | undefined {
  const claim = routeFor((sites.get(name) ?? sites.get(wildcardOver(name)))?.claims ?? [], path);
  return claim?.redirectTo === undefined ? claim : undefined;
}

interface ServedRoute {
  readonly path: string;
  readonly serviceId: string;
}

/** The requests from one path on that have the same route and the same guards. */
export interface SitePart<Route> extends SiteAddress {
  readonly route: Route;
  readonly guards: readonly HeldGuard[];
  /** The guards that the proxies cannot ask for. If there is one, they answer 404. */
  readonly lacking: readonly (HeldGuard & { readonly closure?: Closure | undefined })[];
}

/**
 * Splits each site where its route or its guards change, with the shortest path first. A protected name that only a
 * wildcard serves gets parts of its own.
 */
export function sitePartsOf<Route extends ServedRoute>(
  view: View,
  rows: Protections,
  routes: ReadonlyMap<string, readonly Route[]>,
): ReadonlyMap<string, readonly SitePart<Route>[]> {
  const guarded = [...rows.all()].filter((row) => siteGuards.some(({ key }) => protects(row[key])));
  const byName = Map.groupBy(
    guarded.map(({ id }) => routeOfKey(id)),
    ({ name }) => name,
  );
  const routesOfName: RoutesOfName = (name) =>
    (routes.get(name) ?? []).map(({ path, serviceId }) => ({ path, spec: specOfId(view, serviceId) }));
  const partsOf = (name: string, siteName: string): readonly SitePart<Route>[] => {
    const own = routes.get(siteName) ?? [];
    // A part can begin at each route, and at each protected path of the name or of its wildcard.
    const marks = [...own, ...(byName.get(name) ?? []), ...(byName.get(wildcardOver(name)) ?? [])];
    const parts: SitePart<Route>[] = [];
    for (const path of new Set(marks.map((each) => each.path).sort((a, b) => a.length - b.length))) {
      const route = routeFor(own, path);
      const part = route && partAt(view, rows, { name, path }, siteName, route, routesOfName);
      if (!part) continue;
      const beginsRoute = route.path === path;
      if (beginsRoute || differs(part, routeFor(parts, path))) parts.push(part);
    }
    return parts;
  };
  const sites = new Map([...routes.keys()].map((name) => [name, partsOf(name, name)]));
  for (const name of byName.keys()) {
    if (routes.has(name)) continue;
    const parts = partsOf(name, wildcardOver(name));
    if (parts.some(({ guards }) => guards.some(({ route }) => routeOfKey(route).name === name))) sites.set(name, parts);
  }
  return sites;
}

function partAt<Route extends ServedRoute>(
  view: View,
  rows: Protections,
  address: SiteAddress,
  siteName: string,
  route: Route,
  routesOfName: RoutesOfName,
): SitePart<Route> {
  const spec = specOfId(view, route.serviceId);
  const guards = guardsAt(rows, spec, { name: siteName, path: route.path }, address);
  // The proxy would strip the path of the part, which is longer than that of the route.
  const isBelowPrefix = route.path !== "" && route.path !== address.path;
  const stripsTooMuch = isBelowPrefix && spec && httpStripPath.of(spec) === "true";
  const lacking = guards.flatMap((held) => {
    const { guard, value } = held;
    // An empty value means that the rule's setting is unknown, so nobody may enter.
    if (stripsTooMuch || !value) return [held];
    if (guard.key === "password") return lackingPassword(view, held, value);
    // A *closure* says why single sign-on cannot work, for example because no route serves its address.
    const closure = guard.key === "auth" ? signInClosure(rows, held, routesOfName) : undefined;
    return closure ? [{ ...held, closure }] : [];
  });
  return { ...address, route, guards, lacking };
}

/** Empty if the proxies can use the secret. One that exists but is invalid needs new content, and no other label. */
function lackingPassword(view: View, held: HeldGuard, secret: string): SitePart<never>["lacking"] {
  const { fault, isMissing } = sitePayloadOf(view, "secret", secret);
  if (fault === undefined) return [];
  if (isMissing) return [held];
  const reason = `the password of ${held.route} cannot use secret ${secret}: ${fault}`;
  return [{ ...held, closure: { reason, remedy: `'skep secret rotate ${secret} FILE' with valid users` } }];
}

function specOfId(view: View, serviceId: string): ServiceSpec | undefined {
  const service = view.table("service").get(serviceId);
  return service && specOf(view, service);
}

/**
 * Whether a part is protected differently from the wider part around it. Equal guards are not enough, because two rows
 * may have the same sign-in address, but accept different routes for it.
 */
function differs<Route>(part: SitePart<Route>, wider: SitePart<Route> | undefined): boolean {
  const isClosed = (each: typeof wider): boolean => each?.lacking.some(({ closure }) => closure) ?? false;
  return guardsText(part) !== guardsText(wider) || isClosed(part) !== isClosed(wider);
}

/** Equal texts keep out the same clients. */
export function guardsText(part: { readonly guards: readonly HeldGuard[] } | undefined): string {
  return part?.guards.map(({ guard, value }) => `${guard.key}=${value}`).join(" ") ?? "";
}

/** Returns the container's ports that have a protected route. */
function protectedPortsOf(view: View, service: Service): readonly number[] {
  const spec = specOf(view, service);
  const rows = view.table("protection");
  return routesOf(spec).flatMap((route) => (guardsAt(rows, spec, route).length > 0 ? route.port : []));
}

/** Leaves out the published ports that would lead around a guard. Only a rollback can bring such a port. */
export function openPortsOf<Port extends Pick<PortConfig, "protocol" | "targetPort">>(
  view: View,
  service: Service | undefined,
  ports: readonly Port[],
): readonly Port[] {
  const closed = service && ports.length > 0 ? protectedPortsOf(view, service) : [];
  return ports.filter(({ protocol, targetPort }) => protocol !== PortProtocol.TCP || !closed.includes(targetPort));
}

/**
 * Returns the service's spec with the labels that protect its routes now. After a rollback the revision may have older
 * labels. Clients get this spec, so an update that only sends it back changes no guard.
 */
export function heldSpecOf(view: View, service: Service, spec = specOf(view, service)): ServiceSpec {
  const { annotations, sites } = spec;
  if (sites === undefined || annotations === undefined) return spec;
  const rows = routesOf(spec).flatMap((route) => view.table("protection").get(routeKey(route)) ?? []);
  let held = spec;
  for (const { key, label, valueIn } of siteGuards) {
    const asked = valueIn(spec);
    // A row's setting overrides the label. A row whose setting is unknown differs only from a spec without the label.
    const differsFromLabel = ({ value }: RouteGuard): boolean => (value ? value !== asked : !asked);
    const set = rows
      .map((row) => row[key])
      .filter(protects)
      .find(differsFromLabel);
    if (set === undefined) continue;
    const { [label.name]: _, ...others } = held.annotations?.labels ?? {};
    const labels = set.value ? { ...others, [label.name]: set.value } : others;
    const password = key === "password" && set.value ? { password: set.value } : {};
    held = { ...spec, annotations: { ...annotations, labels }, sites: { ...sites, ...held.sites, ...password } };
  }
  return held;
}
