// A pool's copy on a second node: whole clusters on virtual time.

import { describe, expect, onTestFinished, test, vi } from "vitest";
import { SwarmError, sleep } from "../../../src/base/index.ts";
import { AccessRole } from "../../../src/gen/skep/v1/access.ts";
import { TransferResult, TransferStep } from "../../../src/gen/skep/v1/transfer.ts";
import { Displaced, Target } from "../../../src/manager/backups/target.ts";
import { createInsight } from "../../../src/manager/insight/index.ts";
import type { LeaderRuntime } from "../../../src/manager/leader-runtime.ts";
import { standbyStep } from "../../../src/manager/volumes/standby/index.ts";
import { TransferJobs } from "../../../src/manager/volumes/transfer/index.ts";
import { zoneLabel } from "../../../src/model/index.ts";
import { StandbySteps } from "../../../src/worker/volumes/standby/steps.ts";
import { commandLineOf } from "../../cli/support/cluster.ts";
import type { SimClusterOptions, SimServiceOptions } from "../../simulator/cluster/index.ts";
import { StandbySwarm } from "../../support/standbys.ts";

const never = new AbortController().signal;

async function started(options: SimClusterOptions = {}, service: Partial<SimServiceOptions> = {}) {
  const swarm = await StandbySwarm.start(options);
  await swarm.create(service);
  await swarm.untilCurrent();
  return swarm;
}

const insight = createInsight(async () => undefined);

function problemsOf({ cluster }: StandbySwarm): readonly string[] {
  const { control } = cluster.leading as LeaderRuntime;
  const { Problems } = insight.problems(control, control.view, {}, cluster.clock.now());
  return Problems.flatMap(({ Kind, Message }) => (Kind === "volume-standby" ? Message : []));
}

const diskOf = ({ cluster }: StandbySwarm, host = "w1") => cluster.host(host).disk ?? expect.unreachable();
const writesOf = (swarm: StandbySwarm) => diskOf(swarm).directoryOf("data")?.content.count ?? 0;

function relabel({ cluster }: StandbySwarm, value: string): Promise<void> {
  const labels = { "skep.snapshots": value };
  return cluster.do(cluster.user.update("db", (spec) => ({ ...spec, annotations: { name: "db", labels } })));
}

describe("cycles", () => {
  test("keep the copy younger than 15 s over a slow link, send only differences, and write nothing to the store", async () => {
    const swarm = await started({ linkDelayMs: 50 });
    const { cluster } = swarm;
    await cluster.advance(70_000);
    const { version } = cluster.store;
    const before = writesOf(swarm);
    await cluster.throughout("the copy is young", () => swarm.ageMs < 15_000, 120_000);
    const pools = swarm.poolsOf(swarm.standby);
    expect(pools.copies.at(-1)?.files?.["data"]?.count).toBeGreaterThan(before);
    expect([pools.received.full, cluster.store.version]).toEqual([1, version]);
    expect(pools.copies.length).toBeLessThanOrEqual(2);

    diskOf(swarm).isIdle = true;
    await cluster.advance(20_000);
    const received = { ...pools.received };
    await cluster.throughout("an idle copy is young", () => swarm.ageMs < 15_000, 120_000);
    expect([pools.received, cluster.store.version]).toEqual([received, version]);

    const skep = commandLineOf(cluster);
    expect((await skep("volume ls")).out).toMatch(new RegExp(`STANDBY[^]*${swarm.standby}, \\d+ seconds? old`));
    expect((await skep("volume inspect --format {{.Standby.Node.Hostname}} data")).out).toBe(`${swarm.standby}\n`);
  });

  test("a new leader and restarted daemons go on from the snapshots on the disks", async () => {
    const swarm = await started();
    const { cluster, standby = "" } = swarm;
    await cluster.restartManager();
    for (const name of ["w1", standby]) cluster.host(name).killDaemon();
    for (const name of ["w1", standby]) cluster.host(name).startDaemon();
    await cluster.throughout("there is no fault", () => swarm.rows.every(({ fault }) => !fault), 40_000);
    await swarm.untilCurrent();
    expect([swarm.standby, swarm.poolsOf(standby).received.full]).toEqual([standby, 1]);
  });

  test("a cycle on request has all that was written before the request", async () => {
    const swarm = await started();
    const before = writesOf(swarm);
    const { standbys } = swarm.cluster.leading as LeaderRuntime;
    await swarm.cluster.do(standbys.cycleNow(swarm.rows[0]?.id ?? "", never), 2_000);
    expect(swarm.poolsOf(swarm.standby).copies.at(-1)?.files?.["data"]?.count).toBeGreaterThanOrEqual(before);
  });

  test("a home sends four first copies at a time, and the others wait without a problem", async () => {
    const swarm = await StandbySwarm.start({ hosts: 2 });
    const { cluster } = swarm;
    diskOf(swarm).isIdle = true;
    swarm.poolsOf("w2").receiveMs = 60_000;
    await cluster.do(cluster.user.setAvailability("w2", "PAUSE"));
    for (const name of ["a", "b", "c", "d", "e"])
      await cluster.do(cluster.user.create({ name, volume: name, labels: { "skep.snapshots": "standby" } }));
    await cluster.eventually("all run", () => cluster.containers().length === 5);
    await cluster.do(cluster.user.setAvailability("w2", "ACTIVE"));
    await cluster.advance(55_000);
    expect([swarm.poolsOf("w2").pools.size, problemsOf(swarm)]).toEqual([4, []]);
    await cluster.eventually("all have a copy", () => swarm.poolsOf("w2").copies.length === 5, 100_000);
  });

  test("a snapshot whose receipt the leader has missed is not sent again", async () => {
    const swarm = await started();
    const { cluster } = swarm;
    const { received } = swarm.poolsOf(swarm.standby);
    const { transfers } = cluster.leading as LeaderRuntime;
    const run = transfers.run.bind(transfers);
    const spy = vi.spyOn(transfers, "run").mockImplementation(async (nodeId, order, ...rest) => {
      const result = await run(nodeId, order, ...rest);
      if (order.step !== TransferStep.STANDBY_RECEIVE) return result;
      spy.mockRestore();
      throw new SwarmError("Unavailable", "the answer was lost");
    });
    const expected = { full: 1, incremental: received.incremental + 1 };
    await cluster.advance(500);
    writesOf(swarm);
    diskOf(swarm).isIdle = true;
    await cluster.advance(40_000);
    expect([received, swarm.ageMs < 11_000]).toEqual([expected, true]);
  });

  test("a difference that the standby keeps refusing is replaced by a full copy", async () => {
    const swarm = await started();
    const pools = swarm.poolsOf(swarm.standby);
    pools.refusesDifferences = true;
    await swarm.cluster.eventually("a full copy arrives", () => pools.received.full === 2, 60_000);
  });

  test("a step of an earlier epoch is rejected, and half a promotion is overcome", async () => {
    const swarm = await started();
    const { cluster } = swarm;
    const { id = "", nodeId = "", pool = "" } = swarm.rows[0] ?? {};
    const [stored] = swarm.poolsOf(swarm.standby).pools.values();
    if (stored?.index) stored.index = { ...stored.index, epoch: 2, isReceiving: false };
    const { transfers } = cluster.leading as LeaderRuntime;
    for (const step of [
      TransferStep.STANDBY_RECEIVE,
      TransferStep.STANDBY_CONFIRM,
      TransferStep.STANDBY_DROP,
    ] as const) {
      const order = { id, pool, epoch: 1, snapshot: { epoch: 1, sequence: 99 } };
      await expect(cluster.do(standbyStep(transfers, nodeId, step, order, never))).rejects.toThrow("rejected epoch 1");
    }
    await cluster.eventually("the epoch is raised", () => swarm.rows[0]?.epoch === 3, 40_000);
    await swarm.untilCurrent();
    expect(swarm.poolsOf(swarm.standby).received.full).toBe(1);
  });

  test("an emptied source leaves the standby a snapshot from before", async () => {
    const swarm = await started();
    const { cluster } = swarm;
    await cluster.advance(130_000);
    const pools = swarm.poolsOf(swarm.standby);
    const directory = diskOf(swarm).directoryOf("data") ?? expect.unreachable();
    const before = directory.content;
    diskOf(swarm).isIdle = true;
    directory.content = { ...before, count: 0 };
    await cluster.advance(300_000);
    const counts = pools.copies.map(({ files }) => files?.["data"]?.count ?? -1);
    expect([counts.length, counts.at(-1)]).toEqual([2, 0]);
    expect(counts[0]).toBeGreaterThan(before.count / 2);
  });
});

describe("the problem", () => {
  test("does not appear during a long first copy", async () => {
    const swarm = await StandbySwarm.start({ hosts: 2 });
    swarm.poolsOf("w2").receiveMs = 200_000;
    await swarm.create();
    await swarm.cluster.throughout("there is no fault", () => swarm.rows.every(({ fault }) => !fault), 150_000);
    expect((await commandLineOf(swarm.cluster)("volume ls")).out).toContain("w2, copying");
    swarm.poolsOf("w2").receiveMs = 100;
    await swarm.cluster.throughout("there is no fault", () => swarm.rows.every(({ fault }) => !fault), 150_000);
    await swarm.untilCurrent();
  });

  test.each([
    ["slow", "more slowly", (swarm: StandbySwarm, is: boolean) => (swarm.poolsOf("w2").receiveMs = is ? 100_000 : 100)],
    ["full", "free space", (swarm: StandbySwarm, is: boolean) => (swarm.poolsOf("w2").roomBytes = is ? 0 : 1e12)],
    ["lost", "node w2", ({ cluster }: StandbySwarm, is: boolean) => cluster.host("w2")[is ? "powerOff" : "powerOn"]()],
  ])("appears after three cycles that a %s standby has missed, and no write waits", async (_, text, setFault) => {
    const swarm = await started({ hosts: 2 });
    const { cluster } = swarm;
    await cluster.advance(20_000);
    await cluster.eventually("a cycle has just ended", () => swarm.ageMs < 2_000);
    const [container] = cluster.running("db");
    setFault(swarm, true);
    const isWriting = () => [...diskOf(swarm).mounted].some(({ isPaused }) => !isPaused);
    await cluster.throughout("there is no fault yet", () => isWriting() && !swarm.rows[0]?.fault, 30_000);
    await cluster.throughout("db writes", isWriting, 20_000);
    expect(problemsOf(swarm)).toEqual([expect.stringContaining(text)]);
    expect(swarm.holders).toEqual(["w2"]);
    setFault(swarm, false);
    await swarm.untilCurrent(120_000);
    expect([problemsOf(swarm), cluster.running("db")[0]?.containerId]).toEqual([[], container?.containerId]);
  });

  test("says why no node is eligible, until one is", async () => {
    const swarm = await StandbySwarm.start({ hosts: 5, engine: { cpus: 2 } });
    const { cluster } = swarm;
    cluster.host("w2").level = 10;
    cluster.host("w2").killDaemon();
    cluster.host("w2").startDaemon();
    swarm.poolsOf("w3").obstacle = "no Btrfs";
    swarm.poolsOf("w4").roomBytes = 1;
    await cluster.do(cluster.user.create({ name: "rival", nanoCpus: 2e9, constraints: ["node.hostname==w5"] }));
    await cluster.eventually("the rival runs", () => cluster.running("rival").length === 1);
    await swarm.create({ nanoCpus: 1e9, constraints: ["node.hostname!=w2"] });
    await cluster.advance(20_000);
    expect(problemsOf(swarm)).toEqual([expect.stringMatching(/data on w1 has no standby: no other node/)]);
    for (const reason of ["its Skep version", "w3: it cannot make a pool: no Btrfs", "w4: the copy needs"])
      expect(swarm.rows[0]?.fault).toContain(reason);
    await cluster.do(cluster.user.remove("rival"));
    await swarm.untilCurrent();
    expect([swarm.standby, problemsOf(swarm)]).toEqual(["w5", []]);
  });

  test("names an image that the standby cannot pull", async () => {
    const swarm = await StandbySwarm.start({ hosts: 2 });
    const { engine } = swarm.cluster.host("w2");
    const has = vi.spyOn(engine, "hasImage").mockResolvedValue(false);
    const pull = vi.spyOn(engine, "pull").mockRejectedValue(new SwarmError("NotFound", "no such image"));
    await swarm.create();
    await swarm.cluster.advance(30_000);
    expect(problemsOf(swarm)).toEqual([expect.stringContaining("could not pull the image db:1")]);
    for (const spy of [has, pull]) spy.mockRestore();
    await swarm.untilCurrent();
    expect(await swarm.cluster.do(engine.hasImage("db:1", never))).toBe(true);
  });
});

describe("the node", () => {
  test("meets the constraints, and is in another zone if one does", async () => {
    const swarm = await StandbySwarm.start({ hosts: 4 });
    const { cluster } = swarm;
    for (const [name, zone] of Object.entries({ w1: "a", w2: "a", w3: "b", w4: "b" }))
      await cluster.do(cluster.user.setLabel(name, zoneLabel, zone));
    await swarm.create({ constraints: ["node.hostname!=w3"] });
    await swarm.untilCurrent();
    expect(swarm.standby).toBe("w4");
  });

  test("is replaced when it is drained, and keeps its copy until the next is complete", async () => {
    const swarm = await started();
    const { cluster, standby: old = "" } = swarm;
    const next = old === "w2" ? "w3" : "w2";
    swarm.poolsOf(next).receiveMs = 100_000;
    await cluster.do(cluster.user.setAvailability(old, "DRAIN"));
    await cluster.eventually("the next is chosen", () => swarm.standby === next, 15_000);
    await cluster.throughout("the old copy stays", () => swarm.holders.includes(old), 90_000);
    swarm.poolsOf(next).receiveMs = 100;
    await cluster.eventually("only the next has a copy", () => swarm.holders.join() === next, 100_000);
    await cluster.eventually("the row says so", () => swarm.rows[0]?.former.length === 0);
  });

  test("is replaced at once when it is removed, and gets a full copy when it has lost its pool", async () => {
    const swarm = await started();
    const { cluster, standby: old = "" } = swarm;
    const { nodeId } = cluster.host(old);
    cluster.host(old).powerOff();
    await cluster.eventually("it is down", () => !cluster.isReady(old));
    await cluster.do(cluster.user.removeNode(nodeId, true));
    await cluster.eventually("it is replaced", () => ![old, undefined].includes(swarm.standby), 15_000);
    await swarm.untilCurrent();
    const pools = swarm.poolsOf(swarm.standby);
    pools.pools.clear();
    await cluster.eventually("it has a copy again", () => pools.received.full === 2 && pools.copies.length > 0);
  });

  test("may be the home of another pool of the same stack", async () => {
    const { cluster } = await StandbySwarm.start({ hosts: 2 });
    const labels = { "skep.snapshots": "standby", "com.docker.stack.namespace": "shop" };
    for (const { disk } of cluster.hosts) if (disk) disk.isIdle = true;
    for (const [name, other] of Object.entries({ db: "w2", cache: "w1" })) {
      await cluster.do(cluster.user.setAvailability(other, "PAUSE"));
      await cluster.do(cluster.user.create({ name, volume: `${name}-files`, labels }));
      await cluster.eventually("it runs", () => cluster.running(name).length === 1);
      await cluster.do(cluster.user.setAvailability(other, "ACTIVE"));
    }
    const copied = () => cluster.hosts.map(({ pools }) => pools?.copies.at(-1)?.members[0]?.id).join();
    await cluster.eventually("each has the other's data", () => copied() === "cache-files,db-files", 60_000);
    const names = [...(cluster.host("w1").pools?.pools.keys() ?? [])].sort();
    expect(names).toEqual(["shop", expect.stringMatching(/^shop@/)]);
  });

  test("is not replaced for a reboot, but when it stays down, and deletes its copy when it returns", async () => {
    const swarm = await started();
    const { cluster, standby: old = "" } = swarm;
    cluster.host(old).powerOff();
    await cluster.throughout("it stays the standby", () => swarm.standby === old, 240_000);
    await cluster.eventually("it is replaced", () => swarm.standby !== old, 180_000);
    await swarm.untilCurrent();
    cluster.host(old).powerOn();
    await cluster.eventually("one copy is left", () => swarm.holders.join() === swarm.standby, 90_000);
  });

  test.each([
    ["label", (swarm: StandbySwarm) => relabel(swarm, "local")],
    ["service", ({ cluster }: StandbySwarm) => cluster.do(cluster.user.remove("db"))],
  ])("deletes its copy with the %s, but not while the home is lost", async (_, remove) => {
    const swarm = await started();
    const { cluster, standby } = swarm;
    cluster.host("w1").powerOff();
    await remove(swarm);
    await cluster.throughout("the copy stays", () => swarm.holders.join() === standby, 200_000);
    expect(problemsOf(swarm)).toEqual([]);
    cluster.host("w1").powerOn();
    await cluster.eventually("the row is gone", () => swarm.rows.length === 0, 150_000);
    expect(cluster.hosts.flatMap(({ pools }) => [...(pools?.pools.keys() ?? [])])).toEqual([]);
  });
});

describe("stack erase", () => {
  const file = `services:
  db: {image: "db:1", volumes: [data:/d], deploy: {labels: {skep.snapshots: standby}}}
volumes: {data: }`;

  async function deployed(receiveMs: number) {
    const swarm = await StandbySwarm.start({ managers: 1, hosts: 2, areManagersHosts: true, isSilent: true });
    const { cluster } = swarm;
    const ok = async (line: string) => {
      const { exit, out, err } = await commandLineOf(cluster)(line, { files: { "compose.yaml": file } });
      expect(exit, out + err).toBe(0);
    };
    for (const line of ["pause m1", "pause w2"]) await ok(`node update --availability ${line}`);
    await ok("stack deploy --resolve-image=never shop");
    swarm.poolsOf("w2").receiveMs = receiveMs;
    await ok("node update --availability active w2");
    await cluster.eventually("a standby is chosen", () => swarm.rows.some(({ nodeId }) => nodeId), 90_000);
    return {
      cluster,
      erase: () => ok("stack erase -y shop"),
      hasPool: (host: string) => swarm.poolsOf(host).pools.size > 0,
    };
  }

  test.each([
    ["its cycles", 3_000],
    ["its first copy", 200_000],
  ])("leaves no standby during %s", async (_, receiveMs) => {
    const { cluster, erase, hasPool } = await deployed(receiveMs);
    await cluster.advance(30_000);
    expect(hasPool("w2")).toBe(true);
    await erase();
    await cluster.throughout("no pool is left", () => !hasPool("w1") && !hasPool("w2"), 30_000);
  });

  test("fails while a standby cannot be deleted, says why, and revokes the stack's credentials", async () => {
    const { cluster, hasPool } = await deployed(100);
    const skep = commandLineOf(cluster);
    await cluster.advance(30_000);
    const rights = { role: AccessRole.DEPLOYER, stacks: ["shop"], grants: [] };
    const request = { name: "ci", rights, validMs: 1e9, publicKey: "ci", serverNames: [] };
    const { control } = cluster.leading as LeaderRuntime;
    await cluster.do(control.credentials.create(control.requestId(), request));
    const run = Reflect.get(StandbySteps.prototype, "run");
    const stuck = vi.spyOn(StandbySteps.prototype, "run").mockImplementation(function (this: StandbySteps, step) {
      const isDrop = step.order.step === TransferStep.STANDBY_DROP;
      return isDrop
        ? Promise.reject(new SwarmError("FailedPrecondition", "Read-only file system"))
        : run.call(this, step);
    });
    onTestFinished(() => stuck.mockRestore());
    const { exit, out, err } = await skep("stack erase -y shop");
    expect([exit, cluster.store.table("credential").size]).toEqual([1, 0]);
    expect(out + err).toMatch(/has not deleted its standby's snapshots: node w\d: Read-only file system/);
    stuck.mockRestore();
    await cluster.eventually("the erasure has ended", () => cluster.store.table("erasure").size === 0, 150_000);
    expect([hasPool("w1"), hasPool("w2")]).toEqual([false, false]);
  });

  test("does not wait for a standby that is down, which deletes its copy when it returns", async () => {
    const { cluster, erase, hasPool } = await deployed(100);
    await cluster.advance(30_000);
    cluster.host("w2").powerOff();
    await cluster.advance(60_000);
    await erase();
    expect([hasPool("w1"), hasPool("w2")]).toEqual([false, true]);
    cluster.host("w2").powerOn();
    await cluster.eventually("the erasure has ended", () => cluster.store.table("erasure").size === 0, 150_000);
    expect(hasPool("w2")).toBe(false);
  });
});

test("a backup of a pool numbers and uploads nothing before it has read the target's claim", async () => {
  const swarm = await StandbySwarm.start({ hosts: 2, isSilent: true });
  const { cluster } = swarm;
  const skep = commandLineOf(cluster);
  await swarm.create();
  await swarm.untilCurrent();
  // A simulated pool has no restore points, so the node's answers are made up.
  const run = Reflect.get(TransferJobs.prototype, "run");
  using steps = vi.spyOn(TransferJobs.prototype, "run").mockImplementation(async function (
    this: TransferJobs,
    ...call
  ) {
    const drafts = [{ pointId: "1", tree: { files: 2 } }];
    const isMadeUp = call[1].step === TransferStep.DRAFT || call[1].step === TransferStep.UPLOAD;
    return isMadeUp ? TransferResult.fromPartial({ drafts, saved: { id: "12345678" } }) : run.apply(this, call);
  });
  const written = () => ({
    uploads: steps.mock.calls.filter(([, { step }]) => step === TransferStep.UPLOAD).length,
    number: cluster.store.table("backup").get("data")?.number,
  });
  await skep("backup init /mnt/backups");
  expect(await skep("backup run data")).toMatchObject({ exit: 0 });
  await cluster.advance(10_000);
  const before = written();
  using _ = vi.spyOn(Target.prototype, "requireClaim").mockImplementation(async (signal) => {
    await sleep(cluster.clock, 5_000, signal);
    throw new Displaced("elsewhere", []);
  });
  expect(await skep("backup run data")).toMatchObject({ exit: 1, err: expect.stringContaining("now suspended") });
  expect(written()).toEqual(before);
});
