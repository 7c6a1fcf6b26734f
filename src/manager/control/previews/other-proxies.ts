// Finds the routes that a service asks of caddy-docker-proxy or nginx-proxy. Both balance across all containers that ask
// for the same route.

import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";

/** Returns texts such as `VIRTUAL_HOST shop.test/api`. Equal texts are the same route. */
export function otherProxyClaimsOf(spec: ServiceSpec): readonly string[] {
  return [...caddyClaimsOf(spec), ...nginxClaimsOf(spec)];
}

function caddyClaimsOf({ annotations, task }: ServiceSpec): readonly string[] {
  const labels = Object.entries({ ...task?.container?.labels, ...annotations?.labels });
  return labels.flatMap(([block, addresses]) => {
    // A template may give each service its own address, and parentheses define a snippet.
    if (!/^caddy(_\d+)?$/.test(block) || /[{(]/.test(addresses)) return [];
    const directives = labels.filter(([key]) => key.startsWith(`${block}.`));
    if (!directives.some(([key]) => /(reverse_proxy|php_fastcgi)/.test(key))) return [];
    // Routes of one address differ by their named matchers (`caddy.@api.path`) or by a directive's path (`/api/*`).
    const matchers = directives.flatMap(([key, value]) =>
      key.includes(".@") ? value : (/^\/\S*/.exec(value)?.[0] ?? []),
    );
    return namesIn(addresses).map((address) => ["Caddy site", address, ...matchers.toSorted()].join(" "));
  });
}

function nginxClaimsOf({ task }: ServiceSpec): readonly string[] {
  const variable = (name: string): string =>
    task?.container?.env.findLast((each) => each.startsWith(`${name}=`))?.slice(name.length + 1) ?? "";
  const route = `${variable("VIRTUAL_HOST")} ${variable("VIRTUAL_PATH")}`;
  if (route.includes("{{")) return [];
  return namesIn(variable("VIRTUAL_HOST")).map((name) => `VIRTUAL_HOST ${name}${variable("VIRTUAL_PATH") || "/"}`);
}

const namesIn = (list: string): readonly string[] => list.toLowerCase().match(/[^\s,]+/g) ?? [];
