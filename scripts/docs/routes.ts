// What the reference says about every route, from its declaration.

import { logTextOf, type Route } from "../../src/api/route.ts";
import { routes } from "../../src/api/routes/index.ts";
import { lowestRoleWith, roleName } from "../../src/model/index.ts";
import { compareText } from "./markdown.ts";

export const sortedRoutes = routes.toSorted((a, b) => compareText(a.path, b.path) || compareText(a.method, b.method));

export const routeColumns = ["minimum role", "log line (audit action)"];

export function routeCells(route: Route): readonly string[] {
  const line = logTextOf(route.forAdmins ?? route);
  const record = `${line} (${(route.forAdmins ?? route).action})${route.forAdmins ? ", for an admin" : ""}`;
  return [lowestRole(route), line === "" ? "" : record];
}

export function lowestRole({ permission }: Route): string {
  return roleName(lowestRoleWith[permission]);
}
