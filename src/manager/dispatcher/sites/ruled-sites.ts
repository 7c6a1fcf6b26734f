// Attaches the access rules and other settings to the routes that the proxies get. Pure.
//
// For example, `web` serves a.test, and only a.test/admin has a password. That path becomes a route of its own to the
// same tasks, under an alias of the service that has the password. A proxy then needs only its usual match of the
// longest path.

import { type ProxyRoute, ProxyRules, type ProxySite } from "../../../gen/skep/v1/sites.ts";
import { isGuarded, serviceAlias, wildcardOver } from "../../../model/index.ts";
import { guardsText, type SitePart, sitePartsOf, sitePayloadOf, siteRulesOf, type View } from "../../../store/index.ts";

/** A service with only the defaults gets no rules. */
export function withRules(view: View, routed: ReadonlyMap<string, ProxySite>) {
  const rows = view.table("protection");
  const byService = new Map<string, Map<string, ProxyRules>>();
  // A part is a path of a site with one set of access rules. A service's first set of rules is stored under its own ID,
  // and each different set under an alias.
  const rulesOf = (part: SitePart<ProxyRoute>): ProxyRules => {
    const { serviceId, path } = part.route;
    const own = ownRulesOf(view, serviceId);
    const stripsPath = own.stripsPath && path === part.path;
    const sets = byService.getOrInsertComputed(serviceId, () => new Map<string, ProxyRules>());
    const id = sets.size === 0 ? serviceId : serviceAlias(serviceId, sets.size);
    return sets.getOrInsertComputed(`${guardsText(part)} ${stripsPath}`, () => ({
      ...own,
      ...guardRules(view, part),
      serviceId: id,
      stripsPath,
    }));
  };
  const all = sitePartsOf(view, rows, new Map([...routed].map(([name, { routes }]) => [name, routes])));
  const sites = [...all].flatMap(([name, parts]): ProxySite | [] => {
    const site = routed.get(name) ?? routed.get(wildcardOver(name));
    if (site === undefined || site.redirectTo !== "") return site ?? [];
    // A path is closed, not served, if one of its access rules lacks something that it needs to work.
    const paths = parts.flatMap(({ path, lacking }) => (lacking.length > 0 ? path : []));
    const served = parts.flatMap((part) => (part.lacking.length > 0 ? [] : { ...part, rules: rulesOf(part) }));
    const isInMaintenance = [name, site.name].some((id) => rows.get(id)?.isInMaintenance);
    // A sealed site is sent in a form in which an older proxy, which would ignore the rules, finds no routes.
    const isSealed = isInMaintenance || paths.length > 0 || served.some(({ rules }) => needsRules(rules));
    return {
      ...site,
      name,
      routes: served.map(({ route, path, rules }) => ({ ...route, path, serviceId: rules.serviceId })),
      ...(isInMaintenance && { isInMaintenance }),
      ...(paths.length > 0 && { closed: { paths } }),
      ...(parts.some(({ guards }) => guards.some(({ guard }) => guard.key === "auth")) && { hasSignIn: true }),
      ...(isSealed && { sealed: { routes: [] } }),
    };
  });
  const matters = (each: ProxyRules): boolean =>
    needsRules(each) ||
    each.page !== "" ||
    each.isStopped ||
    each.compresses ||
    each.isUnlogged ||
    !!each.pathRedirects;
  // The list of aliases is read from the rules.
  const rules = [...byService.values()].flatMap((sets) =>
    [...sets.values()].filter((each, at) => at > 0 || matters(each)),
  );
  return { sites, rules };
}

/** Whether the service would be open, or would not work, behind a proxy that ignores its rules. */
export function needsRules(rules: ProxyRules | undefined): boolean {
  if (rules === undefined) return false;
  return isGuarded(rules) || rules.headers !== "" || rules.isSticky || rules.stripsPath;
}

/** A removed service keeps its route until its successor has a port. */
function ownRulesOf(view: View, serviceId: string): ProxyRules {
  const service = view.table("service").get(serviceId);
  return service ? siteRulesOf(view, service) : ProxyRules.fromPartial({ serviceId });
}

function guardRules(
  view: View,
  { guards }: SitePart<ProxyRoute>,
): Pick<ProxyRules, "passwords" | "allowed" | "signIn"> {
  const [secret, list, signIn] = ["password", "allow", "auth"].map(
    (key) => guards.find(({ guard }) => guard.key === key)?.value,
  );
  return {
    passwords: secret && (sitePayloadOf(view, "secret", secret).text ?? ""),
    allowed: list?.split(",") ?? [],
    ...(signIn && { signIn }),
  };
}
