// Keeps a deployer from taking a part of another stack's site. Only new routes are validated, so a route that an admin
// gave stays.

import type { ServiceSpec } from "../../../../gen/skep/v1/specs.js";
import { type Need, namesOverlap, needIf, routeKey, siteClaimsOf, stackOf } from "../../../../model/index.js";
import type { View } from "../../../../store/index.js";
import { otherClaims } from "../../sites/sites.js";
import { ownerText } from "./reach.js";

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
    const hasName = own.some(({ name }) => name === claim.name);
    const conflict = others.find(({ name }) => (hasName ? name === claim.name : namesOverlap(name, claim.name)));
    const what = `the route ${routeKey(claim)}, which overlaps the site ${conflict?.name} ${ownerText(conflict?.stack)},`;
    return needIf(conflict !== undefined, what, undefined);
  });
}
