// What the reference says about every route, from its declaration.

import { logTextOf, type Route } from "../../src/api/route.ts";
import { routes } from "../../src/api/routes/index.ts";
import { lowestRoleWith, roleName } from "../../src/model/index.ts";
import { compareText } from "./markdown.ts";

export const sortedRoutes = routes.toSorted((a, b) => compareText(a.path, b.path) || compareText(a.method, b.method));

/** The line that the daemon logs for a successful change, with the action that `skep audit` shows. Empty: a plain read. */
export function recordOf(route: Route): string {
  const line = logTextOf(route.forAdmins ?? route);
  return line && `${line} (${(route.forAdmins ?? route).action})${route.forAdmins ? ", for an admin" : ""}`;
}

export function lowestRole({ permission }: Route): string {
  return roleName(lowestRoleWith[permission]);
}
