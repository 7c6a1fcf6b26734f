// Finds the requests that fit a route, but go elsewhere.
//
// The proxy chooses the name first: an exact name wins over a wildcard, with all of its paths. Within that name, the
// longest path wins. So `x.example.com/api` takes every request for `x.example.com` from `*.example.com`, and those
// outside `/api` get 404.

import { isWildcard, routeFor, routeKey, type SiteAddress, wildcardOver } from "../../model/index.ts";
import type { ServiceClaim, Site } from "./sites.ts";

export interface Overlap {
  /** The route that does not get the requests. */
  readonly loser: ServiceClaim;
  /** The requests at and below this address. */
  readonly part: SiteAddress;
  /** Absent: they get 404. */
  readonly winner: ServiceClaim | undefined;
  /** Whether a user has asked for this outcome: the winner's route is exactly that part, or is a redirect. */
  readonly isAsked: boolean;
}

export function overlapsOf(sites: readonly Site[]): readonly Overlap[] {
  const byWildcard = Map.groupBy(
    sites.filter(({ name }) => !isWildcard(name)),
    ({ name }) => wildcardOver(name),
  );
  const all = sites.flatMap(({ name, claims }) => [
    ...claims.flatMap((winner) => {
      // Within one name, the loser is the route that would serve the parent path: `/api` for `/api/v2`.
      const loser = winner.path === "" ? undefined : routeFor(claims, winner.path.replace(/\/[^/]*$/, ""));
      return loser ? overlap(loser, winner, winner) : [];
    }),
    // If this name is a wildcard, each of its routes loses to each exact name below it.
    ...(byWildcard.get(name) ?? []).flatMap((exact) =>
      claims.map((loser) => overlap(loser, { name: exact.name, path: loser.path }, routeFor(exact.claims, loser.path))),
    ),
  ]);
  return all.filter(({ loser, winner }) => loser.redirectTo === undefined && loser.service !== winner?.service);
}

function overlap(loser: ServiceClaim, { name, path }: SiteAddress, winner: ServiceClaim | undefined): Overlap {
  return { loser, part: { name, path }, winner, isAsked: winner?.path === path || winner?.redirectTo !== undefined };
}

export function overlapText({ loser, part, winner }: Overlap): string {
  const outcome = winner ? `go to ${winner.service.name}` : "get 404 unless a longer path matches";
  const route = `${routeKey(loser)} of ${loser.service.name}`;
  return `Requests for ${routeKey(part)} ${outcome}, and never reach the route ${route}, because an exact name wins over a wildcard. To change that, add the route ${routeKey(part)} to ${loser.service.name}.`;
}
