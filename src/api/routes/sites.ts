// /skep/v1/sites: the routes of all services with their states. Docker has no such call.

import { toJson } from "../../docker/index.js";
import { jsonText } from "../http.js";
import { atLeader, type Route } from "../route.js";

export const siteRoutes: readonly Route[] = [
  atLeader("GET", "/skep/v1/sites", ["read", "service", "view"], async ({ control, shared }) => {
    const { insight, clock } = shared.modules;
    const sites = (await insight()).sites(control, clock.now());
    return jsonText(toJson([...control.view.table("service").all()].flatMap((service) => sites.routesOf(service))));
  }),
];
