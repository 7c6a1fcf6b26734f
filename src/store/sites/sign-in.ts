// Finds the route that serves the address of a single sign-on service. Whatever responds there decides who may enter,
// so a protected route accepts only the route that was recorded when its label was set.

import type { SignInRoute } from "../../gen/skep/v1/protection.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import {
  guardsAt,
  type HeldGuard,
  httpAuth,
  type Protections,
  parseSignIn,
  routeFor,
  stackOf,
} from "../../model/index.ts";

/** The routes of a site with exactly this name. A wildcard never answers. */
export type RoutesOfName = (
  name: string,
) => readonly { readonly path: string; readonly spec: ServiceSpec | undefined }[];

/** Why a *guard*, which is a route's access rule, keeps everyone out. */
export interface Closure {
  /** It follows "because". */
  readonly reason: string;
  readonly remedy: string;
}

/** Returns the route that gets the requests for an address now, or why none may. */
export function signInRouteOf(rows: Protections, address: string, routesOf: RoutesOfName): SignInRoute | Closure {
  const { name = "", path = "" } = parseSignIn(address) ?? {};
  const route = routeFor(routesOf(name), path);
  if (route === undefined)
    return {
      reason: `no route of the swarm serves the sign-in address ${address}`,
      remedy: `deploy the sign-in service with that route in skep.http, or correct ${httpAuth.name}`,
    };
  // The sign-in address must be open to everybody, or nobody could sign in.
  const [held] = guardsAt(rows, route.spec, { name, path: route.path }, { name, path: path.replace(/\/$/, "") });
  if (held === undefined) return { address, path: route.path, stack: stackOf(route.spec) ?? "" };
  const { noun, label, open } = held.guard;
  return {
    reason: `the sign-in address ${address} is itself behind the ${noun} of ${held.route}`,
    remedy: `give the sign-in service a route of its own, with ${label.name}=${open}`,
  };
}

/** Why a route with single sign-on is closed. Undefined: the recorded route still serves its sign-in address. */
export function signInClosure(
  rows: Protections,
  { value, route }: HeldGuard,
  routesOf: RoutesOfName,
): Closure | undefined {
  const present = signInRouteOf(rows, value, routesOf);
  if ("reason" in present) return present;
  const recorded = rows.get(route)?.signIn;
  const isKnown = recorded?.address === value;
  if (isKnown && recorded.path === present.path && recorded.stack === present.stack) return undefined;
  if (isKnown && recorded.path.length > present.path.length)
    return {
      reason: `the route ${parseSignIn(value)?.name}${recorded.path} of its sign-in service no longer exists`,
      remedy: `give the sign-in service that route again, or correct ${httpAuth.name}`,
    };
  return {
    reason: `a route that it has not accepted yet serves the sign-in address ${value}`,
    remedy: `if 'skep site ls' shows the right service there, and that is no preview: 'skep service update ${rows.get(route)?.service ?? "SERVICE"}'`,
  };
}
