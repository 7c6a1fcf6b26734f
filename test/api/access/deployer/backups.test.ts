// What a deployer may do with the scheduled backups, and what it sees of them.

import { expect, test } from "vitest";
import { BackupRecord } from "../../../../src/gen/skep/v1/backup_record.ts";
import { Cluster } from "../../../../src/gen/skep/v1/objects.ts";
import { Volume } from "../../../../src/gen/skep/v1/volume.ts";
import { hiddenValue } from "../../../../src/model/index.ts";
import { workerId } from "../../fixture.ts";
import { accepted, inStack, privileged, refused, service, twoStacks, volume } from "./swarm.ts";

async function withBackups() {
  const swarm = await twoStacks();
  for (const stack of ["shop", "blog"]) await swarm.create("service", service(`${stack}_db`, volume(`${stack}_data`)));
  await swarm.writer.update((tx) => {
    const backups = { target: "/mnt/hidden", env: { KEY: "hidden-key" }, recoveryKey: "hidden-recovery" };
    tx.put("cluster", Cluster.fromPartial({ ...tx.cluster, backups }));
    for (const stack of ["shop", "blog"]) {
      const id = `${stack}_data`;
      tx.put("volume", Volume.fromPartial({ id, home: workerId, service: `${stack}_db`, slot: 1 }));
      tx.put("backup", BackupRecord.fromPartial({ id, failure: { message: `output of ${stack}`, count: 1 } }));
    }
  });
  return { ...swarm, carol: await swarm.deployer(["shop"]) };
}

test("a deployer sets no target, and requests no backup of the state or of another stack", async () => {
  const { carol } = await withBackups();
  for (const [verb, body] of [
    ["init", { Target: "/mnt/mine" }],
    ["off", {}],
    ["run", {}],
    ["run", { Volumes: ["@state"] }],
    ["run", { Volumes: ["shop_data"], Accept: true }],
  ] as const)
    expect(await carol(`POST /skep/v1/backups/${verb}`, body)).toMatchObject(refused("admin"));
  expect(await carol("POST /skep/v1/backups/run", { Volumes: ["blog_data"] })).toMatchObject(refused("blog"));
});

test("a deployer sees only its own errors and no target, and nobody sees a key", async () => {
  const { carol, admin } = await withBackups();
  const { json } = await carol("GET /skep/v1/backups");
  expect(json["Backups"]).toMatchObject([{ Error: "output of shop" }]);
  expect(JSON.stringify(json)).not.toContain("/mnt/hidden");
  for (const path of ["/skep/v1/backups", "/swarm", "/skep/v1/problems"])
    expect(JSON.stringify(await admin(`GET ${path}`))).not.toMatch(/hidden-(key|recovery)/);
});

test("a deployer sets a dump only on a service whose rights it has", async () => {
  const { carol, create, update } = await withBackups();
  const Labels = { ...inStack("shop"), "skep.backup.dump": "cat /etc/hostname" };
  await create("service", service("shop_agent", privileged));
  expect(await update(carol, service("shop_db", volume("shop_data"), {}, { Labels }))).toMatchObject(accepted);
  expect(await update(carol, service("shop_agent", privileged, {}, { Labels }))).toMatchObject({ status: 403 });
});

test("the commands of a dump are hidden from a caller that does not manage the service", async () => {
  const { viewer, admin, create } = await withBackups();
  const carol = await viewer();
  const Labels = { ...inStack("blog"), "skep.backup.dump": "dump -pSECRET", "skep.backup.load": "load -pSECRET" };
  await create("service", service("blog_sql", volume("blog_sql"), {}, { Labels }));
  expect(JSON.stringify(await admin("GET /services/blog_sql"))).toContain("-pSECRET");
  expect(JSON.stringify(await carol("GET /services/blog_sql"))).toContain(`"skep.backup.dump":"${hiddenValue}"`);
  for (const path of ["/services/blog_sql", "/skep/v1/services/blog_sql/explain", "/skep/v1/backups"])
    expect(JSON.stringify(await carol(`GET ${path}`))).not.toContain("-pSECRET");
});

test("a deployer's removal spares a volume whose pool has its restore points, and fails", async () => {
  const { carol, admin, writer, addCopy, node } = await withBackups();
  const removed: string[] = [];
  const remove = async (_: string, names: readonly string[]) => {
    removed.push(...names);
    return { removed: names, errors: [] };
  };
  node.parts.volumes = { ...(node.parts.volumes ?? expect.unreachable()), remove };
  for (const name of ["shop_db", "shop_web"]) await admin(`DELETE /services/${name}`);
  const row = Volume.fromPartial({ id: "shop_rows", home: workerId, stack: "shop", pool: { nodeId: workerId } });
  await writer.update((tx) => tx.put("volume", row));
  addCopy({ name: "shop_rows", labels: inStack("shop") });
  const Errors = [expect.stringContaining("shop_rows was kept, because it has restore points")];
  expect((await carol("POST /skep/v1/stacks/shop/volumes/prune")).json).toMatchObject([{ Errors }]);
  expect((await carol("DELETE /skep/v1/volumes/shop_rows")).json).toMatchObject({ Errors });
  expect(removed).toEqual([]);
  await admin("DELETE /skep/v1/volumes/shop_rows");
  expect(removed).toEqual(["shop_rows"]);
});
