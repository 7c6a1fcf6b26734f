// What the leader tells a node to check for a deployer's task.

import { expect, test } from "vitest";
import { AccessRole, Credential } from "../../../../src/gen/skep/v1/access.ts";
import { AuditRecord } from "../../../../src/gen/skep/v1/audit.ts";
import { Task, TaskState } from "../../../../src/gen/skep/v1/objects.ts";
import { appendRecord } from "../../../../src/manager/control/audit/rings.ts";
import { findService } from "../../../../src/manager/control/index.ts";
import { taskAssignment } from "../../../../src/manager/dispatcher/task-assignment.ts";
import { scan } from "../../../../src/manager/insight/problems/scan.ts";
import { revisionId, revisionOf, serviceConfinement } from "../../../../src/store/index.ts";
import { migrateFrom } from "../../../support/migrations.ts";
import { accepted, service, twoStacks, volume } from "./swarm.ts";

async function start() {
  const swarm = await twoStacks();
  const assignment = () => {
    const { id: serviceId, revision } = findService(swarm.store, "shop_web");
    const task = Task.fromPartial({ id: "t", serviceId, revision, slot: 1, desiredState: TaskState.RUNNING });
    return taskAssignment(swarm.store, task);
  };
  return { ...swarm, assignment };
}

const web = (container: object) => service("shop_web", container);

test("a volume is checked after a rollback to it, until the deployer gets the grant", async () => {
  const { admin, ci, store, update, assignment } = await start();
  await update(ci, web(volume("shop_data")));
  await update(ci, web({}));
  expect(assignment().confinement).toBeUndefined();
  await update(admin, web({}), "&rollback=previous");
  expect(assignment().confinement).toMatchObject({ stacks: ["shop"], volumes: ["shop_data"] });
  const path = `POST /skep/v1/access/${store.table("credential").oldest()?.id}/update`;
  expect(await admin(path, { AddGrants: ["volume=shop_data"] })).toMatchObject(accepted);
  expect(assignment().confinement).toBeUndefined();
});

test("a mount that an admin adds or gives options is not checked", async () => {
  const { admin, ci, update, assignment } = await start();
  await update(ci, web(volume("shop_data")));
  for (const mounts of [volume("shop_nfs"), volume("shop_data", { DriverConfig: { Options: { type: "nfs" } } })]) {
    expect(await update(admin, web(mounts))).toMatchObject(accepted);
    expect(assignment().confinement).toBeUndefined();
  }
});

test.each([
  ["bind=/srv/www:ro", ["/srv/www"]],
  ["bind=*:ro", ["/srv/www"]],
  ["bind=/srv/www", undefined],
])("with the grant %s, the node keeps %j read-only", async (grant, sources) => {
  const { deployer, update, assignment } = await start();
  const Mounts = [{ Type: "bind", Source: "/srv/www", Target: "/m", ReadOnly: true }];
  expect(await update(await deployer(["shop"], grant), web({ Mounts }))).toMatchObject(accepted);
  expect(assignment().confinement?.readOnlyBinds).toEqual(sources);
});

test("a short name that could start an image's id gets its tag", async () => {
  const { ci, update, assignment } = await start();
  await update(ci, web({ Image: "db" }));
  expect(assignment().spec?.container?.image).toBe("db:latest");
});

test("a change of format 3 is checked if its author is a deployer", async () => {
  const { admin, store, writer, update, assignment } = await start();
  await update(admin, web(volume("shop_data")));
  const { id, revision } = findService(store, "shop_web");
  const checkedFor = async (author: string | undefined) => {
    await writer.update((tx) => {
      tx.put("revision", { ...revisionOf(tx, id, revision), author });
      tx.put("service", { ...findService(tx, id), confinement: undefined });
    });
    await migrateFrom(3, { store, writer });
    return [assignment().confinement?.volumes, assignment().deployerStacks?.names];
  };
  const checked = [["shop_data"], ["shop"]];
  expect(await checkedFor("local")).toEqual([undefined, undefined]);
  expect(await checkedFor("task shop_ci.1.t")).toEqual(checked);
  const ci = store.table("credential").oldest();
  expect(await checkedFor(ci?.name)).toEqual(checked);
  await writer.update((tx) =>
    tx.put("credential", Credential.fromPartial({ ...ci, rights: { role: AccessRole.ADMIN } })),
  );
  expect(await checkedFor(ci?.name)).toEqual([undefined, undefined]);
});

test.each([
  ["deployer", 1],
  ["admin", 0],
])(
  "a change of format 3 by a revoked %s has %i warnings, until a deployer changes the service",
  async (role, count) => {
    const { admin, ci, store, writer, update } = await start();
    const created = { action: "create", object: "credential", result: "ok", name: "gone", changes: [`role ${role}`] };
    const later = { ...created, changes: ["role viewer"], timeMs: Date.now() + 3_600_000 };
    await update(admin, web(volume("shop_data")));
    const { id, revision } = findService(store, "shop_web");
    await writer.update((tx) => {
      for (const record of [created, later]) appendRecord(tx, "change", { ...AuditRecord.fromPartial({}), ...record });
      tx.put("revision", { ...revisionOf(tx, id, revision), author: "gone" });
    });
    const warnings = () =>
      scan({ view: store, managers: new Map(), nowMs: Date.now() }).filter(({ message }) =>
        message.includes("the deployer gone has mounted shop_data"),
      );
    expect(warnings()).toHaveLength(count);
    await update(admin, web({ ...volume("shop_data"), Image: "b" }));
    expect(warnings()).toHaveLength(count);
    await update(ci, web({ ...volume("shop_data"), Image: "c" }));
    expect(warnings()).toEqual([]);
  },
);

test("a revocation keeps the checks of more services of format 3 than one write can hold", async () => {
  const { admin, store, writer, update } = await start();
  await update(admin, web(volume("shop_data")));
  const model = findService(store, "shop_web");
  const ci = store.table("credential").oldest();
  const ids = Array.from({ length: 3_000 }, (_, at) => `old${at}`);
  for (const id of ids)
    await writer.update((tx) => {
      const revision = { ...revisionOf(tx, model.id, model.revision), serviceId: id, author: ci?.name };
      tx.put("revision", { ...revision, id: revisionId(id, model.revision), meta: undefined });
      tx.put("service", { ...model, id, name: `shop_${id}`, meta: undefined, previousRevision: undefined });
    });
  await migrateFrom(3, { store, writer });
  await admin(`DELETE /skep/v1/access/${ci?.id}`);
  expect(store.table("credential").get(ci?.id ?? "")).toBeUndefined();
  expect(ids.filter((id) => !serviceConfinement(store, id)?.volumes.includes("shop_data"))).toEqual([]);
});

test("a deployer's change of format 3 stays checked after its credential is revoked", async () => {
  const { admin, store, writer, update, assignment } = await start();
  await update(admin, web(volume("shop_data")));
  const { id, revision } = findService(store, "shop_web");
  const ci = store.table("credential").oldest();
  await writer.update((tx) => tx.put("revision", { ...revisionOf(tx, id, revision), author: ci?.name }));
  await migrateFrom(3, { store, writer });
  await admin(`DELETE /skep/v1/access/${ci?.id}`);
  expect(store.table("credential").get(ci?.id ?? "")).toBeUndefined();
  expect(assignment().confinement).toMatchObject({ stacks: ["shop"], volumes: ["shop_data"] });
});
