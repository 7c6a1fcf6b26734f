// Decides how much of a disk a restore may take. Pure.

import { SwarmError } from "../../../base/index.ts";
import type { TransferResult, TreeSize } from "../../../gen/skep/v1/transfer.ts";
import { crowdsTasks, dataName, megabytes, roomDuringRestore } from "../../../model/index.ts";

interface RoomQuery {
  readonly volume: string;
  readonly node: string;
  /** 0: unknown. */
  readonly bytes: number;
  /** The data gets another name, so it never had this space. */
  readonly isCopy: boolean;
}

export const overwriteHint = "'skep backup restore --overwrite' deletes the current files first";

/** Returns what the node must keep free. Refuses a second copy that would take the space of the tasks. */
export function restoreRoom(
  { volume, node, bytes, isCopy }: RoomQuery,
  { free, hasFiles = false }: Pick<TransferResult, "free" | "hasFiles">,
): { readonly keptFree?: TreeSize; readonly warnings: readonly string[] } {
  if (free === undefined) return { warnings: [] };
  // The restore is a *second copy* if it gets another name, or if the volume still has its current files.
  const keptFree = roomDuringRestore(bytes, free, isCopy || hasFiles);
  if (!crowdsTasks(bytes, free.bytes)) return { keptFree, warnings: [] };
  if (!isCopy && !hasFiles)
    return {
      keptFree,
      warnings: [`the tasks on ${node} have only ${megabytes(free.bytes - bytes)} of that disk left`],
    };
  const text = `${dataName(volume)} needs ${megabytes(bytes + keptFree.bytes)} on node ${node}, which has ${megabytes(free.bytes)} free. That includes ${megabytes(keptFree.bytes)} for its tasks`;
  throw new SwarmError("ResourceExhausted", hasFiles ? `${text}. ${overwriteHint}` : text);
}
