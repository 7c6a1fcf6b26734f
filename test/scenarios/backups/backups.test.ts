// Scheduled backups in a whole cluster, through the command line.

import { afterEach, describe, expect, test, vi } from "vitest";
import { SwarmError, singleChunk, sleep } from "../../../src/base/index.ts";
import { Quiesce, Repository, TransferResult, TransferStep } from "../../../src/gen/skep/v1/transfer.ts";
import { createInsight } from "../../../src/manager/insight/index.ts";
import { latestSnapshot, longPauseError, type Restic, type SnapshotFacts } from "../../../src/model/index.ts";
import { ResticFailure } from "../../../src/restic/failures.ts";
import { MemoryRestic } from "../../../src/restic/index.ts";
import { backupPlansOf } from "../../../src/store/index.ts";
import { Quiescer } from "../../../src/worker/volumes/transfer/quiescer.ts";
import { commandLineOf } from "../../cli/support/cluster.ts";
import { contentOf } from "../../simulator/cluster/data/files.ts";
import { homeHost, prune } from "../../simulator/cluster/data/workload.ts";
import { SimCluster, type SimClusterOptions, type SimServiceOptions } from "../../simulator/cluster/index.ts";
import { Model } from "../../simulator/cluster/model.ts";
import { isCanary } from "../../support/tasks.ts";

afterEach(() => {
  vi.restoreAllMocks();
});

const hourMs = 3_600_000;
const dayMs = 86_400_000;
const url = "/mnt/backups";
const db: SimServiceOptions = { name: "db", volume: "data", stopGraceMs: 500, restartDelayMs: 0 };

async function start(options: Partial<SimServiceOptions> = {}, clusterOptions: SimClusterOptions = {}) {
  const cluster = await SimCluster.start({ hosts: 2, hasData: true, isSilent: true, ...clusterOptions });
  await cluster.do(cluster.user.create({ ...db, ...options }));
  await cluster.advance(5_000);
  const skep = commandLineOf(cluster);
  const { storage } = cluster.backupTarget;
  const realNow = cluster.clock.now.bind(cluster.clock);
  let offsetMs = 0;
  vi.spyOn(cluster.clock, "now").mockImplementation(() => realNow() + offsetMs);
  const fixture = {
    cluster,
    skep,
    storage,
    stored: (name = "volume-data", at = url) => [
      ...(storage.repositories.get(`${at}/${name}`)?.snapshots.values() ?? []),
    ],
    snapshots: (name = "volume-data", at = url) => fixture.stored(name, at).map(({ snapshot }) => snapshot),
    record: (id = "data") => cluster.store.table("backup").get(id) ?? expect.unreachable(),
    state: async (name = "data") =>
      new RegExp(`^${name}=(.*)$`, "m").exec((await skep("backup ls --format {{.Name}}={{.State}}")).out)?.[1],
    problems: async () => {
      const { control } = cluster.leading ?? expect.unreachable();
      const list = createInsight(async () => undefined).problems(control, control.view, {}, cluster.clock.now());
      return list.Problems.map(({ Kind }) => Kind).filter((kind) => kind.startsWith("backup"));
    },
    /** Moves the wall clock, and lets the loop act. */
    jump: async (ms: number) => {
      offsetMs += ms;
      await cluster.advance(45_000);
    },
    init: async (target = url) => {
      const { exit, out, err } = await skep(`backup init ${target}`);
      expect(exit, err).toBe(0);
      await cluster.advance(15_000);
      return /SKEPKEY-\S+/.exec(out)?.[0] ?? "";
    },
    /** Runs `act` when the next call of that method on the volume's repository has begun, and delays that call. */
    during: (method: keyof Restic, act: () => unknown) => {
      storage.before = async (called, { name }, signal) => {
        if (called !== method || name !== "volume-data") return;
        storage.before = () => {};
        void act();
        await sleep(cluster.clock, 8_000, signal);
      };
    },
  };
  // Far from midnight, so that only a test's own jumps cross a due time.
  offsetMs = dayMs + 6 * hourMs - (realNow() % dayMs);
  return fixture;
}

type Fixture = Awaited<ReturnType<typeof start>>;

async function expectSaved({ skep }: Fixture, line = "backup run data"): Promise<void> {
  const { exit, out, err } = await skep(line);
  expect([exit, out], err).toEqual([0, expect.stringContaining("data: saved")]);
}

test("backup run does not show the steps of an earlier run as its own", async () => {
  const w = await start();
  await w.init();
  w.storage.before = (_method, _repository, signal) => sleep(w.cluster.clock, 2_000, signal);
  await w.skep("backup run --detach data");
  await w.cluster.advance(1_000);
  const { err } = await w.skep("backup run data");
  expect(err).toMatch(/^data: waiting for an earlier run to finish\n/);
  expect(err.match(/uploading/g)).toHaveLength(1);
});

describe("backup init", () => {
  test("saves the volume and then the state at once, and again each night", async () => {
    const w = await start();
    const [container] = w.cluster.running("db");
    expect(await w.init()).toMatch(/^SKEPKEY-1-[\w-]{43}$/);
    const counts = () => [w.snapshots().length, w.snapshots("state").length];
    expect(counts()).toEqual([1, 1]);
    expect(w.stored("state")[0]?.content.toString()).toContain(w.snapshots()[0]?.id);
    expect(w.record().last?.pauseMs).toBeGreaterThan(0);
    await w.jump(12 * hourMs);
    expect(counts()).toEqual([1, 1]);
    await w.jump(7 * hourMs);
    expect(counts()).toEqual([2, 2]);
    expect(w.cluster.running("db")).toEqual([container]);
    expect([await w.state(), await w.state("@state"), await w.problems()]).toEqual(["ok", "ok", []]);
  });

  test("stores nothing if the target takes no snapshot, and the key was shown before any repository had it", async () => {
    const w = await start();
    w.storage.before = (method) => {
      if (method === "saveStream") throw new SwarmError("FailedPrecondition", "the backup target refuses the keys");
    };
    const failed = await w.skep(`backup init ${url}`);
    expect([failed.exit, w.cluster.store.cluster?.backups]).toEqual([1, undefined]);
    expect(failed.err).toContain("the backup target refuses the keys\nKeep the recovery key");
    w.storage.before = () => {};
    expect((await w.skep(`backup init ${url}`)).err).toContain("the recovery key is required");
    const wrong = await w.skep(`backup init ${url}`, { stdin: `SKEPKEY-1-${"a".repeat(43)}` });
    expect([wrong.exit, wrong.err]).toEqual([1, expect.stringContaining("the recovery key does not open")]);
    const again = await w.skep(`backup init ${url}`, { stdin: failed.out });
    expect([again.exit, again.out.includes("SKEPKEY")]).toEqual([0, false]);
  });

  test("a new target gets the same recovery key and a first backup, and the old target stays as it was", async () => {
    const w = await start();
    const key = await w.init();
    expect(await w.init("/mnt/other")).toBe("");
    expect(w.storage.repositories.get("/mnt/other/volume-data")?.passwords).toContain(key);
    expect([w.snapshots().length, w.snapshots("volume-data", "/mnt/other").length]).toEqual([1, 1]);
    expect(await w.state()).toBe("ok");
  });

  test("backup off asks first, and a later init with the key continues the generation", async () => {
    const w = await start();
    const key = await w.init();
    expect((await w.skep("backup off")).exit).toBe(1);
    expect((await w.skep("backup off --yes")).exit).toBe(0);
    await w.jump(2 * dayMs);
    expect([w.snapshots().length, await w.state(), await w.problems()]).toEqual([1, "kept", []]);
    expect((await w.skep("backup ls --format {{.Name}}:{{.Schedule}}")).out).toContain("data:off\n");
    expect((await w.skep("backup run")).err).toContain("the swarm has no backup target");
    expect((await w.skep(`backup init --yes ${url}`, { stdin: key })).exit).toBe(0);
    await w.cluster.advance(15_000);
    expect(w.snapshots().map(({ generation, isUnconfirmed }) => [generation, isUnconfirmed])).toEqual([
      [1, false],
      [1, false],
    ]);
  });

  test("a second swarm must confirm the takeover, and then the first writes nothing more", async () => {
    const first = await start();
    const second = await start({}, { seed: 2 });
    const key = await first.init();
    for (const [place, repository] of first.storage.repositories) second.storage.repositories.set(place, repository);
    second.storage.snapshotCount = 1_000;
    const refused = await second.skep(`backup init ${url}`, { stdin: key });
    expect([refused.exit, refused.out]).toEqual([
      1,
      expect.stringContaining("The target already contains the backups of a swarm"),
    ]);
    expect((await second.skep(`backup init --yes ${url}`, { stdin: key })).exit).toBe(0);
    await second.cluster.advance(15_000);
    const all = () => [first.snapshots(), first.snapshots("state")];
    const before = all();
    expect(before[0]?.map(({ isUnconfirmed }) => isUnconfirmed)).toEqual([false, true]);
    await first.jump(40 * dayMs);
    expect([all(), await first.problems()]).toEqual([before, ["backups-suspended"]]);
  });
});

describe("a clone of the swarm", () => {
  /** The same seed gives both swarms the same history. From here on, they share the target. */
  async function startBoth() {
    const labels = { "skep.backup.keep": "2d" };
    const original = await start({ labels });
    const clone = await start({ labels });
    await original.init();
    await clone.init();
    for (const [place, repository] of original.storage.repositories) {
      for (const password of clone.storage.repositories.get(place)?.passwords ?? []) repository.passwords.add(password);
      clone.storage.repositories.set(place, repository);
    }
    clone.storage.snapshotCount = 1_000;
    const latest = () => ["volume-data", "state"].map((name) => latestSnapshot(original.snapshots(name))?.id);
    return { original, clone, latest };
  }
  const lastOf = (w: Fixture) => ["data", "@state"].map((id) => w.record(id).last?.id);
  const reported = ["backup-of-state-failed", "backup-unconfirmed"];

  test("neither hides nor expires the original's backups until its own are accepted", async () => {
    const { original, clone, latest } = await startBoth();
    await original.jump(dayMs);
    const before = original.snapshots();
    for (let day = 0; day < 4; day++) await clone.jump(dayMs);
    expect([original.snapshots().slice(0, 2), latest()]).toEqual([before, lastOf(original)]);
    expect((await clone.problems()).sort()).toEqual(reported);
    expect((await clone.skep("backup run")).err).toContain("--accept @state");

    await original.jump(dayMs);
    expect([latest(), await original.problems()]).toEqual([lastOf(original), []]);

    await expectSaved(clone, "backup run --accept data @state");
    await original.jump(dayMs);
    expect([latest(), await clone.problems()]).toEqual([lastOf(clone), []]);
    expect((await original.problems()).sort()).toEqual(reported);
  });

  test("that backs up at the same moment leaves the choice to the user", async () => {
    const { original, clone } = await startBoth();
    await expectSaved(original);
    await clone.cluster.advance(1_000);
    await expectSaved(clone);
    const { exit, err } = await original.skep("backup restore --yes data");
    expect([exit, err]).toEqual([1, expect.stringContaining("two clones of the swarm")]);
    await original.jump(dayMs);
    expect(await original.state()).toBe("unconfirmed");
  });
});

describe("other data under the volume's name", () => {
  async function replaceByPrune(w: Fixture): Promise<void> {
    const home = homeHost(w.cluster) ?? expect.unreachable();
    await w.cluster.do(w.cluster.user.remove("db"));
    await w.cluster.advance(10_000);
    await w.cluster.do(prune(w.cluster, home, new Model()));
    await w.cluster.advance(70_000);
    expect(await w.state()).toBe("kept");
    await w.cluster.do(w.cluster.user.create({ ...db, labels: { "skep.backup.keep": "2d" } }));
    await w.cluster.advance(10_000);
  }

  test("is saved apart, never ages the earlier backups out, and is the latest only after --accept", async () => {
    const w = await start();
    await w.init();
    const [good] = w.snapshots();
    await replaceByPrune(w);
    expect(await w.problems()).toEqual(["backup-unconfirmed"]);
    const run = await w.skep("backup run data");
    expect([run.exit, run.err]).toEqual([1, expect.stringContaining("skep backup run --accept data")]);
    for (let day = 0; day < 5; day++) await w.jump(dayMs);
    expect(w.snapshots().map(({ generation }) => generation)).toEqual([1, 2, 2, 2]);
    expect(latestSnapshot(w.snapshots())).toBe(good);
    await expectSaved(w, "backup run --accept data");
    expect([latestSnapshot(w.snapshots()), await w.problems()]).toEqual([w.snapshots().at(-1), []]);
    expect(w.snapshots()[0]).toBe(good);
  });

  test("a volume that was emptied in place is not the latest either", async () => {
    const w = await start();
    await w.init();
    await w.cluster.do(w.cluster.user.scale("db", 0));
    await w.cluster.advance(5_000);
    const directory = homeHost(w.cluster)?.disk?.directoryOf("data") ?? expect.unreachable();
    directory.content = { ...directory.content, count: 0 };
    await w.jump(dayMs);
    expect(w.snapshots().map(({ isUnconfirmed }) => isUnconfirmed)).toEqual([false, true]);
  });

  test("a sudden loss is a problem, and the backup before it outlives its retention until a user forgets it", async () => {
    const w = await start({ labels: { "skep.backup.keep": "2d" } });
    await w.cluster.do(w.cluster.user.scale("db", 0));
    await w.cluster.advance(5_000);
    const directory = homeHost(w.cluster)?.disk?.directoryOf("data") ?? expect.unreachable();
    const nightWith = (count: number) => {
      directory.content = { ...directory.content, count };
      return w.jump(dayMs);
    };
    await nightWith(1e7);
    await w.init();
    const [good] = w.snapshots();
    for (let day = 1; day <= 6; day++) await nightWith(day * 1e6);
    expect([latestSnapshot(w.snapshots()), await w.problems()]).toEqual([good, ["backup-data-lost"]]);
    expect((await w.skep("backup ls")).out).toContain("its data shrank by 90 %");
    expect((await w.skep("backup forget -y data")).err).toContain("it contains the volume's latest backup");

    await expectSaved(w, "backup run --accept data");
    await nightWith(1e6);
    expect([await w.state(), await w.problems()]).toEqual(["ok", []]);
    expect((await w.skep("backup kept")).out).toMatch(/STATE\ndata +1 +1 .* replaced\n$/);
    for (const line of ["backup forget data", "backup forget -y --generation 2 data"])
      expect([(await w.skep(line)).exit, w.snapshots()[0]]).toEqual([1, good]);
    const rest = w.snapshots().slice(1);
    expect([(await w.skep("backup forget -y data")).exit, w.snapshots()]).toEqual([0, rest]);
  });

  test("a loss between a restore and the next backup is a problem too", async () => {
    const w = await start();
    await w.cluster.do(w.cluster.user.scale("db", 0));
    await w.cluster.advance(5_000);
    const resize = (count: number): void => {
      const directory = homeHost(w.cluster)?.disk?.directoryOf("data") ?? expect.unreachable();
      directory.content = { ...directory.content, count };
    };
    resize(1e7);
    await w.init();
    const [good] = w.snapshots();
    expect(await w.skep("backup restore -y data")).toMatchObject({ exit: 0 });
    resize(1e6);
    await w.jump(dayMs);
    expect([latestSnapshot(w.snapshots()), await w.problems()]).toEqual([good, ["backup-data-lost"]]);
  });

  test("the backups of a removed volume are listed until a user forgets them", async () => {
    const w = await start();
    await w.init();
    for (const line of ["service rm db", "volume rm data"]) {
      expect(await w.skep(line)).toMatchObject({ exit: 0 });
      await w.cluster.advance(20_000);
    }
    expect((await w.skep("backup kept")).out).toMatch(/^data +1 +1 .* removed$/m);
    expect((await w.skep("backup forget data")).out).toContain("No backup of data will be left");
    expect((await w.skep("backup forget -y data")).out).toBe("data: deleted generation 1\n");
    expect([w.snapshots(), await w.state()]).toEqual([[], undefined]);
  });

  test("a volume that its home has lost is not saved, and becomes late", async () => {
    const w = await start();
    await w.init();
    homeHost(w.cluster)?.powerOff();
    await w.cluster.advance(60_000);
    const run = await w.skep("backup run");
    expect([run.exit, run.out, run.err]).toEqual([
      1,
      expect.stringContaining("@state: saved"),
      expect.stringMatching(/data: .* is down/),
    ]);
    await w.jump(dayMs);
    expect([w.snapshots().length, await w.problems()]).toEqual([1, ["backup-late", "backup-failed"]]);
  });
});

test.each([
  ["at once", "viewer", 3],
  ["only after 30 days if a deployer can set it", "deployer", 6],
])("a shorter keep deletes backups %s", async (_, role, count) => {
  const w = await start();
  expect(await w.skep(`access create ci --role ${role}`)).toMatchObject({ exit: 0 });
  await w.init();
  expect((await w.skep("service update -d --no-resolve-image --label-add skep.backup.keep=2d db")).exit).toBe(0);
  await w.cluster.advance(15_000);
  for (let day = 0; day < 5; day++) await w.jump(dayMs);
  expect(w.snapshots()).toHaveLength(count);
  await w.jump(26 * dayMs);
  expect(w.snapshots()).toHaveLength(3);
});

describe("a volume that needs too long a pause", () => {
  /** `stops` has the volumes of each last pass with stopped tasks. */
  async function startBusy() {
    const w = await start({ labels: { "skep.group": "shop" } }, { hasData: false });
    await w.cluster.do(
      w.cluster.user.create({ ...db, name: "app", volume: "files", labels: { "skep.group": "shop" } }),
    );
    await w.cluster.advance(10_000);
    await w.init();
    const stops: string[] = [];
    const run = Reflect.get(Quiescer.prototype, "run");
    vi.spyOn(Quiescer.prototype, "run").mockImplementation(function (this: Quiescer, volumes, how, ...rest) {
      const names = volumes.map(({ name }) => name);
      if (how === Quiesce.PAUSE && names.includes("data")) return Promise.reject(longPauseError("the copy needs"));
      if (how === Quiesce.STOP) stops.push(names.join());
      return run.call(this, volumes, how, ...rest);
    });
    return { ...w, stops };
  }

  test("is saved with its own task stopped, but only once its backup is overdue", async () => {
    const w = await startBusy();
    const tasks = w.cluster.tasks("db").map(({ id }) => id);
    await w.jump(18 * hourMs);
    await w.jump(hourMs);
    expect([w.stops, w.snapshots().length, await w.problems()]).toEqual([[], 1, ["backup-failed"]]);
    await w.jump(hourMs);
    expect([w.stops, w.snapshots().length, await w.problems()]).toEqual([["data"], 2, []]);
    expect([w.cluster.tasks("db").map(({ id }) => id), w.cluster.running("db").length]).toEqual([tasks, 1]);
    expect(await w.skep("backup run data")).toMatchObject({ exit: 1, err: expect.stringContaining("overdue") });
  });

  test("is not stopped for its first long pause, if the backup is overdue for another reason", async () => {
    const w = await startBusy();
    w.storage.before = () => Promise.reject(new SwarmError("Unavailable", "the bucket is away"));
    await w.jump(2 * dayMs);
    w.storage.before = () => {};
    expect([(await w.skep("backup run data")).exit, w.stops]).toEqual([1, []]);
    await expectSaved(w);
  });
});

describe("faults", () => {
  test("a pause ends at its bound although the copy is slow to end", async () => {
    const w = await start();
    const { engine } = homeHost(w.cluster) ?? expect.unreachable();
    const run = Reflect.get(Quiescer.prototype, "run");
    vi.spyOn(Quiescer.prototype, "run").mockImplementationOnce(function (this: Quiescer, volumes, how, _work, signal) {
      return run.call(this, volumes, how, () => sleep(w.cluster.clock, 32_000, signal), signal);
    });
    const pause = vi.spyOn(engine, "pause");
    const unpause = vi.spyOn(engine, "unpause");
    await w.skep(`backup init ${url}`);
    await w.cluster.eventually("the pause begins", () => pause.mock.calls.length > 0);
    // The guard would act half a second later.
    await w.cluster.advance(10_100);
    expect(unpause).toHaveBeenCalledOnce();
  });

  test("a failing target pauses no task and forgets nothing, and the run is repeated until it succeeds", async () => {
    const w = await start({ labels: { "skep.backup.keep": "2d" } });
    await w.init();
    const pause = vi.spyOn(homeHost(w.cluster)?.engine ?? expect.unreachable(), "pause");
    w.storage.before = () => {
      throw new SwarmError("DeadlineExceeded", "the backup target is unreachable");
    };
    await w.jump(10 * dayMs);
    expect((await w.skep("backup ls")).out).toContain("data: the backup target is unreachable");
    expect(await w.problems()).toEqual(
      expect.arrayContaining(["backup-failed", "backup-late", "backup-of-state-failed"]),
    );
    expect(pause).not.toHaveBeenCalled();
    w.storage.before = () => {};
    await w.cluster.advance(150_000);
    expect([w.snapshots().length, await w.state(), pause.mock.calls.length]).toEqual([2, "ok", 1]);
  });

  test("a clock that jumps a year ahead and back costs no backup, and stops none", async () => {
    const w = await start();
    await w.init();
    await w.jump(365 * dayMs);
    await w.jump(-365 * dayMs);
    await w.jump(dayMs);
    expect(w.snapshots().map(({ number }) => number)).toEqual([1, 2, 3, 4]);
  });

  test("each week checks the next quarter and prunes, and damage stops all removals until a check passes", async () => {
    const w = await start({ labels: { "skep.backup.keep": "2d" } });
    await w.init();
    await w.skep("backup update --verify read");
    const calls: string[] = [];
    let isDamaged = false;
    w.storage.before = (method, { name }) => {
      if (name !== "volume-data" || !["check", "prune", "forget"].includes(method)) return;
      calls.push(method);
      if (isDamaged && method === "check")
        throw new SwarmError("FailedPrecondition", "the repository is damaged", { code: "bad-backup" });
    };
    for (const quarter of [1, 2]) {
      await w.jump(7 * dayMs);
      expect([w.record().check?.quarter, calls.splice(0)]).toEqual([quarter, ["check", "prune"]]);
    }
    isDamaged = true;
    const run = await w.skep("backup run --check data");
    expect([run.exit, run.err]).toEqual([
      1,
      expect.stringContaining("the integrity check failed: the repository is damaged"),
    ]);
    for (let day = 0; day < 3; day++) await w.jump(dayMs);
    expect([new Set(calls), await w.problems()]).toEqual([new Set(["check"]), ["backup-check-failed"]]);
    isDamaged = false;
    await expectSaved(w, "backup run --check data");
    expect(await w.problems()).toEqual([]);
  });

  test("a repository that somebody has deleted is made again", async () => {
    const w = await start();
    await w.init();
    w.storage.repositories.delete(`${url}/volume-data`);
    await expectSaved(w);
    expect(w.snapshots()).toHaveLength(1);
  });

  test("an interrupted command leaves the run going", async () => {
    const w = await start();
    await w.init();
    const { exit, err } = await w.skep("backup run data", { interruptAtMs: 300 });
    expect([exit, err]).toEqual([130, expect.stringContaining("the backups continue in the background")]);
    await w.cluster.advance(10_000);
    expect(w.snapshots()).toHaveLength(2);
  });
});

test.each([
  { freeMb: 20_000, isBusy: false, steps: ["UPLOAD"], says: "data: saved" },
  { freeMb: 2_500, isBusy: false, steps: ["DRAFT", "PUBLISH"], says: "data: saved" },
  { freeMb: 2_500, isBusy: true, steps: ["DRAFT", "UPLOAD"], says: "data: saved" },
  { freeMb: 1_100, isBusy: true, steps: ["DRAFT"], says: "The disk has too little free space for a staging copy" },
])("a volume of 1 GB with $freeMb MB free, too busy for restic: $isBusy, takes $steps", async (row) => {
  const w = await start();
  await w.init();
  const { transfers } = w.cluster.leading ?? expect.unreachable();
  const run = transfers.run.bind(transfers);
  const steps: string[] = [];
  // Simulated disks have no size.
  vi.spyOn(transfers, "run").mockImplementation(async (nodeId, order, ...rest) => {
    steps.push(...(["DRAFT", "PUBLISH", "UPLOAD"] as const).filter((name) => TransferStep[name] === order.step));
    const size = order.step === TransferStep.SCAN && { size: { bytes: 1e9, files: 2 }, changedBytes: 1e9 };
    return { ...(await run(nodeId, order, ...rest)), ...size, free: { bytes: row.freeMb * 1e6, files: 0 } };
  });
  w.storage.before = async (method, _, signal) => {
    if (method === "saveDraft" && row.isBusy) await sleep(w.cluster.clock, 11_000, signal);
  };
  const { out, err } = await w.skep("backup run data");
  expect([steps, out + err]).toEqual([row.steps, expect.stringContaining(row.says)]);
});

test.each([
  { method: "saveDirectory", line: "backup run data" },
  { method: "restoreDirectory", line: "backup restore --yes data" },
] as const)("the staging copy of $line goes although no leader returns", async ({ method, line }) => {
  const w = await start({ constraints: ["node.role==worker"] }, { managers: 3 });
  await w.init();
  const { engine } = homeHost(w.cluster) ?? expect.unreachable();
  const volumes = () => w.cluster.do(engine.volumes({}, new AbortController().signal));
  const followers = ["m1", "m2", "m3"].filter((name) => name !== w.cluster.managers.leader?.name);
  w.during(method, () => {
    for (const name of followers) w.cluster.clock.after(0, () => w.cluster.host(name).powerOff());
  });
  await w.skep(line, { interruptAtMs: 6_000 });
  expect(await volumes()).toHaveLength(2);
  await w.cluster.advance(90_000);
  expect(await volumes()).toEqual(["data"]);
});

describe("the proof of a backup", () => {
  /** `week` lets a week pass, and returns what was downloaded from the volume's repository. */
  async function watched() {
    const w = await start({ labels: { "skep.backup.keep": "2d" } });
    await w.init();
    const checks = vi.spyOn(MemoryRestic.prototype, "check");
    const restores = vi.spyOn(MemoryRestic.prototype, "restoreDirectory");
    const week = async (): Promise<string> => {
      for (const spy of [checks, restores]) spy.mockClear();
      await w.jump(7 * dayMs);
      const subsets = checks.mock.calls.flatMap(([{ name }, subset]) => (name === "volume-data" && subset) || []);
      return [
        ...restores.mock.calls.map(() => "restore"),
        ...subsets.map((each) => Object.values(each).join("/")),
      ].join();
    };
    return { ...w, checks, restores, week };
  }

  test("is a restore in every fourth week, which replaces the quarters until a user turns it off", async () => {
    const w = await watched();
    const tested = async () => (await w.skep("backup ls --format {{.LastRestoreTest}}")).out;
    expect(await tested()).toBe("never\nnever\n");
    for (const downloads of ["restore", "", "", "", "restore"]) expect(await w.week()).toBe(downloads);
    expect(await tested()).toMatch(/^(\d+ seconds ago\n){2}$/);
    expect((await w.skep("backup update --verify no")).err).toContain("--verify must be one of restore, read, off");
    expect((await w.skep("backup update")).err).toContain("give --checkouts, --schedule or --verify");
    await w.skep("backup update --verify off");
    await w.init("/mnt/other");
    expect([await w.week(), await w.problems()]).toEqual(["", []]);
    expect((await w.skep("backup ls")).out).toContain("Restore tests are disabled");
  });

  test("fails if other files come back, and no backup expires until a test passes", async () => {
    const w = await watched();
    w.restores.mockResolvedValue(undefined);
    expect(await w.week()).toBe("restore,1/1");
    expect([await w.state(), await w.problems()]).toEqual(["check failed", ["backup-restore-test-failed"]]);
    expect((await w.skep("backup ls")).out).toMatch(/data: the restore test failed: .*files differ/);
    for (let day = 0; day < 3; day++) await w.jump(dayMs);
    expect(w.snapshots()).toHaveLength(5);
    w.restores.mockRestore();
    expect((await w.skep("backup run --test-restore data")).out).toContain("restore tested");
    expect(await w.problems()).toEqual([]);
  });

  test("reads a quarter if the home lacks room, and repeats only that quarter after a throttle", async () => {
    const w = await watched();
    w.restores.mockRejectedValue(new SwarmError("ResourceExhausted", "no room"));
    expect([await w.week(), await w.problems()]).toEqual(["restore,1/4", []]);
    expect((await w.skep("backup ls")).out).toMatch(/data: the restore test could not run: .*no room/);
    w.checks.mockRejectedValue(new SwarmError("DeadlineExceeded", "the backup target is overloaded"));
    for (let count = 0; count < 3; count++) expect(await w.week()).toBe("restore,2/4");
    expect([w.snapshots().length, (await w.problems())[0]]).toEqual([3, "backup-check-failed"]);
  });

  const failure = (cause: "capped" | "denied") => new ResticFailure(cause, Repository.fromPartial({ url, name: "x" }));

  test("waits four weeks after a download cap, which is no damage and stops no expiry", async () => {
    const w = await watched();
    w.restores.mockRejectedValue(failure("capped"));
    expect(await w.week()).toBe("restore");
    expect((await w.skep("backup ls")).out).toContain("has reached its download or transaction cap");
    for (let count = 0; count < 3; count++) expect(await w.week()).toBe("");
    expect([w.snapshots().length, await w.state(), await w.problems()]).toEqual([3, "ok", ["backup-check-failed"]]);
    await w.skep("backup update --verify off");
    expect(await w.problems()).toEqual([]);
    await w.skep("backup update --verify restore");
    w.restores.mockReset();
    expect([await w.week(), await w.problems()]).toEqual(["restore", []]);
  });

  test("keeps a finding while a cap prevents the read that could clear it", async () => {
    const w = await watched();
    w.checks.mockRejectedValue(new SwarmError("FailedPrecondition", "damaged", { code: "bad-backup" }));
    await w.week();
    w.checks.mockRejectedValue(failure("capped"));
    await w.week();
    w.checks.mockReset();
    expect([await w.week(), await w.state(), w.snapshots().length]).toEqual(["", "check failed", 4]);
  });

  test.each([failure("denied"), new SwarmError("Unknown", "restic failed: something new")])(
    "warns of an error that is no finding, and concludes nothing: $message",
    async (error) => {
      const w = await watched();
      for (const spy of [w.restores, w.checks]) spy.mockRejectedValue(error);
      for (let count = 0; count < 4; count++) expect(await w.week()).toBe("restore,1/4");
      expect(w.record().check).toMatchObject({
        isInconclusive: true,
        failure: error.message,
        restoreTest: { failure: "" },
      });
      expect(await w.problems()).toContain("backup-restore-test-failed");
      expect(w.snapshots()).toHaveLength(3);
    },
  );
});

describe("a backup meets", () => {
  const events: Record<string, (w: Fixture) => unknown> = {
    "a drain": ({ cluster }) => cluster.user.setAvailability(homeHost(cluster)?.name ?? "", "DRAIN"),
    "an update": ({ cluster }) => cluster.user.force("db"),
    "an election": ({ cluster }) => cluster.managers.leader?.manager?.handOver(),
    "the death of the leader": ({ cluster }) => {
      const { leader } = cluster.managers;
      const host = cluster.host(leader?.name ?? "");
      host.killDaemon();
      cluster.clock.after(10_000, () => host.startDaemon());
    },
    "the death of the home's daemon": ({ cluster }) => {
      const host = homeHost(cluster);
      host?.killDaemon();
      cluster.clock.after(3_000, () => host?.startDaemon());
    },
  };
  /** The run prepares, copies, pauses, uploads and ends within these times. */
  const delaysMs = [50, 150, 350, 550, 800, 1_200, 1_600];

  test.each(Object.keys(events))("%s in each of its steps, and both end well", async (name) => {
    const w = await start({ constraints: ["node.role==worker"] }, { managers: 3 });
    const { cluster } = w;
    await w.init();
    for (const delayMs of delaysMs) {
      const confirmed = cluster.data?.writes.confirmed.count ?? 0;
      cluster.clock.after(delayMs, () => void events[name]?.(w));
      await expectSaved(w);
      await cluster.advance(25_000);
      const last = w.stored().find(({ snapshot }) => snapshot.id === w.record().last?.id) ?? expect.unreachable();
      expect(contentOf(last.content).count).toBeGreaterThanOrEqual(confirmed);
      expect(cluster.running("db")).toHaveLength(1);
      expect(cluster.store.table("volume").get("data")?.failure).toBeUndefined();
      if (name !== "a drain") continue;
      const drained = cluster.members.filter((host) => host.name.startsWith("w") && host !== homeHost(cluster));
      expect(drained.map((host) => cluster.node(host.name).spec?.availability)).toEqual([2]);
      await cluster.do(cluster.user.setAvailability(drained[0]?.name ?? "", "ACTIVE"));
    }
    expect(new Set(w.snapshots().map(({ generation, isUnconfirmed }) => `${generation} ${isUnconfirmed}`))).toEqual(
      new Set(["1 false"]),
    );
    expect(await w.problems()).toEqual([]);
  });

  test("a move that ends during the upload, and the next backup continues the generation", async () => {
    const w = await start();
    await w.init();
    const other = w.cluster.members.find((host) => host !== homeHost(w.cluster));
    w.during("saveDirectory", () => w.cluster.user.moveVolume("data", other?.name ?? ""));
    await expectSaved(w);
    expect(homeHost(w.cluster)).toBe(other);
    await expectSaved(w);
    expect(w.snapshots().map(({ generation }) => generation)).toEqual([1, 1, 1]);
  });
});

describe("a backup beside", () => {
  test("a canary saves the volume before and after the promotion", async () => {
    const w = await start({ labels: { "skep.canary": "1", "skep.data.writers": "many" } }, { hasData: false });
    await w.init();
    w.cluster.clock.after(350, () => void w.cluster.user.setImage("db", "nginx:2"));
    await expectSaved(w);
    await w.cluster.advance(20_000);
    expect(w.cluster.tasks("db").some(isCanary)).toBe(true);
    await expectSaved(w);
    await w.cluster.do(w.cluster.user.steer("promote", "db"));
    await expectSaved(w);
    await w.cluster.advance(20_000);
    expect([w.cluster.running("db").length, await w.state()]).toEqual([1, "ok"]);
  });

  test("a cron job on the same volume fails no run of the job", async () => {
    const w = await start({}, { hasData: false });
    const labels = { "skep.cron": "*/2 * * * * *", "skep.cron.history": "100" };
    await w.cluster.do(
      w.cluster.user.create({ name: "tick", mode: "replicated-job", volume: "data", sim: "exit=0@1s", labels }),
    );
    await w.init();
    for (let count = 0; count < 5; count++) await expectSaved(w);
    const { out } = await w.skep("job history --format {{.State}} tick");
    expect([/complete/i.test(out), /failed/i.test(out)], out).toEqual([true, false]);
  });
});

test("a dump runs in the task of the present spec, and a service without a task gets its files saved", async () => {
  const w = await start({ labels: { "skep.backup.dump": "dump --all" } });
  const { transfers } = w.cluster.leading ?? expect.unreachable();
  const run = transfers.run.bind(transfers);
  const dumps: unknown[] = [];
  // Simulated containers run no commands.
  vi.spyOn(transfers, "run").mockImplementation(async (nodeId, order, ...rest) => {
    if (order.step !== TransferStep.DUMP) return run(nodeId, order, ...rest);
    dumps.push(order.dump);
    return TransferResult.fromPartial({ saved: { id: "dump", bytes: 1 } });
  });
  await w.init();
  await w.cluster.do(w.cluster.user.setImage("db", "nginx:2"));
  await w.cluster.eventually("the old task has stopped", () => w.cluster.running("db").length === 0);
  expect((await w.skep("backup run data")).out).toContain("data: saved a dump");
  const taskIds = w.cluster
    .tasks("db")
    .toSorted((a, b) => a.revision - b.revision)
    .map(({ id }) => id);
  expect(dumps).toEqual(taskIds.map((taskId) => ({ taskId, leastBytes: 0, argv: ["dump", "--all"] })));
  expect(w.snapshots()).toEqual([]);
  await w.cluster.do(w.cluster.user.scale("db", 0));
  await w.cluster.advance(5_000);
  await expectSaved(w);
  expect(w.snapshots().map(({ kind }) => kind)).toEqual(["files"]);
});

test.each([
  ["by default", { "skep.backup.load": "load" }, "", false],
  ["with --verify restore", { "skep.backup.load": "load" }, "restore", true],
  ["without a load command", {}, "", true],
  ["without a load command, with --verify load", {}, "load", false],
])("a restore test of a dump that cannot be loaded, %s", async (_, labels, verify, passes) => {
  const w = await start({ labels: { "skep.backup.dump": "dump", ...labels } });
  const { transfers } = w.cluster.leading ?? expect.unreachable();
  const run = transfers.run.bind(transfers);
  // Simulated containers run no commands.
  vi.spyOn(transfers, "run").mockImplementation(async (nodeId, order, signal, ...rest) => {
    if (order.step === TransferStep.TEST_RESTORE) throw new SwarmError("Unknown", "not loaded", { code: "bad-backup" });
    if (order.step !== TransferStep.DUMP) return run(nodeId, order, signal, ...rest);
    const facts = { ...order.snapshot, kind: "dump", labels: {}, idMapping: "" } as SnapshotFacts;
    const restic = new MemoryRestic(undefined, w.storage);
    const saved = await restic.saveStream(order.repository, singleChunk(Buffer.from("rows")), facts, { signal });
    return TransferResult.fromPartial({ saved });
  });
  await w.init();
  if (verify) await w.skep(`backup update --verify ${verify}`);
  const { exit, err } = await w.skep("backup run -q --test-restore data");
  expect([exit, err]).toEqual(passes ? [0, ""] : [1, expect.stringContaining("not loaded")]);
});

describe("what users see", () => {
  test("backup ls names the data that no backup holds, and plan and explain say what is saved", async () => {
    const w = await start({ labels: { "skep.backup": "0 * * * *", "skep.backup.keep": "90d" } }, { hasData: false });
    expect((await w.skep("service explain db")).out).toContain(
      "Backups are not enabled until you run 'skep backup init'",
    );
    for (const flags of [
      "--name cache --backup off --mount src=cache,dst=/c",
      "--name web --replicas 2 --mount src=shared,dst=/s --mount type=bind,src=/srv/uploads,dst=/u --mount dst=/anonymous",
    ])
      expect((await w.skep(`service create --detach --no-resolve-image ${flags} nginx`)).exit).toBe(0);
    await w.cluster.advance(10_000);
    await w.init();
    const { out } = await w.skep("backup ls");
    expect(out.split("NOT BACKED UP")[1]?.replace(/ +/g, " ")).toBe(` USED BY REASON
/anonymous web it is an anonymous volume
/srv/uploads web it is a bind mount without a home node
cache cache its label skep.backup is off
shared web it has no home node: each node has its own copy

Target: ${url}
`);
    const saves = /Backups save data on the schedule 0 \* \* \* \* \(UTC\), and are kept for\s+90\s+days/;
    expect((await w.skep("service explain db")).out).toMatch(new RegExp(`^backup: ${saves.source}`, "m"));
    expect((await w.skep("service plan --no-resolve-image --backup off db")).out).toContain(
      "Its volumes are not backed up.",
    );
  });

  test("one service's off does not end the backups of a volume that another service writes", async () => {
    const w = await start({ labels: { "skep.backup": "off" } }, { hasData: false });
    await w.cluster.do(w.cluster.user.create({ ...db, name: "second" }));
    await w.init();
    expect(w.snapshots()).toHaveLength(1);
  });

  test("a dump beside several volumes must name its volume, and the others are saved as files", async () => {
    const w = await start({}, { hasData: false });
    const mounts = "--mount src=uploads,dst=/u --mount src=rows,dst=/d";
    const create = `service create -d --no-resolve-image --name app ${mounts} --backup-dump dump`;
    expect((await w.skep(`${create} app:1`)).err).toContain("needs skep.backup.dump.path");
    expect((await w.skep(`${create} --backup-dump-path /x app:1`)).err).toContain("that the service writes to: /");
    expect((await w.skep(`${create} --backup-dump-path /d app:1`)).exit).toBe(0);
    await w.cluster.advance(5_000);
    const dumped = backupPlansOf(w.cluster.store).flatMap(({ id, dump }) => (dump ? id : []));
    expect(dumped).toEqual(["rows"]);
  });

  test("a removed service's labels still hold for its volume, also while a job names it", async () => {
    const w = await start({ labels: { "skep.backup": "off" } }, { hasData: false });
    await w.cluster.do(
      w.cluster.user.create({ name: "job", mode: "replicated-job", volume: "data", sim: "exit=0@1s" }),
    );
    await w.init();
    await w.cluster.do(w.cluster.user.remove("db"));
    await w.jump(dayMs);
    expect([w.snapshots(), w.record().labels, w.snapshots("state").length]).toEqual([[], { "skep.backup": "off" }, 2]);
  });
});

describe("a user is told", () => {
  test("that a plain restore skips the snapshots that an earlier restore has rejected", async () => {
    const w = await start({}, { hasData: false });
    await w.init();
    await expectSaved(w);
    const restore = async (flags = "") => (await w.skep(`backup restore --yes data${flags}`)).err;
    expect(await restore()).not.toContain("WARNING");
    expect(await restore(` --snapshot ${w.snapshots()[0]?.id}`)).not.toContain("WARNING");
    expect(await restore()).toMatch(/WARNING: data was last restored from this snapshot.*--snapshot/);
    await expectSaved(w);
    expect(await restore()).not.toContain("WARNING");
  });

  test("where the names of the backups are", async () => {
    const w = await start();
    await w.init();
    expect((await w.skep("backup restore db")).err).toContain("no snapshot of volume db: 'skep backup ls' shows");
  });

  test("that a new service mounts a removed volume with backups", async () => {
    const w = await start({}, { hasData: false });
    await w.init();
    const recreate = async (...lines: readonly string[]) => {
      for (const line of ["service rm db", ...lines]) {
        expect(await w.skep(line)).toMatchObject({ exit: 0 });
        await w.cluster.advance(10_000);
      }
      const { err } = await w.skep("service create -d --no-resolve-image --name db --mount src=data,dst=/data nginx");
      await w.cluster.advance(10_000);
      return err;
    };
    expect(await recreate()).not.toContain("was removed");
    expect(await recreate("volume rm data")).toContain("db may start empty. 'skep backup restore data' restores");
  });
});
