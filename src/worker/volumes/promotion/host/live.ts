// Replaces the subvolume `live` of a pool with a writable copy of a standby's snapshot. No step depends on the data's size.
//
//     snapshot → promoted/ID → write the manifest → rename `live` to retired/ID → rename promoted/ID to `live` → link
//
// The manifest decides. Before it, a crash leaves only `promoted/ID`, which the next promotion deletes. After it, each
// repair of a member first finishes the renames. The pool's earlier members stay in `retired/ID` as set-aside copies,
// until the keeper has moved them out. So nothing is deleted, and the next snapshot has only the promoted data.

import { lstat, readdir, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { type Log, SwarmError } from "../../../../base/index.ts";
import { dataName } from "../../../../model/index.ts";
import { shell } from "../../pools/host/image.ts";
import { makeHome } from "../../pools/host/member.ts";
import type { Pool, StoredMember } from "../../pools/host/pool.ts";
import { keyOf, type PoolPromotion } from "../../pools/pools.ts";
import { absent, flush } from "../../transfer/host/notes.ts";

/** Call it with the locks of all old and new members, once the old ones are settled. Then settle all of them. */
export async function promoteInPool(pool: Pool, promotion: PoolPromotion, log: Log): Promise<void> {
  const { id, members } = promotion;
  await prepareCopy(pool, promotion);
  // A *member* is a volume or directory in the pool. Its usual path on the host is a symlink into `live`.
  const retired = pool.members.flatMap((member) => retire(member, promotion) ?? []);
  // A link into `live` would lead nowhere, and would pass for a user's own link.
  for (const { path } of pool.members.filter((old) => retired.some((each) => each.id === old.id))) {
    await rm(path, { force: true });
    await flush(dirname(path)).catch(absent);
  }
  const promoted = members.map(
    ({ aside, ...member }): StoredMember => ({ ...member, phase: "inside", promotion: { id, aside: aside?.id } }),
  );
  log.debug("pool step", { pool: pool.name, step: "promote" });
  await pool.replace([...promoted, ...retired]);
  log.debug("pool step", { pool: pool.name, step: "promoted" });
}

/** Turns an earlier member into a set-aside copy under `retired/`. Undefined: it has no files to keep. */
function retire(member: StoredMember, { id, members }: PoolPromotion): StoredMember | undefined {
  const home = member.home ?? join("retired", id, keyOf(member.id));
  const replacement = members.find((each) => each.id === member.id);
  // If nothing replaces it, it keeps its name. Otherwise it takes the name that the promotion gives it in `aside`.
  if (replacement === undefined) return { ...member, home, isAside: true, promotion: undefined };
  return replacement.aside && { ...replacement.aside, phase: "inside", home, isAside: true };
}

/** The snapshot comes from another worker, so only the members' real directories stay, with this host's permissions. */
async function prepareCopy(pool: Pool, { id, snapshot, members }: PoolPromotion): Promise<void> {
  const script = `mkdir -p -m 700 promoted
    for old in promoted/*; do [ ! -e "$old" ] || btrfs -q subvolume delete "$old"; done
    btrfs -q subvolume snapshot "$1" "promoted/$2"`;
  await shell(pool.mountPath, script, pool.snapshots.pathOf(snapshot), id);
  const root = join(pool.mountPath, "promoted", id);
  await keepOnly(root, new Set(members.map((member) => keyOf(member.id))));
  for (const member of members) {
    const home = join(root, keyOf(member.id));
    for (const path of [home, join(home, "data")])
      if (!(await lstat(path).catch(absent))?.isDirectory())
        throw new SwarmError("FailedPrecondition", `its standby lacks the files of ${dataName(member.id)}`);
    await keepOnly(home, new Set(["data"]));
    await makeHome(home, member.path);
  }
  await shell(root, "chown 0:0 .; chmod 755 .; sync -f .");
}

async function keepOnly(directory: string, names: ReadonlySet<string>): Promise<void> {
  for (const name of await readdir(directory))
    if (!names.has(name)) await rm(join(directory, name), { recursive: true });
}
