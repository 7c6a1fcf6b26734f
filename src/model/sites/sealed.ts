// Moves the routes of a protected site into a separate field of messages and saved files, and back. An older version
// that does not know the access rules then sees no routes, instead of serving them unprotected.

import type { ProxyRules, ProxySite } from "../../gen/skep/v1/sites.ts";

/** The site as messages and files have it. `sealed` is present if the site has access rules, such as a password. */
export function sealSite(site: ProxySite): ProxySite {
  return site.sealed ? { ...site, routes: [], sealed: { routes: site.routes } } : site;
}

export function unsealSite(site: ProxySite): ProxySite {
  return site.sealed ? { ...site, routes: site.sealed.routes, sealed: { routes: [] } } : site;
}

/** A prefix that makes an older version reject the rules, because no valid header begins like this. */
const unreadable = "!";

/**
 * Files of formats 9 and 10, and a leader of 0.10, put that prefix and an empty list of users into rules with single
 * sign-on. This removes both.
 */
export function unsealRules(rules: ProxyRules): ProxyRules {
  if (rules.signIn === undefined || !rules.headers.startsWith(unreadable)) return rules;
  return { ...rules, headers: rules.headers.slice(unreadable.length), passwords: rules.passwords || undefined };
}
