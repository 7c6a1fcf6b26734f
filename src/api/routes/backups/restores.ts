// /skep/v1/backups/{name}/… and /skep/v1/lost-volumes: reads the backup target, and restores volumes from it. The
// target may be slow, so each response is a stream of frames. Docker has no such calls.

import { tryParseJson } from "../../../base/index.ts";
import { findNode } from "../../../manager/control/index.ts";
import {
  isCheckoutId,
  isDirectoryPath,
  isVolumeName,
  parseCopyName,
  type SnapshotRestoreRequest,
  savedPathOf,
  stateId,
} from "../../../model/index.ts";
import { readsBackups, restoresBackups } from "../../access/backup-rules.ts";
import { archiveAnswer, encodeArchiveResult } from "../../archive-answer.ts";
import type { LeaderCall } from "../../call.ts";
import { printable } from "../../decode/body.ts";
import { decodeSnapshotChoice } from "../../decode/snapshot-choice.ts";
import type { ApiResponse } from "../../http.ts";
import { type Route, streamAtLeader } from "../../route.ts";
import { invalid } from "../../texts.ts";
import { leaderPart } from "../../to-leader.ts";

/** @limit Backups: further volumes in the restore of a group */
const companionsMax = 200;

const restores = restoresBackups((call) => [call.id, ...decodeCompanions(call).map(({ volume }) => volume)]);

export const backupRestoreRoutes: readonly Route[] = [
  streamAtLeader("GET", "/skep/v1/backups/{id}/snapshots", ["read", "volume", "deploy", readsBackups], snapshots),
  streamAtLeader("POST", "/skep/v1/backups/{id}/plan", ["plan", "volume", "deploy", restores], plan),
  streamAtLeader("POST", "/skep/v1/backups/{id}/restore", ["restore", "volume", "deploy", restores], restore),
  streamAtLeader("POST", "/skep/v1/backups/{id}/dump", ["reveal", "volume", "deploy", readsBackups], dump),
  streamAtLeader("GET", "/skep/v1/backups/{id}/files", ["read", "volume", "deploy", readsBackups], files),
  streamAtLeader("POST", "/skep/v1/backups/{id}/download", ["reveal", "volume", "deploy", readsBackups], download),
  streamAtLeader("POST", "/skep/v1/backups/{id}/restore-path", ["restore", "volume", "deploy", restores], restorePath),
  streamAtLeader("GET", "/skep/v1/lost-volumes", ["read", "volume", "admin"], lostVolumes),
  streamAtLeader("GET", "/skep/v1/kept-backups", ["read", "volume", "admin"], kept),
  streamAtLeader("POST", "/skep/v1/backups/{id}/forget", ["remove", "backups", "admin"], forget),
];

function snapshots(call: LeaderCall): ApiResponse {
  const id = call.id === stateId ? stateId : checkedId(call.id);
  return archiveAnswer(call, leaderPart(call, "recovery").snapshots(id, call.request.closed()));
}

function plan(call: LeaderCall): ApiResponse {
  const request = { ...decodeRequest(call), wantsDump: call.query.flag("dump") };
  return archiveAnswer(call, leaderPart(call, "recovery").plan(request, call.request.closed()));
}

function restore(call: LeaderCall): ApiResponse {
  const events = leaderPart(call, "recovery").restore(
    { ...decodeRequest(call), companions: decodeCompanions(call) },
    call.request.closed(),
  );
  return archiveAnswer(call, events, (result) => encodeArchiveResult(result, call));
}

function dump(call: LeaderCall): ApiResponse {
  const { id, query, request } = call;
  return archiveAnswer(
    call,
    leaderPart(call, "recovery").dump(checkedId(id), decodeSnapshotChoice(query), request.closed()),
  );
}

function files(call: LeaderCall): ApiResponse {
  const depth = call.query.get("depth") || "children";
  if (depth !== "none" && depth !== "children" && depth !== "all") throw invalid("depth must be none, children or all");
  const request = decodeFileRequest(call);
  return archiveAnswer(call, leaderPart(call, "recovery").files.list(request, depth, call.request.closed()));
}

function download(call: LeaderCall): ApiResponse {
  const request = decodeFileRequest(call);
  return archiveAnswer(call, leaderPart(call, "recovery").files.download(request, call.request.closed()));
}

function restorePath(call: LeaderCall): ApiResponse {
  const { query } = call;
  if (query.get("path") === "") throw invalid('path is required: "/" is the whole volume');
  const request = { ...decodeFileRequest(call), mayReplace: query.flag("replace"), isDryRun: query.flag("dryRun") };
  return archiveAnswer(call, leaderPart(call, "recovery").files.restore(request, call.request.closed()));
}

function decodeFileRequest({ id, query }: LeaderCall) {
  return { volume: checkedId(id), choice: decodeSnapshotChoice(query), path: savedPathOf(query.get("path")) };
}

function lostVolumes(call: LeaderCall): ApiResponse {
  return archiveAnswer(call, leaderPart(call, "recovery").lostVolumes(call.query.flag("wait"), call.request.closed()));
}

function kept(call: LeaderCall): ApiResponse {
  const volume = call.query.get("volume") === "" ? undefined : checkedId(call.query.get("volume"));
  return archiveAnswer(call, leaderPart(call, "keptBackups").list(volume, call.request.closed()));
}

function forget(call: LeaderCall): ApiResponse {
  const volume = checkedId(call.id);
  const text = call.query.get("generations");
  if (!/^\d{1,15}(,\d{1,15})*$/.test(text)) throw invalid("generations must be whole numbers, separated by commas");
  const generations = text.split(",").map(Number);
  return archiveAnswer(call, leaderPart(call, "keptBackups").forget(volume, generations, call.request.closed()));
}

function decodeRequest({ id, query, control }: LeaderCall): SnapshotRestoreRequest {
  const as = query.get("as");
  const node = query.get("node");
  const isOnlyIfLost = query.flag("ifLost");
  if (as !== "" && isOnlyIfLost) throw invalid("as and ifLost are mutually exclusive");
  if (query.flag("standby") && (!isOnlyIfLost || node !== ""))
    throw invalid("standby requires ifLost, and excludes node");
  if (as === id) throw invalid(`the name of --as must differ from ${printable(id)}`);
  return {
    volume: checkedId(id),
    choice: decodeSnapshotChoice(query),
    ...(as !== "" && { as: checkedName(as) }),
    ...(node !== "" && { nodeId: findNode(control.view, node).id }),
    isInto: query.flag("into"),
    isHomeOff: query.flag("homeIsOff"),
    mayReplace: query.flag("replace"),
    overwrites: query.flag("overwrite"),
    isOnlyIfLost,
    isFromStandby: query.flag("standby"),
  };
}

/** Reads `with`, a JSON list such as `["85becc20:shop_data"]`. */
function decodeCompanions({ id, query }: LeaderCall): NonNullable<SnapshotRestoreRequest["companions"]> {
  if (query.get("with") === "") return [];
  if (!(query.flag("ifLost") || query.flag("replace")) || query.flag("overwrite") || query.get("as") !== "")
    throw invalid("with requires ifLost or replace, and excludes as and overwrite");
  const entries = tryParseJson(query.get("with"));
  const malformed = invalid(`with must be a JSON list of at most ${companionsMax} strings of the form SNAPSHOT:VOLUME`);
  if (!Array.isArray(entries) || entries.length > companionsMax) throw malformed;
  const names = new Set([id]);
  return entries.map((entry: unknown) => {
    const [, snapshot, volume] = (typeof entry === "string" && /^([0-9a-f]{4,64}):(.+)$/s.exec(entry)) || [];
    if (volume === undefined) throw malformed;
    if (names.has(volume)) throw invalid(`with repeats the volume ${printable(volume)}`);
    names.add(volume);
    return { volume: checkedName(volume), choice: { id: snapshot } };
  });
}

const checkedId = (id: string): string => (isCheckoutId(id) ? id : checkedName(id));

function checkedName(name: string): string {
  if (parseCopyName(name)) throw invalid(`${printable(name)} is reserved for Skep's internal volume copies`);
  if (isVolumeName(name) || isDirectoryPath(name)) return name;
  const rule = "at most 200 of the characters [a-zA-Z0-9][a-zA-Z0-9_.-], or the absolute path of a directory";
  throw invalid(`invalid volume name ${JSON.stringify(printable(name))}: use ${rule}`);
}
