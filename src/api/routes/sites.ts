// /skep/v1/sites: the states of all routes, the maintenance page and the access log. Docker has no such calls.

import { SwarmError } from "../../base/index.ts";
import { siteLogLinesMax, toJson } from "../../docker/index.ts";
import type { Service } from "../../gen/skep/v1/objects.ts";
import { findService, findSite, nameKey, serviceTombstone, specOf } from "../../manager/control/index.ts";
import { permissionDenied, readsLogsOf, siteName, stackOf } from "../../model/index.ts";
import { changesSite, filteredByHandler } from "../access/deployer-rules.ts";
import type { LeaderCall } from "../call.ts";
import { decodeRequestFilter } from "../decode/log-query.ts";
import { type ApiResponse, jsonText } from "../http.ts";
import { removalGaps, removals } from "../journal/removals.ts";
import { pastKey, pastRangeOf } from "../past-usage.ts";
import { atLeader, type Route } from "../route.ts";
import { leaderPart } from "../to-leader.ts";

const maintenancePath = "/skep/v1/sites/{id}/maintenance";

export const siteRoutes: readonly Route[] = [
  atLeader("GET", "/skep/v1/services/{id}/requests", ["read", "service", "view"], readRequests),
  atLeader("GET", "/skep/v1/sites", ["read", "service", "view"], async ({ control, shared }) => {
    const { insight, clock } = shared.modules;
    const sites = (await insight()).sites(control, clock.now());
    return jsonText(toJson([...control.view.table("service").all()].flatMap((service) => sites.routesOf(service))));
  }),
  atLeader("POST", maintenancePath, ["maintenance-on", "site", "deploy", changesSite], setMaintenance(true)),
  atLeader("DELETE", maintenancePath, ["maintenance-off", "site", "deploy", changesSite], setMaintenance(false)),
  atLeader("GET", "/skep/v1/sites/logs", ["read", "site", "logs", filteredByHandler], readLogs),
];

async function readRequests(call: LeaderCall): Promise<ApiResponse> {
  const { control, shared, id, query } = call;
  const insight = await shared.modules.insight();
  const hour = () => insight.siteHistory(control, findService(control.view, id), shared.modules.clock.now());
  if (query.get("since") === "") return jsonText(JSON.stringify(hour()));
  const range = pastRangeOf(query);
  const name = await pastKey(call, "service");
  const [service] = control.view.table("service").by("name", nameKey(name));
  const past = await leaderPart(call, "pastUsage").requests(name, range);
  const [first = Infinity] = past.Times;
  const isShown = (time: number) => time >= first && time <= first + past.Times.length * past.StepSeconds;
  const Changes = (service ? insight.siteChanges(control.view, service) : []).filter(({ Time }) => isShown(Time));
  return jsonText(JSON.stringify({ ...past, Changes }));
}

function setMaintenance(isOn: boolean) {
  return async ({ control, id, request }: LeaderCall): Promise<ApiResponse> => {
    const name = await control.maintenance.set(request.id, id, isOn);
    return { ...jsonText(toJson({ Name: name })), logFields: [{ name }] };
  };
}

async function readLogs(call: LeaderCall): Promise<ApiResponse> {
  const { query, control } = call;
  const { view } = control;
  const tail = query.get("tail") || "100";
  if (!/^\d+$/.test(tail) || Number(tail) > siteLogLinesMax)
    throw new SwarmError("InvalidArgument", `tail must be a whole number from 0 to ${siteLogLinesMax}`);
  const filter = decodeRequestFilter(query);
  const isOwn = (service: Service): boolean => readsLogsOf(call.rights, stackOf(specOf(view, service)));
  const cursor = query.get("cursor");
  // A request stays with the service that answered it, when its site passes to another service or is removed.
  const { services: removed = [], nodes = [] } = cursor === "" ? removals(call) : {};
  // A removed service is withheld from the caller if its stack is only a guess.
  const earlier = removed.filter(({ isWithheld }) => !isWithheld);
  const asked = query.get("service");
  const named = asked && !earlier.some(({ name }) => name === asked) ? findService(view, asked) : undefined;
  if (named && !isOwn(named)) throw permissionDenied(`service ${named.name} is not in your stacks`, "outside-stacks");
  // Present services get the form of removed ones, which is called a tombstone: name, lifetime and sites.
  const present = [...view.table("service").all()].filter(isOwn).map((each) => serviceTombstone(view, each));
  const all = [...present, ...earlier].filter(({ name }) => !asked || name === (named?.name ?? asked));
  const input = query.get("site");
  const site = input && (siteName(input) ?? findSite(view, input).name);
  const serving = all.filter(({ sites }) => (site ? sites.includes(site) : sites.length > 0));
  const requireSite = (): void => {
    if (site && serving.length === 0 && !findSite(view, input).claims.some(({ service }) => isOwn(service)))
      throw permissionDenied(`the site ${site} is not in your stacks`, "outside-stacks");
  };
  // A filtered request searches all of the caller's services, so it is refused only if it finds nothing.
  if (!filter) requireSite();
  const createdMs = Math.min(...serving.map((each) => each.createdMs));
  const period = { sinceMs: filter?.sinceMs ?? 0, untilMs: filter?.untilMs || Infinity };
  const log = await leaderPart(call, "accessLogs").read({
    services: new Map((filter ? all : serving).map(({ id, name }) => [id, name])),
    site,
    tail: Number(tail),
    cursor,
    filter,
    createdMs,
    gaps: period.sinceMs && cursor === "" ? removalGaps(view, [...nodes, ...removed], period, createdMs) : [],
  });
  // Only its requests may still show that a service has had the site.
  if (log.Entries.length === 0) requireSite();
  return jsonText(toJson(log));
}
