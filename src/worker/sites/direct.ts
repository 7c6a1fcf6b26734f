// Decides which requests the frontend `sites` routes itself. They skip the hop to the frontend `routes`, which would
// double their cost.

import type { ProxyRoute } from "../../gen/skep/v1/sites.js";
import { isGuarded } from "../../model/index.js";
import { type Build, resetsTruncatedStreams } from "./build.js";
import type { RuledSites } from "./rules/part.js";

/**
 * Returns the sites that can be routed directly, with the rules of their services. Compression and gRPC need both
 * frontends. Access rules stay behind the hop, where they see a request in the HTTP/1 form that the task gets.
 */
export function directSites({ sites, rules }: RuledSites): RuledSites {
  const needsHop = ({ serviceId, isH2c }: ProxyRoute): boolean =>
    isH2c || isGuarded(rules.get(serviceId)) || rules.get(serviceId)?.compresses === true;
  const direct = sites.filter(
    ({ routes, closed, hasSignIn }) => routes.length > 0 && !closed && !hasSignIn && !routes.some(needsHop),
  );
  const used = new Set(direct.flatMap(({ routes }) => routes.map(({ serviceId }) => serviceId)));
  return { sites: direct, rules: new Map([...rules].filter(([id]) => used.has(id))) };
}

/** Ends the value of such a site in sites.map. */
export const directMark = ",direct";

/** Returns the condition under which a request skips the hop. */
export function directCondition(build: Build): string {
  return [
    // This includes HEAD.
    "METH_GET",
    `{ var(txn.entry) -m end ${directMark} }`,
    // Only the newest process has the current rules.
    "!{ stopping }",
    "!{ req.fhdr(upgrade) -m found }",
    // The HTTP/1 parser behind the hop validates other URLs.
    "{ url_reg '^[!-~]+$' }",
    // downloads.ts also fails a stream that its client has cancelled, which would count as an error of the service.
    ...(resetsTruncatedStreams(build) ? [] : ["{ fc_http_major eq 1 }"]),
  ].join(" ");
}
