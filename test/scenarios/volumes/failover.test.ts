// `skep.snapshots=failover`: whole clusters on virtual time. test/seeds/failover.test.ts has the random faults.

import { afterEach, expect, test, vi } from "vitest";
import { SwarmError } from "../../../src/base/index.ts";
import { LeaseState } from "../../../src/gen/skep/v1/standby.ts";
import { createInsight } from "../../../src/manager/insight/index.ts";
import { Promoter } from "../../../src/manager/volumes/promotion/index.ts";
import { StandbyLoop } from "../../../src/manager/volumes/standby/index.ts";
import { copiesOf } from "../../../src/model/index.ts";
import { commandLineOf } from "../../cli/support/cluster.ts";
import type { SimHost } from "../../simulator/cluster/host.ts";
import { type FailoverWorld, startFailover } from "../../support/failover.ts";
import { StandbySwarm } from "../../support/standbys.ts";

afterEach(() => {
  vi.restoreAllMocks();
});

const insight = createInsight(async () => undefined);
const writesOn = (w: FailoverWorld, host: SimHost, withinMs: number) =>
  w.cluster.eventually(`${host.name} writes`, () => w.writers()[0] === host, withinMs);
const problemsOf = ({ cluster }: FailoverWorld): readonly string[] => {
  const { control } = cluster.leading ?? expect.unreachable();
  return insight.problems(control, control.view, {}, cluster.clock.now()).Problems.map(({ Message }) => Message);
};
const writesOf = (host: SimHost): number => host.disk?.directoryOf("data")?.content.count ?? 0;

test("the standby serves within 45 s of a power cut, and the old host returns as a standby that starts no writer", async () => {
  const w = await startFailover();
  const home = w.home();
  const standby = w.standby();
  home.powerOff();
  expect(await writesOn(w, standby, 45_000)).toBeGreaterThan(25_000);
  home.powerOn();
  await w.untilHeld();
  expect([w.home(), w.row()?.epoch, w.freezes()]).toEqual([standby, 2, 0]);
});

test("a host that is cut off freezes its task first, and its last writes are reported when it returns", async () => {
  const w = await startFailover();
  const home = w.home();
  const standby = w.standby();
  home.cutLine();
  await w.cluster.eventually("the task is frozen", () => w.writers().length === 0, 20_500);
  expect(await writesOn(w, standby, 25_000)).toBeGreaterThan(8_000);
  home.healLine();
  const copies = () => copiesOf(w.cluster.store.table("volume").get("data") ?? expect.unreachable());
  const isDiverged = () => copies().some(({ nodeId, state }) => nodeId === home.nodeId && state === "diverged");
  await w.cluster.eventually("the old copy is reported", isDiverged, 120_000);
  await w.untilHeld();
  expect(home.engine.containers.filter(({ phase }) => phase.kind === "running")).toEqual([]);
});

test("a host that returns before the promotion thaws its task, and keeps its data", async () => {
  const w = await startFailover();
  const home = w.home();
  const key = w.row()?.lease?.key;
  home.cutLine();
  await w.cluster.advance(21_000);
  expect([w.writers(), w.row()?.lease?.state]).toEqual([[], LeaseState.REVOKED]);
  home.healLine();
  await w.untilHeld();
  expect([w.home(), w.row()?.epoch, w.row()?.lease?.key === key]).toEqual([home, 1, false]);
});

test("the healthchecks that fail while a task is frozen do not end it, but the next one does", async () => {
  const w = await startFailover();
  const home = w.home();
  const { engine } = home;
  const running = () => engine.containers.filter(({ phase }) => phase.kind === "running").map(({ id }) => id);
  const [id] = running();
  home.cutLine();
  await w.cluster.advance(21_000);
  const lastCheck = { endMs: w.cluster.clock.now(), intervalMs: 60_000 };
  const inspect = engine.inspect.bind(engine);
  vi.spyOn(engine, "inspect").mockImplementation(async (...call) => {
    const found = await inspect(...call);
    const isFailing = found?.id === id && found.state.kind === "running";
    return isFailing ? { ...found, lastCheck, state: { ...found.state, health: "unhealthy" } } : found;
  });
  // Any event has the container inspected.
  engine.killProcess(id, { oom: "child" });
  await w.cluster.advance(1_000);
  home.healLine();
  await w.untilHeld();
  expect(running()).toEqual([id]);
  lastCheck.endMs = w.cluster.clock.now();
  await w.cluster.eventually("the unhealthy task has ended", () => !running().includes(id), 10_000);
});

test("a host whose daemon is dead freezes its task too, and starts none after a reboot while it is cut off", async () => {
  const w = await startFailover();
  const home = w.home();
  const standby = w.standby();
  home.killDaemon();
  home.cutLine();
  await writesOn(w, standby, 45_000);
  home.powerOff();
  home.powerOn();
  home.cutLine();
  await w.cluster.throughout("only the standby writes", () => w.writers().at(-1) === standby, 120_000);
  expect(home.engine.containers.filter(({ phase }) => phase.kind === "running")).toEqual([]);
});

test.each([true, false])(
  "a promotion whose leader dies ends with one writer; the home returns: %s",
  async (returns) => {
    const w = await startFailover({ managers: 5 });
    const home = w.home();
    const standby = w.standby();
    const install = Reflect.get(Promoter.prototype, "install");
    const spy = vi.spyOn(Promoter.prototype, "install").mockImplementationOnce(async function (
      this: Promoter,
      ...args
    ) {
      const promoted = await install.apply(this, args);
      const leader = w.cluster.host(w.cluster.managers.leader?.name ?? "");
      leader.killDaemon();
      w.cluster.clock.after(2_000, () => leader.startDaemon());
      if (returns) home.healLine();
      return promoted;
    });
    home.cutLine();
    await w.cluster.eventually("the promotion has begun", () => spy.mock.settledResults.length > 0, 45_000);
    await writesOn(w, returns ? home : standby, 60_000);
    // A third node replaces the lost one as the standby after five minutes.
    await w.untilHeld(420_000);
  },
);

test("a second failover follows the first, and a lost quorum after it freezes nothing", async () => {
  const w = await startFailover();
  for (let round = 0; round < 2; round++) {
    const home = w.home();
    const standby = w.standby();
    home.powerOff();
    await writesOn(w, standby, 45_000);
    home.powerOn();
    await w.cluster.advance(30_000);
    await w.untilHeld();
  }
  await harmless["a lost quorum"]?.(w);
  expect(w.freezes()).toBe(0);
});

test("after a power cut of all hosts, the home goes on with all its writes", async () => {
  const w = await startFailover();
  const home = w.home();
  for (const host of w.cluster.hosts) host.powerOff();
  const written = writesOf(home);
  await w.cluster.advance(120_000);
  for (const host of w.cluster.hosts) if (host !== home) host.powerOn();
  await w.cluster.throughout("nothing runs", () => w.writers().length === 0, 120_000);
  home.powerOn();
  await writesOn(w, home, 60_000);
  expect(writesOf(home)).toBeGreaterThanOrEqual(written);
});

const harmless: Record<string, (w: FailoverWorld) => Promise<unknown>> = {
  async "a lost quorum"({ cluster, home }) {
    const others = cluster.hosts.filter((host) => host !== home());
    for (const host of others) host.killDaemon();
    await cluster.advance(180_000);
    for (const host of others) host.startDaemon();
  },
  async "a daemon that is down for minutes"({ cluster, home }) {
    const host = home();
    host.killDaemon();
    await cluster.advance(180_000);
    host.startDaemon();
  },
  async "an upgrade of every daemon and guard"({ cluster }) {
    for (const host of cluster.hosts) {
      await cluster.do(host.stopDaemon());
      await cluster.advance(3_000);
      host.leaseGuard?.kill();
      host.startDaemon();
      await cluster.advance(10_000);
    }
  },
  async "a lost standby"({ cluster, standby }) {
    const host = standby();
    host.powerOff();
    await cluster.advance(180_000);
    host.powerOn();
  },
};

test.each(Object.keys(harmless))("%s freezes nothing, and promotes nothing", async (name) => {
  const w = await startFailover();
  const home = w.home();
  await harmless[name]?.(w);
  await w.untilHeld();
  expect([w.home().name, w.freezes()]).toEqual([home.name, 0]);
});

async function shutDown({ cluster }: FailoverWorld, host: SimHost): Promise<number> {
  await cluster.do(host.stopDaemon("leaving"), 90_000);
  host.powerOff();
  return writesOf(host);
}

test("after an orderly shutdown, the standby has every write", async () => {
  const w = await startFailover();
  const home = w.home();
  const standby = w.standby();
  const written = await shutDown(w, home);
  expect(w.swarm.poolsOf(standby.name).copies.at(-1)?.files?.["data"]?.count).toBe(written);
  await writesOn(w, standby, 45_000);
});

test("if the last writes of a shutdown cannot be copied, the swarm waits for the host", async () => {
  const w = await startFailover();
  const home = w.home();
  const cycles = vi.spyOn(StandbyLoop.prototype, "cycleNow").mockRejectedValue(new SwarmError("Unavailable", "no"));
  await shutDown(w, home);
  await w.cluster.throughout("nothing runs", () => w.writers().length === 0, 120_000);
  cycles.mockRestore();
  home.powerOn();
  await writesOn(w, home, 60_000);
});

test("a standby that is more than a minute behind does not take over", async () => {
  const w = await startFailover();
  const home = w.home();
  home.killDaemon();
  await w.cluster.advance(90_000);
  home.powerOff();
  await w.cluster.throughout("nothing runs", () => w.writers().length === 0, 120_000);
  expect(w.row()).toMatchObject({ home: home.nodeId, lease: { state: LeaseState.HELD } });
});

test("the label is refused with fewer than three managers", async () => {
  const { cluster } = await StandbySwarm.start({ hosts: 2, isSilent: true });
  const line = "service create -d --name db --mount src=data,dst=/data --snapshots failover db:1";
  expect(await commandLineOf(cluster)(line)).toMatchObject({
    exit: 1,
    err: expect.stringContaining("skep.snapshots=failover of db needs three managers, but the swarm has 1"),
  });
});

test("in a swarm that has shrunk, the task keeps running and keeps its standby, and a problem says what it lacks", async () => {
  const w = await startFailover();
  const { cluster } = w;
  const skep = commandLineOf(cluster);
  const home = w.home();
  const standby = w.standby();
  await cluster.advance(70_000);
  expect(problemsOf(w)).toEqual([]);
  await skep(`node demote ${cluster.hosts.find((host) => host !== home && host !== standby)?.name}`);
  await cluster.eventually("no node has a lease", () => !cluster.node(home.name).description?.hasLeases, 60_000);
  expect(problemsOf(w)).toEqual([
    expect.stringContaining("Two managers are worse than one"),
    `The volume data on ${home.name} would not switch to its standby by itself: the swarm has fewer than three managers.`,
  ]);
  expect(await skep("service update -d --env-add A=1 db")).toMatchObject({ exit: 0 });
  await w.swarm.untilCurrent();
  home.cutLine();
  await cluster.advance(60_000);
  expect([w.writers(), w.freezes()]).toEqual([[home], 0]);
});
