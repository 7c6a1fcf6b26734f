// The swarm's sites, joined from the specs of its services.

import { append, millis } from "../../base/index.ts";
import type { Service } from "../../gen/skep/v1/objects.ts";
import { claimsCollide, type SiteClaim, siteClaimsOf, stackOf, wildcardOver } from "../../model/index.ts";
import { belowKey } from "../index-keys.ts";
import { revisionOf, servicesBy } from "../joins.ts";
import type { View } from "../view.ts";

/** Everything that is served under one name. */
export interface Site {
  readonly name: string;
  /** Whether the name needs a certificate. */
  readonly isTls: boolean;
  /** The name of the secret with the site's own certificate. Undefined: ACME gives the certificate. */
  readonly secret: string | undefined;
  /** The service with the shortest path, or with the redirect. */
  readonly serviceId: string;
  /** The routes with the shortest path first, or one redirect. */
  readonly claims: readonly ServiceClaim[];
  /** Claims that get no request, because another service has the same route. */
  readonly shadowed: readonly ServiceClaim[];
}

export interface ServiceClaim extends SiteClaim {
  readonly service: Service;
  readonly stack: string | undefined;
  readonly secret: string | undefined;
}

/** Sorted by name. It reads every service. */
export function sitesOf(view: View): readonly Site[] {
  const byName = new Map<string, ServiceClaim[]>();
  for (const service of view.table("service").all()) {
    for (const claim of claimsOfRevision(view, service, service.revision)) append(byName, claim.name, claim);
  }
  return [...byName].sort(([a], [b]) => (a < b ? -1 : 1)).map(([name, claims]) => siteOf(name, claims));
}

export function siteNamed(view: View, name: string): Site | undefined {
  const claims = servicesBy(view, "site", name).flatMap((each) => claimsOfRevision(view, each, each.revision));
  const own = claims.filter((claim) => claim.name === name);
  return own.length > 0 ? siteOf(name, own) : undefined;
}

/** The sites that may take requests from these names or lose requests to them, including their own. Sorted by name. */
export function sitesAround(view: View, names: readonly string[]): readonly Site[] {
  const below = servicesBy(view, "site", names.map(belowKey)).flatMap((service) =>
    claimsOfRevision(view, service, service.revision).map(({ name }) => name),
  );
  const all = new Set([...names, ...names.map(wildcardOver), ...below]);
  return [...all].sort().flatMap((name) => siteNamed(view, name) ?? []);
}

export function claimsOfRevision(view: View, service: Service, revision: number): readonly ServiceClaim[] {
  const { spec } = revisionOf(view, service.id, revision);
  const secret = spec.sites?.certificate || undefined;
  return siteClaimsOf(spec).map((claim) => ({ ...claim, service, stack: stackOf(spec), secret }));
}

function siteOf(name: string, asked: readonly ServiceClaim[]): Site {
  const claims: ServiceClaim[] = [];
  const shadowed: ServiceClaim[] = [];
  for (const claim of asked.toSorted(byPrecedence))
    (claims.some((other) => claimsCollide(claim, other)) ? shadowed : claims).push(claim);
  claims.sort((a, b) => a.path.length - b.path.length);
  const secure = claims.filter(({ isPlain }) => !isPlain);
  // A stack that only has a path of the name must not choose the certificate of all paths.
  const secret = secure.find((each) => each.secret && each.stack === secure[0]?.stack)?.secret;
  return { name, isTls: secure.length > 0, secret, serviceId: claims[0]?.service.id ?? "", claims, shadowed };
}

/**
 * Orders the claims to a route. Two services of a stack have the same route while a deploy moves it. The control API
 * does not check an automatic rollback, so such a service yields.
 */
function byPrecedence({ service: a }: ServiceClaim, { service: b }: ServiceClaim): number {
  const isUnchecked = ({ rolledBack }: Service): number => Number(rolledBack?.isAutomatic ?? false);
  return (
    isUnchecked(a) - isUnchecked(b) || millis(a.meta?.createdAt) - millis(b.meta?.createdAt) || (a.id < b.id ? -1 : 1)
  );
}
