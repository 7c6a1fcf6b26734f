// Decides whether a node can run a second copy of a database for a restore test. Pure.

import type { Usage } from "../../docker/index.ts";
import { megabytes } from "../../model/index.ts";
import { type BackupPlan, type View } from "../../store/index.ts";

/** The free memory that the test of a dump needs, besides twice what its database uses. */
const spareBytes = 256 * 1024 * 1024;

/** Why the volume's home cannot load its dump now. `usage`: of that node. The node checks its disk itself. */
export function loadObstacle(view: View, { row, service }: BackupPlan, usage: Usage): string | undefined {
  const home = view.table("node").get(row?.home ?? "");
  const host = home && usage.Hosts?.[home.id];
  if (home === undefined || host === undefined) return "its home node has not reported its free memory";
  const freeBytes = (home.description?.resources?.memoryBytes ?? 0) * (1 - host.MemoryShare);
  const neededBytes = 2 * (usage.Services[service?.id ?? ""]?.MemoryBytes ?? 0) + spareBytes;
  return freeBytes < neededBytes
    ? `a second database needs ${megabytes(neededBytes)} of memory, and its home node has ${megabytes(freeBytes)} free`
    : undefined;
}
