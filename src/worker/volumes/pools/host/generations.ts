// Tells which snapshots a pool's files have not changed since, from the numbers of Btrfs's transactions.
//
// A subvolume has two: `gen`, the last transaction that changed it, and `cgen`, the one that created it. Taking a
// snapshot ends a transaction, so a later write makes the `gen` of `live` exceed the snapshot's `cgen`.
//
// The snapshot's own `gen` does not serve. If it contains a file that was deleted but still open, Btrfs drops that file
// from it in the next transaction, which the application's next writes share:
//
//     ID 256 gen 9 cgen 7 top level 5 path live
//     ID 257 gen 9 cgen 8 top level 5 path points/1

import { join } from "node:path";
import { shell } from "./image.ts";

/** Flushes the pool, and returns the paths of the snapshots that were taken after the last change of `live`. */
export async function currentSnapshots(mountPath: string): Promise<ReadonlySet<string>> {
  const listed = await shell(mountPath, "sync -f live; exec btrfs subvolume list -c .");
  const subvolumes = [...listed.matchAll(/^ID \d+ gen (\d+) cgen (\d+) top level \d+ path (.*)$/gm)].map(
    ([, changed, created, path = ""]) => ({ changed: Number(changed), created: Number(created), path }),
  );
  const live = subvolumes.find(({ path }) => path === "live");
  const current = subvolumes.filter((each) => live && each !== live && each.created >= live.changed);
  return new Set(current.map(({ path }) => join(mountPath, path)));
}
