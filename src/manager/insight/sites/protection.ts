// Says what protects the routes of a service: in lists, in plans, in warnings and in problems.

import type { RouteGuard, SiteRoute } from "../../../docker/index.ts";
import type { Service } from "../../../gen/skep/v1/objects.ts";
import {
  guardsAt,
  type HeldGuard,
  type Protections,
  routeKey,
  routesOf,
  type SiteAddress,
} from "../../../model/index.ts";
import {
  type Closure,
  openPortsOf,
  type ServiceClaim,
  type Site,
  type SitePart,
  sitePartsOf,
  specOf,
  type View,
} from "../../../store/index.ts";
import type { ProblemReport } from "../problems/kind.ts";

/**
 * A path of a route that has one set of guards: access rules, such as a password. A guard is `lacking` if the proxies
 * cannot enforce it, and the path then returns 404.
 */
type Part = SitePart<ServiceClaim & { readonly serviceId: string }>;

/** The protection of one state of the swarm. */
export class ProtectionEvaluator {
  readonly #view: View;
  readonly #rows: Protections;
  readonly #parts: ReadonlyMap<string, readonly Part[]>;

  constructor(view: View, sites: Iterable<Site>) {
    this.#view = view;
    this.#rows = view.table("protection");
    const routesIn = ({ claims }: Site) =>
      claims.flatMap((claim) => (claim.redirectTo ? [] : { ...claim, serviceId: claim.service.id }));
    const all = sitePartsOf(view, this.#rows, new Map([...sites].map((site) => [site.name, routesIn(site)])));
    this.#parts = Map.groupBy([...all.values()].flat(), ({ route }) => route.serviceId);
  }

  guardsOf(service: Service, route: SiteAddress): Pick<SiteRoute, "Guards" | "Protection"> {
    const held = guardsAt(this.#rows, specOf(this.#view, service), route);
    const Guards = [
      ...held.map(({ guard }) => guard.word),
      ...(this.#rows.get(route.name)?.isInMaintenance ? (["maintenance"] as const) : []),
    ];
    // Guards that cover only some paths below the route are listed as partial.
    const inner = this.#partsOf(service, route).flatMap(({ guards, lacking }) => (lacking.length > 0 ? [] : guards));
    const all = new Map([...held, ...inner].map((each) => [`${each.guard.key} ${each.route}`, each]));
    const Protection = [...all.values()].map(
      (each): RouteGuard => ({ Guard: each.guard.word, Route: each.route, IsPartial: !held.some(isSame(each)) }),
    );
    return { ...(Guards.length > 0 && { Guards }), ...(Protection.length > 0 && { Protection }) };
  }

  /** The address of the single sign-on service that decides on the route's requests, if it has one. */
  signInOf(service: Service, route: SiteAddress): string | undefined {
    return guardsAt(this.#rows, specOf(this.#view, service), route).find(({ guard }) => guard.key === "auth")?.value;
  }

  /** Says why the whole route answers 404. */
  closureOf(service: Service, route: SiteAddress): Closure | undefined {
    const part = this.#partsOf(service, route).find((each) => routeKey(each) === routeKey(route));
    const [lacking] = part?.lacking ?? [];
    if (lacking === undefined) return undefined;
    const { label, open, noun } = lacking.guard;
    // `closure` says why single sign-on or a secret cannot work. Otherwise the guard's setting or secret is gone.
    if (lacking.closure) return { ...lacking.closure, reason: `it returns 404, because ${lacking.closure.reason}` };
    return {
      reason: `it returns 404, because the ${noun} of ${lacking.route} no longer exists`,
      remedy: `set the label ${label.name} on ${service.name}; ${open} makes the route public`,
    };
  }

  /** Returns the paths that the service does not get, and the published ports that stay closed. */
  findingsOf(service: Service): readonly ProblemReport[] {
    const paths = (this.#parts.get(service.id) ?? []).flatMap((part): ProblemReport | [] => {
      const key = routeKey(part);
      const [first] = part.lacking;
      if (first === undefined) return [];
      // Whether the whole route is closed, rather than only a path below it.
      const isWhole = key === routeKey(part.route);
      if (first.closure) {
        const message = `${key} returns 404, because ${first.closure.reason}.`;
        return { severity: isWhole ? "failure" : "warning", message, remedies: [first.closure.remedy], key };
      }
      // The path was protected before. It stays closed until a user restores the rule, or makes the path public.
      const labels = part.lacking.map(({ guard }) => guard.label.name).join(" and ");
      const opening = part.lacking.map(({ guard }) => `${guard.label.name}=${guard.open}`).join(" and ");
      const holder = this.#rows.get(first.route)?.service ?? service.name;
      return {
        severity: isWhole ? "failure" : "warning",
        message: `${key} returns 404, because ${holder} protected it with ${labels}, and ${service.name} does not.`,
        remedies: isWhole
          ? [`set ${labels} on ${service.name}`, `to make it public, set ${opening} on ${service.name}`]
          : [
              `route ${key} to a protected service again`,
              `to make it public, give ${service.name} that route and ${opening}`,
            ],
        key,
      };
    });
    const published = specOf(this.#view, service).endpoint?.ports ?? [];
    const open = openPortsOf(this.#view, service, published);
    const ports = published
      .filter((port) => !open.includes(port))
      .map(
        ({ targetPort }): ProblemReport => ({
          severity: "warning",
          message: `The published port ${targetPort} of ${service.name} is blocked, because it would bypass the access rule of a route.`,
          remedies: [
            `'skep service update --publish-rm ${targetPort} ${service.name}'`,
            "make the route public with skep.http.password=none, skep.http.allow=all or skep.http.auth=none",
          ],
          key: `port ${targetPort}`,
        }),
      );
    return [...paths, ...ports];
  }

  #partsOf({ id }: Service, route: SiteAddress): readonly Part[] {
    return (this.#parts.get(id) ?? []).filter((part) => routeKey(part.route) === routeKey(route));
  }
}

const isSame = (a: HeldGuard) => (b: HeldGuard) => a.guard === b.guard && a.route === b.route;

/** Returns a sentence for each route of the service that has a guard. */
export function protectionForecast(draft: View, service: Service): readonly string[] {
  const spec = specOf(draft, service);
  const rows = draft.table("protection");
  return routesOf(spec).flatMap((route) => {
    const guards = guardsAt(rows, spec, route).map(({ guard, value, route: owner }) => {
      if (owner !== routeKey(route)) return `the ${guard.noun} of ${owner}`;
      if (guard.key === "auth") return `single sign-on through ${value}`;
      return guard.key === "password" ? `a password from secret ${value}` : "an allowlist";
    });
    return guards.length > 0 ? `${routeKey(route)} has ${guards.join(" and ")}.` : [];
  });
}
