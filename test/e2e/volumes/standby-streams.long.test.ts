// What real `btrfs receive` makes of streams that are cut, or are not the snapshot that the leader has named.

import { execFile, execFileSync, spawn } from "node:child_process";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statfsSync, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, test } from "vitest";
import { messageOf, orAborted, silentLog } from "../../../src/base/index.ts";
import { StandbySnapshot, TransferOrder } from "../../../src/gen/skep/v1/transfer.ts";
import { removeImage, removeUnit } from "../../../src/worker/volumes/pools/host/image.ts";
import { Pool } from "../../../src/worker/volumes/pools/host/pool.ts";
import { forgedStream } from "../../support/btrfs-stream.ts";
import { needs } from "../../support/programs.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";

const signal = new AbortController().signal;

onRealHosts(...needs(["btrfs", "mkfs.ext4"], "a standby's pool", { timeout: 120_000 }), () => {
  let root = "";
  let home: Pool;
  let standby: Pool;
  const sh = (script: string) => execFileSync("sh", ["-ec", script], { cwd: home.live, maxBuffer: 2 ** 26 });
  const entries = () => readdirSync(join(standby.mountPath, "standby/snapshots")).sort();

  const pools: Pool[] = [];
  const disks: string[] = [];

  async function create(pool: Pool): Promise<Pool> {
    pools.push(pool);
    await pool.create(async () => {});
    return pool;
  }

  /** Its disk has room for a pool of about 450 MiB. */
  function onSmallDisk(name: string): Promise<Pool> {
    const disk = join(root, name);
    const script = 'truncate -s 640M "$0.img"; mkfs.ext4 -q -m 0 "$0.img"; mkdir "$0"; mount -o loop "$0.img" "$0"';
    execFileSync("sh", ["-ec", script, disk]);
    disks.push(disk);
    return create(new Pool(join(disk, "pools/shop"), undefined, silentLog));
  }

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
    for (const pool of [home, standby]) await create(pool);
  }, 120_000);
  afterAll(async () => {
    for (const pool of pools) {
      pool.close();
      await removeUnit(dirname(pool.mountPath));
      await removeImage(dirname(pool.mountPath));
    }
    for (const disk of disks) execFileSync("umount", [disk]);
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
    await home.takePoint("minute", (work) => work());
    await receive(back, difference, home);
    expect(await home.points()).toEqual([]);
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

  test("notices a change right after a snapshot of a file that is deleted, but still open", async () => {
    const path = join(home.live, "rows/open");
    await using _file = await open(path, "w");
    rmSync(path);
    sh("touch rows/first rows/second");
    await home.takePoint("minute", async (work) => {
      await work();
      sh("rm rows/first");
    });
    expect(await home.hasChanged()).toBe(true);
    const snapshot = StandbySnapshot.fromPartial({ epoch: 1, sequence: 10, uuid: "open" });
    sh(`btrfs -q subvolume snapshot -r . ${home.snapshots.pathOf(snapshot)}; rm rows/second`);
    expect(await home.snapshots.isCurrent(snapshot)).toBe(false);
  });

  test("notices each kind of change after an idle time", async () => {
    for (const change of ["chmod 755 rows", "echo x >rows/idle", "rm rows/idle"]) {
      await home.takePoint("minute", (work) => work());
      expect(await home.hasChanged()).toBe(false);
      sh(change);
      expect(await home.hasChanged(), change).toBe(true);
    }
  });

  test("counts the writes in memory again after a user has unmounted it", async () => {
    const pool = await create(new Pool(join(root, "remounted"), undefined, silentLog));
    const { usedBytes } = pool.space;
    execFileSync("umount", [pool.mountPath]);
    await pool.mount();
    writeFileSync(join(pool.live, "file"), Buffer.alloc(2 ** 24));
    expect(pool.space.usedBytes - usedBytes).toBeGreaterThan(2 ** 23);
  });

  test("lets no path of a stream leave its directory, and deletes what a stream leaves there", async () => {
    const listed = ["1-1", "1-2"];
    const snapshot = StandbySnapshot.fromPartial({ epoch: 1, sequence: 20, uuid: "none", members: [] });
    const streams = [
      forgedStream([
        ["subvolume", "1-20"],
        ["file", "../../../live/escaped"],
      ]),
      forgedStream([
        ["subvolume", "1-20"],
        ["link", "out", root],
        ["file", "out/escaped"],
      ]),
      forgedStream([
        ["subvolume", "1-20"],
        ["link", "../1-21", home.live],
        ["file", "../.stray"],
        ["subvolume", "1-20/inner"],
      ]),
    ];
    for (const stream of streams) {
      await expect(receive(snapshot, stream)).rejects.toThrow(/^ERROR: (mkfile|creating subvolume)/);
      expect(entries()).toEqual(listed);
    }
    expect(sh(`find ${root} -name escaped`).toString()).toBe("");
    expect(existsSync(join(home.live, "rows"))).toBe(true);
  });

  test("has the file of every row that was synced after it, in each copy of a busy pool", async () => {
    sh("rm -r rows; mkdir -p rows/data files/data; : > rows/data/log");
    const script =
      "n=0; while n=$((n + 1)); do echo $n > files/data/$n; sync files/data/$n; echo $n >> rows/data/log; done";
    const writer = spawn("sh", ["-c", script], { cwd: home.live, stdio: "ignore" });
    const rows: number[] = [];
    try {
      for (let sequence = 30, base: StandbySnapshot | undefined; sequence < 36; sequence++) {
        const snapshot = await take(sequence);
        await receive(snapshot, streamOf(snapshot, base));
        base = snapshot;
        const read = (path: string) => readFileSync(join(standby.snapshots.pathOf(snapshot), path), "utf8");
        const numbers = read("rows/data/log").match(/\d+/g) ?? [];
        expect(numbers.filter((number) => read(`files/data/${number}`) !== `${number}\n`)).toEqual([]);
        rows.push(numbers.length);
      }
    } finally {
      writer.kill();
      await new Promise((resolve) => writer.once("exit", resolve));
    }
    expect(rows.at(-1)).toBeGreaterThan(rows[0] ?? 0);
  });

  test("refuses a stream that would fill its disk, and keeps its last copy", async () => {
    const small = await onSmallDisk("standby-disk");
    const first = await take(40);
    await receive(first, streamOf(first), small);
    await home.reserve(250 * 2 ** 20);
    sh("head -c 250M /dev/zero > rows/data/big");
    const second = await take(41);
    const sender = spawn("btrfs", ["-q", "send", "-p", home.snapshots.pathOf(first), home.snapshots.pathOf(second)]);
    const step = { order: TransferOrder.fromPartial({}), signal, pipe: () => sender.stdout };
    const receiving = small.snapshots.exclusively(() => small.snapshots.receive(second, step), signal);
    await expect(receiving.finally(() => sender.kill())).rejects.toMatchObject({ kind: "ResourceExhausted" });
    expect(readdirSync(join(small.mountPath, "standby/snapshots"))).toEqual(["1-40"]);
    const { bavail, blocks } = statfsSync(dirname(small.mountPath));
    expect(bavail / blocks).toBeGreaterThan(0.1);
  });

  test("on the home, ends a stalled send and deletes its snapshot when the application needs the space", async () => {
    const small = await onSmallDisk("home-disk");
    const write = (name: string, mebibytes: number) =>
      promisify(execFile)("dd", [
        "if=/dev/zero",
        `of=${small.live}/rows/data/${name}`,
        "bs=1M",
        `count=${mebibytes}`,
        "conv=fsync",
      ]);
    sh(`mkdir -p ${small.live}/rows/data`);
    await write("old", 60);
    const { snapshots } = small;
    const snapshot = await take(1, small);
    await snapshots.store({ id: "id", epoch: 1, isReceiving: false, snapshots: [snapshot] });
    const sending = snapshots.exclusively((own) => {
      async function* pipe(): AsyncIterable<Uint8Array> {
        yield await orAborted(new Promise<Uint8Array>(() => {}), own);
      }
      return snapshots.send(snapshot, undefined, { order: TransferOrder.fromPartial({}), signal: own, pipe });
    }, signal);
    const ended = sending.catch(messageOf);
    sh(`rm ${small.live}/rows/data/old`);
    await write("new", 170);
    expect(await ended).toContain("gave way");
    await expect.poll(() => existsSync(snapshots.pathOf(snapshot)), { timeout: 60_000 }).toBe(false);
    await write("more", 60);
  });
});
