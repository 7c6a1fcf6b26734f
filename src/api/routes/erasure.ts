// /skep/v1/stacks/{id}/erasure: deletes all that the swarm has of a stack. Docker has no such calls.

import { type ErasureStatus, toJson } from "../../docker/index.ts";
import { nodeName } from "../../model/index.ts";
import type { LeaderCall } from "../call.ts";
import { decodeName } from "../decode/releases.ts";
import { type ApiResponse, done, jsonText } from "../http.ts";
import { atLeader, type Route } from "../route.ts";
import { leaderPart } from "../to-leader.ts";

export const erasureRoutes: readonly Route[] = [
  atLeader("GET", "/skep/v1/stacks/{id}/erasure-plan", ["plan", "stack", "admin"], plan),
  atLeader("POST", "/skep/v1/stacks/{id}/erasure", ["erase", "stack", "admin"], start),
  atLeader("GET", "/skep/v1/stacks/{id}/erasure", ["read", "stack", "admin"], status),
];

async function plan(call: LeaderCall): Promise<ApiResponse> {
  return jsonText(toJson(await leaderPart(call, "eraser").plan(decodeName("stack", call.id), call.request.closed())));
}

async function start(call: LeaderCall): Promise<ApiResponse> {
  await leaderPart(call, "eraser").start(call.request.id, decodeName("stack", call.id), call.request.closed());
  return done();
}

function status({ control: { view }, id }: LeaderCall): ApiResponse {
  const row = view.table("erasure").get(id);
  const Nodes = (row?.nodeIds ?? []).flatMap((each) => view.table("node").get(each) ?? []).map(nodeName);
  const State = row === undefined ? "none" : row.isWaiting ? "waiting" : "running";
  return jsonText(toJson({ State, Nodes, Errors: row?.errors ?? [] } satisfies ErasureStatus));
}
