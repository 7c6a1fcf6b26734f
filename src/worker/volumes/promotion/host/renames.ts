// Finishes a promotion (live.ts), which makes a standby's copy the data of a storage pool. Each repair of one of the
// pool's volumes, its *members*, runs this first, because a crash may have come between the renames.

import { existsSync } from "node:fs";
import { join } from "node:path";
import { shell } from "../../pools/host/image.ts";
import type { PoolMember } from "../../pools/pools.ts";

/** Does the renames of the promotion that the manifest names, unless they are done. */
export async function finishPromotion(
  mountPath: string,
  members: readonly Pick<PoolMember, "promotion">[],
): Promise<void> {
  const id = members.find(({ promotion }) => promotion)?.promotion?.id;
  if (id === undefined || !existsSync(join(mountPath, "promoted", id))) return;
  // Under a lock, moves the old data from `live` to retired/ID unless it is empty, and then promoted/ID to `live`.
  const script = `exec 9<.; flock 9
    [ -e "promoted/$1" ] || exit 0
    mkdir -p -m 711 retired
    [ ! -e live ] || rmdir live 2>/dev/null || mv -T live "retired/$1"
    mv -T "promoted/$1" live; sync -f .`;
  await shell(mountPath, script, id);
}
