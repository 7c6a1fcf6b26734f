// The rules about the paths of routes.

import { isGuarded } from "../../../model/index.js";
import { has, refuse, routeField } from "../syntax.js";
import { isServiceIn, type RuledSites, type RulePart, servicesWith } from "./part.js";

/** Stands in guarded.map for a closed path. No service has this id. */
const closedMark = "@";

/**
 * Refuses closed paths, and other spellings of a guarded path. They would go to the open route above it, which may run
 * the same application, and that may read `//Admin` or `/%61dmin` as `/admin`.
 */
export function spellingPart({ sites, rules }: RuledSites): RulePart {
  const guardOf = (id: string): string => (isGuarded(rules.get(id)) ? id : "*");
  const mixed = sites.filter(
    ({ routes, closed }) => closed || routes.some(({ path, serviceId }) => path && isGuarded(rules.get(serviceId))),
  );
  if (mixed.length === 0) return {};
  const isMixed = "{ var(txn.site) -m str -f guarded.list }";
  const refusal = refuse(400, "This spelling of the path is not allowed.");
  const plain = String.raw`path,url_dec,lower,regsub("[;#][^/]*","",g),regsub("[/\\x5c][./\\x5c]*[/\\x5c]|\\x5c","/",g)`;
  const hasDots = String.raw`{ path,url_dec -m reg '[/\\][.][.]([/\\;#]|$)' }`;
  const lines = mixed.flatMap(({ name, routes, closed }) =>
    [
      ...(closed?.paths ?? []).map((path) => ({ path, guard: closedMark })),
      ...routes.map(({ path, serviceId }) => ({ path, guard: guardOf(serviceId) })),
    ]
      .toSorted((a, b) => b.path.length - a.path.length)
      .map(({ path, guard }) => `${name}${path.toLowerCase()}/ ${guard}`),
  );
  return {
    request: [
      `set-var(txn.plain) '${plain}' if ${isMixed} !{ path_sub %00 } !${hasDots}`,
      `${refusal} if ${isMixed} !${has("plain")}`,
      `set-var(txn.guard) var(txn.site),concat(,txn.plain,/),map_beg(guarded.map) if ${has("plain")}`,
      `${refuse(404, "No service has this path.")} if { var(txn.guard) -m str ${closedMark} }`,
      `${refusal} if ${has("guard")} !{ var(txn.guard) -m str * } !{ var(txn.guard),strcmp(txn.service) eq 0 }`,
    ],
    files: { "guarded.list": mixed.map(({ name }) => name), "guarded.map": lines },
  };
}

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
