import { describe, expect, test } from "vitest";
import { MovePhase } from "../../src/gen/skep/v1/volume.ts";
import { dataWaitOf, nodeSetOf, planPlacement } from "../../src/scheduler/index.ts";
import { boundVolumesOf, revisionOf } from "../../src/store/index.ts";
import { listed, staleOn } from "../support/copies.ts";
import { directory, down, drained, homesFixture, paused, volume } from "./homes-fixture.ts";

async function started(options = {}) {
  const w = await homesFixture();
  await w.start();
  await w.service("db", options);
  return w;
}

const replacing = (replaces: string, more = {}) => ({ task: { restart: { replaces } }, ...more });

// R-519†: A volume that is a slot's only copy gets its home with the first placement. Its tasks go there or wait. Under
// `prefer` they may leave with a warning, and the home moves once such a task runs.
describe("R-519 the first home", () => {
  test("is written in the transaction that assigns the task", async () => {
    const w = await started();
    await w.add("db1");
    expect(listed(w.row())).toMatchObject({ home: "n1", hostname: "n1", service: "db", slot: 1, stale: [] });
    expect(w.row().meta?.version).toBe(w.task("db1").meta?.version);
    expect(boundVolumesOf(w.store, w.task("db1"))).toEqual([w.row()]);
  });

  test("is one node for two services that start together", async () => {
    const w = await started();
    await w.service("web");
    await w.add("db1", "web1");
    expect([w.where("db1"), w.where("web1")]).toEqual([w.row().home, w.row().home]);
  });

  test("is a node for each slot if the slot is in the name", async () => {
    const w = await started({ replicas: 3, mounts: [volume("data-{{.Task.Slot}}")] });
    await w.add(["db1", { slot: 1 }], ["db2", { slot: 2 }], ["db3", { slot: 3 }]);
    expect([1, 2, 3].map((slot) => w.row(`data-${slot}`).home)).toEqual(["n1", "n2", "n3"]);
  });

  test.each([
    ["several replicas", { replicas: 2 }],
    ["a read-only mount", { mounts: [volume("data", { readOnly: true })] }],
    ["NFS", { mounts: [volume("data", { volume: { driver: { name: "local", options: { type: "nfs" } } } })] }],
    ["a name for each task", { mounts: [volume("data-{{.Task.ID}}")] }],
    ["a folder that must exist", { mounts: [directory("/srv", { bind: {} })] }],
  ])("is not written for %s", async (_name, options) => {
    const w = await started(options);
    await w.add("db1");
    expect([w.where("db1"), [...w.store.table("volume").all()]]).toEqual(["n1", []]);
  });
});

const blockers = [
  ["down", down, {}, "which is down"],
  ["drained", drained, {}, "which is drained"],
  ["paused", paused, {}, "which is paused"],
  ["full", { memoryBytes: 1 }, { memoryBytes: 2 }, "which has insufficient resources"],
  [
    "constraint",
    { labels: { a: "b" } },
    { constraints: ["node.labels.a!=b"] },
    'but node.labels.a is "b", wanted anything but "b"',
  ],
] as const;

describe.each(["follow", "pin"])("under %s a task", (policy) => {
  test.each(blockers)("waits for a home that is %s, and goes there afterwards", async (cause, node, more, text) => {
    const w = await started({ policy, ...more });
    await w.home("n3");
    await w.node("n3", node);
    await w.add("db1");
    expect(w.where("db1")).toBe(`waiting for its data (volume data is on n3, ${text})`);
    expect(dataWaitOf(w.store, w.task("db1"), nodeSetOf(w.store, 0), 0)).toMatchObject({ cause, volume: "data" });
    await w.node("n3");
    expect([w.where("db1"), w.warnings]).toEqual(["n3", []]);
  });

  test("waits for a removed home until the data is forgotten, and then avoids stale copies", async () => {
    const w = await started({ policy });
    await w.home("gone", { hostname: "old" });
    await w.add("db1");
    expect(w.where("db1")).toBe("waiting for its data (volume data is on old, which has left the swarm)");
    for (const id of ["n1", "n2", "n3"]) w.copy(id, 1);
    await w.home("", { copies: staleOn("n1", "n2", "n3") });
    expect(w.where("db1")).toContain("volume data was forgotten, and every suitable node has a stale copy");
    await w.node("n4");
    expect([w.where("db1"), w.row().home, listed(w.row()).stale]).toEqual(["n4", "n4", ["n1", "n2", "n3"]]);
  });

  test("avoids a stale copy of forgotten data even if only that node has its directory", async () => {
    const w = await started({ policy, mounts: [volume("data"), directory("/nfs")] });
    w.copy("n1", 1);
    w.copy("n1", 1, { name: "/nfs", isShared: true });
    await w.home("", { copies: staleOn("n1") });
    await w.add("db1");
    expect(w.where("db1")).toMatch(/^waiting.*\/nfs/);
  });

  test("waits while its volumes have different homes", async () => {
    const w = await started({ policy, mounts: [volume("data"), volume("wal")] });
    await w.home("n2");
    await w.home("n3", { id: "wal" });
    await w.add("db1");
    expect(w.where("db1")).toContain("volume data is on n2, volume wal is on n3: move them to one node");
    await w.home("n2", { id: "wal" });
    expect(w.where("db1")).toBe("n2");
  });
});

describe("under prefer a task", () => {
  test.each(blockers)("leaves a home that is %s with a warning", async (_cause, node, more, text) => {
    const w = await started({ policy: "prefer", ...more });
    await w.home("n3");
    await w.node("n3", node);
    await w.add("db1");
    const message = `db.1 was placed on n1 without its data: volume data is on n3, ${text}`;
    expect([w.warnings, w.counted.skep_scheduler_data_warnings_total]).toEqual([[message], 1]);
    expect(w.row()).toMatchObject({ home: "n3", warning: { message } });
    await w.setState("db1", "RUNNING");
    expect(listed(w.row())).toMatchObject({ home: "n1", stale: ["n3"], successor: "" });
  });

  test("keeps its home if it never started elsewhere", async () => {
    const w = await started({ policy: "prefer" });
    await w.home("n3");
    await w.node("n3", down);
    await w.add("db1");
    await w.end("db1");
    await w.node("n3");
    await w.add("db2");
    expect([w.where("db2"), w.row().home]).toEqual(["n3", "n3"]);
  });

  test("keeps its home if the home returned and kept the old task just before the start", async () => {
    const w = await started({ policy: "prefer" });
    await w.add("db1");
    await w.setState("db1", "RUNNING");
    await w.node("n1", down);
    await w.add("db2");
    await w.node("n1");
    await w.setState("db2", "STARTING", "REMOVE");
    await w.setState("db2", "RUNNING");
    expect(listed(w.row())).toMatchObject({ home: "n1", stale: ["n2"], successor: "" });
  });

  test.each(["pin", "follow"])("does not take the home from a service under %s that waits", async (policy) => {
    const w = await started({ policy: "prefer" });
    await w.service("strict", { policy });
    await w.home("n3");
    await w.node("n3", down);
    await w.add("db1", "strict1");
    await w.setState("db1", "RUNNING");
    expect([w.row().home, w.where("strict1")]).toEqual(["n3", expect.stringContaining("which is down")]);
  });

  test("waits while the home's daemon restarts", async () => {
    const w = await started({ policy: "prefer" });
    await w.home("n3");
    await w.node("n3", { suspended: true });
    await w.add("db1");
    expect(w.where("db1")).toContain("which is unavailable");
  });

  test("waits for the host port of the task that it replaces", async () => {
    const w = await started({ policy: "prefer", hostPorts: [5432] });
    await w.home("n3");
    await w.add("db1");
    await w.setState("db1", "RUNNING", "SHUTDOWN");
    await w.add(["db2", replacing("db1", { desired: "READY" })]);
    expect(w.where("db2")).toBe("waiting for the task it replaces to stop");
    await w.end("db1");
    expect(w.where("db2")).toBe("n3");
  });

  test("takes its second service along", async () => {
    const w = await started({ policy: "prefer" });
    await w.service("web", { policy: "prefer", mounts: [volume("data", { readOnly: true })] });
    await w.home("n3");
    await w.node("n3", down);
    await w.add("db1", "web1");
    expect([w.where("db1"), w.where("web1")]).toEqual(["n1", "n1"]);
  });

  test("of a second service does not take the home from the first", async () => {
    const w = await started({ policy: "prefer" });
    await w.service("tool", { policy: "prefer", constraints: ["node.id==n1"] });
    await w.home("n3");
    await w.add("tool1");
    await w.setState("tool1", "RUNNING");
    expect(listed(w.row())).toMatchObject({ home: "n3", stale: ["n1"] });
    expect(w.warnings).toHaveLength(1);
  });

  test("is placed when its waiting service gets that label", async () => {
    const w = await started();
    await w.home("n3");
    await w.node("n3", down);
    await w.add("db1");
    await w.service("db", { policy: "prefer" });
    expect(w.where("db1")).toBe("n1");
  });
});

describe("a task goes to the home", () => {
  const job = { $case: "replicatedJob", value: { totalCompletions: 2, maxConcurrent: 2 } };
  test.each([
    ["of another service", {}],
    ["that it only reads", { mounts: [volume("data", { readOnly: true })] }],
    ["with all replicas of a second service", { replicas: 2 }],
    ["with all tasks of a job", { mode: job }],
  ])("%s", async (_name, options) => {
    const w = await started();
    await w.home("n3");
    await w.service("other", options);
    await w.add("other1", ["other2", { slot: 2 }]);
    expect([w.where("other1"), w.where("other2"), w.row().service]).toEqual(["n3", "n3", "db"]);
  });

  test("beside the task that it replaces under start-first, despite a limit of one", async () => {
    const w = await started({ maxReplicas: 1 });
    await w.home("n3");
    await w.add("db1");
    await w.add(["db2", replacing("db1")]);
    expect(w.where("db2")).toBe("n3");
  });

  // R-520†: A paused home takes the tasks of a slot that ran there. Other tasks with local mounts prefer their last
  // node.
  test("R-520 although it is paused, if the slot ran there", async () => {
    const w = await started();
    await w.add("db1");
    await w.node("n1", paused);
    await w.setState("db1", "FAILED", "SHUTDOWN");
    await w.add("db2");
    expect(w.where("db2")).toBe("n1");
  });

  test("only for one slot of a service that was scaled up", async () => {
    const w = await started({ replicas: 3 });
    await w.home("n3");
    await w.add(["db1", { slot: 1 }], ["db2", { slot: 2 }], ["db3", { slot: 3 }]);
    expect(["db1", "db2", "db3"].map(w.where)).toEqual(["n3", "n1", "n2"]);
    expect(listed(w.row())).toMatchObject({ home: "n3", stale: ["n1", "n2"] });
  });

  test("after a move, and no task is placed while the move switches", async () => {
    const w = await started();
    await w.service("agent", { mode: { $case: "global", value: {} } });
    await w.home("n3", { move: { id: "m", to: "n2", phase: MovePhase.SWITCHING } });
    await w.add("db1", ["agent1", { slot: 0, nodeId: "n1" }], ["agent3", { slot: 0, nodeId: "n3" }]);
    const moving = "waiting for its data (volume data is moving to n2)";
    expect(["db1", "agent1", "agent3"].map(w.where)).toEqual([moving, "n1", moving]);
    await w.home("n2");
    expect(["db1", "agent3"].map(w.where)).toEqual(["n2", "n3"]);
  });

  test("in a plan", async () => {
    const w = await started();
    await w.home("n3");
    const spec = revisionOf(w.store, "db", 1).spec;
    const plan = () =>
      planPlacement(w.store, [{ taskId: "t", serviceId: "db", revision: 1, slot: 1, spec, networkIds: [] }], {
        nowMs: 0,
      });
    expect(plan()).toEqual([{ taskId: "t", nodeId: "n3" }]);
    await w.node("n3", down);
    expect(plan()).toMatchObject([{ nodeId: undefined, data: { cause: "down" } }]);
  });
});

describe("a task with local mounts and no home", () => {
  async function replaced(options: object, next = options, state = "SHUTDOWN") {
    const w = await started({ replicas: 2, ...options });
    await w.add(["db1", { nodeId: "n3", state, desired: "SHUTDOWN" }]);
    await w.service("db", { replicas: 2, ...next });
    await w.add("db2");
    return w.where("db2");
  }
  const readOnly = { mounts: [directory("/etc/localtime", { readOnly: true })] };

  test("prefers its last node", async () => {
    expect([await replaced({}), await replaced(readOnly), await replaced({ mounts: [] })]).toEqual(["n3", "n3", "n1"]);
  });

  test("goes elsewhere if that node does not fit, or rejected it", async () => {
    expect(await replaced({}, { constraints: ["node.id!=n3"] })).toBe("n1");
    expect(await replaced({}, {}, "REJECTED")).toBe("n1");
  });

  test("is spread again by a forced update, unless it writes to a mount", async () => {
    expect(await replaced(readOnly, { ...readOnly, forceUpdate: 1 })).toBe("n1");
    expect(await replaced({}, { forceUpdate: 1 })).toBe("n3");
  });
});
