// The rules about the paths of routes.
//
// Whoever decides about a request must see the path that the task will serve. The proxy cannot know which of a path's
// readings that is, so a request passes only if all of them would:
//
// 1. A path whose readings cannot be listed is refused.
// 2. Skep decides by route. If a reading is below a protected path, the request must spell that path as its route does.
//    Otherwise `//Admin` would go to the open route above `/admin`, which may run the same application.
// 3. A sign-in service has rules that Skep does not know, so ../lua/sign-in.lua asks it about each reading.
// 4. Headers that replace the path on some servers are removed.

import type { ProxyRoute, ProxySite } from "../../../gen/skep/v1/sites.ts";
import { isGuarded, pathCovers } from "../../../model/index.ts";
import { anyPunctuation, has, refuse, routeField } from "../syntax.ts";
import { isServiceIn, type RuledSites, type RulePart, servicesWith } from "./part.ts";
import { decodedPath, fullReadings, isAmbiguous, unreadablePattern } from "./readings.ts";

export const refuseSpelling = refuse(400, "This spelling of the path is not allowed.");

/** Replaces the service's ID for a *closed* path: one that had an access rule, and has lost its route. It gets 404. */
const closedMark = "@";
/** Marks a path without an access rule. */
const openMark = "*";
/** gunicorn removes SCRIPT_NAME from the path, and some PHP frameworks prefer the other names to the request line. */
const pathHeaders = `${anyPunctuation("^x-(original|rewrite)-url$")}|^(script_name|path_info)$`;

interface GuardedPath {
  readonly path: string;
  /** The id of the service, or `closedMark`. */
  readonly guard: string;
}

/** Refuses closed paths, and spellings that would get around an access rule. */
export function spellingPart(ruled: RuledSites): RulePart {
  const sites = ruled.sites
    .map((site) => ({ site, guarded: guardedPaths(site, ruled) }))
    .filter(({ guarded }) => guarded.length > 0);
  const checked = sites.flatMap(({ site, guarded }) => {
    const hasInnerGuard = guarded.some(({ path, guard }) => path !== "" || guard === closedMark);
    const dependsOnPath = ({ path, serviceId }: ProxyRoute): boolean =>
      hasInnerGuard || path !== "" || ruled.rules.get(serviceId)?.signIn !== undefined;
    return site.routes.filter(dependsOnPath).map(({ serviceId }) => `${site.name}:${serviceId}`);
  });
  if (checked.length === 0) return {};
  return {
    request: spellingRules,
    files: {
      "checked.list": checked,
      "guarded.map": sites.flatMap(({ site, guarded }) =>
        guarded.map((each) => `${site.name}${each.path.toLowerCase()}/ ${markOf(each)}`),
      ),
      "spelled.map": sites.flatMap(({ site, guarded }) => spelledLines(site, guarded)),
    },
  };
}

/** The longest comes first. */
function guardedPaths({ routes, closed }: ProxySite, { rules }: RuledSites): readonly GuardedPath[] {
  return [
    ...(closed?.paths ?? []).map((path) => ({ path, guard: closedMark })),
    ...routes.flatMap(({ path, serviceId }) => (isGuarded(rules.get(serviceId)) ? { path, guard: serviceId } : [])),
  ].toSorted((a, b) => b.path.length - a.path.length);
}

const markOf = ({ guard, path }: GuardedPath): string => `${guard}:${path}`;

/** Maps each route to the nearest protected path at or above it, and each closed path to `closedMark` alone. */
function spelledLines({ name, routes, closed }: ProxySite, guarded: readonly GuardedPath[]): readonly string[] {
  const nearest = (path: string): string => {
    const found = guarded.find((each) => pathCovers(each.path, path));
    return found ? markOf(found) : openMark;
  };
  return [
    ...(closed?.paths ?? []).map((path) => ({ path, mark: closedMark })),
    ...routes.map(({ path }) => ({ path, mark: nearest(path) })),
  ]
    .toSorted((a, b) => b.path.length - a.path.length)
    .map(({ path, mark }) => `${name}${path}/ ${mark}`);
}

/**
 * `txn.spelled` is the protected path that the request is below as written. Only the routes in checked.list have it.
 */
const isChecked = has("spelled");
const refuseClosed = refuse(404, "No service has this path.");

/** Sets `txn.evaded` to a protected path that this reading is below, although the request has not spelled it. */
function readingRules(reading: string, at: number): readonly string[] {
  // All readings are the same unless the path is ambiguous, so the first one is usually enough.
  const isDue = at === 0 ? isChecked : has("is_ambiguous");
  const isOther = (expression: string): string => `!{ ${expression} eq 0 }`;
  // The reading is below a protected path that is neither the one that the request spelled, nor one of the service that
  // gets the request.
  const evades = [
    `!{ var(txn.guard) -m str ${openMark} }`,
    isOther("var(txn.guard),strcmp(txn.spelled)"),
    isOther("var(txn.guard),field(1,:),strcmp(txn.service)"),
  ];
  return [
    `set-var(txn.reading) ${reading} if ${isDue}`,
    `set-var(txn.guard) var(txn.site),concat(,txn.reading,/),lower,map_beg(guarded.map,${openMark}) if ${isDue}`,
    `set-var(txn.evaded) var(txn.guard) if ${isDue} ${evades.join(" ")}`,
  ];
}

const spellingRules = [
  `set-var(txn.spelled) var(txn.site),concat(,txn.path,/),map_beg(spelled.map) if { var(txn.site),concat(:,txn.service) -m str -f checked.list }`,
  `set-var(txn.decoded) ${decodedPath} if ${isChecked} { path,url_dec -m found } !{ path_sub %00 }`,
  `${refuseSpelling} if ${isChecked} !${has("decoded")} || { var(txn.decoded) -m reg ${unreadablePattern} }`,
  `${refuseClosed} if { var(txn.spelled) -m str ${closedMark} }`,
  `set-var(txn.is_ambiguous) bool(1) if ${isChecked} ${isAmbiguous}`,
  ...fullReadings.flatMap(readingRules),
  `${refuseClosed} if { var(txn.evaded) -m beg ${closedMark} }`,
  `${refuseSpelling} if ${has("evaded")}`,
  `del-header '${pathHeaders}' -m reg if ${isChecked}`,
];

/** Removes the route's path from the requests of services that ask for it: at `/api`, `/api/users` becomes `/users`. */
export function stripPart(ruled: RuledSites): RulePart {
  const services = servicesWith(ruled, ({ stripsPath }) => stripsPath);
  const paths = ruled.sites.flatMap(({ routes }) =>
    routes.flatMap(({ path, serviceId }) => (path && services.includes(serviceId) ? path : [])),
  );
  const strip = (length: number): readonly string[] => {
    const fits = `${isServiceIn("strip.list")} { ${routeField("pathLength")} -m str ${length} }`;
    return [
      `set-header x-forwarded-prefix %[path,bytes(0,${length})] if ${fits}`,
      // With two slashes at the start, a redirect of the task would lead to another host.
      `replace-path '^.{${length}}[/\\\\]*(.*)' '/\\1' if ${fits}`,
    ];
  };
  if (paths.length === 0) return {};
  return { request: [...new Set(paths.map(({ length }) => length))].flatMap(strip), files: { "strip.list": services } };
}
