// /skep/v1/usage and /skep/v1/{nodes,services,tasks}/{id}/usage: the newest samples, and the history of one object.

import { millis } from "../../base/index.ts";
import type { PastObjects } from "../../docker/index.ts";
import { findNode, findService, findTask, type View } from "../../manager/control/index.ts";
import { nodeName } from "../../model/index.ts";
import type { LeaderCall } from "../call.ts";
import { Filters } from "../filters.ts";
import { type ApiResponse, jsonText } from "../http.ts";
import { coverageOf, foundingMs, pastRangeOf, pastService, periodOf, secondText } from "../past-usage.ts";
import { atLeader, type Route } from "../route.ts";
import { invalid } from "../texts.ts";
import { leaderPart } from "../to-leader.ts";

/** @limit History: gaps in the usage that an answer names; it counts the others */
const gapsMax = 10;

const finders = { node: findNode, service: findService, task: findTask };

export const usageRoutes: readonly Route[] = [
  atLeader("GET", "/skep/v1/usage", ["read", "task", "view"], current),
  atLeader("GET", "/skep/v1/usage/history", ["read", "task", "view"], list),
  atLeader("GET", "/skep/v1/nodes/{id}/usage", ["read", "node", "view"], (call) => history("node", call)),
  atLeader("GET", "/skep/v1/services/{id}/usage", ["read", "service", "view"], (call) => history("service", call)),
  atLeader("GET", "/skep/v1/tasks/{id}/usage", ["read", "task", "view"], (call) => history("task", call)),
];

function current(call: LeaderCall): ApiResponse {
  const idOf = (table: "node" | "service"): string | undefined => {
    const name = call.query.get(table);
    return name === "" ? undefined : finders[table](call.control.view, name).id;
  };
  return jsonText(
    JSON.stringify(leaderPart(call, "usage").current({ serviceId: idOf("service"), nodeId: idOf("node") })),
  );
}

async function history(table: keyof typeof finders, call: LeaderCall): Promise<ApiResponse> {
  const range = table === "task" ? undefined : pastRangeOf(call.query);
  const findId = () => finders[table](call.control.view, call.id).id;
  if (range === undefined) return jsonText(JSON.stringify(leaderPart(call, "usage").history(table, findId())));
  const past = leaderPart(call, "pastUsage");
  if (table === "service") return jsonText(JSON.stringify(await past.service((await pastService(call)).name, range)));
  return jsonText(
    JSON.stringify(await past.node((await past.keys("node")).includes(call.id) ? call.id : findId(), range)),
  );
}

async function list(call: LeaderCall): Promise<ApiResponse> {
  const { control, query } = call;
  const type = query.get("type");
  if (type !== "service" && type !== "site" && type !== "node") throw invalid("type must be service, site or node");
  const names = Filters.parse(query.get("filters"), ["name"]).get("name");
  const { sinceMs, untilMs } = periodOf(query);
  const past = leaderPart(call, "pastUsage");
  const foundedMs = millis(control.view.cluster?.meta?.createdAt) + foundingMs;
  const [keys, gaps] = await Promise.all([
    past.keys(type),
    past.gaps({ sinceMs: Math.max(sinceMs, foundedMs), untilMs }),
  ]);
  const all = objectsOf(control.view, type, keys);
  const named = names?.flatMap((name) => {
    const found = all.filter(({ ID, Name }) => name === ID || name === Name);
    if (found.length > 0) return found;
    const id = type === "node" ? findNode(control.view, name).id : findService(control.view, name).name;
    return all.filter(({ ID }) => ID === id);
  });
  const texts = gaps.map(
    (gap) => `The history has no usage from ${secondText(gap.sinceMs)} to ${secondText(gap.untilMs)}.`,
  );
  if (texts.length > gapsMax) texts.splice(gapsMax, Infinity, `It has further gaps, ${gaps.length} in all.`);
  const answer: PastObjects = { Objects: named ?? all, ...coverageOf(control, sinceMs, texts) };
  return jsonText(JSON.stringify(answer));
}

/** What exists now, and what has only a history. The journal knows the name of a removed node. */
function objectsOf(view: View, type: "service" | "site" | "node", keys: readonly string[]): PastObjects["Objects"] {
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
