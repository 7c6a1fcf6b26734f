// What real `btrfs receive` makes of streams that are cut, or are not the snapshot that the leader has named.

import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { silentLog } from "../../../src/base/index.ts";
import { StandbySnapshot, TransferOrder } from "../../../src/gen/skep/v1/transfer.ts";
import { removeImage, removeUnit } from "../../../src/worker/volumes/pools/host/image.ts";
import { Pool } from "../../../src/worker/volumes/pools/host/pool.ts";
import { needs } from "../../support/programs.ts";

const signal = new AbortController().signal;

describe.skipIf(process.getuid?.() !== 0)(...needs(["btrfs"], "a standby's pool", { timeout: 120_000 }), () => {
  let root = "";
  let home: Pool;
  let standby: Pool;
  const sh = (script: string) => execFileSync("sh", ["-ec", script], { cwd: home.live, maxBuffer: 2 ** 26 });
  const entries = () => readdirSync(join(standby.mountPath, "standby/snapshots")).sort();

  async function take(sequence: number, from = home, epoch = 1): Promise<StandbySnapshot> {
    const uuid = await from.snapshots.take(`${epoch}-${sequence}`);
    return StandbySnapshot.fromPartial({ epoch, sequence, uuid, members: [{ id: "rows" }] });
  }

  const streamOf = (snapshot: StandbySnapshot, base?: StandbySnapshot, { snapshots } = home) =>
    sh(`btrfs -q send ${base ? `-p ${snapshots.pathOf(base)}` : ""} ${snapshots.pathOf(snapshot)}`);

  function receive(snapshot: StandbySnapshot, stream: Uint8Array, { snapshots } = standby): Promise<void> {
    async function* pipe(): AsyncIterable<Uint8Array> {
      yield Buffer.from(stream);
    }
    return snapshots.exclusively(async () => {
      await snapshots.receive(snapshot, { order: TransferOrder.fromPartial({}), signal, pipe });
      await snapshots.store({
        id: "id",
        epoch: 1,
        isReceiving: true,
        snapshots: [...(snapshots.index?.snapshots ?? []), snapshot],
      });
    }, signal);
  }

  beforeAll(async () => {
    root = mkdtempSync("/var/tmp/skep-standby-");
    home = new Pool(join(root, "home"), undefined, silentLog);
    standby = new Pool(join(root, "standby"), undefined, silentLog);
    for (const pool of [home, standby]) await pool.create(async () => {});
  }, 120_000);
  afterAll(async () => {
    for (const pool of [home, standby]) {
      pool.close();
      await removeUnit(join(root, pool.name));
      await removeImage(join(root, pool.name));
    }
    rmSync(root, { recursive: true });
  }, 120_000);

  test("keeps only whole snapshots with real directories, and sends a difference back", async () => {
    sh("mkdir -p rows/data; head -c 200K /dev/urandom > rows/data/a");
    const first = await take(1);
    await receive(first, streamOf(first));
    sh("head -c 200K /dev/urandom > rows/data/b");
    const second = await take(2);
    const stream = streamOf(second, first);
    // The last ten bytes are the command that ends the stream.
    for (const length of [0, 17, stream.length >> 1, stream.length - 10])
      await expect(receive(second, stream.subarray(0, length)), `cut at ${length}`).rejects.toThrow();
    await expect(receive({ ...second, uuid: first.uuid }, stream)).rejects.toThrow("did not contain");
    await expect(receive({ ...second, sequence: 3 }, stream)).rejects.toThrow("did not contain");
    sh(`mv rows/data rows/real; ln -s ${root} rows/data`);
    const linked = await take(3);
    await expect(receive(linked, streamOf(linked, first))).rejects.toThrow("did not contain");
    expect(entries()).toEqual(["1-1"]);
    await receive(second, stream);
    expect(entries()).toEqual(["1-1", "1-2"]);

    // The roles change. The second snapshot is the base in the other direction too.
    await home.snapshots.store({ id: "id", epoch: 1, isReceiving: false, snapshots: [second] });
    const { live, snapshots } = standby;
    sh(`btrfs -q subvolume delete ${live}; btrfs -q subvolume snapshot ${snapshots.pathOf(second)} ${live}`);
    sh(`cp --reflink ${live}/rows/data/a ${live}/rows/data/c`);
    const back = await take(4, standby, 2);
    const difference = streamOf(back, second, standby);
    expect(difference.length).toBeLessThan(10_000);
    await receive(back, difference, home);
    expect(existsSync(join(home.snapshots.pathOf(back), "rows/data/c"))).toBe(true);
  });

  test("does not take a restore point for a change, and notices one that writes no data", async () => {
    const snapshot = await take(9);
    const isCurrent = () => home.snapshots.isCurrent(snapshot);
    await home.takePoint("minute", (work) => work());
    expect([await isCurrent(), await isCurrent()]).toEqual([true, true]);
    sh("chmod 700 rows");
    expect(await isCurrent()).toBe(false);
    await home.takePoint("minute", (work) => work());
    expect(await isCurrent()).toBe(false);
  });
});
