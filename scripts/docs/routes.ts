// The page of all routes, from their declarations.

import { logTextOf, type Route } from "../../src/api/route.js";
import { routes } from "../../src/api/routes/index.js";
import { lowestRoleWith, roleName } from "../../src/model/index.js";
import { code, compareText, page, table } from "./markdown.js";

const handlers = { here: "the receiving node", leader: "the leader", engine: "the node's engine" };

export const sortedRoutes = routes.toSorted((a, b) => compareText(a.path, b.path) || compareText(a.method, b.method));

export function routesPage(): string {
  const rows = sortedRoutes.map((route) => {
    const { method, path, where, action, object, permission } = route;
    const line = route.forAdmins ? `for an admin: ${logTextOf(route.forAdmins)}` : logTextOf(route);
    return [code(`${method} ${path}`), handlers[where], action, object, permission, lowestRole(route), line];
  });
  return page(
    "Routes",
    "Skep serves the Docker Engine API and [its own API](api.md). All other paths are proxied to the engine, for " +
      "admins only. A successful request is logged with the message in the last column. [Access](../guides/access.md) explains the roles.",
    table(["route", "handled by", "action", "object", "permission", "minimum role", "log line"], rows),
  );
}

export function lowestRole({ permission }: Route): string {
  return roleName(lowestRoleWith[permission]);
}
