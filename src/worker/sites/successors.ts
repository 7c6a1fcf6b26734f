// Passes the requests that wait for a service without tasks on to the service that has taken over its routes.
//
// For example, the site `a.test` moves from `old`, which has no task, to `new`:
//
// 1. The proxy is holding a request at 61000, the internal port of `old`.
// 2. The route changes to 61001, and `follow` returns 61001 as the successor of 61000.
// 3. The load balancer sends the connections for 61000 to the tasks of `new`.
//
// The request has already passed the old rules, and is already rewritten. So all routes of a port must have the same
// successor, with the same paths, access rules and protocols.

import type { ProxyRoute } from "../../gen/skep/v1/sites.ts";
import { deepEqual, holdSeconds } from "../../model/index.ts";
import { noSites, type SiteSet } from "./proxy.ts";

/** The proxy counts its attempts, so a request can wait somewhat longer than the stated time. */
const rememberedMs = 2 * holdSeconds * 1_000;

interface Route {
  readonly port: number;
  /** What decides whether a request of the site is admitted, and in which form its task gets it. */
  readonly terms: unknown;
}

/** A route as it was before its port or its terms changed. */
interface Departure extends Route {
  readonly key: string;
  readonly untilMs: number;
}

export class PortSuccessors {
  #set = noSites;
  #departures: readonly Departure[] = [];

  /** Takes the sites that the proxy serves. Returns the new port by the old. */
  follow(set: SiteSet, nowMs: number): ReadonlyMap<number, number> {
    const before = this.#set;
    this.#set = set;
    this.#departures = this.#departures.filter(({ untilMs }) => untilMs > nowMs);
    if (set === before && this.#departures.length === 0) return new Map();
    const routes = routesOf(set);
    const untilMs = nowMs + rememberedMs;
    // The routes that this change has removed or altered.
    const departed = [...(set === before ? [] : routesOf(before))].flatMap(([key, route]) =>
      deepEqual(routes.get(key), route) ? [] : { ...route, key, untilMs },
    );
    this.#departures = [...this.#departures, ...departed];
    const successorOf = ({ key, terms }: Departure): number | undefined => {
      const route = routes.get(key);
      return deepEqual(route?.terms, terms) ? route?.port : undefined;
    };
    const used = new Set(routes.values().map(({ port }) => port));
    const successors = new Map<number, number>();
    for (const [port, departures] of Map.groupBy(this.#departures, (each) => each.port)) {
      const [successor, ...others] = new Set(departures.map(successorOf));
      // All former routes of the port must agree on the new port, and no current route may still use the old one.
      if (successor !== undefined && others.length === 0 && !used.has(port)) successors.set(port, successor);
    }
    return successors;
  }
}

/** By name and path. */
function routesOf({ sites, rules = [] }: SiteSet): ReadonlyMap<string, Route> {
  const byService = new Map(rules.map((each) => [each.serviceId, each]));
  const termsOf = ({ path, serviceId, isH2c, speaksTls = false }: ProxyRoute) => {
    const { passwords, allowed = [], signIn, stripsPath = false } = byService.get(serviceId) ?? {};
    return { path, isH2c, speaksTls, passwords, allowed, signIn, stripsPath };
  };
  return new Map(
    sites.flatMap(({ name, routes, closed }) => {
      const terms = { closed, routes: routes.map(termsOf) };
      return routes.map(({ path, port }) => [name + path, { port, terms }] as const);
    }),
  );
}
