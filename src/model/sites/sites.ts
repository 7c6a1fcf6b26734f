// Reads the HTTP routes and redirects of a service from its labels. An earlier release stored any label unchecked, so
// they count only if the control API has validated them and set `spec.sites`.

import type { HiddenPorts, Node, Service } from "../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { httpRedirects, httpRoutes } from "../labels/sites.ts";
import { type Route, routeUrl } from "./routes.ts";

/** The proxy binds these TCP ports on every node. */
export const proxyPorts: readonly number[] = [80, 443];

/**
 * The balancer's ports for routes, which no host opens. They lie above the kernel's ephemeral ports.
 * @limit Sites: routed container ports in a swarm; with `skep.canary` each counts twice
 */
export const internalPortCount = 4_500;
export const firstInternalPort = 61_000;

/**
 * Returns the load balancer ports through which the proxies reach a service, or undefined if it has no sites. The stored
 * field is named `hidden`, and keeps that name because proto/ stays compatible with the last release.
 */
export function internalPortsOf(service: Pick<Service, "hidden"> | undefined): HiddenPorts["ports"] | undefined {
  return service?.hidden?.ports;
}

/** A route, or a whole name that redirects. */
export interface SiteClaim extends Route {
  /** The origin to which requests are sent on. Absent: the claim is a route. */
  readonly redirectTo?: string;
}

const known = new WeakMap<ServiceSpec, readonly SiteClaim[]>();

/** The routes in the label's order, and then the redirects. */
export function siteClaimsOf(spec: ServiceSpec): readonly SiteClaim[] {
  if (spec.sites === undefined) return [];
  let claims = known.get(spec);
  if (claims === undefined) known.set(spec, (claims = read(spec)));
  return claims;
}

/** Whether two claims ask for the same requests. A redirect takes all paths of its name. */
export function claimsCollide(a: SiteClaim, b: SiteClaim): boolean {
  return a.name === b.name && (a.path === b.path || a.redirectTo !== undefined || b.redirectTo !== undefined);
}

/** The container's ports that have a route, sorted. */
export function routedPortsOf(spec: ServiceSpec): readonly number[] {
  return [...new Set(siteClaimsOf(spec).map(({ port }) => port))].sort((a, b) => a - b);
}

/** Those of the routed ports on which the tasks speak TLS. */
export function tlsPortsOf(spec: ServiceSpec): readonly number[] {
  return routedPortsOf(spec).filter((port) => siteClaimsOf(spec).some((each) => each.port === port && each.speaksTls));
}

/**
 * The proxy keeps one set of rules for each service ID. If a service's routes need different rules, each further set is
 * filed under an alias, such as `ID--1`.
 */
export const serviceAlias = (serviceId: string, number: number): string => `${serviceId}--${number}`;

export const serviceOfAlias = (id: string): string => id.replace(/--\d+$/, "");

/** The node label that keeps the proxy and its keys off a node, with the value `off`. */
export const proxyNodeLabel = "skep.http";

export function isProxyOff(node: Node): boolean {
  return node.spec?.annotations?.labels[proxyNodeLabel] === "off";
}

function read(spec: ServiceSpec): readonly SiteClaim[] {
  const routes = httpRoutes.of(spec) ?? [];
  const [first] = routes;
  if (first === undefined) return [];
  const redirectTo = routeUrl({ ...first, path: "" });
  return [...routes, ...(httpRedirects.of(spec) ?? []).map((name) => ({ ...first, name, path: "", redirectTo }))];
}
