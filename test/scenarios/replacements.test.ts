// Each cause of a replacement, with its cause stored, or inferred as in the data of 0.3.

import { describe, expect, test, vi } from "vitest";
import { CanaryFlag } from "../../src/gen/skep/v1/migrations.ts";
import { Task } from "../../src/gen/skep/v1/objects.ts";
import { findService } from "../../src/manager/control/index.ts";
import { isRunning, isWanted, type ReplacementCause, replacementOf } from "../../src/model/index.ts";
import { Store, type Writer } from "../../src/store/index.ts";
import { withRetired } from "../../src/store/migrations/retired-fields.ts";
import { upgraded } from "../../src/store/migrations/rows.ts";
import { SimCluster, type SimServiceOptions } from "../simulator/cluster/index.ts";
import { isCanary } from "../support/tasks.ts";

interface Case {
  readonly service: Partial<SimServiceOptions>;
  readonly begin: (cluster: SimCluster) => Promise<unknown>;
  /** What the replacement waits for, besides time. */
  readonly release?: (cluster: SimCluster) => Promise<unknown>;
}

const update = (cluster: SimCluster) => cluster.do(cluster.user.setImage("web", "app:2"));
const startFirst = { order: "START_FIRST" } as const;

/** A move has no case, because its old task stops in the write that makes the new task. */
const cases: Readonly<
  Record<Exclude<ReplacementCause, "move" | "restart" | "fallback"> | "update without addresses", Case>
> = {
  update: { service: startFirst, begin: update },
  drain: { service: startFirst, begin: (cluster) => cluster.do(cluster.user.setAvailability("w1", "DRAIN")) },
  outage: { service: {}, begin: async (cluster) => cluster.host("w1").cutLine() },
  rebalance: { service: startFirst, begin: (cluster) => cluster.do(cluster.user.rebalance("web")) },
  canary: {
    service: { labels: { "skep.canary": "1" } },
    begin: update,
    release: async (cluster) => {
      await cluster.advance(15_000);
      await cluster.do(cluster.user.steer("promote", "web"));
    },
  },
  "update without addresses": {
    service: {},
    begin: async (cluster) => {
      await cluster.do(cluster.user.createNetwork("small", "10.9.0.0/28"));
      await cluster.do(cluster.user.create({ name: "filler", networks: ["small"], replicas: 20, stopGraceMs: 100 }));
      await cluster.advance(5_000);
      const networks = cluster.store.table("revision").all();
      const filler = [...networks].find(({ spec }) => spec?.annotations?.name === "filler")?.spec?.task;
      await cluster.do(
        cluster.user.update("web", ({ task, ...spec }) => ({
          ...spec,
          task: task && { ...task, networks: filler?.networks ?? [] },
        })),
      );
    },
    release: (cluster) => cluster.do(cluster.user.remove("filler")),
  },
};

function decodedFromFormat3(task: Task): Task {
  return upgraded(
    "task",
    withRetired(Task, CanaryFlag, { ...task, replacement: undefined }, { isCanary: isCanary(task) }),
  );
}

/** Two slow tasks of `web` run on w1, and w2 is empty. */
async function swarmWith(service: Partial<SimServiceOptions>) {
  const lead = vi.spyOn(Store.prototype, "lead");
  const cluster = await SimCluster.start({ hosts: 2 });
  const writer: Writer = lead.mock.results.at(-1)?.value;
  lead.mockRestore();
  const forgetCauses = () =>
    cluster.do(
      writer.update((tx) => {
        for (const task of [...tx.table("task").all()]) if (task.replacement) tx.put("task", decodedFromFormat3(task));
      }),
    );
  await cluster.do(cluster.user.setAvailability("w2", "PAUSE"));
  const web = { name: "web", replicas: 2, sim: "start=5s", stopGraceMs: 100, monitorMs: 500, ...service };
  await cluster.do(cluster.user.create(web));
  const wanted = (): readonly Task[] => cluster.tasks("web").filter(isWanted);
  await cluster.eventually("web runs", () => wanted().filter(isRunning).length === 2);
  await cluster.do(cluster.user.setAvailability("w2", "ACTIVE"));
  return { cluster, wanted, writer, forgetCauses };
}

describe.each(Object.entries(cases))(
  "the candidate of the cause %s takes over",
  (name, { service, begin, release }) => {
    const [cause] = name.split(" ");
    test.each([
      ["with a stored cause", true, false],
      ["with an inferred cause", false, false],
      ["with an inferred cause, under another leader", false, true],
    ])("%s", async (_, isStored, restarts) => {
      const { cluster, wanted, forgetCauses } = await swarmWith(service);
      const before = wanted().map(({ id }) => id);
      const candidateNow = () => wanted().find(({ id }) => !before.includes(id));
      await begin(cluster);
      await cluster.eventually("a candidate is made", () => candidateNow() !== undefined);
      await cluster.advance(500);
      const candidate = candidateNow() ?? expect.unreachable();
      const old = wanted().find(({ id }) => id === candidate.restart?.replaces) ?? expect.unreachable("it still runs");
      expect(candidate.replacement).toEqual({ of: old.id, cause });
      expect([isCanary(candidate), candidate.targetNodeId !== undefined]).toEqual([
        cause === "canary",
        cause === "rebalance",
      ]);

      if (!isStored) await forgetCauses();
      if (restarts) await cluster.restartManager();
      await release?.(cluster);
      await cluster.eventually("the old task stops", () => wanted().every(({ id }) => id !== old.id), 60_000);
      await cluster.advance(20_000);
      expect(wanted().map(isRunning)).toEqual([true, true]);
      expect(wanted().find(({ slot }) => slot === old.slot)?.id).toBe(candidate.id);
      const { rebalance, updateStatus } = findService(cluster.store, "web");
      expect([rebalance?.error ?? "", updateStatus?.message ?? "update completed"]).toEqual(["", "update completed"]);
    });
  },
);

describe.each(["stored", "inferred"])("a cause takes over from a rebalance that is %s", (cause) => {
  async function rebalancing() {
    const swarm = await swarmWith({ ...startFirst, monitorMs: 600_000 });
    await swarm.cluster.do(swarm.cluster.user.rebalance("web"));
    await swarm.cluster.advance(10_000);
    expect(swarm.wanted().map(isRunning)).toEqual([true, true, true]);
    if (cause === "inferred") await swarm.forgetCauses();
    return { ...swarm, candidate: swarm.wanted().find(({ targetNodeId }) => targetNodeId) };
  }

  test("a drain keeps the candidate, and does not wait for its monitor time", async () => {
    const { cluster, wanted, candidate } = await rebalancing();
    await cluster.do(cluster.user.setAvailability("w1", "DRAIN"));
    await cluster.advance(1_000);
    expect(wanted().filter(({ slot }) => slot === candidate?.slot)).toEqual([candidate]);
  });

  test("a new spec removes the candidate", async () => {
    const { cluster, wanted, candidate } = await rebalancing();
    await cluster.do(cluster.user.scale("web", 3));
    await cluster.advance(10_000);
    expect(wanted().map(isRunning)).toEqual([true, true, true]);
    expect(cluster.tasks("web").map(({ id }) => id)).not.toContain(candidate?.id);
  });
});

test("the task that follows a crash has the cause restart, also if its row stores none", async () => {
  const cluster = await SimCluster.start();
  await cluster.do(cluster.user.create({ name: "web" }));
  await cluster.eventually("it runs", () => cluster.running("web").length === 1);
  const { taskId } = cluster.killContainer("web");
  await cluster.eventually("it is replaced", () => cluster.tasks("web").length === 2);
  const rows = cluster
    .tasks("web")
    .filter(isWanted)
    .flatMap((task) => [task, decodedFromFormat3(task)]);
  expect(rows.map(replacementOf)).toEqual(Array(2).fill({ of: taskId, cause: "restart" }));
});

test("an update that failed below format 5 falls back after the upgrade", async () => {
  const { cluster, wanted, writer } = await swarmWith({ order: "START_FIRST" });
  for (const image of ["missing/app:1", "missing/app:2"]) {
    await cluster.do(cluster.user.setImage("web", image));
    await cluster.advance(3_000);
  }
  const asInFormat4 = { lastGoodRevision: undefined, previousRevision: 2 };
  await cluster.do(writer.update((tx) => tx.put("service", { ...findService(tx, "web"), ...asInFormat4 })));
  await cluster.restartManager();
  await cluster.advance(1_000);
  cluster.killContainer("web");
  await cluster.advance(15_000);
  expect(wanted().map((task) => [task.revision, isRunning(task)])).toEqual(Array(2).fill([1, true]));
  expect(findService(cluster.store, "web")).toMatchObject({ revision: 3, previousRevision: 1, lastGoodRevision: 1 });
});
