// /skep/v1/volumes/{name}/move: moves a volume to another node. Docker has no such calls.

import { encodeVolumeNode, type MoveStarted, type MoveStatus, toJson } from "../../../docker/index.ts";
import { MovePhase, type VolumeMove } from "../../../gen/skep/v1/volume.ts";
import { findNode } from "../../../manager/control/index.ts";
import { copyName, hasPermission, nodeName } from "../../../model/index.ts";
import { movesVolume } from "../../access/deployer-rules.ts";
import type { LeaderCall } from "../../call.ts";
import { type ApiResponse, jsonText } from "../../http.ts";
import { atLeader, type Route } from "../../route.ts";
import { invalid } from "../../texts.ts";
import { leaderPart } from "../../to-leader.ts";

export const volumeMoveRoutes: readonly Route[] = [
  atLeader("POST", "/skep/v1/volumes/{id}/move", ["move", "volume", "deploy", movesVolume], begin),
  atLeader("GET", "/skep/v1/volumes/{id}/move", ["read", "volume", "view"], status),
  atLeader("POST", "/skep/v1/volumes/{id}/move/cancel", ["cancel-move", "volume", "deploy", movesVolume], cancel),
];

async function begin(call: LeaderCall): Promise<ApiResponse> {
  const { control, id, query, request } = call;
  if (query.get("node") === "") throw invalid("node is required: specify the node to move the volume to");
  const node = findNode(control.view, query.get("node"));
  const moveId = await leaderPart(call, "mover").begin(request.id, id, node.id, hasPermission(call.rights, "admin"));
  const together = moveId === "" ? [] : [...control.view.table("volume").by("move", moveId)].map((row) => row.id);
  const begun: MoveStarted = {
    ID: moveId,
    NodeID: node.id,
    Hostname: nodeName(node),
    Volumes: [...new Set([id, ...together])],
  };
  return { ...jsonText(toJson(begun)), logFields: moveId === "" ? [] : [{ name: id, to: begun.Hostname }] };
}

function status(call: LeaderCall): ApiResponse {
  const moves = leaderPart(call, "mover");
  const { volume, volumes, isSettingAside, services } = moves.describe(call.id);
  const { home, move, arrival, failure } = volume;
  const { doneBytes = 0, totalBytes = 0 } = (move && moves.progressOf(move.id)) ?? {};
  // A client follows one ID through all phases: the move back after a failure, and the `arrival`, in which the data has
  // moved and the tasks have yet to start, both report the ID of the original move.
  const ID = move?.undoes?.id ?? move?.id ?? arrival?.move?.id;
  const OldCopies = volumes.flatMap(({ id, oldCopies }) =>
    oldCopies.slice(-1).map(({ nodeId, suffix, isSetAside }) => ({
      Hostname: encodeVolumeNode(nodeId, call.control.view.table("node"), "").Hostname,
      Path: isSetAside ? copyName(id, "aside", suffix) : id,
    })),
  );
  const answer: MoveStatus = {
    NodeID: home,
    ...(ID !== undefined && { Move: { ID, Phase: phaseOf(move), DoneBytes: doneBytes, TotalBytes: totalBytes } }),
    ...(failure && { Failure: { ID: failure.id, Message: failure.message } }),
    ...(isSettingAside && { SettingAside: true }),
    ...(OldCopies.length > 0 && { OldCopies }),
    Services: services.map(({ id, name }) => ({ ID: id, Name: name })),
  };
  return jsonText(toJson(answer));
}

/** The phase that users see. A move lasts until its tasks have started, or its data has returned. */
function phaseOf(move: VolumeMove | undefined): NonNullable<MoveStatus["Move"]>["Phase"] {
  if (move === undefined) return "starting";
  if (move.undoes) return "returning";
  return move.phase === MovePhase.SWITCHING ? "switching" : "copying";
}

async function cancel(call: LeaderCall): Promise<ApiResponse> {
  await leaderPart(call, "mover").cancel(call.request.id, call.id);
  return { ...jsonText("{}"), logFields: [{ name: call.id }] };
}
