// Turns the row of a volume into JSON.

import { millis } from "../../base/index.ts";
import type { BackupRecord } from "../../gen/skep/v1/backup_record.ts";
import { type Cluster, type Node, NodeState } from "../../gen/skep/v1/objects.ts";
import { HomeCopyState, MovePhase, type Volume } from "../../gen/skep/v1/volume.ts";
import {
  type Cause,
  copiesOf,
  isBindDirectory,
  isCopyLost,
  type KnownNodes,
  nodesToExamine,
  staleNodesOf,
  withSuspects,
} from "../../model/index.ts";
import { timeText } from "../json/write.ts";
import { problemsOfVolume } from "./problems.ts";
import type { VolumeNode, VolumeRecord } from "./volume.ts";

type Nodes = { get(id: string): Node | undefined };
type NodeTable = KnownNodes & { by(index: "hostname", key: string): Iterable<Node> };

interface Tables {
  readonly cluster: Cluster | undefined;
  table(name: "node"): NodeTable;
  table(name: "backup"): { get(id: string): BackupRecord | undefined };
}

/** With `nowMs`, the remedies give the age of a stale copy instead of its date. */
export function encodeVolumeRecord(
  row: Volume,
  services: readonly string[],
  view: Tables,
  nowMs?: number,
): VolumeRecord {
  const nodes = view.table("node");
  const { id, home, move, failure, warning } = row;
  const copies = copiesOf(row).filter(({ nodeId }) => nodes.get(nodeId));
  const encodeNodes = (ids: readonly string[]) =>
    [...new Set(ids)].flatMap((nodeId) => (nodes.get(nodeId) ? encodeVolumeNode(nodeId, nodes) : []));
  const nodesWith = (cause: Cause) =>
    encodeNodes(copies.flatMap(({ nodeId, causes }) => (causes.includes(cause) ? nodeId : [])));
  // `abandoned`: nodes that may have data that was given up as lost, and were not examined since. `newer`: their copies
  // have writes that a restore has left behind. `split`: replicas have written copies of their own there.
  const abandoned = encodeNodes(nodesToExamine(withSuspects(row, nodes)));
  const newer = nodesWith("loss");
  const split = nodesWith("replica");
  const record: Omit<VolumeRecord, "Problems"> = {
    Name: id,
    ...(home !== "" && { Home: encodeVolumeNode(home, nodes, row.hostname) }),
    ...encodeLoss(row, nodes),
    ...(abandoned.length > 0 && { Abandoned: abandoned }),
    ...(newer.length > 0 && { Newer: newer }),
    ...(split.length > 0 && { Split: split }),
    ...(row.convertedTo && { ConvertedTo: row.convertedTo }),
    ...(isBindDirectory(id) && services.length === 0 && row.service !== "" && { FormerService: row.service }),
    ...(row.keptAt && { RetainedAt: row.keptAt.path }),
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
  const hasSnapshot = view.cluster?.backups !== undefined && view.table("backup").get(id)?.last !== undefined;
  const leftBehind = copies
    .filter(({ causes }) => causes.includes("loss") || causes.includes("failover"))
    .map(({ nodeId, name }) => ({ name, hostname: encodeVolumeNode(nodeId, nodes).Hostname }));
  return { ...record, Problems: problemsOfVolume(record, { nowMs, hasSnapshot, leftBehind }) };
}

/** Describes what is left if the volume's *home*, the node with its data, is down, was removed or has lost the data. */
function encodeLoss(row: Volume, nodes: NodeTable): Pick<VolumeRecord, "Loss" | "Rejoined" | "Stale"> {
  const home = nodes.get(row.home);
  const isUp = home !== undefined && home.status?.state !== NodeState.DOWN;
  if (row.home === "" || (isUp && !isCopyLost(row))) return {};
  const sinceMs = millis((home ?? row).meta?.createdAt);
  // A host that joins again is a new node with the same hostname.
  const [rejoined] = [...nodes.by("hostname", home?.description?.hostname ?? row.hostname)].filter(
    (node) => !isUp && node.status?.state === NodeState.READY && millis(node.meta?.createdAt) > sinceMs,
  );
  const stale = row.staleWrites
    .filter(({ nodeId, at }) => at !== undefined && staleNodesOf(row).includes(nodeId) && nodes.get(nodeId))
    .toSorted((a, b) => millis(b.at) - millis(a.at))
    .map(({ nodeId, at }) => ({ Node: encodeVolumeNode(nodeId, nodes), LastWrite: timeText(at) }));
  return {
    ...(isCopyLost(row) && { Loss: row.copy?.state === HomeCopyState.REPLACED ? "replaced" : "missing" }),
    ...(rejoined && { Rejoined: encodeVolumeNode(rejoined.id, nodes) }),
    ...(stale.length > 0 && { Stale: stale }),
  };
}

/** `lastName`: the hostname of a node that was removed. */
export function encodeVolumeNode(id: string, nodes: Nodes, lastName = ""): VolumeNode {
  const node = nodes.get(id);
  if (node === undefined) return { ID: id, Hostname: lastName || id, State: "removed" };
  const State = node.status?.state === NodeState.DOWN ? "down" : "ready";
  return { ID: id, Hostname: node.description?.hostname || id, State };
}
