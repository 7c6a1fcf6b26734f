// Runs on a test host, in the directory that it is given. It removes a member while its files are being copied out of the
// pool, as a prune does with a set-aside copy.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, lstatSync } from "node:fs";
import { rmdir } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { openLog } from "../../../src/base/host/index.ts";
import { HostPools, HostVolumeFiles } from "../../../src/worker/host/index.ts";

const [root = ""] = process.argv.slice(2);
const { signal } = new AbortController();
const path = `${root}/volume/_data`;
execFileSync("mkdir", ["-p", path]);
const files = new HostVolumeFiles(`${root}/notes`, () => Promise.reject(new Error()));
const pools = await HostPools.open(`${root}/pools`, files, openLog({ level: "error", format: "text" }));
await pools.copy({ id: "rows", path, pool: "shop", moveId: "in" }, signal, 1e9);
await pools.switch("rows", () => Promise.resolve(), signal);
await pools.discard("rows", "in");
execFileSync("bash", ["-ec", "mkdir d; cd d; seq 20000 | xargs touch"], { cwd: path });

const leaving = pools.copy({ id: "rows", path, pool: "", moveId: "out" }, signal).catch(() => "ended");
while (!existsSync(`${path}.skep-pool/tree/d`)) await sleep(5);
await pools.whileRemovable("rows", async () => {
  assert.equal(lstatSync(path, { throwIfNoEntry: false }), undefined, "the engine refuses a link");
  await rmdir(`${root}/volume`);
});
assert.equal(await leaving, "ended");
assert.deepEqual([pools.members, existsSync(`${root}/pools/shop`), existsSync(`${root}/volume`)], [[], false, false]);
console.log("removed");
