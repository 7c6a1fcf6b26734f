// `--since` of `service stats`, `node stats` and `site ls`, on a whole simulated swarm.

import { expect, test } from "vitest";
import { AccessRole } from "../../src/gen/skep/v1/access.ts";
import { SimCluster, type SimClusterOptions } from "../simulator/cluster/index.ts";
import { commandLineOf, transportOf } from "./support/cluster.ts";

const minuteMs = 60_000;

interface Row {
  readonly Time: string;
  readonly Seconds: number;
  readonly MeasuredSeconds: number;
  readonly [figure: string]: unknown;
}

async function withWeb(options: SimClusterOptions = {}) {
  const cluster = await SimCluster.start({ hosts: 0, managers: 3, keepsUsage: true, isSilent: true, ...options });
  for (const host of cluster.hosts) {
    host.load = { cpuShare: 0.25, memoryShare: 0.5 };
    host.diskUsedPercent = 40;
    await cluster.do(host.stopDaemon());
    host.startDaemon();
  }
  await cluster.eventually("all are connected", () => cluster.hosts.every(({ isConnected }) => isConnected));
  const id = await cluster.do(cluster.user.create({ name: "web", replicas: 3, sim: "use=0.5,64m" }));
  const skep = commandLineOf(cluster);
  const rows = async (line: string, gap?: RegExp): Promise<Row[]> => {
    const { out, err, exit } = await skep(`${line} --format json`);
    expect([exit, err.replace(/^The history begins .*\n/, "")]).toEqual(
      gap ? [1, expect.stringMatching(gap)] : [0, ""],
    );
    return out.split("\n").flatMap((each) => (each ? JSON.parse(each) : []));
  };
  const measured = async (line: string) => (await rows(line)).filter(({ MeasuredSeconds }) => MeasuredSeconds > 0);
  // The next minute is whole.
  await cluster.advance(2 * minuteMs - (cluster.clock.now() % minuteMs));
  return { cluster, id, skep, rows, measured };
}

const secondsIn = (rows: readonly Row[]) => rows.reduce((sum, row) => sum + row.MeasuredSeconds, 0);
const leaderOf = (cluster: SimCluster) => cluster.host(cluster.managers.leader?.name ?? "");

test("the tables show means and peaks, and a gap as one row", async () => {
  const { cluster, id, skep } = await withWeb();
  await skep("service update -d --label-add skep.http=http://shop.test:80 web");
  await cluster.advance(minuteMs + 25_000);
  const host = cluster.host("m2");
  host.proxy.count(id, false, 90, 0, 10);
  await cluster.advance(20_000);
  host.proxy.count(id, false, 10, 4, 910);
  host.load = { cpuShare: 0.85, memoryShare: 0.5 };
  await cluster.advance(10_000);
  host.load = { cpuShare: 0.25, memoryShare: 0.5 };
  await cluster.advance(minuteMs);
  const table = async (line: string) => (await skep(line)).out.replaceAll(/ {2,}/g, " | ").replaceAll(/\S+:00Z/g, "T");
  expect(await table("site ls --since 24h")).toMatch(
    /^NAME \| TIME \| PERIOD \| MEASURED \| REQUESTS \| PER SECOND \/ PEAK \| 5XX \| LATENCY \/ PEAK\nshop.test \(web\) \| T \| 1d \| -- \| -- \| -- \| -- \| --\nshop.test \(web\) \| T \| 1h \| \dm\w* \| 100 \| 0.\d \/ 9.0 \| 4 \(4.0%\) \| 100ms \/ 910ms\n$/,
  );
  expect(await table("node stats --since 3m m2")).toContain(
    "m2 | T | 1m | 1m | 35% / 85% | 50% / 50% | 40% / 40% | 50.0% / 50.0% | 64MiB / 64MiB\n",
  );
  expect(await table("service stats --since 1m")).toContain(
    "web | T | 1m | 1m | 150.0% / 150.0% | 192MiB / 192MiB | 0B/s / 0B/s\n",
  );
});

test("a killed leader costs at most 40 seconds, and no sum lacks a node", async () => {
  const { cluster, measured } = await withWeb();
  const since = cluster.clock.now() / 1000;
  await cluster.advance(minuteMs + 7_000);
  const leader = leaderOf(cluster);
  leader.killDaemon();
  await cluster.advance(3_000);
  leader.startDaemon();
  await cluster.advance(2 * minuteMs + 10_000);
  const rows = await measured(`service stats --since ${since} --until ${since + 180} web`);
  expect(secondsIn(rows)).toBeGreaterThanOrEqual(140);
  expect(rows.map((row) => row["NanoCPUs"])).toEqual([1.5e9, 1.5e9, 1.5e9]);
});

test("the history outlives a restart of all managers, and the service [netdata#10611]", async () => {
  const { cluster, skep, rows } = await withWeb();
  const since = cluster.clock.now() / 1000;
  await cluster.advance(minuteMs + 20_000);
  for (const host of cluster.hosts) host.killDaemon();
  await cluster.advance(3 * minuteMs);
  for (const host of cluster.hosts) host.startDaemon();
  await cluster.advance(minuteMs);
  await skep("service rm web");
  const gap = /^WARNING: The history has no usage from \S+T00:04:00Z to \S+T00:06:00Z.\n$/;
  expect(await rows(`service stats --since ${since} web`, gap)).toMatchObject([
    { MeasuredSeconds: 60, MemoryBytes: 201_327_000 },
    { Seconds: 60 },
    { Seconds: 120, MeasuredSeconds: 0, MemoryBytes: null, MemUsage: "--" },
    { MemoryBytes: 201_327_000 },
    {},
  ]);
  expect(await skep("service stats --since 1h wbe")).toMatchObject({
    exit: 1,
    err: expect.stringContaining("not found"),
  });
});

test("a read fills the leader's damaged file from another manager", async () => {
  const { cluster, measured } = await withWeb();
  await cluster.advance(2 * minuteMs);
  const before = await measured("service stats --since 10m web");
  await cluster.managers.leader?.disk.remove("usage/service.web");
  expect(secondsIn(await measured("service stats --since 10m web"))).toBe(secondsIn(before));
  expect(secondsIn(before)).toBeGreaterThan(150);
});

test("a sole manager names the time that a damaged, cut or deleted series has lost, and no idle time", async () => {
  const { cluster, skep, rows } = await withWeb({ managers: 1, areManagersHosts: true });
  const since = cluster.clock.now() / 1000;
  await cluster.do(cluster.user.create({ name: "api", sim: "use=0.1,1m" }));
  await skep("service update -d --label-add skep.http=http://api.test:80 api");
  await cluster.do(cluster.user.create({ name: "idle", replicas: 0 }));
  await cluster.advance(4 * minuteMs);
  const period = `--since ${since} --until ${since + 180}`;
  for (const command of ["service stats", "node stats", "site ls"]) await rows(`${command} ${period}`);
  const { disk } = cluster.manager;
  const lost = (type: string, from: number, to: number) =>
    new RegExp(
      `^WARNING: The history has lost the usage of some ${type}s from \\S+:0${from}:00Z to \\S+:0${to}:00Z.\\n$`,
    );
  // The second minute of the period. A slot has 44 bytes, and the ring of minutes 1,500 slots.
  disk.flipBit("usage/service.web", 8 * (44 * ((since / 60 + 1) % 1_500) + 9));
  await rows(`service stats ${period} web`, lost("service", 3, 4));
  await rows(`service stats ${period}`, lost("service", 3, 4));
  for (const line of [`service stats ${period} api`, `node stats ${period}`, `site ls ${period}`]) await rows(line);
  await (await disk.open("usage/site.api")).truncate(0);
  await rows(`site ls ${period}`, lost("site", 2, 5));
  await disk.remove(`usage/host.${cluster.node("m1").id}`);
  await cluster.advance(minuteMs);
  await rows(`node stats ${period} m1`, lost("node", 2, 5));
});

test("a leader of 0.10, which lists no past objects, gives the same tables", async () => {
  const { cluster, skep } = await withWeb({ managers: 1, areManagersHosts: true });
  await skep("service update -d --label-add skep.http=http://shop.test:80 web");
  await cluster.advance(2 * minuteMs);
  const older = commandLineOf(cluster, { lacks: /usage\/history$/ });
  const expectSame = async (line: string) => {
    const { out } = await skep(`${line} --since 2m`);
    expect([out, await older(`${line} --since 2m`)], line).toEqual([
      expect.stringContaining("1m"),
      { exit: 0, out, err: "" },
    ]);
  };
  for (const line of ["service stats", "service stats web", "node stats", "node stats m1", "site ls"])
    await expectSame(line);
  await skep("service rm web");
  await expectSame("service stats web");
  expect(await older("service stats --since 2m wbe")).toMatchObject({
    exit: 1,
    err: expect.stringContaining("not found"),
  });
});

test("a demotion right after a promotion hands the history over, or is refused", async () => {
  const { cluster, skep, measured } = await withWeb({ managers: 1, areManagersHosts: true, hosts: 1 });
  const line = `node stats --since 10m --until ${cluster.clock.now() / 1000 - 60} w1`;
  const before = secondsIn(await measured(line));
  cluster.host("w1").diskUsedPercent = 99.6;
  await skep("node promote w1");
  await cluster.eventually("both vote", () => cluster.voters.length === 2);
  await cluster.advance(2_000);
  expect(await skep("node demote m1")).toMatchObject({
    exit: 1,
    err: expect.stringContaining("m1 may be the only manager with the usage history"),
  });
  cluster.host("w1").diskUsedPercent = 40;
  expect(await skep("node demote m1")).toMatchObject({ exit: 0 });
  await cluster.eventually(
    "w1 leads alone",
    () => cluster.managers.leader?.name === "w1" && cluster.voters.length === 1,
  );
  expect([before > 0, secondsIn(await measured(line))]).toEqual([true, before]);
});

test("a manager that has just died is demoted without its copy", async () => {
  const { cluster, skep } = await withWeb();
  const { name } = cluster.hosts.find((host) => host !== leaderOf(cluster)) ?? expect.unreachable();
  cluster.host(name).powerOff();
  expect(await skep(`node demote ${name}`)).toMatchObject({ exit: 0 });
});

test("a period lists the services, sites and nodes that existed in it, and says where the history begins", async () => {
  const { cluster, id, skep, measured } = await withWeb({ managers: 1, hosts: 1, areManagersHosts: true });
  await skep("service update -d --label-add skep.http=http://shop.test:80 web");
  await cluster.advance(25_000);
  cluster.host("w1").proxy.count(id, false, 90, 3, 10);
  await cluster.advance(2_500);
  await skep("service rm web");
  await cluster.do(cluster.host("w1").stopDaemon());
  cluster.lose("w1");
  expect(await skep("node rm --force w1")).toMatchObject({ exit: 0 });
  await cluster.advance(3 * minuteMs);
  const names = async (line: string) => [...new Set((await measured(line)).map((row) => row["Name"]))];
  expect(await names("service stats --since 1h")).toEqual(["web"]);
  expect(await names("node stats --since 1h")).toEqual(["m1", "w1"]);
  expect(await names("node stats --since 1h w1")).toEqual(["w1"]);
  expect(await measured("site ls --since 1h")).toMatchObject([{ Name: "web", RequestCount: 90, ErrorCount: 3 }]);
  expect((await skep("service stats --since 1m")).out).not.toContain("web");

  const begins = "The history begins at 2026-01-01T00:00:00Z, when the swarm was created.\n";
  const commands = ["service stats", "node stats", "site ls", "system history"];
  for (const command of commands) {
    expect(await skep(`${command} --since 60d`), command).toMatchObject({ exit: 0, err: begins });
    expect(await skep(`${command} --since 2026-01-01T02:00:00Z`), command).toMatchObject({
      exit: 1,
      err: expect.stringContaining("begins after the swarm's present time"),
    });
  }
  cluster.clock.jumpWall(30 * 24 * 60 * minuteMs);
  await cluster.advance(minuteMs);
  expect(await skep("site ls --since 2026-01-01T00:01:00Z --until 2026-01-01T00:03:00Z")).toMatchObject({
    exit: 1,
    err: "WARNING: The history has no usage from 2026-01-01T00:01:00Z to 2026-01-01T00:03:00Z.\n",
  });
});

test("a leader's wrong clock files nothing under a wrong time", async () => {
  const { cluster, measured } = await withWeb();
  const since = cluster.clock.now() / 1000;
  leaderOf(cluster).clock.wallOffsetMs = -3 * 3_600_000;
  await cluster.advance(2 * minuteMs + 20_000);
  expect(secondsIn(await measured(`node stats --since ${since} --until ${since + 120} m2`))).toBeGreaterThanOrEqual(
    100,
  );
  expect(await measured("node stats --since 4h --until 2h m2")).toEqual([]);
});

test("a short shortage deletes nothing, and a lasting one is in the journal if the deletion ends it", async () => {
  const { cluster, skep } = await withWeb({ managers: 1, hosts: 0, areManagersHosts: true });
  const size = () => cluster.manager.disk.content("usage/service.web").length;
  const deletions = async () => (await skep("system history --filter kind=node")).out.match(/deleted-usage/g);
  const m1 = cluster.host("m1");
  const before = size();
  m1.diskUsedPercent = 99.6;
  await cluster.advance(10_000);
  expect([size() >= before, await deletions()]).toEqual([true, null]);
  // The disk lacks a few hundred bytes.
  m1.diskUsedPercent = 100 - (512 * 2 ** 20 - 300) / 1e9;
  await cluster.advance(30 * minuteMs);
  expect(await deletions()).toEqual(["deleted-usage"]);
});

test("viewers and deployers read the figures, and bad ranges are refused", async () => {
  const { cluster, skep } = await withWeb({ managers: 1, hosts: 1 });
  for (const [name, role, stacks] of [
    ["guest", AccessRole.VIEWER, []],
    ["ci", AccessRole.DEPLOYER, []],
    ["freelancer", AccessRole.DEPLOYER, ["other"]],
  ] as const) {
    const { control } = cluster.leading ?? expect.unreachable();
    const request = { name, rights: { role, stacks, grants: [] }, validMs: 1e9, publicKey: name, serverNames: [] };
    const { credential } = await cluster.do(control.credentials.create(control.requestId(), request));
    const other = commandLineOf(cluster, {
      caller: { kind: "remote", address: "10.0.0.9", name, credentialId: credential.id },
    });
    expect(await other("node stats --since 1h"), name).toEqual(await skep("node stats --since 1h"));
    const services = await other("service stats --since 1h");
    if (stacks.length === 0) expect(services, name).toEqual(await skep("service stats --since 1h"));
    else expect(services.out).not.toContain("web");
  }
  expect((await skep("node stats --until 1h")).err).toContain("--until needs --since");
  expect((await skep("site ls --since 1h --until 2h")).err).toContain("--since must be before --until");
  expect((await skep("service stats --since 7days")).err).toContain('invalid value for "since"');
  const get = async (query: string) => {
    const request = { method: "GET", path: `/skep/v1/services/web/usage?${query}`, headers: {} };
    return (await cluster.do(transportOf(cluster, false)({ kind: "unix", path: "" }, request))).status;
  };
  for (const query of ["since=x", "since=1&points=0", "since=1&points=1501", "since=9&until=1"])
    expect(await get(query), query).toBe(400);
  for (const query of ["since=0", "since=-5&until=-1", "since=999999999999"]) expect(await get(query), query).toBe(200);
});
