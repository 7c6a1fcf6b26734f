import { describe, expect, test } from "vitest";
import { wallTime } from "../../src/base/index.ts";
import { Image } from "../../src/gen/skep/v1/images.ts";
import { ContainerStatus } from "../../src/gen/skep/v1/objects.ts";
import { HomeCopyState } from "../../src/gen/skep/v1/volume.ts";
import { sentPlatform } from "../../src/model/index.ts";
import { copiesWith, listed, staleOn } from "../support/copies.ts";
import { directory, down, homesFixture, volume } from "./homes-fixture.ts";

async function started(options = {}) {
  const w = await homesFixture();
  await w.start();
  await w.service("db", options);
  return w;
}

const inUse = { containers: [{ name: "c", isRunning: true }] };
const hadContainer = { task: { status: { state: 640, container: { containerId: "c" } } }, desired: "SHUTDOWN" };

// R-521†: The nodes are asked before a volume gets a home, and after a restore. The copy that was written last wins. A
// silent node causes a bounded wait and a warning.
describe("R-521 a volume without a row", () => {
  test("gets its home where it was written last, and the other copies are stale", async () => {
    const w = await started();
    w.copy("n1", 0);
    w.copy("n2", 100);
    w.copy("n3", 200);
    await w.add("db1");
    expect([w.where("db1"), w.row().home, listed(w.row()).stale, w.warnings]).toEqual(["n3", "n3", ["n2", "n1"], []]);
  });

  test("holds its task back if that node does not fit", async () => {
    const w = await started({ constraints: ["node.id!=n3"] });
    w.copy("n3", 200);
    await w.add("db1");
    expect(w.where("db1")).toContain("volume data is on n3, but node.id");
  });

  test("is only preferred while it is empty", async () => {
    const w = await started();
    await w.service("other", { constraints: ["node.id!=n3"], mounts: [volume("second")] });
    w.copy("n3", 0);
    w.copy("n3", 0, { name: "second" });
    await w.add("db1", "other1");
    expect([w.where("db1"), w.where("other1")]).toEqual(["n3", "n1"]);
  });

  test.each([
    ["NFS", { options: { type: "nfs", o: "addr=10.0.0.9" } }],
    ["another driver", { driver: "rexray" }],
  ])("gets no home if a node reports %s, and waits for no silent node", async (_name, more) => {
    const w = await started();
    for (const id of ["n1", "n2"]) w.copy(id, 1, more);
    await w.node("n3", down);
    await w.add("db1");
    await w.setState("db1", "RUNNING");
    expect([w.where("db1"), w.row()]).toEqual(["n1", undefined]);
  });

  test("draws a reader to its copy without a home", async () => {
    const w = await started({ mounts: [volume("data", { readOnly: true })] });
    w.copy("n3", 1);
    await w.add("db1");
    expect([w.where("db1"), w.row(), w.questions[0]?.measure]).toEqual(["n3", undefined, false]);
  });

  test("draws a new reader to the copy that was written last, where a writer goes later", async () => {
    const w = await started({ mounts: [volume("data", { readOnly: true })] });
    w.copy("n2", 1);
    w.copy("n3", 2);
    await w.add("db1");
    expect(w.where("db1")).toBe("n3");
  });

  test("goes to a reader that was placed a moment earlier", async () => {
    const w = await started();
    await w.service("web", { mounts: [volume("data", { readOnly: true })] });
    await w.add("web1");
    await w.add("db1");
    expect(w.where("db1")).toBe(w.where("web1"));
  });

  test("gets one node for a reader and a writer that come together", async () => {
    const w = await started();
    await w.service("web", { mounts: [volume("data", { readOnly: true })] });
    await w.add("web1", "db1");
    expect(w.where("web1")).toBe(w.where("db1"));
  });

  test("causes no query for a task without such a volume", async () => {
    const w = await started({ mounts: [] });
    await w.service("clock", { mounts: [directory("/etc/localtime", { readOnly: true })] });
    await w.add("db1", "clock1");
    expect(w.questions).toEqual([]);
  });

  test("does not make one of several replicas wait for the nodes", async () => {
    const w = await started({ replicas: 2 });
    for (const name of ["n1", "n2", "n3"]) w.mute.add(name);
    await w.add("db1");
    expect(w.where("db1")).toMatch(/^n\d$/);
  });

  test("shares one query per node with other new volumes", async () => {
    const w = await started({ replicas: 30, mounts: [volume("data-{{.Task.Slot}}")] });
    await w.add(...Array.from({ length: 30 }, (_, at): [string, object] => [`db${at}`, { slot: at + 1 }]));
    expect([[...w.store.table("volume").all()].length, w.questions.length]).toEqual([30, 3]);
  });
});

describe("a node that does not answer", () => {
  test("is not blamed while no other node has answered either", async () => {
    const w = await started();
    for (const name of ["n1", "n2", "n3"]) w.mute.add(name);
    await w.add("db1");
    await w.clock.advance(5_000);
    expect(w.where("db1")).not.toContain("has not responded");
    w.mute.clear();
    await w.clock.advance(15_000);
    expect(w.where("db1")).toBe("n1");
  });

  test("leaves the queried volume in the task's wait", async () => {
    const w = await homesFixture();
    await w.start();
    await w.service("db", {});
    w.mute.add("n3");
    await w.add("db1");
    await w.clock.advance(14_000);
    expect(w.store.table("task").get("db1")?.wait?.queriedVolume).toBe("data");
  });

  test.each(["frozen", "down"])("and is %s delays a new volume by 15 s, with a reason and a warning", async (how) => {
    const w = await started();
    if (how === "down") await w.node("n3", down);
    else w.mute.add("n3");
    await w.add("db1");
    await w.clock.advance(14_000);
    expect(w.where("db1")).toBe("waiting for its data (volume data may be on a node that has not responded: n3)");
    await w.clock.advance(1_100);
    expect([w.where("db1"), listed(w.row()).unasked]).toEqual(["n1", ["n3"]]);
    expect(w.warnings).toEqual(["db.1 was placed on n1 with a new volume data, while n3 did not respond"]);
  });

  test("gets the task if it returns with the data in time", async () => {
    const w = await started();
    w.copy("n3", 5);
    await w.node("n3", down);
    await w.add("db1");
    await w.clock.advance(5_000);
    await w.node("n3");
    await w.clock.advance(1_000);
    expect([w.where("db1"), w.warnings]).toEqual(["n3", []]);
  });

  test("delays nothing if it has long been down, or the policy is prefer", async () => {
    for (const [node, policy, ms] of [
      [down, "pin", 301_000],
      [down, "prefer", 0],
    ] as const) {
      const w = await started({ policy });
      await w.node("n3", node);
      await w.clock.advance(ms);
      await w.add("db1");
      expect([w.where("db1"), w.warnings.length]).toEqual(["n1", 1]);
    }
  });

  test("becomes the home if the slot last had a container there", async () => {
    const w = await started();
    await w.node("n3", down);
    await w.add(["db1", { nodeId: "n3", ...hadContainer }], "db2");
    await w.clock.advance(16_000);
    expect(w.where("db2")).toBe("waiting for its data (volume data is on n3, which is down)");
  });

  test("is asked when it returns, and its copy is reported while a task uses the home", async () => {
    const w = await started({ policy: "prefer" });
    w.copy("n3", 5);
    await w.node("n3", down);
    await w.add("db1");
    await w.node("n3");
    expect(listed(w.row())).toMatchObject({ home: "n1", stale: ["n3"], unasked: [] });
    expect(w.warnings[1]).toBe("n3 has returned with another copy of volume data, but tasks use the copy on n1");
  });

  test("becomes the home when it returns with the last write, and no task is placed", async () => {
    const w = await started();
    w.copy("n1", 4);
    w.copy("n3", 5);
    await w.node("n3", down);
    await w.home("n1", { copies: copiesWith({ unasked: ["n3"] }) });
    await w.node("n3");
    expect(listed(w.row())).toMatchObject({ home: "n3", stale: ["n1"], unasked: [] });
  });
});

describe("a running task gives its volume a home", () => {
  test("for a task that predates homes, even beside a later copy", async () => {
    const w = await started();
    w.copy("n1", 9);
    w.copy("n2", 1, inUse);
    await w.add(["db1", { nodeId: "n2", state: "RUNNING" }]);
    expect(listed(w.row())).toMatchObject({ home: "n2", stale: ["n1"], service: "db" });
  });

  test("when its service is scaled down to it", async () => {
    const w = await started({ replicas: 3 });
    w.copy("n2", 1, inUse);
    await w.add(["db2", { nodeId: "n2", slot: 2, state: "RUNNING" }]);
    expect(w.row()).toBeUndefined();
    await w.service("db", { replicas: 1 });
    expect(w.row()).toMatchObject({ home: "n2", slot: 2 });
  });

  test("but not if it ran only in an old backup", async () => {
    const w = await started();
    w.copy("n1", 9);
    w.copy("n2", 1);
    await w.add(["db1", { nodeId: "n2", state: "RUNNING" }]);
    expect(listed(w.row())).toMatchObject({ home: "n1", stale: ["n2"] });
  });
});

describe("a row from a backup", () => {
  test("holds tasks back until the nodes are back, and the last write wins", async () => {
    const w = await started();
    w.copy("n1", 1);
    w.copy("n3", 2);
    await w.node("n3", { state: "UNKNOWN" });
    await w.home("n1", { isUnverified: true });
    await w.add("db1");
    await w.clock.advance(40_000);
    expect(w.where("db1")).toContain("has not responded: n3");
    await w.node("n3");
    await w.clock.advance(1_000);
    expect([w.where("db1"), listed(w.row()).stale, w.row().isUnverified]).toEqual(["n3", ["n1"], false]);
    // Nobody knows whether a move has copied them.
    expect(w.warnings).toEqual(["the old copy of volume data on n1 may have writes that the tasks do not see"]);
  });

  test("keeps a home that stays away", async () => {
    const w = await started();
    w.copy("n1", 1);
    await w.node("n3", down);
    await w.home("n3", { isUnverified: true });
    await w.add("db1");
    await w.clock.advance(61_000);
    expect(w.where("db1")).toBe("waiting for its data (volume data is on n3, which is down)");
  });

  test.each([
    ["a stale", ["n1"]],
    ["an unknown", []],
  ])("does not take %s copy for the data of a removed home, even in an upgraded swarm", async (_, stale) => {
    const w = await started();
    w.copy("n1", 1);
    await w.write((tx) => {
      const { cluster } = tx;
      if (cluster?.spec) tx.put("cluster", { ...cluster, spec: { ...cluster.spec, dataPolicy: undefined } });
      tx.delete("node", "n3");
    });
    await w.home("n3", {
      isUnverified: true,
      hostname: "n3",
      copies: staleOn(...stale),
      copy: { state: HomeCopyState.MISSING, mark: "" },
    });
    await w.add("db1");
    await w.clock.advance(61_000);
    expect([w.row().home, listed(w.row()).stale, w.warnings]).toEqual(["n3", ["n1"], []]);
    expect(w.where("db1")).toContain("waiting for its data");
  });

  test("follows a host that has joined again with its disk during that minute", async () => {
    const w = await started();
    await w.node("n3", down);
    await w.home("n3", { isUnverified: true });
    await w.add("db1");
    w.copy("again", 1);
    await w.node("again", { hostname: "n3" });
    await w.clock.advance(61_000);
    expect([w.where("db1"), listed(w.row()).stale, w.warnings]).toEqual(["again", ["n3"], []]);
  });

  test.each(["down", "removed"])("lets no task of an upgraded swarm start empty while the home is %s", async (how) => {
    const w = await started();
    await w.write((tx) => {
      const { cluster } = tx;
      if (cluster?.spec) tx.put("cluster", { ...cluster, spec: { ...cluster.spec, dataPolicy: undefined } });
    });
    await w.node("n3", down);
    await w.home("n3", { isUnverified: true, hostname: "n3" });
    await w.add("db1");
    await w.clock.advance(61_000);
    if (how === "removed") await w.write((tx) => tx.delete("node", "n3"));
    await w.node("again", { hostname: "n3" });
    await w.clock.advance(20_000);
    expect(w.where("db1")).toContain("waiting for its data");
  });

  test("is trusted after a minute, with a warning", async () => {
    const w = await started();
    w.copy("n1", 1);
    await w.node("n3", down);
    await w.home("n1", { isUnverified: true });
    await w.add("db1");
    await w.clock.advance(61_000);
    expect(w.where("db1")).toBe("n1");
    expect(w.warnings).toEqual(["after the restore volume data has its home on n1, although n3 did not respond"]);
  });
});

describe("a node that rejoins under a new id", () => {
  test.each(["down", "removed"])("is the home again while its former self is %s", async (how) => {
    const w = await started();
    await w.home("n3", { hostname: "n3" });
    await w.node("n3", down);
    if (how === "removed") await w.write((tx) => tx.delete("node", "n3"));
    await w.add("db1");
    w.copy("again", 1);
    await w.node("again", { hostname: "n3" });
    expect([w.where("db1"), listed(w.row()).stale]).toEqual(["again", []]);
  });

  test("is not mistaken for a host that was lost before a restore", async () => {
    const w = await homesFixture({ keepsData: true });
    await w.start();
    await w.service("db");
    const lostCopy = { at: wallTime(1), searchedUntil: wallTime(w.clock.now()) };
    w.copy("n3", 100);
    await w.home("n3", { hostname: "n3", lostCopy });
    await w.clock.advance(1_000);
    w.copy("again", 100);
    await w.node("again", { hostname: "n3" });
    await w.clock.advance(15_000);
    await w.node("n3", down);
    await w.add("db1");
    await w.clock.advance(15_000);
    expect([w.where("db1"), listed(w.row()).abandoned, w.warnings]).toEqual(["again", [], []]);
  });

  test("is not the home without the volume, or under another hostname", async () => {
    const w = await started();
    await w.home("n3");
    await w.node("n3", down);
    await w.add("db1");
    w.copy("other", 1);
    await w.node("other");
    await w.node("again", { hostname: "n3" });
    expect(w.where("db1")).toContain("which has rejoined without it");
  });

  test("is not confused with an older node of the same hostname", async () => {
    const w = await started();
    await w.home("n3");
    w.copy("twin", 1);
    await w.node("twin", { hostname: "n3" });
    await w.clock.advance(120_000);
    await w.node("n3", down);
    expect(w.row().home).toBe("n3");
  });

  test("does not bring forgotten data back", async () => {
    const w = await started();
    w.copy("n1", 1);
    await w.home("");
    await w.add("db1");
    expect([w.where("db1"), listed(w.row()).stale]).toEqual(["n2", ["n1"]]);
  });
});

describe("a bind folder", () => {
  const name = "/srv/db";
  const mounts = [directory(name)];

  test("has a home if Skep creates it", async () => {
    const w = await started({ mounts });
    await w.add("db1");
    expect([w.row(name).home, w.warnings]).toEqual(["n1", []]);
  });

  test("has none if it existed, and the task goes to a node that has it", async () => {
    const w = await started({ mounts });
    w.copy("n3", 0, { name, driver: "" });
    await w.node("n2", down);
    await w.add("db1");
    await w.setState("db1", "RUNNING");
    expect([w.where("db1"), w.row(name), w.questions[0]?.measure]).toEqual(["n3", undefined, false]);
  });

  test("is created with a warning if the node that has it does not fit", async () => {
    const w = await started({ mounts, constraints: ["node.id!=n3"] });
    w.copy("n3", 0, { name, driver: "" });
    await w.add("db1");
    expect(w.warnings).toEqual([
      "db.1 was placed on n1 with a new directory /srv/db, but n3 already has that directory",
    ]);
  });
});

test.each([
  ["the managers have", "conf", "n2"],
  ["only the lost node had", undefined, expect.stringContaining("/srv/db.conf had content")],
])("after a restore on another node, a task mounts a file that %s", async (_, files, outcome) => {
  const w = await started({ mounts: [volume("data"), directory("/srv/db.conf", { files })] });
  await w.write((tx) => tx.put("image", { ...Image.fromPartial({ id: "conf" }), platforms: [sentPlatform(false)] }));
  await w.add(["db1", { state: "RUNNING", nodeId: "n1" }]);
  await w.setState("db1", "RUNNING", "SHUTDOWN", { container: ContainerStatus.fromPartial({ containerId: "c" }) });
  await w.node("n1", down);
  await w.home("n2", { copies: staleOn("n1") });
  await w.add("db2");
  await w.clock.advance(20_000);
  expect(w.where("db2")).toEqual(outcome);
});
