// Finds the access rules that apply at an address. A *guard* is one kind of rule: an allowlist, a password or single
// sign-on. A route's row either sets a guard, or has an *opening*, which exempts the route from it. Each guard is
// looked up by itself: the row with the longest matching path decides, and a name comes before its wildcard.
//
// For example, `shop.example.com` has a password, and `shop.example.com/hooks` has `skep.http.password: none`:
//
// 1. `/admin` has no row, so the row of `/` decides, and asks for the password.
// 2. `/hooks/git` is open.
// 3. The service of `/hooks` is removed, so that of `/` gets its requests. The opening no longer counts.

import type { Protection, RouteGuard } from "../../gen/skep/v1/protection.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { allClients, httpAllow, httpAuth, httpPassword, noPassword, noSignIn } from "../labels/site-rules.ts";
import { pathCovers, type Route, routeKey, routeOfKey, wildcardOver } from "./routes.ts";
import { type SiteClaim, siteClaimsOf } from "./sites.ts";

/** The labels that keep clients out. `open` is the value that opens a route on purpose. */
export const siteGuards = [
  {
    key: "allow",
    word: "addresses",
    noun: "allowlist",
    label: httpAllow,
    open: allClients,
    valueIn: (spec: ServiceSpec) => httpAllow.of(spec)?.join(","),
  },
  {
    key: "password",
    word: "password",
    noun: "password",
    label: httpPassword,
    open: noPassword,
    valueIn: (spec: ServiceSpec) => httpPassword.of(spec) && (spec.sites?.password ?? httpPassword.of(spec)),
  },
  {
    key: "auth",
    word: "sign-in",
    noun: "single sign-on",
    label: httpAuth,
    open: noSignIn,
    valueIn: (spec: ServiceSpec) => httpAuth.of(spec),
  },
] as const;

/** `valueIn` returns the secret, the list or the sign-in address that a spec asks for. Empty: it asks to be open. */
export type SiteGuard = (typeof siteGuards)[number];

export type SiteAddress = Pick<Route, "name" | "path">;

export interface Protections {
  get(id: string): Protection | undefined;
  all(): Iterable<Protection>;
}

/** A guard that holds at an address. */
export interface HeldGuard {
  readonly guard: SiteGuard;
  /** The secret, the list or the sign-in address. Empty: nobody may enter. */
  readonly value: string;
  /** The route to which it belongs. */
  readonly route: string;
}

/** The routes of a spec, without its redirects. */
export function routesOf(spec: ServiceSpec | undefined): readonly SiteClaim[] {
  return spec ? siteClaimsOf(spec).filter(({ redirectTo }) => redirectTo === undefined) : [];
}

/**
 * Returns the guards at an address that `route` of this spec serves. They come from the stored rows, and also from the
 * spec's own labels: a service rollback can bring back a label that has no row. So a rollback may close a route, but
 * never opens one.
 */
export function guardsAt(
  rows: Protections,
  spec: ServiceSpec | undefined,
  route: SiteAddress,
  address = route,
): readonly HeldGuard[] {
  return siteGuards.flatMap((guard): HeldGuard | [] => {
    const row = decidingRow(rows, guard, route, address);
    const value = spec && guard.valueIn(spec);
    const held =
      row && protects(row[guard.key]) ? { guard, value: row[guard.key]?.value ?? "", route: row.id } : undefined;
    if (!value) return held ?? [];
    // The spec has a label for this guard. A row of this route, or of a path below it, still wins, unless it is the
    // route's own row and has no value. A row that is only inherited from a wider route loses to the label.
    const { name, path } = routeOfKey(row?.id ?? "");
    const isOwn = [route.name, address.name].includes(name) && pathCovers(route.path, path);
    const lacksValue = held?.value === "" && held.route === routeKey(route);
    return held && isOwn && !lacksValue ? held : { guard, value, route: routeKey(route) };
  });
}

/** Returns the row that protects or opens an address, which `route` serves. */
export function decidingRow(
  rows: Protections,
  { key }: SiteGuard,
  route: SiteAddress,
  address = route,
): Protection | undefined {
  for (const name of new Set([address.name, wildcardOver(address.name)])) {
    // Walks up the path: `/hooks/git`, `/hooks`, and then the root.
    for (let { path } = address; ; path = path.slice(0, path.lastIndexOf("/"))) {
      const row = rows.get(name + path);
      const set = row?.[key];
      // An opening must not open the wider route that gets its requests once its own service is gone.
      const coversRoute = pathCovers(path, route.path) && [route.name, wildcardOver(route.name)].includes(name);
      if (set?.isOpen && coversRoute) return row;
      // A guard whose value is unknown closes its own route, but no route below it.
      const isWithinRoute = name === address.name && pathCovers(route.path, path);
      if (protects(set) && (set.value !== "" || isWithinRoute)) return row;
      if (path === "") break;
    }
  }
  return undefined;
}

export function protects(set: RouteGuard | undefined): set is RouteGuard {
  return set !== undefined && !set.isOpen;
}

/** Whether a guard of `wider` would hold for requests of `route`, unless a nearer row decides. */
export function reaches(wider: SiteAddress, route: SiteAddress): boolean {
  if (wider.name === route.name) return pathCovers(wider.path, route.path);
  if (wider.name !== wildcardOver(route.name)) return false;
  return pathCovers(wider.path, route.path) || pathCovers(route.path, wider.path);
}

/**
 * Returns the rows of wider routes whose guard applies to some requests of the route. A wildcard's row for a longer
 * path counts too: `*.example.com/admin` guards a part of `shop.example.com`.
 */
export function inheritedRows(rows: Protections, guard: SiteGuard, route: SiteAddress): readonly Protection[] {
  const paths = new Set([route.path]);
  for (const { id } of rows.all()) {
    const row = id.startsWith("*") ? routeOfKey(id) : undefined;
    if (row && reaches(row, route) && pathCovers(route.path, row.path)) paths.add(row.path);
  }
  const deciding = [...paths].flatMap((path) => decidingRow(rows, guard, route, { name: route.name, path }) ?? []);
  return [...new Set(deciding)].filter((row) => row[guard.key]?.value && reaches(routeOfKey(row.id), route));
}

/** Returns the rows without the one of this route. */
export function withoutRow(rows: Protections, route: SiteAddress): Protections {
  const id = routeKey(route);
  return { get: (each) => (each === id ? undefined : rows.get(each)), all: () => rows.all() };
}

/** Returns the route with the longest path that fits. */
export function routeFor<T extends { readonly path: string }>(routes: readonly T[], path: string): T | undefined {
  return routes.filter((each) => pathCovers(each.path, path)).sort((a, b) => b.path.length - a.path.length)[0];
}
