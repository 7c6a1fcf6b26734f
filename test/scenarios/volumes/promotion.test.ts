// A standby becomes the home, after the loss of a host or in a move: whole clusters on virtual time.

import { afterEach, describe, expect, test, vi } from "vitest";
import { atMost, SwarmError } from "../../../src/base/index.ts";
import { runCli } from "../../../src/cli/index.ts";
import { withoutParts } from "../../../src/cli/problems.ts";
import { TransferStep } from "../../../src/gen/skep/v1/transfer.ts";
import { MovePhase } from "../../../src/gen/skep/v1/volume.ts";
import { publicProblems } from "../../../src/manager/insight/index.ts";
import { type Order, TransferJobs } from "../../../src/manager/volumes/transfer/index.ts";
import { copiesOf } from "../../../src/model/index.ts";
import { commandLineOf, transportOf } from "../../cli/support/cluster.ts";
import { fakeIo } from "../../cli/support/io.ts";
import { groupVolumes } from "../../simulator/cluster/checks/recovery.ts";
import { dataOf } from "../../simulator/cluster/data/data.ts";
import { type Content, noWrites } from "../../simulator/cluster/data/disk.ts";
import type { SimClusterOptions } from "../../simulator/cluster/index.ts";
import { StandbySwarm } from "../../support/standbys.ts";

afterEach(() => {
  vi.restoreAllMocks();
});

const restoreAll = "backup restore --all --yes";

/** The database runs on w1. */
async function started(options: SimClusterOptions = {}) {
  const swarm = await StandbySwarm.start({ hosts: 2, isSilent: true, ...options });
  const { cluster } = swarm;
  await swarm.create({ stopGraceMs: 500, restartDelayMs: 0 });
  await swarm.untilCurrent();
  const skep = commandLineOf(cluster);
  const row = () => cluster.store.table("volume").get("data") ?? expect.unreachable();
  const contentOn = (host: string): Content => cluster.host(host).disk?.directoryOf("data")?.content ?? noWrites;
  return {
    swarm,
    cluster,
    skep,
    row,
    contentOn,
    stateOn: (host: string) => copiesOf(row()).find(({ nodeId }) => nodeId === cluster.host(host).nodeId)?.state,
    runsOn: (host: string) =>
      cluster.eventually(
        `db runs on ${host}`,
        () => !!cluster.leading && cluster.running("db")[0]?.nodeId === cluster.host(host).nodeId && !row().move,
        180_000,
      ),
    /** Cuts off a host that goes on writing, and then powers it off. The user accepts the loss of those writes. */
    async lose(host: string) {
      cluster.host(host).cutLine();
      await cluster.advance(5_000);
      cluster.host(host).powerOff();
      cluster.host(host).healLine();
      await cluster.eventually("the host is down", () => !cluster.isReady(host));
      const copy = swarm.poolsOf(host === "w1" ? "w2" : "w1").copies.at(-1)?.files?.["data"];
      dataOf(cluster).writes.asks(copy ?? expect.unreachable());
    },
    /** Runs a command whose leader may die. The simulated connection would then never close. */
    skepAtMost(line: string) {
      const io = { ...fakeIo({ transport: transportOf(cluster, false) }), sleep: () => new Promise<void>(() => {}) };
      return cluster.do(atMost(cluster.clock, 40_000, runCli(line.split(" "), io)));
    },
  };
}

type World = Awaited<ReturnType<typeof started>>;

/** Calls `act` before and after each step that the leader requests. */
function aroundSteps(act: (order: Order, when: "before" | "after") => void): void {
  const run = Reflect.get(TransferJobs.prototype, "run");
  vi.spyOn(TransferJobs.prototype, "run").mockImplementation(async function (this: TransferJobs, ...args) {
    act(args[1], "before");
    const result = await run.apply(this, args);
    act(args[1], "after");
    return result;
  });
}

const faults: Record<string, (world: World) => void> = {
  leader: ({ cluster }) => void cluster.restartManager(),
  standby({ cluster }) {
    cluster.host("w2").killDaemon();
    cluster.clock.after(500, () => cluster.host("w2").startDaemon());
  },
  home({ cluster }) {
    cluster.host("w1").killDaemon();
    cluster.clock.after(500, () => cluster.host("w1").startDaemon());
  },
};

/** Injects a fault at one of the moments around the steps that `counts` selects. Returns whether there was such a moment. */
function injectAt(moment: number, fault: () => void, counts: (order: Order) => boolean): () => boolean {
  let seen = 0;
  aroundSteps((order) => {
    if (counts(order) && seen++ === moment) fault();
  });
  return () => seen > moment;
}

describe("the loss of a host", () => {
  test("is repaired from the standby without a bucket, and the old host returns as the standby with its last writes", async () => {
    const w = await started();
    const { cluster, swarm } = w;
    await w.lose("w1");
    const copy = swarm.poolsOf("w2").copies.at(-1) ?? expect.unreachable();
    const left = w.contentOn("w1");
    expect(await w.skep("backup restore --all")).toMatchObject({
      exit: 1,
      err: expect.stringContaining("Power off w1"),
    });
    expect(await w.skep(`backup restore --all --yes`)).toMatchObject({
      exit: 0,
      out: "data\n",
      err: expect.stringContaining(
        `the standby on w2 with the data from ${new Date(copy.timeMs).toISOString().slice(0, 19)}`,
      ),
    });
    await w.runsOn("w2");
    expect(w.contentOn("w2").count).toBeGreaterThanOrEqual(copy.files?.["data"]?.count ?? Number.NaN);
    expect(swarm.rows).toMatchObject([
      { epoch: 2, home: cluster.host("w2").nodeId, nodeId: cluster.host("w1").nodeId },
    ]);
    expect(await w.skep(restoreAll)).toMatchObject({ exit: 0, err: "No volume has lost its data.\n" });

    cluster.host("w1").powerOn();
    await swarm.untilCurrent();
    await w.skep("volume prune -f");
    expect([w.stateOn("w1"), w.contentOn("w1"), swarm.poolsOf("w1").received.full]).toEqual(["diverged", left, 0]);
    expect(w.row().warning?.message).toContain("has writes that the tasks do not see");

    // A second loss sets that copy aside, which still has the only record of those writes.
    await w.lose("w2");
    expect((await w.skep(restoreAll)).err).toContain("The previous data is in volume data.skep-aside-");
    await w.runsOn("w1");
    await cluster.advance(70_000);
    await w.skep("volume prune -f");
    expect(
      cluster
        .host("w1")
        .disk?.copiesOf("data")
        .map(({ content }) => content),
    ).toContainEqual(left);
  });

  test("is one problem, which names the standby and the command", async () => {
    const w = await started();
    await w.lose("w1");
    await w.cluster.advance(120_000);
    const problems = withoutParts(
      publicProblems(w.cluster.leading?.control ?? expect.unreachable(), w.cluster.clock.now()),
    );
    // The simulated manager has no agent.
    expect(problems.map(({ Kind, Object: { Name } }) => `${Kind} ${Name}`)).toEqual([
      "node-not-ready m1",
      "volume-lost data",
    ]);
    expect(JSON.stringify(problems)).toMatch(
      /from the standby on w2 loses.*'skep backup restore --all' once w1 is powered off/,
    );
    expect(JSON.stringify(problems)).not.toContain("volume forget");
  });

  test("takes the last complete snapshot while a later one is still arriving, also on a drained node", async () => {
    const w = await started();
    const pools = w.swarm.poolsOf("w2");
    await w.cluster.do(w.cluster.user.setAvailability("w2", "DRAIN"));
    pools.receiveMs = 600_000;
    Object.assign(w.cluster.host("w2").disk ?? {}, { isIdle: true });
    await w.cluster.advance(15_000);
    const complete = pools.copies.at(-1)?.files?.["data"];
    await w.lose("w1");
    expect(await w.skep(restoreAll)).toMatchObject({
      exit: 0,
      err: expect.not.stringContaining("WARNING"),
    });
    await w.runsOn("w2");
    expect([w.contentOn("w2"), w.stateOn("w2")]).toEqual([complete, "home"]);
  });

  test("leaves nothing to report if the project was idle", async () => {
    const w = await started();
    Object.assign(w.cluster.host("w1").disk ?? {}, { isIdle: true });
    await w.cluster.advance(25_000);
    await w.lose("w1");
    await w.skep(restoreAll);
    w.cluster.host("w1").powerOn();
    await w.swarm.untilCurrent();
    expect([w.stateOn("w1"), w.row().warning]).toEqual(["superseded", undefined]);
  });

  test("takes the newer of the standby and the backup, and needs no working bucket", async () => {
    const sourceAfter = async (prepare: (w: World) => Promise<unknown>) => {
      const w = await started();
      await w.skep("backup init /mnt/backups");
      await w.cluster.advance(40_000);
      await prepare(w);
      await w.lose("w1");
      const { exit, err } = await w.skep(restoreAll);
      await w.runsOn("w2");
      return [exit, /restored the (\w+)/.exec(err)?.[1], err.includes("WARNING")];
    };
    expect(await sourceAfter(async () => {})).toEqual([0, "standby", false]);
    const breakBucket = async ({ cluster }: World) => {
      cluster.backupTarget.storage.before = () => {
        throw new SwarmError("Unavailable", "the target is down");
      };
    };
    expect(await sourceAfter(breakBucket)).toEqual([0, "standby", true]);
    const fallBehind = async (w: World) => {
      // A simulated pool cannot be backed up, so the data leaves it.
      Object.assign(w.swarm.poolsOf("w1"), { members: [], obstacle: "it is broken" });
      await w.cluster.advance(80_000);
      expect(await w.skep("backup run data")).toMatchObject({ exit: 0 });
      dataOf(w.cluster).writes.asks(undefined);
    };
    expect(await sourceAfter(fallBehind)).toEqual([0, "snapshot", false]);
  });

  test("does not pass over a standby that fails to respond", async () => {
    const w = await started();
    await w.lose("w1");
    aroundSteps(({ step }) => {
      if (step === TransferStep.STANDBY_LIST) throw new SwarmError("Unavailable", "it is busy");
    });
    const { exit, err } = await w.skep(restoreAll);
    expect([exit, err]).toEqual([1, expect.stringContaining("its standby on w2 is not responding")]);
  });

  test("changes no home if the host returns during the promotion, and its standby goes on", async () => {
    const w = await started();
    await w.lose("w1");
    const run = Reflect.get(TransferJobs.prototype, "run");
    vi.spyOn(TransferJobs.prototype, "run").mockImplementation(async function (this: TransferJobs, ...args) {
      const result = await run.apply(this, args);
      if (args[1].step !== TransferStep.STANDBY_PROMOTE) return result;
      w.cluster.host("w1").powerOn();
      return new Promise((resolve) => w.cluster.clock.after(5_000, () => resolve(result)));
    });
    expect(await w.skep(restoreAll)).toMatchObject({ out: "", err: expect.stringContaining("data is on w1") });
    await w.runsOn("w1");
    await w.swarm.untilCurrent();
    expect([w.swarm.standby, w.stateOn("w2"), w.swarm.poolsOf("w2").received.full]).toEqual(["w2", "superseded", 1]);
  });

  test.each(["leader", "standby"])("is repaired by a second command if the %s dies at any step", async (victim) => {
    for (let moment = 0, wasReached = true; wasReached; moment++) {
      const w = await started();
      await w.lose("w1");
      const expected = w.swarm.poolsOf("w2").copies.at(-1)?.files?.["data"];
      Object.assign(w.cluster.host("w2").disk ?? {}, { isIdle: true });
      const isOfRestore = ({ step, volume }: Order) => step === TransferStep.STANDBY_PROMOTE || volume === "all";
      const reached = injectAt(moment, () => faults[victim]?.(w), isOfRestore);
      await w.skepAtMost(restoreAll);
      wasReached = reached();
      vi.restoreAllMocks();
      await w.cluster.advance(20_000);
      expect(await w.skep(restoreAll), `moment ${moment}`).toMatchObject({ exit: 0 });
      await w.runsOn("w2");
      await w.cluster.advance(70_000);
      expect([w.contentOn("w2"), w.row().warning], `moment ${moment}`).toEqual([expected, undefined]);
      expect(wasReached || moment >= 8).toBe(true);
    }
  });
});

describe("a move to the standby", () => {
  test("is what a drain prefers, copies no file, and lets the nodes change roles", async () => {
    const w = await started({ hosts: 4 });
    const { cluster, swarm } = w;
    const standby = swarm.standby ?? "";
    // A drain would otherwise avoid the node with the most tasks.
    await cluster.do(cluster.user.create({ name: "web", replicas: 3, constraints: [`node.hostname==${standby}`] }));
    const steps = new Set<TransferStep>();
    aroundSteps(({ step }) => steps.add(step));
    await cluster.do(cluster.user.setAvailability("w1", "DRAIN"));
    await w.runsOn(standby);
    expect([steps.has(TransferStep.STANDBY_PROMOTE), steps.has(TransferStep.SCAN)]).toEqual([true, false]);
    expect([w.stateOn("w1"), swarm.standby]).toEqual(["superseded", "w1"]);
    await cluster.eventually("an active node is the standby", () => swarm.standby !== "w1" && swarm.ageMs < 11_000);
  });

  test("goes back and forth without a full copy, and stops the task for less than two seconds", async () => {
    const w = await started();
    const { cluster, swarm } = w;
    for (const [from = "", to = ""] of [
      ["w1", "w2"],
      ["w2", "w1"],
      ["w1", "w2"],
    ]) {
      await w.skep(`volume move -d data ${to}`);
      await cluster.eventually(
        "the old task has stopped",
        () => [...(cluster.host(from).disk?.mounted ?? [])].length === 0,
      );
      const last = w.contentOn(from);
      await cluster.eventually("the new one writes", () => w.contentOn(to).count > last.count, 2_000);
      await swarm.untilCurrent();
      await cluster.advance(10_000);
      expect([swarm.standby, w.stateOn(from), w.row().warning]).toEqual([from, "superseded", undefined]);
    }
    expect(["w1", "w2"].map((host) => swarm.poolsOf(host).received.full)).toEqual([0, 1]);
  });

  test("copies the files if the standby cannot be refreshed", async () => {
    const w = await started();
    w.swarm.poolsOf("w2").roomBytes = 0;
    expect(await w.skep("volume move data w2")).toMatchObject({ exit: 0 });
    await w.runsOn("w2");
    w.swarm.poolsOf("w2").roomBytes = 1e12;
    await w.cluster.eventually("w1 is the standby", () => w.swarm.standby === "w1" && w.swarm.ageMs < 11_000, 180_000);
  });

  test("takes all services of a pool along in a drain, and only the named one on request", async () => {
    const w = await started();
    const { cluster, swarm } = w;
    const labels = { "skep.snapshots": "standby", "com.docker.stack.namespace": "shop" };
    await cluster.do(cluster.user.setAvailability("w2", "PAUSE"));
    for (const volume of groupVolumes)
      await cluster.do(cluster.user.create({ name: `shop_${volume}`, volume, labels }));
    await cluster.advance(5_000);
    await cluster.do(cluster.user.setAvailability("w2", "ACTIVE"));
    await cluster.eventually("both have one standby", () =>
      swarm.rows.some((it) => it.volumes.length === 2 && it.isComplete),
    );
    const homes = () => groupVolumes.map((id) => cluster.store.table("volume").get(id)?.hostname).join();
    const steps: TransferStep[] = [];
    aroundSteps(({ step }) => steps.push(step));
    await cluster.do(cluster.user.setAvailability("w1", "DRAIN"));
    await cluster.eventually("both have moved", () => homes() === "w2,w2");
    expect(steps).not.toContain(TransferStep.SCAN);
    await cluster.do(cluster.user.setAvailability("w1", "ACTIVE"));
    await cluster.advance(30_000);
    await w.skep(`volume move -d ${groupVolumes[0]} w1`);
    expect(groupVolumes.map((id) => !!cluster.store.table("volume").get(id)?.move)).toEqual([true, false]);
  });

  // The simulator fails a task that starts without a confirmed write.
  test.each(Object.keys(faults))("loses no write if the %s dies at any step", async (victim) => {
    for (let moment = 0, wasReached = true; wasReached; moment++) {
      const w = await started();
      const isSwitching = () => w.cluster.leading !== undefined && w.row().move?.phase === MovePhase.SWITCHING;
      const reached = injectAt(moment, () => faults[victim]?.(w), isSwitching);
      await w.cluster.do(w.cluster.user.setAvailability("w1", "DRAIN"));
      await w.runsOn("w2");
      wasReached = reached();
      vi.restoreAllMocks();
      await w.cluster.do(w.cluster.user.setAvailability("w1", "ACTIVE"));
      await w.swarm.untilCurrent();
      const full = ["w1", "w2"].map((host) => w.swarm.poolsOf(host).received.full);
      expect([w.swarm.standby, full, w.row().warning], `moment ${moment}`).toEqual(["w1", [0, 1], undefined]);
      expect(wasReached || moment >= 12).toBe(true);
    }
  });
});
