// A wildcard site needs its own certificate, or a domain for which Skep can answer the DNS-01 challenge.

import { rpcError } from "../../../base/index.ts";
import type { ClusterSpec, ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import {
  dnsCertificateName,
  httpCertificate,
  httpRedirects,
  httpRoutes,
  isWildcard,
  siteClaimsOf,
} from "../../../model/index.ts";
import { sitesOf, usesDns, type View } from "../../../store/index.ts";

export function checkWildcards(view: View, spec: ServiceSpec): void {
  if (spec.sites?.certificate) return;
  const claim = siteClaimsOf(spec).find(({ name, isPlain }) => !isPlain && isWildcard(name) && !usesDns(view, name));
  if (claim === undefined) return;
  const label = claim.redirectTo ? httpRedirects : httpRoutes;
  throw rpcError(
    "InvalidArgument",
    `the label ${label.name} needs the label ${httpCertificate.name} for ${claim.name}, or the swarm needs --acme-dns-domain ${claim.name.slice(2)} to order a wildcard certificate`,
  );
}

/** Refuses settings under which the certificate of a wildcard site could not be renewed. */
export function checkWildcardsKept(view: View, { acme }: ClusterSpec): void {
  const orderedWildcards = sitesOf(view).filter(({ name, isTls, secret }) => isTls && !secret && isWildcard(name));
  const lost = orderedWildcards.find(({ name }) => usesDns(view, name) && !dnsCertificateName(acme?.dns, name));
  if (lost === undefined) return;
  throw rpcError(
    "FailedPrecondition",
    `the site ${lost.name} needs --acme-dns-domain ${lost.name.slice(2)} to renew its certificate: remove the site first, or give it the label ${httpCertificate.name}`,
  );
}
