// /skep/v1/usage and /skep/v1/{nodes,services,tasks}/{id}/usage: the newest samples, and the history of one object.

import { millis } from "../../base/index.ts";
import type { MonthlyUsage, PastObjects } from "../../docker/index.ts";
import { findNode, findService, findTask, type View } from "../../manager/control/index.ts";
import { logTimeText, nodeName } from "../../model/index.ts";
import type { LeaderCall } from "../call.ts";
import { Filters } from "../filters.ts";
import { type ApiResponse, jsonText } from "../http.ts";
import { coverageOf, foundingMs, pastKey, pastRangeOf, periodOf } from "../past-usage.ts";
import { atLeader, type Route } from "../route.ts";
import { invalid } from "../texts.ts";
import { leaderPart } from "../to-leader.ts";

/** Gaps in the usage that an answer names; it counts the others. */
const gapsMax = 10;

const finders = { node: findNode, service: findService, task: findTask };

export const usageRoutes: readonly Route[] = [
  atLeader("GET", "/skep/v1/usage", ["read", "task", "view"], (call) => json(current(call))),
  atLeader("GET", "/skep/v1/usage/history", ["read", "task", "view"], (call) => list(call).then(json)),
  atLeader("GET", "/skep/v1/usage/months", ["read", "stack", "view"], (call) => month(call).then(json)),
  ...(["node", "service", "task"] as const).map(historyRoute),
];

const json = (answer: object): ApiResponse => jsonText(JSON.stringify(answer));

function current(call: LeaderCall) {
  const idOf = (table: "node" | "service"): string | undefined => {
    const name = call.query.get(table);
    return name === "" ? undefined : finders[table](call.control.view, name).id;
  };
  return leaderPart(call, "usage").current({ serviceId: idOf("service"), nodeId: idOf("node") });
}

function historyRoute(table: keyof typeof finders): Route {
  return atLeader("GET", `/skep/v1/${table}s/{id}/usage`, ["read", table, "view"], async (call) => {
    // Without `since`, and always for a task, the response has the recent samples instead of the stored history.
    if (table === "task" || call.query.get("since") === "")
      return json(leaderPart(call, "usage").history(table, finders[table](call.control.view, call.id).id));
    const range = pastRangeOf(call.query);
    return json(await leaderPart(call, "pastUsage")[table](await pastKey(call, table), range));
  });
}

async function month(call: LeaderCall): Promise<MonthlyUsage> {
  const month = call.query.get("month") || "this";
  if (!/^(this|last|2\d{3}-(0[1-9]|1[0-2]))$/.test(month)) throw invalid("month must be YYYY-MM, this or last");
  const usage = await leaderPart(call, "monthlyUsage").read({ month, stacks: call.query.all("stack") });
  return { ...usage, ...coverageOf(call.control, Date.parse(`${usage.Month}-01`), usage.Incomplete) };
}

async function list(call: LeaderCall): Promise<PastObjects> {
  const { control, query } = call;
  const type = query.get("type");
  if (type !== "service" && type !== "site" && type !== "node") throw invalid("type must be service, site or node");
  const names = Filters.parse(query.get("filters"), ["name"]).get("name");
  const { sinceMs, untilMs } = periodOf(query);
  const past = leaderPart(call, "pastUsage");
  // The history begins shortly after the swarm was created. The time before that is no gap.
  const foundedMs = millis(control.view.cluster?.meta?.createdAt) + foundingMs;
  const all = objectsOf(control.view, type, await past.keys(type));
  // An exact name or ID also finds a removed object. Anything else, such as an ID prefix, must name an existing one.
  const named = names?.flatMap((name) => {
    const found = all.filter(({ ID, Name }) => name === ID || name === Name);
    if (found.length > 0) return found;
    const id = type === "node" ? findNode(control.view, name).id : findService(control.view, name).name;
    return all.filter(({ ID }) => ID === id);
  });
  const keys = named?.map(({ ID }) => ID);
  const gaps = await past.gaps({ sinceMs: Math.max(sinceMs, foundedMs), untilMs }, type, keys);
  const texts = gaps.map((gap) => {
    const what = gap.isPartial ? `lost the usage of some ${type}s` : "no usage";
    return `The history has ${what} from ${logTimeText(gap.sinceMs)} to ${logTimeText(gap.untilMs)}.`;
  });
  if (texts.length > gapsMax) texts.splice(gapsMax, Infinity, `It has further gaps, ${gaps.length} in all.`);
  return { Objects: named ?? all, ...coverageOf(control, sinceMs, texts) };
}

/** What exists now, and what has only a history. The journal knows the name of a removed node. */
function objectsOf(view: View, type: "service" | "site" | "node", keys: readonly string[]): PastObjects["Objects"] {
  // `hidden` is the internal port through which the proxies reach a service, so only a site has one.
  const services = [...view.table("service").all()].filter(({ hidden }) => type === "service" || hidden);
  const present = new Map(
    type === "node"
      ? [...view.table("node").all()].map((node) => [node.id, nodeName(node)])
      : services.map(({ name }) => [name, name]),
  );
  return [...new Set([...present.keys(), ...keys])].map((ID) => {
    const entry = type === "node" ? [...view.table("journalEvent").by("object", ID)].at(-1) : undefined;
    return { ID, Name: present.get(ID) ?? entry?.objectName ?? ID, Removed: !present.has(ID) };
  });
}
