// Tells when a site lacks the protection that it had behind Traefik.
//
// - A service's first route is checked against everything that the swarm knows: the labels that the same change deletes,
//   the routers of other services, and the entry points of Traefik, also of a removed one that a release still has.
// - After that, the warning lasts as long as the service's own labels name a restriction.
// - Setting the label of the matching Skep access rule ends the warning, even with the value that allows everyone.

import { listSome, rpcError } from "../../../base/index.ts";
import type { Revision } from "../../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import {
  guardsAt,
  hasTraefikLabels,
  httpRoutes,
  lostProtectionPhrase,
  routeKey,
  type SiteGuard,
  siteGuards,
  traefikRestrictions,
} from "../../../model/index.ts";
import { allSpecsOf, servicesBy, type View } from "../../../store/index.ts";

/** `views`: the swarm, and for a plan also its draft. `before`: the service's spec before the change. */
export function lostProtectionWarning(
  views: readonly [View, ...View[]],
  spec: ServiceSpec,
  before: ServiceSpec | undefined,
): string | undefined {
  const text = lostProtectionText(views, spec, before);
  return text && `${lostProtectionPhrase} ${text}`;
}

/** Refuses a service's first route if it would lose a restriction. */
export function checkProtectionKept(
  views: readonly [View, ...View[]],
  spec: ServiceSpec,
  before: ServiceSpec | undefined,
): void {
  if (before?.sites !== undefined) return;
  const text = lostProtectionText(views, spec, before);
  if (text) throw rpcError("FailedPrecondition", text);
}

function lostProtectionText(
  views: readonly [View, ...View[]],
  spec: ServiceSpec,
  before: ServiceSpec | undefined,
): string | undefined {
  const routes = httpRoutes.of(spec);
  if (routes === undefined) return undefined;
  const name = spec.annotations?.name;
  // Whether this change gives the service its first route on Skep's proxy.
  const isFirst = before?.sites === undefined;
  const isRouted = (view: View) => servicesBy(view, "trait", "traefik").length > 0;
  // Nothing can be lost without Traefik labels. For a first route, the labels of other services count too.
  if (![spec, before].some((each) => each && hasTraefikLabels(each)) && !(isFirst && views.some(isRouted)))
    return undefined;
  const present = isFirst
    ? [...new Set(views.flatMap(allSpecsOf))].filter((each) => each.annotations?.name !== name)
    : [];
  const restrictions = traefikRestrictions({
    routes,
    own: isFirst && before ? [spec, before] : [spec],
    // A service that already has a site is checked against its own Traefik routers, so those are left out here.
    others: present.filter((each) => each.sites === undefined),
    proxies: isFirst ? [...present, ...removedSpecs(views[0])] : [],
  });
  if (restrictions.length === 0) return undefined;
  const rows = views[0].table("protection");
  // The guards (Skep's access rules, such as a password or an allowlist) that already cover each route.
  const held = routes.map((route) => guardsAt(rows, spec, route).map(({ guard }) => guard));
  const isSettled = (guard: SiteGuard): boolean =>
    guard.label.textIn(spec) !== undefined || held.every((guards) => guards.includes(guard));
  // A restriction is lost unless its matching guard is settled. If it matches no particular guard, any guard will do.
  const lost = restrictions
    .map((each) => ({ ...each, guards: siteGuards.filter(({ key }) => key === (each.guard ?? key)) }))
    .filter(({ guards }) => !guards.some(isSettled));
  if (lost.length === 0) return undefined;
  const open = routes.filter((_, at) => held[at]?.length === 0).map(routeKey);
  const needed = siteGuards.filter(({ key }) => lost.some(({ guard }) => guard === key));
  const labels = (needed.length > 0 ? needed : siteGuards).map(({ label }) => label.name);
  const opening = (needed.length > 0 ? needed : siteGuards.slice(-1)).map(({ label, open }) => `${label.name}=${open}`);
  return [
    `Skep's proxy ignores Traefik's ${listSome([...new Set(lost.map((each) => each.name))], 3)},`,
    `which ${lost.some(({ isCertain }) => isCertain) ? "restricted" : "may have restricted"} access to ${name}.`,
    ...(open.length > 0 ? [`Without it, anyone can reach ${listSome(open, 3)}.`] : []),
    `Set ${labels.join(needed.length > 0 ? " and " : " or ")}, or confirm that it is not needed with ${opening.join(" and ")}.`,
  ].join(" ");
}

/** The last spec of each removed service that a release still has. */
function removedSpecs(view: View): readonly ServiceSpec[] {
  const last = new Map<string, Revision>();
  for (const revision of view.table("revision").all()) {
    const { serviceId, number } = revision;
    if (!view.table("service").get(serviceId) && number > (last.get(serviceId)?.number ?? 0))
      last.set(serviceId, revision);
  }
  return [...last.values()].flatMap(({ spec }) => spec ?? []);
}
