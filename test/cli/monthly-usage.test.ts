// `--month` of `service stats` and `site ls`, on a whole simulated swarm.

import { expect, test } from "vitest";
import type { UsageTotals } from "../../src/docker/index.ts";
import { AccessRole } from "../../src/gen/skep/v1/access.ts";
import { CountedDay, StackUsage } from "../../src/gen/skep/v1/usage.ts";
import { firstDayOf, rowsOfMonth } from "../../src/manager/usage/months/days.ts";
import { SimCluster, type SimClusterOptions } from "../simulator/cluster/index.ts";
import { commandLineOf } from "./support/cluster.ts";

const minuteMs = 60_000;
const gib = 2 ** 30;

/** Each task uses half a core and 1 GiB. */
const fileOf = (key: string, host: string) => `services:
  ${key}:
    image: web:1
    labels: {skep.sim: "use=0.5,1g"}
    volumes: [rows:/data]
    deploy: {labels: {skep.http: "http://${key.replace("_", "-")}.test:80"}, placement: {constraints: [node.hostname==${host}]}}
volumes: {rows: }`;

async function start(options: SimClusterOptions = {}) {
  const defaults = { hosts: 1, areManagersHosts: true, keepsUsage: true, hasData: true, isSilent: true };
  const cluster = await SimCluster.start({ ...defaults, ...options });
  for (const { disk } of cluster.hosts) if (disk) disk.isIdle = true;
  const skep = commandLineOf(cluster);
  const ok = async (line: string, file = "") => {
    const result = await skep(line, { files: { "compose.yaml": file } });
    expect(result.exit, `${line}\n${result.out}${result.err}`).toBe(0);
    return result.out;
  };
  const rows = async (line: string): Promise<(UsageTotals & { Stack: string })[]> =>
    (await skep(`service stats --format json --month ${line}`)).out
      .split("\n")
      .flatMap((each) => (each ? JSON.parse(each) : []));
  const host = cluster.host("w1");
  return {
    cluster,
    skep,
    ok,
    rows,
    deploy: (stack: string, key = "web") => ok(`stack deploy --resolve-image=never ${stack}`, fileOf(key, "w1")),
    serve: (name: string, requests: number, errors: number) =>
      host.proxy.count([...cluster.store.table("service").by("name", name)][0]?.id ?? "", false, requests, errors),
    fill: (volume: string, count: number) =>
      Object.assign(host.disk?.directoryOf(volume) ?? expect.unreachable(), {
        content: { count, lastWriter: "test", lastWriteMs: 1 },
      }),
    /** Sets all clocks, and waits until the swarm has believed them. */
    jumpTo: async (time: string) => {
      const byMs = Date.parse(time) - host.clock.now();
      for (const { clock } of cluster.hosts) clock.wallOffsetMs += byMs;
      await cluster.advance(minuteMs);
    },
  };
}

test("a month has each stack's totals, also after `down -v`, until the stack is erased", async () => {
  const { cluster, skep, ok, rows, deploy, serve, fill } = await start();
  await ok("backup init /mnt/backups");
  await deploy("shop");
  await deploy("shop_v2", "app");
  fill("shop_rows", 5_000);
  await ok("backup run");
  await cluster.advance(minuteMs);
  serve("shop_web", 123_456, 89);
  await cluster.advance(15 * minuteMs);
  await ok("stack rm -v shop");
  await cluster.advance(2 * minuteMs);
  expect(await skep("service stats --month this")).toMatchInlineSnapshot(`
    {
      "err": "The history begins at 2026-01-01T00:00:00Z, when the swarm was created.
    ",
      "exit": 0,
      "out": "STACK     PERIOD    CPU HOURS   MEM GiB-HOURS   NET IN / OUT   REQUESTS   5XX       VOLUMES    BACKUPS
    shop      2026-01   0.14        0.27            0B / 0B        123456     89        4.883KiB   50B
    shop_v2   2026-01   0.15        0.30            0B / 0B        0          0         0B         43B
    ",
    }
  `);
  expect(await ok("site ls --month 2026-01")).toBe(await ok("service stats --month this"));
  expect(await rows("2026-01 shop")).toMatchInlineSnapshot(`
    [
      {
        "BackupBytes": 50,
        "Backups": "50B",
        "CPU": "0.14",
        "CPUSeconds": 490,
        "Complete": false,
        "Errors": 89,
        "Memory": "0.27",
        "MemoryByteHours": 292295889,
        "NetIO": "0B / 0B",
        "Period": "2026-01-01",
        "Requests": 123456,
        "RxBytes": 0,
        "Stack": "shop",
        "TxBytes": 0,
        "VolumeBytes": 5000,
        "Volumes": "4.883KiB",
      },
    ]
  `);
  const { control } = cluster.leading ?? expect.unreachable();
  const rights = { role: AccessRole.VIEWER, stacks: ["shop"], grants: [] };
  const request = { name: "client", rights, validMs: 1e9, publicKey: "client", serverNames: [] };
  const { credential } = await cluster.do(control.credentials.create(control.requestId(), request));
  const client = commandLineOf(cluster, {
    caller: { kind: "remote", address: "10.0.0.9", name: "client", credentialId: credential.id },
  });
  expect((await client("service stats --month this --format {{.Stack}}")).out).toBe("shop\n");
  expect((await client("service stats --month this shop_v2")).err).toContain("Stack shop_v2 has no usage");
  await ok("stack erase -y shop");
  expect((await rows("this")).map(({ Stack }) => Stack)).toEqual(["shop_v2"]);
  expect(await skep("service stats --month this shop")).toMatchObject({
    exit: 1,
    err: expect.stringContaining("Stack shop has no usage in 2026-01"),
  });
  for (const month of ["2026-13", "2026-1", "january"])
    expect((await skep(`site ls --month ${month}`)).err).toContain("month must be YYYY-MM");
});

test("midnight splits the months, and elections count nothing twice", async () => {
  const { cluster, skep, rows, deploy, serve, jumpTo } = await start({ managers: 3 });
  await jumpTo("2026-01-31T23:52:00Z");
  await deploy("shop");
  const startMs = cluster.host("w1").clock.now();
  await cluster.advance(minuteMs);
  serve("shop_web", 100, 1);
  await cluster.advance(9 * minuteMs);
  serve("shop_web", 7, 0);
  await cluster.advance(7 * minuteMs);
  const [january] = await rows("last");
  const leader = cluster.host(cluster.managers.leader?.name ?? "");
  leader.killDaemon();
  await cluster.advance(10_000);
  leader.startDaemon();
  await cluster.advance(2 * minuteMs);
  expect(await rows("2026-01")).toEqual([january]);
  const [february] = await rows("this");
  expect([january, february]).toMatchObject([
    { Requests: 100, Errors: 1, Complete: false },
    { Requests: 7, Errors: 0 },
  ]);
  const midnightMs = Date.parse("2026-02-01");
  const nowMs = cluster.host("w1").clock.now();
  // A start loses up to two samples. An election loses four, and the newest two are not written yet.
  expect((midnightMs - startMs) / 1000 - 2 * (january?.CPUSeconds ?? 0)).toSatisfy(
    (lost: number) => Math.abs(lost) <= 20,
  );
  expect((nowMs - midnightMs) / 1000 - 2 * (february?.CPUSeconds ?? 0)).toSatisfy(
    (lost: number) => lost >= 0 && lost <= 60,
  );
  expect(Math.round(((january?.MemoryByteHours ?? 0) / gib) * 3_600)).toBe(2 * (january?.CPUSeconds ?? 0));
  expect(await skep("service stats --month last")).toMatchObject({
    exit: 1,
    err: expect.stringMatching(/no totals for 2026-01-01.*lacks usage for/s),
  });
});

test("two stacks that had a service of the same name get their own shares", async () => {
  const { cluster, ok, rows, deploy, serve } = await start();
  for (const [stack, key, requests] of [
    ["a", "b_c", 10],
    ["a_b", "c", 200],
  ] as const) {
    await deploy(stack, key);
    await cluster.advance(minuteMs);
    serve("a_b_c", requests, 0);
    await cluster.advance(minuteMs);
    await ok(`stack rm ${stack}`);
    await cluster.advance(4 * minuteMs);
  }
  expect(await rows("this")).toMatchObject([
    { Stack: "a", Requests: 10 },
    { Stack: "a_b", Requests: 200 },
  ]);
});

test("a volume and its task count once across a move", async () => {
  const { cluster, ok, rows, fill } = await start({ hosts: 2 });
  const file = fileOf("web", "w1").replace("node.hostname==w1", "node.role==worker");
  await ok("node update --availability pause w2");
  await ok("stack deploy --resolve-image=never shop", file);
  const startMs = cluster.clock.now();
  fill("shop_rows", 5_000);
  await ok("node update --availability active w2");
  await cluster.advance(minuteMs);
  await ok("volume move shop_rows w2");
  await cluster.advance(minuteMs);
  const [{ VolumeBytes, CPUSeconds } = expect.unreachable()] = await rows("this");
  const lostSeconds = (cluster.clock.now() - startMs) / 1000 - 2 * CPUSeconds;
  expect(cluster.host("w1").engine.namedVolumes.describe([])).toHaveLength(1);
  expect([VolumeBytes, lostSeconds]).toEqual([5_000, expect.toSatisfy((lost: number) => lost >= 0 && lost <= 40)]);
});

test("a volume that cannot be measured is named", async () => {
  const { cluster, skep, deploy } = await start();
  await deploy("shop");
  cluster.host("w1").powerOff();
  await cluster.advance(minuteMs);
  expect(await skep("service stats --month this")).toMatchObject({
    exit: 1,
    err: expect.stringContaining("Some volumes of shop were not measured in full on 2026-01-01"),
  });
});

test("the totals outlive the samples for 13 months", async () => {
  const { cluster, rows, deploy, serve, jumpTo } = await start();
  await deploy("shop");
  await cluster.advance(minuteMs);
  serve("shop_web", 42, 0);
  await cluster.advance(16 * minuteMs);
  const jumpMonths = (count: number) =>
    jumpTo(new Date(Date.UTC(2026, count, 28, 1)).toISOString()).then(() => cluster.advance(minuteMs));
  for (let count = 1; count <= 13; count++) await jumpMonths(count);
  expect(await rows("2026-01")).toMatchObject([{ Requests: 42 }]);
  await jumpMonths(14);
  expect(await rows("2026-01")).toEqual([]);
});

test("14 months of 500 busy stacks take less than 10 MB of the state", async () => {
  const { cluster } = await start();
  const figures = {
    cpuMs: 3e8,
    memoryByteHours: 200 * gib,
    rxBytes: 50 * gib,
    txBytes: 50 * gib,
    requests: 1e7,
    errors: 1e4,
    volumeBytes: 500 * gib,
    backupBytes: 500 * gib,
    spaceQuality: 2,
  };
  const stacks = new Map(Array.from({ length: 500 }, (_, at) => [`client-${at}`, figures]));
  const counts = Array.from({ length: 31 }, (_, at) => ({
    day: CountedDay.fromPartial({ number: firstDayOf("2026-01") + at }),
    stacks,
  }));
  const rows = [...rowsOfMonth(cluster.store, "2026-01", counts).values()];
  const bytes = 14 * rows.reduce((sum, row) => sum + StackUsage.encode(row).finish().length, 0);
  expect([rows.length, bytes]).toEqual([501, expect.toSatisfy((size: number) => size > 9e6 && size < 1e7)]);
});
