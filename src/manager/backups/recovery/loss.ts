// Concludes from the nodes' answers whether a volume's data is lost. Pure.

import { millis } from "../../../base/index.ts";
import type { VolumeCopy } from "../../../gen/skep/v1/copies.ts";
import { type Node, NodeState } from "../../../gen/skep/v1/objects.ts";
import { HomeCopyState, type Volume } from "../../../gen/skep/v1/volume.ts";
import { continuesBackups, isCopyLost, type NodeCopies, nodeName, staleNodesOf } from "../../../model/index.ts";
import { rejoinedNodes } from "../../../scheduler/index.ts";
import type { View } from "../../../store/index.ts";

export type Loss =
  /** `older`: the stale copies with files. */
  | { readonly kind: "lost"; readonly older: readonly StaleCopy[] }
  /** Undecided. The rows or the nodes will tell soon. */
  | { readonly kind: "open"; readonly reason: string }
  /** The node has something under the name. Only a user knows whether it is the data. */
  | { readonly kind: "other copy"; readonly node: Node; readonly reason: string };

interface StaleCopy {
  readonly node: Node;
  /** By the leader's clock. Infinity: a container runs on it, or the node could not read all files. */
  readonly writtenMs: number;
}

/**
 * Undefined: the volume's *home* node has the data, or nobody expects any. Any other result counts only if `answers`
 * include the sizes and the last writes of the copies.
 */
export function lossOf(view: View, row: Volume, answers: readonly NodeCopies[], nowMs: number): Loss | undefined {
  if (row.home === "" || row.copy?.isAbsent) return undefined;
  if (row.isUnverified) return { kind: "open", reason: "the nodes have not yet reported which copy is the newest" };
  const home = view.table("node").get(row.home);
  const atHome = answers.find(({ node }) => node.id === row.home);
  if (home !== undefined && !isDown(home)) {
    if (atHome?.copies === undefined)
      return { kind: "open", reason: `its home node ${nodeName(home)} is not responding` };
    if (!isCopyLost(row)) {
      if (copyIn(atHome, row)) return hasStartedAnew(view, row) ? otherCopy(home, row.warning?.message) : undefined;
      // The home has just answered that it lacks the copy, but the store does not record that yet.
      const isExpected = atHome.keepsData && row.copy?.state === HomeCopyState.PRESENT;
      return isExpected ? { kind: "open", reason: `it has just disappeared from ${nodeName(home)}` } : undefined;
    }
  }
  if (row.move) return { kind: "open", reason: "it is being moved, backed up or restored" };
  const older: StaleCopy[] = [];
  for (const answer of answers) {
    const { node } = answer;
    if (answer.copies === undefined) {
      // A node that has never reported an engine did not finish joining, so it has no data.
      if (isDown(node) || node.description?.engine === undefined) continue;
      return { kind: "open", reason: `${nodeName(node)} is not responding, and may have the data` };
    }
    const copy = copyIn(answer, row);
    if (copy === undefined || isEmpty(copy)) continue;
    if (rejoinedNodes(view, row).some(({ id }) => id === node.id))
      return { kind: "open", reason: `${nodeName(node)} has rejoined with the data` };
    // A *stale* copy is a known older one, such as a move leaves behind. Any other copy with files is unexplained.
    if (!staleNodesOf(row).includes(node.id)) return otherCopy(node, undefined);
    if (!isFromInterruptedRestore(row, node, copy)) older.push({ node, writtenMs: writtenMsOf(copy, nowMs) });
  }
  return { kind: "lost", older };
}

/** Evaluates a loss against a snapshot. */
export function lossSince(loss: Loss, snapshotMs: number): Loss {
  // A stale copy that was written after the snapshot may be the data, for example after a move that the rows lack.
  const newer = loss.kind === "lost" ? loss.older.find(({ writtenMs }) => writtenMs > snapshotMs) : undefined;
  return newer ? otherCopy(newer.node, `${nodeName(newer.node)} has a copy that may be newer than the backup`) : loss;
}

export function isDown(node: Node): boolean {
  return node.status?.state === NodeState.DOWN;
}

export function isEmpty({ usage, containers }: VolumeCopy): boolean {
  return usage?.files === 0 && !usage.isPartial && !containers.some(({ isRunning }) => isRunning);
}

function otherCopy(node: Node, reason = `${nodeName(node)} already has a non-empty volume with that name`): Loss {
  return { kind: "other copy", node, reason };
}

/**
 * Whether the home's copy is not the data that the backups have, because a task has started with an empty volume. A
 * service that only prefers the node with its data (`prefer`) does so when that node is lost.
 */
function hasStartedAnew(view: View, row: Volume): boolean {
  const record = view.table("backup").get(row.id);
  if (row.warning === undefined || record === undefined) return false;
  return record.isUnconfirmed || (record.source !== undefined && !continuesBackups(record, row));
}

/** Whether the copy got its files after the data was lost, and has no container that could have written them. */
function isFromInterruptedRestore({ staleWrites }: Volume, { id }: Node, { containers, usage }: VolumeCopy): boolean {
  if (containers.length > 0 || usage === undefined) return false;
  return staleWrites.some(({ nodeId, at }) => nodeId === id && at === undefined);
}

function copyIn({ copies }: NodeCopies, { id }: Volume): VolumeCopy | undefined {
  return copies?.find(({ name }) => name === id);
}

function writtenMsOf({ usage, containers }: VolumeCopy, nowMs: number): number {
  if (usage === undefined || usage.isPartial || containers.some(({ isRunning }) => isRunning))
    return Number.POSITIVE_INFINITY;
  return usage.idleMs === undefined ? millis(usage.lastWrite) : nowMs - usage.idleMs;
}
