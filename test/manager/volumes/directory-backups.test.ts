// The backups of a directory that has become a volume, or that holds another service's directory.

import { expect, test } from "vitest";
import { BackupSettings } from "../../../src/gen/skep/v1/objects.ts";
import { Mount, MountType, ServiceSpec } from "../../../src/gen/skep/v1/specs.ts";
import { HomeCopyState, Volume } from "../../../src/gen/skep/v1/volume.ts";
import { upToDate } from "../../../src/manager/backups/records.ts";
import { Recovery, type RecoveryModules } from "../../../src/manager/backups/recovery/recovery.ts";
import { Archives, type ArchivesModules } from "../../../src/manager/volumes/transfer/archives.ts";
import { requireReplaceable } from "../../../src/manager/volumes/transfer/index.ts";
import { stackLabel } from "../../../src/model/index.ts";
import { backupPlansOf } from "../../../src/store/index.ts";
import { aCluster, aNode, aService, aTask, memoryStore, putService } from "../../support/memory.ts";

const aRow = (id: string, home = "h1") => Volume.fromPartial({ id, home, copy: { state: HomeCopyState.PRESENT } });

async function converted() {
  const memory = memoryStore();
  await memory.writer.update((tx) => {
    tx.put("cluster", { ...aCluster(), backups: BackupSettings.fromPartial({ target: "/mnt/backups" }) });
    tx.put("node", aNode({ id: "h1" }));
    tx.put("volume", Volume.fromPartial({ id: "/my app/data", convertedTo: "shop_data" }));
    for (const id of ["shop_data", "other"]) tx.put("volume", aRow(id));
  });
  return memory;
}

test.each(["/my app/data", "shop_data"])("after a conversion, the restore of %s names --into", async (volume) => {
  const { signal } = new AbortController();
  const archives = {
    follow: (work: (reporter: object) => unknown) => work({ signal }),
    untilPointsSaved: async () => {},
  };
  const modules = { ...(await converted()), archives, restic: { snapshots: async () => [] } };
  const plan = new Recovery(modules as unknown as RecoveryModules).plan({ volume }, signal);
  await expect(plan).rejects.toThrow(`'skep backup restore "/my app/data" --into shop_data'`);
});

test("after a conversion, the restore of an archive names the volume", async () => {
  const archives = new Archives((await converted()) as unknown as ArchivesModules);
  const restore = () => archives.restore({ volume: "/my app/data", nodeId: "h1" }, 0, new AbortController().signal);
  expect(restore).toThrow("'skep volume restore shop_data' restores the volume");
});

test.each([
  ["staging", "/srv/data/inner", "h1", "RUNNING", "move that directory out"],
  ["staging", "/srv/data/inner", "h1", "SHUTDOWN", "move that directory out"],
  ["shop", "/srv/data/inner", "h1", "RUNNING", "scale that service to 0"],
  ["shop", "/srv/data/inner", "h1", "SHUTDOWN", ""],
  ["staging", "/srv/data/inner", "h2", "RUNNING", ""],
  ["staging", "/srv/data-staging", "h1", "RUNNING", ""],
] as const)("the restore of shop's folder while %s has %s on %s, %s", async (stack, path, nodeId, state, refusal) => {
  const { store, writer } = memoryStore();
  await writer.update((tx) => {
    for (const [id, owner, source, home] of [
      ["db", "shop", "/srv/data", "h1"],
      ["other", stack, path, nodeId],
    ] as const) {
      const built = aService({ id });
      const spec = ServiceSpec.fromPartial({
        mode: { $case: "replicated", value: { replicas: 1 } },
        annotations: { name: id, labels: { [stackLabel]: owner } },
        task: { container: { mounts: [Mount.fromPartial({ type: MountType.BIND, source, target: "/d" })] } },
      });
      putService(tx, { ...built, revision: { ...built.revision, spec } });
      tx.put("volume", aRow(source, home));
    }
    tx.put("task", aTask({ serviceId: "other", nodeId, state, desired: state }));
  });
  const check = () => requireReplaceable(store, { volume: "/srv/data", nodeId: "h1" });
  if (refusal) expect(check).toThrow(refusal);
  else expect(check()?.home).toBe("h1");
});

test("only a converted volume asks for a backup at once, and only once", async () => {
  const { store, writer } = await converted();
  for (const nowMs of [1_000, 2_000]) {
    await writer.update((tx) => {
      for (const plan of backupPlansOf(tx)) tx.put("backup", upToDate(tx, plan, nowMs) ?? plan.record);
    });
    expect(["shop_data", "other"].map((id) => store.table("backup").get(id)?.requested)).toEqual([1, 0]);
  }
});
