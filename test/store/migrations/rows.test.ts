// Old shapes that the stored swarms lack, or have in only one form.

import { expect, test } from "vitest";
import { CanaryFlag } from "../../../src/gen/skep/v1/migrations.ts";
import { Cluster, type DeepPartial, Payload, Revision, Service, Task } from "../../../src/gen/skep/v1/objects.ts";
import { Project } from "../../../src/gen/skep/v1/projects.ts";
import { MountType } from "../../../src/gen/skep/v1/specs.ts";
import { newestLevel, type Transaction } from "../../../src/store/index.ts";
import { withRetired } from "../../../src/store/migrations/retired-fields.ts";
import { upgraded } from "../../../src/store/migrations/rows.ts";
import { VirtualClock } from "../../simulator/index.ts";
import { memoryStore } from "../../support/memory.ts";
import { migrateFrom } from "../../support/migrations.ts";

const restart = { replaces: "old" };

test.each<[string | undefined, DeepPartial<Task>, boolean?]>([
  [undefined, {}],
  [undefined, { restart: { backoffMs: 1 } }],
  ["canary", { restart }, true],
  ["rebalance", { restart, targetNodeId: "n1" }],
  ["restart", { restart: { ...restart, backoffMs: 1 } }],
  ["update", { restart }],
  ["update", { restart, replacement: { of: "old", cause: "addresses" } }],
  ["canary", { restart, replacement: { of: "old", cause: "canary" } }, true],
  ["drain", { restart, replacement: { of: "old", cause: "drain" } }],
])("the cause %s is read from the task %j", (cause, fields, isCanary) => {
  const task = Task.fromPartial({ id: "t", ...fields });
  const row = upgraded("task", withRetired(Task, CanaryFlag, task, { isCanary }));
  expect(row).toEqual({ ...task, replacement: cause && { of: "old", cause } });
  expect(upgraded("task", row)).toBe(row);
});

async function migrated(level: number, write: (tx: Transaction) => void) {
  const memory = memoryStore(new VirtualClock());
  await memory.writer.update((tx) => [tx.put("cluster", Cluster.fromPartial({ id: "c" })), write(tx)]);
  await migrateFrom(level, memory);
  return memory.store;
}

const putLabel = (label: string) => (tx: Transaction) => {
  const labels = { "com.docker.stack.namespace": "shop", "skep.stack.record": label };
  tx.put("config", Payload.fromPartial({ id: "c", spec: { annotations: { name: "shop_skep-compose", labels } } }));
};

test("a project's label may hold anything", async () => {
  const label = '{"images":[1,{"image":7},{"image":"a@b","replaces":{}}],"sent":"x","accepted":[null,"k"]}';
  const store = await migrated(7, putLabel(label));
  const wanted = Project.fromPartial({ id: "shop", builds: [{ build: { image: "a@b" } }], accepted: ["k"] });
  expect({ ...store.table("project").get("shop"), meta: undefined }).toEqual(wanted);
});

test.each([
  [10, "{}"],
  [10, "no JSON"],
  [newestLevel, '{"hadDefaults":true}'],
])("at level %i, the label %s gives no record", async (level, label) => {
  expect((await migrated(level, putLabel(label))).table("project").size).toBe(0);
});

test("a project's row counts, and not its older label", async () => {
  const row = Project.fromPartial({ id: "shop", sent: ["new"] });
  const store = await migrated(10, (tx) => [putLabel('{"sent":["old"]}')(tx), tx.put("project", row)]);
  expect(store.table("project").get("shop")?.sent).toEqual(["new"]);
});

test("the restarts of format 8 end at the last token", async () => {
  const store = await migrated(8, (tx) => {
    tx.put("service", Service.fromPartial({ id: "s", name: "s", restartedFrom: 5 }));
    for (const [number, forceUpdate] of [5, 7, 6].entries())
      tx.put(
        "revision",
        Revision.fromPartial({ id: `s.${number}`, serviceId: "s", number, spec: { task: { forceUpdate } } }),
      );
  });
  expect(store.table("service").get("s")).toMatchObject({ restartedFrom: 5, restartedTo: 7 });
});

test("a row that no transaction can hold is left as it is, so the leader still starts", async () => {
  const memory = memoryStore(new VirtualClock());
  const revisions = [
    ["large", 1],
    ["large", 2],
    ["small", 1],
  ] as const;
  for (const [serviceId, number] of revisions) {
    const source = `volume${number}`.padEnd(serviceId === "large" ? 600_000 : 0, "x");
    const spec = { task: { container: { mounts: [{ type: MountType.VOLUME, source }] } } };
    await memory.writer.update((tx) => {
      tx.put("cluster", Cluster.fromPartial({ id: "c" }));
      tx.put("service", Service.fromPartial({ id: serviceId, name: serviceId, revision: 1 }));
      tx.put(
        "revision",
        Revision.fromPartial({ id: `${serviceId}.${number}`, serviceId, number, spec, author: "task ci" }),
      );
    });
  }
  await migrateFrom(3, memory);
  const marked = [...memory.store.table("service").all()].map(({ confinement }) => confinement?.volumes);
  expect(marked).toEqual([undefined, ["volume1"]]);
});
