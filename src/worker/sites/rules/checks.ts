// Closes the sites whose rules this node cannot enforce.

import type { ProxyRules, ProxySite } from "../../../gen/skep/v1/sites.ts";
import { isGuarded, pageFault, parseHeaders, parsePasswords, parseSignIn } from "../../../model/index.ts";
import type { SiteFaults, SiteSet } from "../proxy.ts";

const noLuaText = "its haproxy has no Lua for single sign-on: install the distribution's package";

interface Abilities {
  readonly knowsBcrypt: boolean;
  readonly hasLua: boolean;
}

/** Removes the routes of each such site. The site keeps its name, so no wildcard site gets its requests. */
export function enforceable(set: SiteSet, abilities: Abilities): { set: SiteSet; faults: SiteFaults } {
  const reasons = new Map(set.rules?.map((rules) => [rules.serviceId, faultOf(rules, abilities)]));
  const faults: [string, string][] = [];
  const sites = set.sites.map((site) => {
    const reason =
      site.routes.map(({ serviceId }) => reasons.get(serviceId)).find(Boolean) ??
      (site.hasSignIn && !abilities.hasLua ? noLuaText : undefined);
    if (reason) faults.push([site.name, `the site is blocked on that node, because ${reason}`]);
    return reason ? { ...site, routes: [], hasSignIn: undefined } : site;
  });
  const rules = set.rules?.filter(({ serviceId }) => !reasons.get(serviceId));
  return { set: { ...set, sites, rules }, faults: Object.fromEntries(faults) };
}

function faultOf(rules: ProxyRules, { knowsBcrypt, hasLua }: Abilities): string | undefined {
  const { serviceId, passwords, headers, page, signIn } = rules;
  if (!/^[\w-]{1,64}$/.test(serviceId) || typeof parseHeaders(headers) === "string" || pageFault(page))
    return "the node cannot read its rules: upgrade that node";
  if (signIn !== undefined && !parseSignIn(signIn))
    return "the node cannot read its sign-in address: upgrade that node";
  if (signIn !== undefined && !hasLua) return noLuaText;
  if (passwords === undefined) return undefined;
  if (typeof parsePasswords(passwords) === "string") return "it has no users: update its label skep.http.password";
  return knowsBcrypt ? undefined : "its haproxy cannot verify bcrypt passwords: install the distribution's package";
}

/**
 * Returns a line for each site that restricts access: its name, and as JSON its passwords, allowlists, sign-in
 * addresses, closed paths and maintenance mode.
 */
export function guardLines({ sites, rules = [] }: SiteSet): readonly string[] {
  const guards = new Map(
    rules
      .filter(isGuarded)
      .map(({ serviceId, passwords, allowed, signIn }) => [
        serviceId,
        [passwords, allowed, ...(signIn ? [signIn] : [])],
      ]),
  );
  return sites.flatMap(({ name, routes, closed, isInMaintenance = false }: ProxySite) => {
    const own = [
      ...routes.flatMap(({ path, serviceId }) => (guards.has(serviceId) ? [[path, guards.get(serviceId)]] : [])),
      ...(closed?.paths ?? []),
    ];
    if (own.length === 0 && !isInMaintenance) return [];
    return `${name} ${JSON.stringify([own, isInMaintenance])}`;
  });
}

/** Removes the routes of each site that restricts access. */
export function withoutGuardedSites(set: SiteSet): SiteSet {
  const names = new Set(guardLines(set).map((line) => line.split(" ")[0]));
  return { ...set, sites: set.sites.map((site) => (names.has(site.name) ? { ...site, routes: [] } : site)) };
}

export function hasPasswords({ rules = [] }: SiteSet): boolean {
  return rules.some(({ passwords }) => passwords !== undefined);
}
