// Restores from the backup target in a whole cluster, through the command line. The simulator's checks watch each start.

import { describe, expect, test, vi } from "vitest";
import { SwarmError, sleep } from "../../../src/base/index.ts";
import { TaskState } from "../../../src/gen/skep/v1/objects.ts";
import { type Restic, snapshotTime } from "../../../src/model/index.ts";
import { commandLineOf } from "../../cli/support/cluster.ts";
import { dataOf } from "../../simulator/cluster/data/data.ts";
import { contentOf } from "../../simulator/cluster/data/files.ts";
import { homeHost, prune } from "../../simulator/cluster/data/workload.ts";
import type { SimHost } from "../../simulator/cluster/host.ts";
import { SimCluster, type SimClusterOptions, type SimServiceOptions } from "../../simulator/cluster/index.ts";
import { Model } from "../../simulator/cluster/model.ts";
import { SeededRandom } from "../../simulator/index.ts";
import { listed } from "../../support/copies.ts";
import { freshSeed } from "../../support/seeds.ts";

const url = "/mnt/backups";
const db: SimServiceOptions = { name: "db", volume: "data", stopGraceMs: 500, restartDelayMs: 0 };

async function start(options: Partial<SimServiceOptions> = {}, clusterOptions: SimClusterOptions = {}) {
  const cluster = await SimCluster.start({ hosts: 3, hasData: true, isSilent: true, ...clusterOptions });
  await cluster.do(cluster.user.create({ ...db, ...options }));
  await cluster.advance(5_000);
  const skep = commandLineOf(cluster);
  const { storage } = cluster.backupTarget;
  expect((await skep(`backup init ${url}`)).exit).toBe(0);
  await cluster.advance(20_000);
  const home = homeHost(cluster) ?? expect.unreachable();
  const stored = () => [...(storage.repositories.get(`${url}/volume-data`)?.snapshots.values() ?? [])];
  const savedAt = (at: number) => contentOf(stored().at(at)?.content ?? expect.unreachable());
  return {
    cluster,
    skep,
    storage,
    home,
    stored,
    other: cluster.members.find((host) => host !== home && !cluster.managers.get(host.name)) ?? expect.unreachable(),
    /** From now on, a task may start on this snapshot. On any other data, it fails the test. */
    accept: (at = -1) => void dataOf(cluster).writes.asks(savedAt(at)),
    copies: () =>
      cluster.members
        .flatMap(({ name, engine }) => engine.namedVolumes.describe([]).map((each) => `${name}:${each.name}`))
        .map((text) => text.replace(/(aside|staging)-\w+/, "$1"))
        .toSorted(),
    runs: () => cluster.eventually("the database runs", () => cluster.running("db").length === 1, 120_000),
    async lose(host: SimHost) {
      host.powerOff();
      await cluster.eventually(`${host.name} is down`, () => !cluster.isReady(host.name));
      await cluster.advance(15_000);
    },
    async wipe(host: SimHost) {
      host.killDaemon();
      for (const { id } of [...host.engine.containers]) await cluster.do(host.engine.remove(id, never));
      await cluster.do(host.engine.removeVolume("data", never));
      dataOf(cluster).emptiedHosts.add(host.name);
      host.startDaemon();
      await cluster.advance(20_000);
    },
    /** Runs `act` when the next call of that method has begun, and delays that call. */
    during(method: keyof Restic, act: () => unknown) {
      storage.before = async (called, _repository, signal) => {
        if (called !== method) return;
        storage.before = () => {};
        void act();
        await sleep(cluster.clock, 20_000, signal);
      };
    },
  };
}

const never = new AbortController().signal;
const failed = (text: string | RegExp) => ({ exit: 1, err: expect.stringMatching(text) });

describe("backup restore", () => {
  test("ends when the task runs again, or warns that it does not", async () => {
    const w = await start({}, { hasData: false });
    const startContainer = w.home.engine.start.bind(w.home.engine);
    const starts = vi.spyOn(w.home.engine, "start").mockImplementation(async (...args) => {
      await sleep(w.cluster.clock, 25_000, never);
      return startContainer(...args);
    });
    expect(await w.skep("backup restore --yes data")).toMatchObject({
      exit: 0,
      err: expect.not.stringMatching("WARNING"),
    });
    expect(w.cluster.running("db")).toHaveLength(1);

    starts.mockRejectedValue(new SwarmError("InvalidArgument", "the files are too old"));
    expect(await w.skep("backup restore --yes data")).toMatchObject({
      exit: 0,
      err: expect.stringMatching(/WARNING: the data is restored, but db is not running yet: .*the files are too old/),
    });
  });

  test("waits for a long start that the health check's start period allows", async () => {
    const w = await start({ sim: "health=good@6m" }, { hasData: false });
    await w.skep("service update -d --health-cmd true --health-start-period 10m db");
    await w.cluster.advance(10_000);
    expect((await w.skep("backup restore --yes data")).err).not.toContain("WARNING");
    expect(w.cluster.tasks("db").map(({ status }) => status?.state)).toContain(TaskState.RUNNING);
  });

  test("stops a task that is still starting without its data on another node", async () => {
    const w = await start({ dataPolicy: "prefer", sim: "health=good@100s" }, { hasData: false });
    await w.skep("service update -d --health-cmd true --health-start-period 10m db");
    await w.cluster.advance(150_000);
    expect((await w.skep("backup run data")).exit).toBe(0);
    await w.lose(w.home);
    const row = () => w.cluster.store.table("volume").get("data");
    const starting = w.cluster.store.table("task").get(row()?.successor ?? "") ?? expect.unreachable();
    expect(await w.skep("backup restore data", { stdin: "n\n" })).toMatchObject({ exit: 1 });
    expect(row()).toMatchObject({ home: w.home.nodeId, successor: starting.id });

    const { exit, err } = await w.skep("backup restore --yes data");
    expect(exit, err).toBe(0);
    const abandoned = [{ nodeId: w.home.nodeId }];
    expect(listed(row())).toMatchObject({
      home: starting.nodeId,
      stale: [w.home.nodeId],
      abandoned,
      warning: undefined,
    });
    await w.cluster.advance(120_000);
    const tasks = w.cluster.tasks("db").filter(({ nodeId }) => nodeId === starting.nodeId);
    expect(tasks.filter(({ status }) => status?.state === TaskState.RUNNING)).toEqual([
      expect.not.objectContaining({ id: starting.id }),
    ]);
  });

  test("over a database that started empty keeps the newer copy of its former home", async () => {
    const w = await start({ dataPolicy: "prefer" });
    await w.lose(w.home);
    await w.runs();
    w.accept();
    expect(await w.skep("backup restore --yes data")).toMatchObject({ exit: 0 });
    w.home.powerOn();
    await w.cluster.advance(30_000);
    await w.skep("volume prune -f");
    expect(w.copies()).toContain(`${w.home.name}:data`);
    expect(listed(w.cluster.store.table("volume").get("data")).newer).toEqual([w.home.nodeId]);
  });

  test("names a job that ran after the snapshot, and keeps its question out of STDOUT", async () => {
    const w = await start({}, { hasData: false });
    await w.cluster.do(
      w.cluster.user.create({ name: "migrate", mode: "replicated-job", volume: "data", sim: "exit=0@1s" }),
    );
    await w.cluster.advance(5_000);
    const { out, err } = await w.skep("backup restore data");
    expect([out, err]).toEqual(["", expect.stringMatching(/the job migrate ran after this snapshot[^]*\[y\/N\]/)]);
  });

  test("asks first, sets the present data aside, and begins a generation", async () => {
    const w = await start();
    const before = w.cluster.running("db");
    expect(await w.skep("backup restore data")).toMatchObject(failed("Nothing was restored"));
    expect(w.cluster.running("db")).toEqual(before);
    w.accept();
    const { exit, err } = await w.skep("backup restore data", { stdin: "y\n" });
    expect([exit, err]).toEqual([
      0,
      expect.stringMatching(/downloading.*previous data is in volume data\.skep-aside.*volume rm data\.skep-aside/s),
    ]);
    await w.runs();
    expect(w.copies()).toEqual([`${w.home.name}:data`, `${w.home.name}:data.skep-aside`]);
    await w.skep("backup run data");
    expect((await w.skep("backup snapshots data --format {{.Generation}}:{{.State}}")).out).toBe("1:\n2:latest\n");
  });

  test("takes an earlier snapshot by its time or its id", async () => {
    const w = await start();
    await w.skep("backup run data");
    const { timeMs, id } = w.stored()[0]?.snapshot ?? expect.unreachable();
    expect(await w.skep(`backup restore data -y --at ${snapshotTime(timeMs - 1_000)}`)).toMatchObject(
      failed(`the oldest snapshot of volume data is from ${snapshotTime(timeMs)}`),
    );
    for (const choice of [`--at ${snapshotTime(timeMs)}`, `--snapshot ${id.slice(0, 8)}`]) {
      w.accept(0);
      expect(await w.skep(`backup restore data -y ${choice}`)).toMatchObject({ exit: 0 });
      await w.runs();
      await w.cluster.advance(5_000);
    }
  });

  test("makes a drill under another name, and replaces nothing", async () => {
    const w = await start();
    const before = w.cluster.running("db");
    expect(await w.skep(`backup restore data --as drill --node ${w.other.name}`)).toMatchObject({ out: "drill\n" });
    expect(w.other.disk?.directoryOf("drill")?.content).toEqual(contentOf(w.stored()[0]?.content ?? Buffer.alloc(0)));
    expect(await w.skep("backup restore data -y --as drill")).toMatchObject(failed("volume drill already exists"));
    expect(w.cluster.running("db")).toEqual(before);
  });

  test("puts a new volume where a task can start, although paused nodes are emptier", async () => {
    const w = await start();
    for (const { name } of w.cluster.members.filter((each) => each !== w.home))
      await w.skep(`node update --availability pause ${name}`);
    expect(await w.skep("backup restore data --as drill")).toMatchObject({ exit: 0 });
    expect(w.copies()).toEqual([`${w.home.name}:data`, `${w.home.name}:drill`]);
  });

  test("brings back a volume that the swarm no longer knows", async () => {
    const w = await start();
    await w.cluster.do(w.cluster.user.remove("db"));
    await w.cluster.advance(20_000);
    await w.cluster.do(prune(w.cluster, w.home, new Model()));
    await w.skep("volume rm data");
    await w.cluster.advance(70_000);
    expect([w.cluster.store.table("volume").get("data"), w.copies()]).toEqual([undefined, []]);
    w.accept();
    expect(await w.skep("backup restore data")).toMatchObject({ exit: 0 });
    const home = homeHost(w.cluster);
    expect(home?.disk?.directoryOf("data")?.content).toEqual(contentOf(w.stored()[0]?.content ?? Buffer.alloc(0)));
    await w.cluster.do(w.cluster.user.create(db));
    await w.runs();
    expect(w.copies()).toEqual([`${home?.name}:data`]);
  });

  test("--all waits for a new home that is slow to respond", async () => {
    const w = await start();
    await w.lose(w.home);
    w.accept();
    let questions = 0;
    const onRequest = async (path: string) => {
      if (!path.includes("/lost-volumes") || ++questions < 2) return;
      const { engine } = homeHost(w.cluster) ?? expect.unreachable();
      const silence = vi.spyOn(engine, "describeVolumes").mockRejectedValue(new SwarmError("Unavailable", "busy"));
      w.cluster.clock.after(15_000, () => silence.mockRestore());
    };
    const result = await commandLineOf(w.cluster, { onRequest })("backup restore --all -y");
    expect({ ...result, questions }).toMatchObject({ exit: 0, out: "data\n", questions: 2 });
  });

  test("passes over the snapshots of a database that started empty", async () => {
    const w = await start();
    await w.lose(w.home);
    dataOf(w.cluster).writes.asks({ count: 0, lastWriter: "", lastWriteMs: 0 });
    await w.skep("volume forget -y data");
    await w.runs();
    await w.cluster.advance(15_000);
    await w.skep("backup run data");
    expect((await w.skep("backup snapshots data --format {{.State}}")).out).toBe("latest\nunconfirmed\n");
    expect(await w.skep("backup restore --all -y")).toMatchObject(
      failed("data was not restored: the volume was replaced, emptied or rolled back"),
    );
    w.accept(0);
    expect(await w.skep("backup restore data -y")).toMatchObject({
      exit: 0,
      err: expect.stringContaining("newer snapshots of data are unconfirmed"),
    });
    await w.runs();
    await w.cluster.advance(60_000);
    const { snapshot } = w.stored().at(-1) ?? expect.unreachable();
    expect([snapshot.isUnconfirmed, w.cluster.store.table("backup").get("data")?.last?.id]).toEqual([
      false,
      snapshot.id,
    ]);
  });

  test.each([
    ["backup restore", "specify one volume, or use --all"],
    ["backup restore data --all", "specify one volume, or use --all"],
    ["backup restore --all --node w1", "--node applies to a single volume"],
    ["backup restore --all --overwrite", "--overwrite applies to a single volume"],
    ["backup restore data --as copy --overwrite", "--overwrite cannot be used with --as"],
    ["backup restore data --at yesterday", 'invalid --at "yesterday"'],
    ["backup restore data --snapshot=", "--snapshot requires a snapshot ID"],
    ["backup restore data --snapshot ffff", "no snapshot with the id ffff"],
    ["backup restore data --as data", "must differ"],
    ["backup restore data --as a/b", "invalid volume name"],
    ["backup restore /srv/../state", "invalid volume name"],
    ["backup restore other", "no snapshot of volume other"],
    ["backup restore data --node OTHER", "restore it there, or move it first"],
  ])("refuses '%s'", async (line, reason) => {
    const w = await start();
    expect(await w.skep(`${line.replace("OTHER", w.other.name)} -y`)).toMatchObject(failed(reason));
    expect(w.copies()).toEqual([`${w.home.name}:data`]);
  });
});

describe("a restored snapshot", () => {
  async function startWithTwo() {
    const w = await start({}, { hasData: false });
    await w.skep("backup run data");
    await w.cluster.advance(10_000);
    const ids = () => w.stored().map(({ snapshot }) => snapshot.id.slice(0, 8));
    /** Returns the position of the snapshot that the command has restored. */
    const restore = async (flags: string) => {
      const { exit, err } = await w.skep(`backup restore -y ${flags}`);
      expect(exit, err).toBe(0);
      return ids().indexOf(/restored the snapshot (\w{8})/.exec(err)?.[1] ?? "");
    };
    return { ...w, ids, restore };
  }

  test.each([1, 2, 3])("is the default until the next backup, in any order of commands (seed %i)", async (seed) => {
    const w = await startWithTwo();
    const random = new SeededRandom(freshSeed(seed));
    let expected = 1;
    for (let step = 0; step < 8; step++) {
      const chosen = random.int(w.ids().length);
      const command = random.pick(["restore", "restore", "copy", "backup"]);
      if (command === "backup") await w.skep("backup run data");
      else await w.restore(`data --snapshot ${w.ids()[chosen]}${command === "copy" ? ` --as copy${step}` : ""}`);
      if (command !== "copy") expected = command === "backup" ? w.ids().length - 1 : chosen;
      const listed = (await w.skep("backup snapshots data --format {{.State}}")).out.split("\n");
      expect([listed.indexOf("latest"), await w.restore("data")]).toEqual([expected, expected]);
    }
  });

  test("is what --all brings back, and the state in the target knows it", async () => {
    const w = await startWithTwo();
    const stateOf = () => w.cluster.store.table("backup").get("@state")?.last?.id;
    const before = stateOf();
    await w.restore(`data --snapshot ${w.ids()[0]}`);
    await w.lose(w.home);
    expect([await w.restore("--all"), stateOf()]).toEqual([0, expect.not.stringMatching(before ?? "")]);
  });

  test("cannot be deleted before the next backup", async () => {
    const w = await startWithTwo();
    await w.restore("data");
    await w.skep("backup run data");
    await w.restore(`data --snapshot ${w.ids()[0]}`);
    expect(await w.skep("backup forget -y --generation 1 data")).toMatchObject(failed("the volume's latest backup"));
  });
});

describe("backup restore --overwrite", () => {
  const onWorker = [{ constraints: ["node.role==worker"] }, { managers: 3, hosts: 2 }] as const;
  const refuse = (name: keyof Restic) => (method: string) =>
    method === name ? Promise.reject(new SwarmError("Unknown", "a pack is damaged")) : undefined;

  test("deletes nothing without consent, or for a damaged backup", async () => {
    const w = await start();
    const before = w.cluster.running("db");
    expect(await w.skep("backup restore data --overwrite")).toMatchObject(failed(/DELETED.*Nothing was restored/s));
    w.storage.before = refuse("check");
    expect(await w.skep("backup restore data -y --overwrite")).toMatchObject(failed(/damaged\n$/));
    expect([w.copies(), w.cluster.running("db")]).toEqual([[`${w.home.name}:data`], before]);
  });

  test.each(["pin", "prefer"] as const)("keeps the task of %s stopped, and sets nothing aside", async (dataPolicy) => {
    const w = await start({ dataPolicy });
    w.accept();
    w.storage.before = async (method, _repository, signal) => {
      if (method !== "restoreDirectory") return;
      await sleep(w.cluster.clock, 600_000, signal);
      expect(w.cluster.running("db")).toEqual([]);
    };
    expect(await w.skep("backup restore data -y --overwrite")).toMatchObject({ exit: 0 });
    await w.runs();
    expect(w.copies()).toEqual([`${w.home.name}:data`]);
    expect(await w.skep("backup run data")).toMatchObject({ exit: 0 });
  });

  test.each(["the target", "an election"])("lets no task start empty when %s cuts it short", async (cause) => {
    const w = await start(...onWorker);
    w.accept();
    if (cause === "the target") w.storage.before = refuse("restoreDirectory");
    else w.during("restoreDirectory", () => w.cluster.managers.leader?.manager?.handOver());
    expect(await w.skep("backup restore data -y --overwrite")).toMatchObject(failed(/run (it|the restore) again/));
    w.storage.before = () => {};
    await w.cluster.throughout("the database waits", () => w.cluster.running("db").length === 0, 150_000);
    expect(await w.skep("backup restore --all")).toMatchObject({ exit: 0, out: "data\n" });
    await w.runs();
  });
});

test("a restore lists the snapshots once", async () => {
  const w = await start();
  w.storage.before = vi.fn();
  await w.skep("backup restore data --as copy");
  expect(vi.mocked(w.storage.before).mock.calls.map(([method]) => method)).toEqual(["snapshots", "restoreDirectory"]);
});

describe("a restore that is cut short leaves the data and no copy", () => {
  type Fixture = Awaited<ReturnType<typeof start>>;
  const managers = { managers: 3, hosts: 2 };
  const onWorker = { constraints: ["node.role==worker"] };
  const refuse = () => Promise.reject(new SwarmError("Unavailable", "the bucket is gone"));
  test.each<readonly [string, (w: Fixture) => unknown]>([
    ["by the target", (w) => (w.storage.before = (method) => (method === "restoreDirectory" ? refuse() : undefined))],
    ["by an election", (w) => w.during("restoreDirectory", () => w.cluster.managers.leader?.manager?.handOver())],
  ])("%s", async (_, arrange) => {
    const w = await start(onWorker, managers);
    const before = w.cluster.running("db").map(({ taskId }) => taskId);
    arrange(w);
    const { exit } = await w.skep("backup restore data -y");
    expect([exit, w.cluster.running("db").map(({ taskId }) => taskId)]).toEqual([1, before]);
    w.storage.before = () => {};
    await w.cluster.advance(30_000);
    w.accept();
    expect(await w.skep("backup restore data -y")).toMatchObject({ exit: 0 });
    await w.runs();
    expect(w.copies()).toEqual([`${w.home.name}:data`, `${w.home.name}:data.skep-aside`]);
  });

  test("by its client", async () => {
    const w = await start();
    const client = new AbortController();
    const before = w.cluster.running("db");
    w.during("restoreDirectory", () => client.abort());
    const events = w.cluster.leading?.recovery.restore({ volume: "data", mayReplace: true }, client.signal) ?? [];
    const read = async () => {
      for await (const _ of events) continue;
    };
    await expect(w.cluster.do(read())).rejects.toThrow();
    await w.cluster.advance(60_000);
    expect([w.copies(), w.cluster.running("db")]).toEqual([[`${w.home.name}:data`], before]);
  });
});

test("a restore outlives a restart of the node's daemon", async () => {
  const w = await start();
  w.during("restoreDirectory", () => {
    w.home.killDaemon();
    w.home.startDaemon();
  });
  w.accept();
  expect(await w.skep("backup restore data -y")).toMatchObject({ exit: 0 });
  await w.runs();
  expect(w.copies()).toEqual([`${w.home.name}:data`, `${w.home.name}:data.skep-aside`]);
});

test("no task starts on a copy whose leader stepped down while the copy got its name", async () => {
  const w = await start({ constraints: ["node.role==worker"] }, { managers: 3, hosts: 2 });
  await w.lose(w.home);
  const createVolume = w.other.engine.createVolume.bind(w.other.engine);
  const spy = vi.spyOn(w.other.engine, "createVolume").mockImplementation((name, ...rest) => {
    if (name === "data") void w.cluster.managers.leader?.manager?.handOver();
    return createVolume(name, ...rest);
  });
  expect(await w.skep("backup restore --all -y")).toMatchObject(failed("may or may not have happened"));
  spy.mockRestore();
  await w.cluster.throughout("the database waits", () => w.cluster.running("db").length === 0, 30_000);
  w.accept();
  expect(await w.skep("backup restore data -y")).toMatchObject({ exit: 0 });
  await w.runs();
});

describe("backup restore --all", () => {
  test("does nothing while the home has the data", async () => {
    const w = await start();
    expect(await w.skep("backup restore --all -y")).toEqual({
      exit: 0,
      out: "",
      err: "No volume has lost its data.\n",
    });
  });

  test("fills a new disk of the home without a question", async () => {
    const w = await start();
    await w.wipe(w.home);
    expect((await w.skep("service explain db")).out).toContain(
      "'skep backup restore data' to restore its latest backup",
    );
    w.accept();
    expect(await w.skep("backup restore --all")).toMatchObject({ exit: 0, out: "data\n" });
    await w.runs();
    expect(w.copies()).toEqual([`${w.home.name}:data`]);
  });

  test("asks whether a lost host is off, and chooses a node that suits the tasks", async () => {
    const w = await start({ constraints: ["node.labels.disk!=slow"] });
    for (const { name } of w.cluster.members.filter((host) => host !== w.home))
      await w.cluster.do(w.cluster.user.setLabel(name, "disk", "slow"));
    await w.lose(w.home);
    expect(await w.skep("backup restore --all -y")).toMatchObject(failed(/no node can store volume data.*disk/));
    const last = w.cluster.members.findLast((host) => host !== w.home) ?? expect.unreachable();
    await w.cluster.do(w.cluster.user.setLabel(last.name, "disk", "fast"));
    expect(await w.skep("backup restore --all")).toMatchObject(failed(`Power off ${w.home.name}`));
    w.accept();
    expect(await w.skep("backup restore --all", { stdin: "y\n" })).toMatchObject({ exit: 0 });
    await w.runs();
    expect(homeHost(w.cluster)).toBe(last);
  });

  test("leaves the data of a home that returns during the download", async () => {
    const w = await start();
    await w.lose(w.home);
    w.during("restoreDirectory", () => w.home.powerOn());
    const { exit, out, err } = await w.skep("backup restore --all -y");
    expect([exit, out, err]).toEqual([0, "", expect.stringContaining("its data is no longer lost")]);
    await w.runs();
    expect(w.copies()).toEqual([`${w.home.name}:data`]);
  });

  test("leaves a copy that the rows do not know, and says what to do", async () => {
    const w = await start();
    await w.lose(w.home);
    await w.cluster.do(w.other.engine.createVolume("data", {}, never));
    const content = { count: 7, lastWriter: "somebody", lastWriteMs: 0 };
    Object.assign(w.other.disk?.directoryOf("data") ?? {}, { content });
    expect(await w.skep("backup restore --all -y")).toMatchObject(
      failed(
        new RegExp(`${w.other.name} already has a non-empty volume with that name.*skep backup restore data`, "s"),
      ),
    );
    expect(w.other.disk?.directoryOf("data")?.content).toEqual(content);
  });

  test("leaves a stale copy that is newer than the backup", async () => {
    const w = await start();
    await w.skep(`volume move data ${w.other.name}`);
    await w.runs();
    await w.cluster.advance(15_000);
    await w.lose(w.other);
    expect(await w.skep("backup restore --all -y")).toMatchObject(
      failed(`${w.home.name} has a copy that may be newer than the backup`),
    );
  });

  test("does not overlook a database that has started empty under prefer", async () => {
    const w = await start({ dataPolicy: "prefer" });
    await w.lose(w.home);
    await w.runs();
    expect(await w.skep("backup restore --all -y")).toMatchObject(
      failed(/without its data.*skep backup restore data/s),
    );
  });

  test("fails for a volume without a backup", async () => {
    const w = await start({ labels: { "skep.backup": "off" } });
    await w.wipe(w.home);
    expect(await w.skep("backup restore --all -y")).toMatchObject(failed(/no snapshot of it.*volume forget data/s));
  });

  test("does not advise to give data up while the target is empty or unmounted", async () => {
    const w = await start();
    await w.wipe(w.home);
    w.storage.repositories.clear();
    const { exit, err } = await w.skep("backup restore --all -y");
    expect([exit, err.includes("forget")]).toEqual([1, false]);
  });
});
