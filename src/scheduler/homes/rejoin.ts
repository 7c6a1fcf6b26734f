// Recognizes the host of a volume when it leaves the swarm and joins again. It then has a new node ID, but the same
// hostname. Pure.

import { millis } from "../../base/index.ts";
import { type VolumeCopy } from "../../gen/skep/v1/copies.ts";
import { type Node, NodeState } from "../../gen/skep/v1/objects.ts";
import type { Volume } from "../../gen/skep/v1/volume.ts";
import { isResponsive, staleNodesOf } from "../../model/index.ts";
import { type View } from "../../store/index.ts";

/** A node may rejoin this long before the leader marks its former self Down. */
const rejoinSlackMs = 60_000;

/** The nodes that have the hostname of the volume's *home*, the node that stores it, and joined after that was lost. */
export function rejoinedNodes(view: View, row: Volume): readonly Node[] {
  const former = view.table("node").get(row.home);
  if (row.home === "" || (former !== undefined && former.status?.state !== NodeState.DOWN)) return [];
  const afterMs = Math.max(millis(row.meta?.createdAt), former ? millis(former.status?.since) - rejoinSlackMs : 0);
  return [...view.table("node").by("hostname", former?.description?.hostname ?? row.hostname)].filter(
    (node) => isResponsive(node) && !isOtherHost(row, node) && millis(node.meta?.createdAt) >= afterMs,
  );
}

/** Whether the node may be the home's host under a new id. After the restore of a swarm, nobody knows when the home left. */
export function isNewerNamesake(view: View, row: Volume, node: Node): boolean {
  const former = view.table("node").get(row.home);
  return (
    node.description?.hostname === (former?.description?.hostname ?? row.hostname) &&
    millis(node.meta?.createdAt) > millis((former ?? row).meta?.createdAt) &&
    !isOtherHost(row, node)
  );
}

/** Whether the copy's disk has an older stamp than the home last reported, as after a restore from a disk image. */
export function isFromEarlierDisk({ copy }: Volume, { diskStamp }: VolumeCopy): boolean {
  return diskStamp !== undefined && diskStamp < (copy?.diskStamp ?? 0);
}

/** Whether the node is known to be another machine: it has a stale copy of its own, or has run beside the home. */
function isOtherHost(row: Volume, { id, namesakes }: Node): boolean {
  return staleNodesOf(row).includes(id) || namesakes?.ids.includes(row.home) === true;
}
