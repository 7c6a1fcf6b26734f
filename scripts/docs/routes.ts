// The page of all routes, from their declarations.

import { logTextOf, type Route } from "../../src/api/route.js";
import { routes } from "../../src/api/routes/index.js";
import { lowestRoleWith, roleName } from "../../src/model/index.js";
import { code, compareText, page, table } from "./markdown.js";

const answerers = { here: "the asked node", leader: "the leader", engine: "the node's engine" };

export const sortedRoutes = routes.toSorted((a, b) => compareText(a.path, b.path) || compareText(a.method, b.method));

export function routesPage(): string {
  const rows = sortedRoutes.map((route) => {
    const { method, path, where, action, object, permission } = route;
    const line = route.forAdmins ? `for an admin: ${logTextOf(route.forAdmins)}` : logTextOf(route);
    return [code(`${method} ${path}`), answerers[where], action, object, permission, lowestRole(route), line];
  });
  return page(
    "Routes",
    "Skep serves Docker's Engine API and [its own API](api.md). The engine answers every other path, for " +
      "administrators. A successful request leaves the log line of its row. [Access](../guides/access.md) explains the roles.",
    table(["route", "answered by", "action", "object", "permission", "lowest role", "log line"], rows),
  );
}

export function lowestRole({ permission }: Route): string {
  return roleName(lowestRoleWith[permission]);
}
