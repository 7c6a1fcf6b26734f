// Finds the hidden ports whose held requests another port can serve.
//
// A request waits at the port that it has chosen. If its route then passes from a service without a task to one that
// works, the balancer leads the old port to the tasks of the new. The request has passed the old rules and is already
// rewritten, so that needs one successor for all routes of the port, with the same paths, access rules and protocols.

import type { ProxySite } from "../../gen/skep/v1/sites.ts";
import { deepEqual, holdSeconds } from "../../model/index.ts";
import { noSites, type SiteSet } from "./proxy.ts";

/** A route that has left a port. */
interface Departure {
  readonly port: number;
  readonly name: string;
  readonly path: string;
  readonly terms: unknown;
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
    const sites = new Map(set.sites.map((site) => [site.name, site]));
    const portOf = (name: string, path: string) => sites.get(name)?.routes.find((each) => each.path === path)?.port;
    const untilMs = nowMs + holdSeconds * 1_000;
    const departed = before.sites.flatMap((site) =>
      site.routes.flatMap(({ path, port }) =>
        portOf(site.name, path) === port ? [] : { port, name: site.name, path, terms: termsOf(site, before), untilMs },
      ),
    );
    this.#departures = [...this.#departures, ...departed];
    const successorOf = ({ name, path, terms }: Departure): number | undefined => {
      const site = sites.get(name);
      return site && deepEqual(termsOf(site, set), terms) ? portOf(name, path) : undefined;
    };
    const used = new Set(set.sites.flatMap(({ routes }) => routes.map(({ port }) => port)));
    const successors = new Map<number, number>();
    for (const [port, departures] of Map.groupBy(this.#departures, (each) => each.port)) {
      const [successor, ...others] = new Set(departures.map(successorOf));
      if (successor !== undefined && others.length === 0 && !used.has(port)) successors.set(port, successor);
    }
    return successors;
  }
}

/** What decides whether a request of the site is admitted, and in which form its task gets it. */
function termsOf({ routes, closed }: ProxySite, { rules = [] }: SiteSet): unknown {
  const ofRoutes = routes.map(({ path, serviceId, isH2c, speaksTls = false }) => {
    const {
      passwords,
      allowed = [],
      signIn,
      stripsPath = false,
    } = rules.find((each) => each.serviceId === serviceId) ?? {};
    return { path, isH2c, speaksTls, passwords, allowed, signIn, stripsPath };
  });
  return { closed, ofRoutes };
}
