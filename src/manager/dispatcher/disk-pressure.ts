// Decides from a node's report whether one of its disks is nearly full. Pure.

import { truncate, type WallTime } from "../../base/index.ts";
import type { DiskSpace } from "../../gen/skep/v1/dispatcher.ts";
import type { NodeStatus } from "../../gen/skep/v1/objects.ts";
import { type DiskBounds, diskDirectoryText, diskUse } from "../../model/index.ts";

const directoryTextMax = 200;

/**
 * Sets or clears `diskPressure`, and returns the same object if nothing changes. Without `disks`, the node has not
 * reported to this leader yet. Without `bounds`, the check is turned off.
 */
export function withDiskPressure(
  status: NodeStatus,
  disks: readonly DiskSpace[] | undefined,
  bounds: DiskBounds | undefined,
  now: WallTime,
): NodeStatus {
  if (bounds && disks === undefined) return status;
  const { diskPressure: before, ...rest } = status;
  // Pressure ends at a lower percentage than it begins, so that it does not flap.
  const isTight = (percent: number): boolean =>
    bounds !== undefined && (before ? percent >= bounds.pressureEndsBelow : percent > bounds.pressureAbove);
  // The fullest disk is named. If Skep's directory and the engine's share it, the engine's is the likelier cause.
  const disk = fullestOf(disks?.filter((each) => isTight(diskUse(each).percent)) ?? []);
  if (disk === undefined) return before ? rest : status;
  const message = `${truncate(diskDirectoryText(disk), directoryTextMax)} is running out of ${diskUse(disk).of}`;
  return message === before?.message ? status : { ...rest, diskPressure: { message, since: before?.since ?? now } };
}

function fullestOf(disks: readonly DiskSpace[]): DiskSpace | undefined {
  const hasEngine = disks.some(({ use }) => use === "engine" || use === "images");
  return disks
    .filter(({ use }) => use !== "skep" || !hasEngine)
    .sort((a, b) => diskUse(b).percent - diskUse(a).percent)[0];
}
