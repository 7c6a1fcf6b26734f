// Decides which requests HAProxy routes in one step. Its frontend `sites` terminates TLS, and can pass a request over a
// Unix socket, the *hop*, to the frontend `routes`. That doubles the request's cost, so `sites` routes most itself.

import type { ProxyRoute } from "../../gen/skep/v1/sites.ts";
import { isGuarded } from "../../model/index.ts";
import type { RuledSites } from "./rules/part.ts";
import { isBuffered } from "./syntax.ts";

/**
 * Returns the sites that can be routed directly, with the rules of their services. Compression, gRPC, passwords and
 * single sign-on need both frontends. A rule that protects a path stays behind the hop too, where it sees the URL in the
 * HTTP/1 form that the task gets.
 */
export function directSites({ sites, rules }: RuledSites): RuledSites {
  const needsHop = ({ serviceId, isH2c }: ProxyRoute): boolean => {
    const { compresses = false, passwords, signIn } = rules.get(serviceId) ?? {};
    return isH2c || compresses || passwords !== undefined || signIn !== undefined;
  };
  const dependsOnPath = (routes: readonly ProxyRoute[]): boolean =>
    routes.some(({ path }) => path !== "") && routes.some(({ serviceId }) => isGuarded(rules.get(serviceId)));
  const direct = sites
    // `closed`: a protected path has lost its route, and a wider route must not get its requests.
    .filter(({ routes, closed, hasSignIn }) => routes.length > 0 && !closed && !hasSignIn)
    .filter(({ routes }) => !routes.some(needsHop) && !dependsOnPath(routes));
  const used = new Set(direct.flatMap(({ routes }) => routes.map(({ serviceId }) => serviceId)));
  return { sites: direct, rules: new Map([...rules].filter(([id]) => used.has(id))) };
}

/** Ends the value of such a site in sites.map. */
export const directMark = ",direct";

/** A request skips the hop if it meets all of these conditions. */
export const directConditions = [
  [
    `{ var(txn.entry) -m end ${directMark} }`,
    // Only the newest process has the current rules.
    "!{ stopping }",
    "!METH_CONNECT !{ req.fhdr(upgrade) -m found }",
    // The HTTP/1 parser behind the hop validates other URLs.
    "{ url_reg '^[!-~]+$' }",
  ].join(" "),
  // A streamed request needs a rule of the hop's backend.
  `${isBuffered} || { req.hdr(content-length) -m found }`,
];
