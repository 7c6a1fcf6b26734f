import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { silentMetrics, wallTime } from "../../src/base/index.ts";
import { TaskState } from "../../src/gen/skep/v1/objects.ts";
import { explain } from "../../src/manager/insight/explain/explain.ts";
import { affinity, antiAffinity, declaredRulesOf } from "../../src/model/index.ts";
import { ClusterState } from "../../src/scheduler/cluster.ts";
import { Scheduler } from "../../src/scheduler/index.ts";
import { assign } from "../../src/scheduler/write.ts";
import { SeededRandom } from "../simulator/random.ts";
import { aNode, aService, aServiceSpec, aTask, type MemoryStore, memoryStore, putService } from "../support/memory.ts";
import { freshSeed } from "../support/seeds.ts";

const withLabel = "skep.affinity";
const away = "skep.anti-affinity";
const byZone = "@node.labels.zone";
type Labels = Record<string, string>;

let m: MemoryStore;
let stop: AbortController;

/** The nodes a1, a2, b1 and b2 are in the zones a and b, and have four processors each. */
beforeEach(async () => {
  m = memoryStore();
  await m.writer.update((tx) => {
    for (const id of ["a1", "a2", "b1", "b2"])
      tx.put("node", aNode({ id, hostname: id, nanoCpus: 4e9, labels: { zone: id.charAt(0) } }));
  });
  stop = new AbortController();
  new Scheduler({ ...m, metrics: silentMetrics }).run(stop.signal).catch(() => undefined);
});

afterEach(() => stop.abort(new Error("over")));

/** `tasks`: the number of waiting tasks, or the nodes of running tasks. */
async function service(name: string, tasks: number | readonly string[], labels: Labels = {}, options = {}) {
  const nodes = typeof tasks === "number" ? Array.from({ length: tasks }, () => "") : tasks;
  await m.writer.update((tx) => {
    const spec = { annotations: { name, labels } };
    putService(tx, aService({ id: name, replicas: nodes.length, spec, ...options }));
    for (const [at, nodeId] of nodes.entries()) {
      const state = nodeId === "" ? "PENDING" : "RUNNING";
      tx.put("task", aTask({ id: `${name}.${at + 1}`, serviceId: name, slot: at + 1, nodeId, state }));
    }
  });
  await m.clock.advance(1_100);
}

/** Adds a waiting task beside the running task of slot 1, as a start-first update does. */
async function replace(name: string): Promise<string | undefined> {
  const restart = { starts: [], backoffMs: 0, notBefore: undefined, runningSince: undefined, replaces: `${name}.1` };
  const task = aTask({ id: "new", serviceId: name, slot: 1, state: "PENDING", task: { restart } });
  await m.writer.update((tx) => tx.put("task", task));
  await m.clock.settle();
  return m.store.table("task").get("new")?.nodeId;
}

async function stopTask(id: string): Promise<void> {
  await m.writer.update((tx) =>
    tx.put("task", { ...(tx.table("task").get(id) ?? aTask()), desiredState: TaskState.SHUTDOWN }),
  );
}

const tasksOf = (name: string) => [...m.store.table("task").by("service", name)];
const nodesOf = (name: string) =>
  tasksOf(name)
    .map(({ nodeId }) => nodeId || "-")
    .sort()
    .join(" ");
const reasonOf = (name: string) => tasksOf(name).find(({ wait }) => wait)?.wait?.reason;

describe("a rule about another service", () => {
  test.each<[Labels, string]>([
    [{ [withLabel]: "db" }, "b1 b1 b1"],
    [{ [withLabel]: "DB" }, "b1 b1 b1"],
    [{ [withLabel]: `db${byZone}` }, "b1 b2 b2"],
    [{ [away]: "db" }, "a1 a2 b2"],
    [{ [away]: `db${byZone}` }, "a1 a1 a2"],
    [{ [withLabel]: `db${byZone}`, [away]: "db, web" }, "- - b2"],
    [{ [away]: `web${byZone}` }, "- a1 b2"],
    [{ [`${withLabel}.preferred`]: "db" }, "b1 b1 b1"],
    [{ [`${withLabel}.preferred`]: "nothing" }, "a1 a2 b2"],
    [{ [`${away}.preferred`]: `web${byZone}` }, "a1 a2 b2"],
    [{ [`${away}.preferred`]: `db${byZone}` }, "a1 a1 a2"],
  ])("%j places three tasks on %s", async (labels, nodes) => {
    await service("db", ["b1"]);
    await service("web", 3, labels);
    expect(nodesOf("web")).toBe(nodes);
  });

  test("a wish gives way when its node is full, and a rule does not", async () => {
    await service("db", ["b1"]);
    await service("wish", 3, { [`${withLabel}.preferred`]: "db" }, { nanoCpus: 2e9 });
    await service("rule", 1, { [withLabel]: "db" }, { nanoCpus: 1e9 });
    expect([nodesOf("wish"), nodesOf("rule")]).toEqual(["a1 b1 b1", "-"]);
    expect(reasonOf("rule")).toBe(
      "no suitable node (affinity with db not satisfied on 3 nodes; insufficient resources on 1 node)",
    );
  });

  test("a task waits for a service that does not exist yet, and explain names it", async () => {
    await service("web", 1, { [withLabel]: `db${byZone}` });
    expect(reasonOf("web")).toBe("no suitable node (affinity with db by node.labels.zone not satisfied on 4 nodes)");
    const { WouldHelp, Notes } = explain(m.store, "web", 0);
    expect(WouldHelp).toEqual(["create the service db, or correct the label skep.affinity"]);
    expect(Notes).toMatchObject([{ Reason: "unknown-service" }]);
    await service("db", 1, {}, { constraints: ["node.id==b2"] });
    expect(nodesOf("web")).toBe("b1");
  });

  test("away from is symmetric, and the waiting task names the service with the label", async () => {
    await service("web", ["a1", "b1"], { [away]: `db${byZone}` });
    await service("db", 1);
    expect(reasonOf("db")).toBe("no suitable node (anti-affinity of web by node.labels.zone not satisfied on 4 nodes)");
    expect(explain(m.store, "db", 0).Waits[0]?.Nodes?.[0]?.Checks).toContainEqual({
      Filter: "affinity",
      Passes: false,
      Says: "its node.labels.zone has web, whose anti-affinity excludes this service",
    });
    await stopTask("web.2");
    await m.clock.settle();
    expect(nodesOf("db")).toBe("b1");
  });

  test("a removed label frees the waiting tasks of both services, although they have an older revision", async () => {
    await service("web", ["a1", "b1"], { [away]: `db${byZone}` });
    await service("db", 1);
    await m.writer.update((tx) => putService(tx, aService({ id: "web", number: 2 })));
    await m.clock.settle();
    expect(nodesOf("db")).not.toBe("-");
  });

  test("a new label of a node frees a waiting task", async () => {
    await service("web", 3, { [away]: `web${byZone}` });
    await m.writer.update((tx) => tx.put("node", { ...aNode({ id: "c1", labels: { zone: "c" } }) }));
    await m.clock.settle();
    expect(nodesOf("web")).toBe("a1 b1 c1");
  });

  test.each([[{ a: "b", b: "a" }], [{ a: "b", b: "c", c: "a" }], [{ a: "a" }]])(
    "the services of the circle %j all run on one node",
    async (wants) => {
      for (const [name, other] of Object.entries(wants)) await service(name, 2, { [withLabel]: other });
      expect(Object.keys(wants).map(nodesOf)).toEqual(Object.keys(wants).map(() => "a1 a1"));
    },
  );

  test("explain warns of a running task that breaks a rule", async () => {
    await service("db", ["b1"]);
    await service("web", ["b1", "a1"], { [withLabel]: "db", [away]: "web" });
    expect(explain(m.store, "web", 0).Notes?.[0]?.Message).toBe(
      "web.2 on a1 violates the affinity with db. 'skep service rebalance web' moves it.",
    );
  });

  test("a placement is not written if the task that it relies on has stopped since", async () => {
    stop.abort(new Error("over"));
    await service("db", ["b1"]);
    await service("web", 1, { [withLabel]: "db" });
    const state = new ClusterState(m.store);
    Array.from(state.rebuild(0));
    const info = state.nodes.get("b1");
    const { needs } = state.groupOf(tasksOf("web")[0] ?? aTask());
    await stopTask("db.1");
    const written = m.writer.update(
      (tx) => info && assign(tx, { taskId: "web.1", info, needs, generic: [] }, wallTime(0)),
    );
    expect(await written).toBe(false);
  });
});

describe("a start-first replacement", () => {
  test("joins the task that it replaces, if each node has a task of a service that avoids itself", async () => {
    await service("web", ["b1", "a1", "a2", "b2"], { [away]: "web" }, { maxReplicas: 1 });
    expect(await replace("web")).toBe("b1");
  });

  test("stays in the zone of the task that it replaces", async () => {
    await service("web", ["b1", "a1"], { [away]: `web${byZone}` });
    expect(await replace("web")).toBe("b2");
  });

  test("stays with the services that must run with it", async () => {
    await service("db", ["b1"]);
    await service("web", ["b1"], { [withLabel]: "db" });
    expect(await replace("db")).toBe("b1");
  });
});

describe("skep.placement=pack", () => {
  test("fills the fullest node first", async () => {
    await service("db", ["b1"]);
    await service("web", 6, { "skep.placement": "pack" }, { nanoCpus: 1e9 });
    expect(nodesOf("web")).toBe("a1 a1 b1 b1 b1 b1");
  });

  test("keeps the limit of replicas", async () => {
    await service("web", 3, { "skep.placement": "pack" }, { maxReplicas: 2 });
    expect(nodesOf("web")).toBe("a1 a1 a2");
  });
});

describe("the labels", () => {
  const specWith = (labels: Labels) => aServiceSpec({ spec: { annotations: { name: "web", labels } } });

  test("in a stack, a name means the stack's own service unless it starts with a slash", () => {
    const spec = specWith({ "com.docker.stack.namespace": "shop", [away]: "db,shop_cache,/db,my_db" });
    expect(declaredRulesOf(spec).map((rule) => rule.service)).toEqual(["shop_db", "shop_cache", "db", "shop_my_db"]);
  });

  test.each(["", "db,", "db@zone", "db@node.labels.", "a b", "@node.labels.a", "a,".repeat(32) + "a"])(
    "%j is refused",
    (text) => expect(affinity.parse(text)).toBeUndefined(),
  );

  test("rules that contradict each other are refused", () => {
    const check = (labels: Labels) =>
      antiAffinity.check?.(antiAffinity.parse(labels[away] ?? "") ?? [], specWith(labels));
    expect(check({ [withLabel]: "db", [away]: `db${byZone}` })).toMatch(/^contradicts skep.affinity/);
    expect(check({ [withLabel]: `db${byZone}`, [away]: "db" })).toBeUndefined();
  });

  test("any text is refused, or gives terms that read the same when they are written again", () => {
    const random = new SeededRandom(freshSeed(1));
    const parts = ["db", "/", ",", "@", "node.labels.", "engine.labels.", " ", "\n", "_", "é", "."];
    for (let n = 0; n < 2_000; n++) {
      const terms = affinity.parse(Array.from({ length: random.int(7) }, () => random.pick(parts)).join(""));
      const text = terms?.map((each) => `${each.service}@${each.topology}`.replace("@node.id", "")).join();
      if (text !== undefined) expect(affinity.parse(text)).toEqual(terms);
    }
  });
});
