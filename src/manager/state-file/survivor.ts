// Handles `system restore` on a host that was a node of the saved swarm. That host keeps its node ID, and therefore its
// labels and its volumes. The manager that made the backup is removed as lost.

import { millis, wallTime } from "../../base/index.ts";
import type { BackupHeader } from "../../gen/skep/v1/backup.ts";
import type { Node } from "../../gen/skep/v1/objects.ts";
import { HomeCopyState, type Volume } from "../../gen/skep/v1/volume.ts";
import {
  type BackupSnapshot,
  copyTransitions,
  isOnNode,
  nodeName,
  orphanedStatus,
  withRemovedNode,
} from "../../model/index.ts";
import { bury, nodeTombstone, type Transaction, type View, type Writer } from "../../store/index.ts";

interface Backup {
  readonly header: BackupHeader;
  readonly store: View;
}

export interface RestoringHost {
  readonly hostname: string;
  /** host:port */
  readonly advertiseAddr: string;
  /** Its addresses without a port, also the advertised one. */
  readonly addresses: readonly string[];
}

export interface Survivor {
  readonly nodeId: string;
  readonly nowMs: number;
  /** The tasks that the host has, if it is still a worker of the swarm. */
  readonly taskIds?: ReadonlySet<string> | undefined;
  /** The latest snapshot of a volume in the backup target. Absent: the state comes from a file. */
  readonly lastSnapshot?: ((volume: string) => Promise<BackupSnapshot | undefined>) | undefined;
}

/** Returns the id of the node that the host was. A new host takes the place of the manager that made the backup. */
export function restoredNodeId({ header, store }: Backup, host: RestoringHost): string {
  const namesakes = [...store.table("node").by("hostname", host.hostname)];
  const isHere = ({ status, description }: Node): boolean =>
    host.addresses.some((each) => each === status?.addr || each === description?.overlay?.dataPathAddr);
  // A unique hostname identifies the node, unless this host has the address of a former manager. The old workers
  // reconnect to that address, so a worker with the same hostname would come back and share its ID with this host.
  const isNameEnough = namesakes.length === 1 && !header.members.some(({ addr }) => addr === host.advertiseAddr);
  const own = isNameEnough ? namesakes : namesakes.filter(isHere);
  if (own.some(({ id }) => id === header.nodeId)) return header.nodeId;
  return own.toSorted((a, b) => millis(b.meta?.createdAt) - millis(a.meta?.createdAt))[0]?.id ?? header.nodeId;
}

/** Removes the manager that made the backup, and marks its data as lost. */
export async function removeLostManager(backup: Backup, writer: Writer, survivor: Survivor): Promise<void> {
  const { header, store } = backup;
  const { nodeId, nowMs, taskIds } = survivor;
  // The survivor's other tasks have ended since the backup, or when it left the swarm. They did not fail.
  const tasks = [header.nodeId, nodeId]
    .flatMap((id) => [...store.table("task").by("node", id)])
    .filter((task) => isOnNode(task) && !taskIds?.has(task.id));
  for (const task of tasks)
    await writer.update((tx) => tx.setStatus(task.id, orphanedStatus(task, wallTime(nowMs), "the swarm was restored")));
  for (const row of [...store.table("volume").all()]) {
    // A volume's *home* is the node that has its data. A snapshot that is newer than the saved state may show that the
    // data has left the survivor since. Data whose home is the lost manager is marked as missing.
    const last = row.home === nodeId ? await survivor.lastSnapshot?.(row.id) : undefined;
    const isLater = last !== undefined && last.timeMs > millis(header.madeAt);
    await writer.update((tx) => {
      const next = isLater ? savedOn(tx, row, last.hostname, header.nodeId) : row;
      const missing = { state: HomeCopyState.MISSING, mark: next.copy?.mark ?? "" };
      tx.put("volume", next.home === header.nodeId ? { ...next, copy: missing } : next);
    });
  }
  await writer.update((tx) => {
    const lost = tx.table("node").get(header.nodeId);
    if (lost && tx.cluster) tx.put("cluster", withRemovedNode(tx.cluster, lost, nowMs));
    if (lost) bury(tx, nodeTombstone(lost));
    tx.delete("node", header.nodeId);
  });
}

/**
 * Updates a volume's row from a snapshot that `hostname` made after the state was saved. If that is not the home, the
 * data had moved, so that host becomes the home. An unknown host counts as the lost manager.
 */
function savedOn(tx: Transaction, row: Volume, hostname: string, lostId: string): Volume {
  const namesakes = [...tx.table("node").all()].filter((node) => nodeName(node) === hostname);
  if (namesakes.some(({ id }) => id === row.home)) return row;
  const home = namesakes[0]?.id ?? lostId;
  return { ...copyTransitions.homeChanged(row, tx.table("node"), { by: "choice", to: home }), hostname };
}
