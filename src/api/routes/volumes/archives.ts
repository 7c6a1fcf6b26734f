// /skep/v1/volumes/{name}/backup and …/restore: a volume as a tar archive. All are plain requests, so every manager can
// forward them (docs/internals/volumes.md). Docker has no such calls.

import { findNode } from "../../../manager/control/index.ts";
import { type ArchiveEvent, type ArchiveRequest, backupModes } from "../../../model/index.ts";
import { archiveAnswer, encodeArchiveResult } from "../../archive-answer.ts";
import type { LeaderCall } from "../../call.ts";
import { printable } from "../../decode/body.ts";
import { decodeOffset, decodePiece } from "../../decode/exec.ts";
import { type ApiResponse, done, jsonText } from "../../http.ts";
import { atLeader, type Route, streamAtLeader } from "../../route.ts";
import { invalid } from "../../texts.ts";
import { leaderPart } from "../../to-leader.ts";

export const volumeArchiveRoutes: readonly Route[] = [
  streamAtLeader("POST", "/skep/v1/volumes/{id}/backup", ["backup", "volume", "admin"], backup),
  streamAtLeader("POST", "/skep/v1/volumes/{id}/restore", ["restore", "volume", "admin"], restore),
  atLeader("POST", "/skep/v1/restores/{id}/input", ["stream", "volume", "admin"], input),
  atLeader("POST", "/skep/v1/restores/{id}/close", ["stream", "volume", "admin"], close),
];

async function backup(call: LeaderCall): Promise<ApiResponse> {
  const requested = call.query.get("mode") || "snapshot";
  const mode = backupModes.find((each) => each === requested);
  if (!mode) throw invalid(`invalid mode ${printable(requested)}: use ${backupModes.join(", ")}`);
  return answer(
    call,
    await leaderPart(call, "archives").backup(decodeArchiveRequest(call), mode, call.request.closed()),
  );
}

function restore(call: LeaderCall): ApiResponse {
  const size = call.query.get("size") || "0";
  if (!/^\d{1,15}$/.test(size)) throw invalid(`invalid size ${printable(size)}: expected a number of bytes`);
  const consents = { isHomeOff: call.query.flag("homeIsOff"), isNew: call.query.flag("new") };
  const request = { ...decodeArchiveRequest(call), ...consents };
  const { id, events } = leaderPart(call, "archives").restore(request, Number(size), call.request.closed());
  return answer(call, events, id);
}

async function input(call: LeaderCall): Promise<ApiResponse> {
  const { id, query, request } = call;
  const Offset = await leaderPart(call, "archives").write(id, decodePiece(query, request.body), request.closed());
  return jsonText(JSON.stringify({ Offset }));
}

function close(call: LeaderCall): ApiResponse {
  leaderPart(call, "archives").end(call.id, decodeOffset(call.query));
  return done();
}

function decodeArchiveRequest({ id, query, control }: LeaderCall): ArchiveRequest {
  if (!/^(\/|[a-zA-Z0-9][\w.-]{0,199}$)/.test(id)) {
    const rule = "at most 200 of the characters [a-zA-Z0-9][a-zA-Z0-9_.-]";
    throw invalid(`invalid volume name ${JSON.stringify(printable(id))}: use ${rule}`);
  }
  return { volume: id, nodeId: query.get("node") === "" ? undefined : findNode(control.view, query.get("node")).id };
}

function answer(call: LeaderCall, events: AsyncIterable<ArchiveEvent>, id?: string): ApiResponse {
  return archiveAnswer(call, events, (result) => encodeArchiveResult(result, call), id);
}
