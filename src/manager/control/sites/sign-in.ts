// Pins the single sign-on address of each protected route to the route that serves that address.
//
// For example, wiki.test has `skep.http.auth: login.a.test/auth`:
//
// 1. The stack `sso` serves login.a.test/auth. `signInRecords` stores that path and that stack with the rule of
//    wiki.test.
// 2. The service of `sso` is removed, so another stack's route for login.a.test would get those requests.
// 3. Only a user's create or update changes the record, so wiki.test stays closed. The other stack never decides who
//    may enter.

import { rpcError } from "../../../base/index.ts";
import type { Protection, SignInRoute } from "../../../gen/skep/v1/protection.ts";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import { httpAuth, pathCovers, protects, routeKey, routesOf } from "../../../model/index.ts";
import { previewOf, type RoutesOfName, signInRouteOf, siteNamed, specOf, type View } from "../../../store/index.ts";

/** The rows whose record changes when the service gets this spec. The view has its access rules, but not the spec. */
export function signInRecords(view: View, serviceId: string, spec: ServiceSpec) {
  const rows = view.table("protection");
  const concerned = [...rows.all()].filter(({ auth, signIn }) => protects(auth) || signIn);
  if (concerned.length === 0) return [];
  const routesOfName = routesWith(view, serviceId, spec);
  const own = new Set(routesOf(spec).map(routeKey));
  return concerned.flatMap((row): { id: string; signIn: SignInRoute | undefined }[] => {
    const isOwn = own.has(row.id);
    if (!protects(row.auth)) {
      const isObsolete = isOwn && httpAuth.of(spec) === undefined;
      return isObsolete ? [{ id: row.id, signIn: undefined }] : [];
    }
    const present = signInRouteOf(rows, row.auth.value, routesOfName);
    // No route can serve the address now.
    if ("reason" in present) return [];
    return accepts(view, row, present, isOwn) ? [{ id: row.id, signIn: present }] : [];
  });
}

/**
 * Whether to record `present`, the route that serves the sign-in address now. `isOwn`: the protected service itself is
 * updated. Other updates may only complete what one stack deploys.
 */
function accepts(view: View, { signIn, stack }: Protection, present: SignInRoute, isOwn: boolean): boolean {
  const recorded = signIn?.address === present.address ? signIn : undefined;
  // Never fall back to a wider route than the recorded one, such as from /auth to /.
  if (recorded && !pathCovers(recorded.path, present.path)) return false;
  // The recorded stack, or at first the protected route's own, is trusted. Another one needs the user's own update.
  if (present.stack === (recorded?.stack ?? stack)) return true;
  if (!isOwn) return false;
  // Another stack's preview never decides who may enter.
  return present.stack === stack || previewOf(view, present.stack) === undefined;
}

/** Refuses a new sign-in address at which nothing may answer. Within a deploy, the sign-in service may still follow. */
export function checkSignIn(view: View, serviceId: string, spec: ServiceSpec, before: ServiceSpec | undefined): void {
  const address = spec.sites && httpAuth.of(spec);
  if (!address || address === (before && httpAuth.of(before))) return;
  const present = signInRouteOf(view.table("protection"), address, routesWith(view, serviceId, spec));
  if (!("reason" in present)) return;
  throw rpcError(
    "FailedPrecondition",
    `the label ${httpAuth.name} of ${spec.annotations?.name} cannot work, because ${present.reason}: ${present.remedy}`,
  );
}

/** Looks up the routes of a hostname as they will be once the service has this spec. Redirects are left out. */
function routesWith(view: View, serviceId: string, spec: ServiceSpec): RoutesOfName {
  return (name) => [
    ...(siteNamed(view, name)?.claims ?? []).flatMap(({ service, path, redirectTo }) =>
      service.id === serviceId || redirectTo ? [] : { path, spec: specOf(view, service) },
    ),
    ...routesOf(spec).flatMap((route) => (route.name === name ? { path: route.path, spec } : [])),
  ];
}
