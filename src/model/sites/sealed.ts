// Messages and saved files carry the routes of a site with access rules in a separate field, so a version that does
// not know the rules never serves them.

import type { ProxySite } from "../../gen/skep/v1/sites.js";

/** The site as messages and files have it. */
export function sealSite(site: ProxySite): ProxySite {
  return site.sealed ? { ...site, routes: [], sealed: { routes: site.routes } } : site;
}

export function unsealSite(site: ProxySite): ProxySite {
  return site.sealed ? { ...site, routes: site.sealed.routes, sealed: { routes: [] } } : site;
}
