// Keeps a deployer from taking a part of another stack's site, and from causing DNS records outside its grants. Only new
// routes are validated, so a route that an admin gave stays.

import type { ServiceSpec } from "../../../../gen/skep/v1/specs.ts";
import { type Need, namesOverlap, needIf, routeKey, siteClaimsOf, stackOf } from "../../../../model/index.ts";
import { orderedNameOf, type View } from "../../../../store/index.ts";
import { otherClaims } from "../../sites/sites.ts";
import { ownerText } from "./reach.ts";

export function sharedSiteNeeds(view: View, spec: ServiceSpec): readonly Need[] {
  const asked = siteClaimsOf(spec);
  const stack = stackOf(spec);
  if (asked.length === 0) return [];
  // The view does not have the new spec yet.
  const all = otherClaims(view, "");
  const own = all.filter((each) => each.stack === stack);
  const others = all.filter((each) => each.stack !== stack && each.service.name !== spec.annotations?.name);
  return asked.flatMap((claim) => {
    if (own.some((each) => routeKey(each) === routeKey(claim))) return [];
    // If the stack already serves this name, only another stack's route on the same name conflicts. For a new name, an
    // overlapping wildcard does too. No grant allows that, hence the `undefined` below.
    const hasName = own.some(({ name }) => name === claim.name);
    const conflict = others.find(({ name }) => (hasName ? name === claim.name : namesOverlap(name, claim.name)));
    const what = `the route ${routeKey(claim)}, which overlaps the site ${conflict?.name} ${ownerText(conflict?.stack)},`;
    return needIf(conflict !== undefined, what, undefined);
  });
}

/** The challenge of a wildcard certificate is a record at the site's parent. An admin has allowed that for a listed domain. */
export function recordNeeds(view: View, spec: ServiceSpec, stored: ServiceSpec | undefined): readonly Need[] {
  const listed = view.cluster?.spec?.acme?.dns?.domains ?? [];
  // `ordered` is the name in the site's certificate: `*.example.com` if a wildcard serves `shop.example.com`.
  const had = new Set(stored && orderedNamesOf(view, stored).map(({ ordered }) => ordered));
  return orderedNamesOf(view, spec).flatMap(({ name, ordered }) =>
    needIf(
      ordered !== name && !had.has(ordered) && !listed.includes(ordered.slice(2)),
      `the certificate ${ordered}, which would serve ${name},`,
      `site=${ordered}`,
    ),
  );
}

function orderedNamesOf(view: View, spec: ServiceSpec) {
  const claims = spec.sites?.certificate ? [] : siteClaimsOf(spec).filter(({ isPlain }) => !isPlain);
  return claims.map(({ name }) => ({ name, ordered: orderedNameOf(view, name) }));
}
