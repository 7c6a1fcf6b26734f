// Turns the row of a volume into JSON.

import { type Node, NodeState } from "../gen/skep/v1/objects.js";
import { MovePhase, type Volume } from "../gen/skep/v1/volume.js";
import { timeText } from "./json/write.js";
import type { VolumeNode, VolumeRecord } from "./volume.js";
import { problemsOfVolume } from "./volume-problems.js";

type Nodes = { get(id: string): Node | undefined };

export function encodeVolumeRecord(row: Volume, services: readonly string[], nodes: Nodes): VolumeRecord {
  const { id, home, move, failure, warning } = row;
  const record: Omit<VolumeRecord, "Problems"> = {
    Name: id,
    ...(home !== "" && { Home: encodeVolumeNode(home, nodes, row.hostname) }),
    Services: services,
    ...(move && {
      Move: {
        To: encodeVolumeNode(move.to, nodes),
        Phase: move.phase === MovePhase.SWITCHING ? "switching" : "copying",
        Requested: move.isRequested,
        StartedAt: timeText(move.startedAt),
      },
    }),
    ...(failure && {
      Failure: {
        ...(failure.to !== "" && { To: encodeVolumeNode(failure.to, nodes) }),
        Message: failure.message,
        At: timeText(failure.at),
        Count: failure.count,
        Requested: failure.isRequested,
      },
    }),
    ...(warning && { Warning: { Message: warning.message, At: timeText(warning.at) } }),
  };
  return { ...record, Problems: problemsOfVolume(record) };
}

/** `lastName`: the hostname of a node that was removed. */
export function encodeVolumeNode(id: string, nodes: Nodes, lastName = ""): VolumeNode {
  const node = nodes.get(id);
  if (node === undefined) return { ID: id, Hostname: lastName || id, State: "removed" };
  const State = node.status?.state === NodeState.DOWN ? "down" : "ready";
  return { ID: id, Hostname: node.description?.hostname || id, State };
}
