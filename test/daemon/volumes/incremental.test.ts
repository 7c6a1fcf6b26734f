// Backups from a sparse copy, with the real restic and a real file system.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { NewSnapshot, Quiesce, type Repository, TransferStep } from "../../../src/gen/skep/v1/transfer.ts";
import type { StepOrder } from "../../../src/manager/volumes/transfer/index.ts";
import { managerRepository } from "../../../src/model/index.ts";
import { HostRestic } from "../../../src/restic/host/index.ts";
import { showsEveryWrite } from "../../../src/worker/volumes/file-systems.ts";
import { needs, programPath } from "../../support/programs.ts";
import { sh, transferRig } from "../../support/transfers.ts";
import { makeSocket, makeTree, printTree, treePrograms } from "../../support/volume-tree.ts";

const below = "/var/tmp";
const newRestic = () => new HostRestic({ directories: [dirname(programPath("restic"))] });
let repository: Repository;

/** Has saved the tree once. */
async function rig(script: string, restic = newRestic()) {
  const { a, jobs, signal } = await transferRig({ restic, below });
  const source = a.add("data");
  const copy = join(a.path("data.skep-staging-m"), "../tree");
  const parents: Record<string, string> = {};
  const step = (order: StepOrder) => jobs.run("a", { volume: "data", moveId: "m", ...order }, signal);
  /** `late` runs between the passes. Returns the space that the leader expects for the copy. */
  const makeCopy = async (late = "true"): Promise<number> => {
    const pass = { step: TransferStep.SNAPSHOT, isSnapshot: true, parents } as const;
    await step({ step: TransferStep.DISCARD });
    const { changedBytes } = await step({ step: TransferStep.SCAN, parents });
    await step({ step: TransferStep.PREPARE, isSnapshot: true });
    await step({ ...pass, pass: "p1" });
    sh(source, late);
    expect(await step({ ...pass, pass: "p2", base: "p1", quiesce: Quiesce.PAUSE })).toMatchObject({ incomplete: "" });
    return changedBytes;
  };
  const upload = async (): Promise<void> => {
    const { saved } = await step({ step: TransferStep.UPLOAD, repository, snapshot: NewSnapshot.fromPartial({}) });
    parents["data"] = saved?.id ?? "";
  };
  const expectEqualBackup = async (): Promise<void> => {
    const restored = join(a.root, "tree");
    await restic.restoreDirectory(repository, parents["data"] ?? "", restored, { signal });
    expect(sh(restored, printTree)).toBe(sh(source, printTree));
  };
  const testRestore = () =>
    step({
      step: TransferStep.TEST_RESTORE,
      repository,
      snapshotId: parents["data"] ?? "",
      size: { bytes: 0, files: 0 },
    });
  sh(source, script);
  await makeCopy();
  await upload();
  return { a, restic, source, copy, parents, signal, step, makeCopy, upload, expectEqualBackup, testRestore };
}

const title = needs(["restic", ...treePrograms], "a backup after the first, as root");
const canRun = process.geteuid?.() === 0 && showsEveryWrite(readFileSync("/proc/self/mountinfo", "utf8"), below);

describe.skipIf(!canRun)(...title, () => {
  beforeAll(async () => {
    repository = managerRepository({ url: mkdtempSync("/dev/shm/skep-test-"), env: {} }, "state", "key");
    await newRestic().create(repository, new AbortController().signal);
  });

  afterAll(() => rmSync(repository.url, { recursive: true }));

  test("copies only the changed files, and restic only saves and tags them", async () => {
    const spy = join(mkdtempSync(join(below, "skep-test-")), "restic");
    onTestFinished(() => rmSync(dirname(spy), { recursive: true }));
    writeFileSync(spy, `#!/bin/sh\necho "$2" >>"$0.log"; exec ${programPath("restic")} "$@"`, { mode: 0o755 });
    const w = await rig(
      `${makeTree} mkdir p q; echo 1 > p/f; ln p/f z; echo 2 > q/f; ln q/f y`,
      new HostRestic({ directories: [dirname(spy)] }),
    );
    sh(w.source, "echo more >> d/deep/other; rm fifo; mv p r; echo new > new");
    const expectedBytes = await w.makeCopy("mv q s; rm new");
    expect([expectedBytes < 100_000, sh(w.copy, "stat -c '%s %b' large")]).toEqual([true, "3000000 0\n"]);
    const saves = vi.spyOn(w.restic, "saveDirectory");
    rmSync(`${spy}.log`);
    await w.upload();
    expect(readFileSync(`${spy}.log`, "utf8")).toBe("backup\ntag\n");
    expect(saves.mock.calls.map(([, , { tree }]) => (tree?.diskBytes ?? 0) > 3_000_000)).toEqual([true]);
    await w.expectEqualBackup();
  });

  test("has a placeholder for a file of any name and length", async () => {
    const names = String.raw`"$(printf 'a b\n\377*')" é 'back\slash' ./--delete "$(printf %0200d 1)/$(printf %0200d 2)"`;
    const w = await rig(`mkdir "$(printf %0200d 1)"; : > empty; for name in ${names}; do seq 2000 > "$name"; done`);
    await w.makeCopy();
    expect(sh(w.copy, `stat -c '%s %b' empty ${names}`)).toBe(`0 0\n${"8893 0\n".repeat(5)}`);
  });

  test("copies a socket that everybody may use, whether it is old or made between the passes", async () => {
    const w = await rig(`echo 1 > cold; ${makeSocket}`);
    await w.makeCopy(`mkdir d; cd d; echo 2 > hot; ${makeSocket}`);
    expect(sh(w.copy, "stat -c %a socket d/socket")).toBe("777\n777\n");
  });

  test("has the changes that kept a file's length and mtime", async () => {
    const w = await rig("mkdir x y; echo 1 > x/f; echo 2 > y/f; echo 3 | tee early late cold; touch -d @9 * */f");
    sh(w.source, "mv x z; mv y x; mv z y; echo 4 > early; touch -d @9 early");
    await w.makeCopy("echo 5 > late; touch -d @9 late");
    await w.upload();
    await w.expectEqualBackup();
  });

  test("never keeps a placeholder's zeros, and then reads all files", async () => {
    const w = await rig("echo 1 > cold");
    const snapshots = () => sh(repository.url, "ls state/snapshots");
    const before = snapshots();
    await w.makeCopy();
    await expect(w.step({ step: TransferStep.PACK, isSnapshot: true })).rejects.toThrow("was removed");
    sh(w.copy, "touch cold");
    await expect(w.upload()).rejects.toMatchObject({ kind: "Aborted", message: expect.stringContaining("found 0") });
    expect(snapshots()).toBe(before);
    await w.makeCopy();
    expect(sh(w.copy, "cat cold")).toBe("1\n");
  });

  test.each([
    ["zeros, among more files than the sample holds", 1_000, "head -c 6 /dev/zero"],
    ["other bytes", 3, "echo wrong"],
  ])("fails its restore test if a file was saved as %s, and the next backup repairs it", async (_, count, plant) => {
    const w = await rig(`for n in $(seq ${count}); do echo $n > f$n; done`);
    sh(w.source, "echo right > 'a é'; touch -d @9 a*");
    await w.makeCopy();
    sh(w.copy, `${plant} > 'a é'; touch -d @9 a*`);
    await w.upload();
    await expect(w.testRestore()).rejects.toThrow('the backup has the wrong content for "./a é":');
    await w.makeCopy();
    await w.upload();
    await w.testRestore();
  });

  test("passes its restore test with real zeros, and with files that changed after the backup", async () => {
    const names = "same grown gone pipe alias x/f";
    const w = await rig(
      `${makeTree} mkdir x y; echo 1 | tee ${names}; echo 2 > y/f; truncate -s 9k nil filled; touch -d @9 same ?/f`,
    );
    sh(w.source, "echo 2 > same; touch -d @9 same; echo 2 >> grown; echo 2 1<> filled; mv x z; mv y x; mv z y");
    sh(w.source, "rm gone pipe alias; mkfifo pipe; ln -s grown alias");
    await w.testRestore();
  });

  test("leaves no backup if the node stops before it has checked the snapshot", async () => {
    const w = await rig("echo 1 > cold");
    const backups = async () => (await w.restic.snapshots(repository, w.signal)).map(({ id }) => id).sort();
    const before = await backups();
    await w.makeCopy();
    vi.spyOn(w.restic, "publishDraft").mockRejectedValue(new Error("the node has stopped"));
    await expect(w.upload()).rejects.toThrow("the node has stopped");
    expect(await backups()).toEqual(before);
  });

  test.each([
    ["another parent", "true", "0".repeat(64)],
    ["a damaged listing", "printf 'z\\0a\\0' >> transfers/saved/*/trusted", undefined],
  ])("reads all files with %s", async (_title, damage, parentId) => {
    const w = await rig("echo 1 > cold; echo 2 > other");
    sh(w.a.root, damage);
    if (parentId) w.parents["data"] = parentId;
    await w.makeCopy();
    expect(sh(w.copy, "cat cold")).toBe("1\n");
  });
});
