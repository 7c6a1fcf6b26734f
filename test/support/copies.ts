// Writes and reads the copies of a volume's row as one list of nodes for each fact, which is shorter in a test.

import { VolumeLists } from "../../src/gen/skep/v1/migrations.ts";
import { CopyRecord, CopyRole, type DeepPartial, Volume } from "../../src/gen/skep/v1/volume.ts";
import { volumeWithOldLists, volumeWithOneList } from "../../src/store/migrations/copy-lists.ts";

/** Stale copies on these nodes. */
export function staleOn(...nodeIds: readonly string[]): readonly CopyRecord[] {
  return nodeIds.map((nodeId) => CopyRecord.fromPartial({ nodeId, role: CopyRole.STALE }));
}

/** The `copies` of the volume `data`. */
export function copiesWith(lists: DeepPartial<VolumeLists>): readonly CopyRecord[] {
  const bytes = VolumeLists.encode(VolumeLists.fromPartial(lists)).finish();
  return volumeWithOneList({ ...Volume.decode(bytes), id: "data" }).copies;
}

/** The row, together with its lists. */
export function listed(row: Volume | undefined): Volume & VolumeLists {
  if (row === undefined) throw new Error("the volume has no row");
  const { _unknownFields, ...lists } = VolumeLists.decode(Volume.encode(volumeWithOldLists(row)).finish());
  return { ...row, ...lists };
}
