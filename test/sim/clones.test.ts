// Boots clones of a database's node. The cluster checks that no task starts on fewer writes than were confirmed.

import { afterEach, describe, expect, test, vi } from "vitest";
import { Claims } from "../../src/manager/dispatcher/claims.ts";
import { Liveness } from "../../src/manager/dispatcher/liveness.ts";
import { NodeRows } from "../../src/manager/dispatcher/node-rows.ts";
import { DiskStamps } from "../../src/scheduler/homes/disk-stamps.ts";
import { newestLevel } from "../../src/store/index.ts";
import { Tasks } from "../../src/worker/tasks/tasks.ts";
import type { SimHost } from "../simulator/cluster/host.ts";
import { SimCluster } from "../simulator/cluster/index.ts";
import { addressOf } from "../simulator/cluster/network.ts";
import { SeededRandom } from "../simulator/index.ts";
import { listed } from "../support/copies.ts";
import { freshSeed } from "../support/seeds.ts";

const seeds = Array.from({ length: Number(process.env["SIM_SEEDS"] ?? 1) }, (_, at) => at + 1);
const lostWrites = "no task starts on fewer writes than were confirmed";

afterEach(() => void vi.restoreAllMocks());

async function withDatabase(home = "w1", managers = 1, seed = 1): Promise<SimCluster> {
  const cluster = await SimCluster.start({
    seed,
    managers,
    hosts: 1,
    areManagersHosts: true,
    hasData: true,
    isSilent: true,
  });
  await cluster.do(cluster.user.create({ name: "db", volume: "data", constraints: [`node.hostname==${home}`] }));
  await cluster.advance(6_000);
  expect(cluster.spread("db")).toEqual({ [home]: 1 });
  return cluster;
}

/** What happens just before the clones boot. */
const events = {
  nothing: async () => {},
  "a broken session": async (_, original) => original.link.reset(),
  "a restart of the original's daemon": async (cluster, original) => {
    await cluster.do(original.stopDaemon());
    cluster.clock.after(12_000, () => original.startDaemon());
  },
  "an election": async (cluster) => {
    const leader = cluster.host(cluster.managers.leader?.name ?? "");
    leader.killDaemon();
    cluster.clock.after(500, () => leader.startDaemon());
  },
} satisfies Record<string, (cluster: SimCluster, original: SimHost) => Promise<void>>;
type EventName = keyof typeof events;

async function bootClones(event: EventName, managers = 1, seed = 1): Promise<void> {
  const random = new SeededRandom(freshSeed(seed));
  const home = managers > 1 && random.chance(0.5) ? "m2" : "w1";
  const cluster = await withDatabase(home, managers, seed);
  const before = cluster.running("db");
  const clones = [await cluster.clone(home), await cluster.clone(home)];
  await cluster.advance(random.int(3_000));
  await events[event](cluster, cluster.host(home));
  for (const clone of clones) cluster.clock.after(random.int(1_000), () => clone.startDaemon());
  await cluster.advance(25_000);
  for (const { isDuplicate, engine } of clones) expect([isDuplicate, engine.containers]).toEqual([true, []]);
  expect(cluster.running("db")).toEqual(before);
  expect(clones.map(({ name }) => addressOf(name))).toContain(cluster.node(home).status?.duplicate?.addr);
  expect(cluster.node(home).description?.hostname).toBe(home);
}

test.each(
  seeds.flatMap((seed) =>
    [1, 3].flatMap((managers) => Object.keys(events).map((event) => ({ seed, managers, event }))),
  ),
)("clones that boot after $event lose no write: seed $seed, $managers managers", ({ event, managers, seed }) =>
  bootClones(event as EventName, managers, seed),
);

test("a refused clone stays refused while the original is off, and is listed until it is gone", async () => {
  const cluster = await withDatabase();
  const clone = await cluster.clone("w1");
  const isListed = () => cluster.node("w1").status?.duplicate !== undefined;
  clone.startDaemon();
  await cluster.eventually("it is listed", isListed, 1_000);
  cluster.host("w1").powerOff();
  clone.powerOff();
  clone.powerOn();
  await cluster.throughout("it is refused", () => isListed() && !clone.isConnected, 70_000);
  expect(clone.disk?.directoryOf("data")?.content.count).toBeGreaterThan(0);
  clone.powerOff();
  await cluster.restartManager();
  await cluster.eventually("a new leader forgets it", () => !isListed(), 46_000);
});

test("a host that moved returns at once, and the previous host is then the duplicate", async () => {
  const cluster = await withDatabase();
  const earlier = await cluster.clone("w1");
  cluster.host("w1").powerOff();
  await cluster.advance(3_000);
  const moved = await cluster.clone("w1");
  moved.startDaemon();
  await cluster.eventually("it has a session", () => moved.isConnected, 200);
  earlier.startDaemon();
  await cluster.eventually("the other is refused", () => earlier.isDuplicate, 200);
});

test("a manager's clone cannot take its place in Raft", async () => {
  const cluster = await withDatabase("m2", 3);
  const { id, manager } = cluster.node("m2");
  const request = { raftId: manager?.raftId ?? 0, addr: "10.0.0.99:2377", level: newestLevel };
  await expect(cluster.do(Promise.resolve(cluster.leading?.members.join(id, request)))).rejects.toThrow(
    "is still running at 10.0.9.2",
  );
  expect(cluster.node("m2").manager).toEqual(manager);
});

async function homeAfterJoin(event: string, isClone: boolean): Promise<string | undefined> {
  const cluster = await withDatabase("w1", event === "an election" ? 3 : 1);
  const original = cluster.host("w1");
  if (!isClone) original.powerOff();
  const { engine, disk } = await cluster.do(cluster.join("w2", { engine: { hostname: "w1" } }));
  await cluster.do(engine.createVolume("data", {}, new AbortController().signal));
  Object.assign(disk?.directoryOf("data") ?? expect.unreachable(), original.disk?.directoryOf("data"));
  if (isClone) await cluster.advance(3_000);
  original.powerOff();
  if (event === "an election") await events[event](cluster);
  if (event === "node rm") await cluster.do(cluster.user.removeNode(original.nodeId, true));
  // The cluster's check knows no rejoins, and would stop at any change of the home.
  await (isClone ? cluster : cluster.clock).advance(25_000);
  const { home, warning, stale } = listed(cluster.store.table("volume").get("data"));
  if (!isClone && event !== "node rm")
    expect([warning?.message, stale]).toEqual([expect.stringContaining("clone"), [original.nodeId]]);
  return cluster.hosts.find(({ nodeId }) => nodeId === home)?.name;
}

describe.each(["nothing", "an election", "node rm"])("a new node with w1's hostname and volume, after %s,", (event) => {
  test("is not the home if the original outlived the join", async () =>
    expect(await homeAfterJoin(event, true)).toBe("w1"));
  test("is the home if the original had stopped", async () => expect(await homeAfterJoin(event, false)).toBe("w2"));
});

/** The original dies before a host with its name joins, whose disk is a snapshot from `ageMs` before that. */
async function homeAfterLoss(event: string, ageMs: number): Promise<string | undefined> {
  const cluster = await withDatabase("w1", event === "an election" ? 3 : 1);
  const original = cluster.host("w1");
  const snapshot = { directory: { ...original.disk?.directoryOf("data") }, stamp: original.disk?.stamp };
  if (event === "a refusal") (await cluster.clone("w1")).startDaemon();
  await cluster.advance(ageMs);
  original.powerOff();
  if (event !== "no pause") await cluster.advance(20_000);
  if (event === "an election") await events[event](cluster).then(() => cluster.advance(10_000));
  if (event === "node rm") await cluster.do(cluster.user.removeNode(original.nodeId, true));
  const clone = await cluster.do(cluster.join("w2", { engine: { hostname: "w1" } }));
  clone.engine.namedVolumes.add("data", 0);
  Object.assign(clone.disk?.directoryOf("data") ?? expect.unreachable(), snapshot.directory);
  Object.assign(clone.disk ?? {}, { stamp: snapshot.stamp });
  await (ageMs > 0 && event !== "a refusal" ? cluster : cluster.clock).advance(25_000);
  const { home, stale } = listed(cluster.store.table("volume").get("data"));
  expect(stale.includes(clone.nodeId)).toBe(home !== clone.nodeId);
  return cluster.hosts.find(({ nodeId }) => nodeId === home)?.name;
}

describe.each(["no pause", "an election", "node rm"])("a host that joins after w1's death and %s", (event) => {
  test("is not the home with an earlier disk", async () => expect(await homeAfterLoss(event, 140_000)).toBe("w1"));
  test("is the home with the latest disk", async () => expect(await homeAfterLoss(event, 0)).toBe("w2"));
});

test("a refused host becomes the home if the other one is shut down for it", async () =>
  expect(await homeAfterLoss("a refusal", 140_000)).toBe("w2"));

test("a new leader stores a disk stamp once the stored one is an hour old", () => {
  const isDueAfter = (minutes: number): boolean => {
    const stamps = new DiskStamps();
    stamps.reported("w1", 1e12 + minutes * 60_000, 1e12);
    return stamps.hasWork;
  };
  expect([59, 60].map(isDueAfter)).toEqual([false, true]);
});

describe("the check finds", () => {
  test("a leader that forgets the disk stamp of a lost home", async () => {
    vi.spyOn(DiskStamps.prototype, "lost").mockReturnValue();
    await expect(homeAfterLoss("no pause", 140_000)).rejects.toThrow("volume data lost its home");
  });

  test("a leader that takes a former clone for the rejoined original", async () => {
    vi.spyOn(NodeRows.prototype, "noteBeat").mockResolvedValue();
    await expect(homeAfterJoin("nothing", true)).rejects.toThrow("volume data lost its home");
  });

  test("a leader that lets the newest session win", async () => {
    vi.spyOn(Claims.prototype, "isContested").mockReturnValue(false);
    await expect(bootClones("nothing")).rejects.toThrow(lostWrites);
  });

  test("a leader that does not wait for the original", async () => {
    vi.spyOn(Liveness.prototype, "isOverdue").mockReturnValue(true);
    await expect(bootClones("a restart of the original's daemon")).rejects.toThrow(lostWrites);
  });

  test("a clone that starts its tasks while the leader waits", async () => {
    vi.spyOn(Tasks.prototype, "postponeResume").mockReturnValue();
    await expect(bootClones("a restart of the original's daemon")).rejects.toThrow(lostWrites);
  });
});
