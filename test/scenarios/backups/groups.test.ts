// Backups and restores of a group, and what users see when its home dies or returns.

import { afterEach, expect, test, vi } from "vitest";
import { SwarmError, wallTime } from "../../../src/base/index.ts";
import { statusText } from "../../../src/cli/commands/system/status.ts";
import { withoutParts } from "../../../src/cli/problems.ts";
import type { SystemStatus } from "../../../src/docker/index.ts";
import { TransferStep } from "../../../src/gen/skep/v1/transfer.ts";
import { expiredSnapshots } from "../../../src/manager/backups/retention.ts";
import { summarizeData } from "../../../src/manager/insight/index.ts";
import { TransferJobs } from "../../../src/manager/volumes/transfer/index.ts";
import { longPauseError } from "../../../src/model/index.ts";
import { atOnce } from "../../../src/store/index.ts";
import { NewerCopies } from "../../../src/worker/volumes/newer-copies.ts";
import { type BackedUpGroup, rows, startGroup, uploads } from "../../support/backed-up-group.ts";

afterEach(() => {
  vi.restoreAllMocks();
});

const lastOf = ({ cluster }: BackedUpGroup, id: string) => cluster.store.table("backup").get(id)?.last;
const homesOf = ({ cluster }: BackedUpGroup) =>
  new Set([rows, uploads].map((id) => cluster.store.table("volume").get(id)?.home));

function statusOf({ cluster, problems }: BackedUpGroup): string {
  const { summary: Data, warnings: Warnings } = atOnce(summarizeData(cluster.store)) ?? expect.unreachable();
  return statusText(
    { Node: { Engine: {} }, Data, Warnings, Problems: problems() } as SystemStatus,
    cluster.clock.now(),
  );
}

function beforeStep(act: (order: Parameters<TransferJobs["run"]>[1]) => void): void {
  const run = Reflect.get(TransferJobs.prototype, "run");
  vi.spyOn(TransferJobs.prototype, "run").mockImplementation(async function (this: TransferJobs, ...args) {
    act(args[1]);
    return run.apply(this, args);
  });
}

test("the backup of one member saves the group at one time", async () => {
  const w = await startGroup();
  const before = lastOf(w, uploads)?.id;
  await w.skep(`backup run ${rows}`);
  await w.cluster.advance(1_000);
  expect(lastOf(w, uploads)?.id).not.toBe(before);
  expect(lastOf(w, uploads)?.at).toEqual(lastOf(w, rows)?.at);
});

test("the backup of another member changes what --all restores, but not a restore by name", async () => {
  const w = await startGroup({ hasData: false });
  const own = lastOf(w, uploads)?.id;
  await w.skep(`backup run ${rows}`);
  await w.cluster.advance(1_000);
  const together = [rows, uploads].map((id) => lastOf(w, id)?.id);
  const restored: unknown[] = [];
  beforeStep((order) => {
    if (order.step === TransferStep.DOWNLOAD) restored.push(order.snapshotId);
  });
  expect(await w.skep(`backup restore -y ${uploads} --as copy`)).toMatchObject({ exit: 0 });
  expect(restored.splice(0)).toEqual([own]);
  await w.loseHome();
  expect(await w.skep("backup restore --all -y")).toMatchObject({
    exit: 0,
    err: expect.not.stringContaining("WARNING"),
  });
  expect(restored).toEqual(together);
});

test("a member that was restored to an earlier run takes no other member back with it", async () => {
  const w = await startGroup({ hasData: false });
  const earlier = lastOf(w, rows)?.id;
  await w.skep("backup run");
  const expected = [earlier, lastOf(w, uploads)?.id];
  expect(await w.skep(`backup restore -y ${rows} --snapshot ${earlier}`)).toMatchObject({ exit: 0 });
  const restored: unknown[] = [];
  beforeStep((order) => {
    if (order.step === TransferStep.DOWNLOAD) restored.push(order.snapshotId);
  });
  await w.loseHome();
  expect(await w.skep("backup restore --all -y")).toMatchObject({ exit: 0 });
  expect(restored).toEqual(expected);
});

test("the snapshot that a restore by name uses does not expire", () => {
  const snapshots = [0, 1, 2, 3].map((day) => ({
    id: `${day}`,
    generation: 1,
    timeMs: day * 864e5,
    isIncidental: day > 0,
  }));
  expect(expiredSnapshots(snapshots, { generation: 1, keepMs: 1, periodMs: 1 })).toEqual(["1"]);
});

test("a group that begins to write just before the last pass is paused after all", async () => {
  const w = await startGroup();
  w.setIdle(true);
  beforeStep((order) => {
    if ("expectsIdle" in order) w.setIdle(false);
  });
  await w.skep("backup run");
  expect(lastOf(w, rows)?.pauseMs).toBeGreaterThan(0);
});

test("a group whose shared pause is too long is saved in separate pauses, with warnings", async () => {
  const w = await startGroup({ hasData: false });
  beforeStep((order) => {
    if (order.step === TransferStep.SNAPSHOT && order.quiesce && order.companions?.length)
      throw longPauseError("the copy needs");
  });
  const warned = { exit: 0, err: expect.stringContaining("WARNING") };
  expect(await w.skep("backup run")).toMatchObject(warned);
  expect([rows, uploads].map((id) => lastOf(w, id)?.isSeparate)).toEqual([true, true]);
  await w.loseHome();
  expect(await w.skep("backup restore --all -y")).toMatchObject(warned);
});

test("a dead home is one problem, which names the command that solves it", async () => {
  const w = await startGroup();
  await w.loseHome();
  expect(new Set(w.kinds())).toEqual(new Set(["node-not-ready", "data-unavailable", "volume-lost"]));
  const [only, ...others] = withoutParts(w.problems());
  expect([only?.Kind, others]).toEqual(["volume-lost", []]);
  expect(statusOf(w).match(/^WARNING/gm)).toHaveLength(1);
  expect(only?.Message).toMatch(/\d+ seconds ago/);
  const [, command] = /'skep (.*?)'/.exec(only?.Remedies[0] ?? "") ?? [];
  expect(await w.skep(`${command} -y`)).toMatchObject({
    exit: 0,
    out: `${rows}\n${uploads}\n`,
    err: expect.not.stringContaining("WARNING"),
  });
  expect(withoutParts(w.problems()).map(({ Kind }) => Kind)).toEqual(["node-not-ready"]);
});

test("members that are restored by name end up on one node", async () => {
  const w = await startGroup({ hasData: false });
  await w.loseHome();
  for (const volume of [rows, uploads]) expect(await w.skep(`backup restore -y ${volume}`)).toMatchObject({ exit: 0 });
  expect(homesOf(w).size).toBe(1);
});

test("a member whose backups cannot be listed holds its group back", async () => {
  const w = await startGroup();
  await w.loseHome();
  w.failOn("snapshots", uploads);
  expect(await w.skep("backup restore --all -y")).toMatchObject({ exit: 1, out: "" });
  expect(homesOf(w)).toEqual(new Set([w.home.nodeId]));
});

test("a restore that fails between two renames can be repeated", async () => {
  const w = await startGroup();
  await w.loseHome();
  beforeStep(({ step, volume }) => {
    if (step === TransferStep.INSTALL && volume === uploads) throw new SwarmError("Unknown", "the disk failed");
  });
  expect(await w.skep("backup restore --all -y")).toMatchObject({ exit: 1, out: "" });
  vi.restoreAllMocks();
  // The files of a loaded dump are newer than their snapshot.
  for (const directory of w.spares.flatMap(({ disk }) => disk?.directoryOf(rows) ?? []))
    directory.content = { ...directory.content, lastWriteMs: w.cluster.clock.now() };
  expect(await w.skep("backup restore --all -y")).toMatchObject({ exit: 0 });
  await w.runs();
});

test("a host that returns without newer writes is no problem", async () => {
  const w = await startGroup();
  w.setIdle(true);
  await w.skep("backup run");
  await w.loseHome();
  await w.skep("backup restore --all -y");
  await w.bootHome();
  await w.cluster.advance(30_000);
  expect(w.kinds()).toEqual([]);
});

test.each([0, 1])("a returning host that has only deleted files, and has %i left, is reported", async (files) => {
  const w = await startGroup();
  w.setIdle(true);
  await w.skep("backup run");
  const lastDirectoryChange = wallTime(Math.floor(w.cluster.clock.now()) + 100);
  const usage = {
    bytes: files,
    files,
    lastWrite: files ? wallTime(1) : undefined,
    isPartial: false,
    lastDirectoryChange,
  };
  vi.spyOn(w.home.disk?.files ?? expect.unreachable(), "measure").mockResolvedValue(usage);
  await w.loseHome();
  await w.skep("backup restore --all -y");
  await w.bootHome();
  await w.cluster.advance(15_000);
  expect(w.kinds()).toEqual(["volume-left-behind", "volume-left-behind"]);
});

test("a returning host is told to protect each newer copy until it is dismissed", async () => {
  const w = await startGroup();
  await w.loseHome();
  await w.skep("backup restore --all -y");
  const set = vi.spyOn(NewerCopies.prototype, "set");
  const told = () =>
    set.mock.calls.flatMap(([{ node, newerCopies }]) => (node?.id === w.home.nodeId ? newerCopies.join() : []));
  await w.bootHome();
  await w.cluster.advance(15_000);
  w.check.dismissed(rows);
  await w.skep(`volume dismiss ${rows}`);
  await w.cluster.advance(1_000);
  expect([...new Set(told())]).toEqual([[rows, uploads].sort().join(), uploads]);
});

test("a second restore does not dismiss a newer copy", async () => {
  const w = await startGroup();
  await w.loseHome();
  await w.skep("backup restore --all -y");
  await w.bootHome();
  await w.skep("service scale db=0 app=0");
  await w.cluster.advance(15_000);
  expect(await w.skep(`backup restore -y ${rows}`)).toMatchObject({ exit: 0 });
  expect(w.kinds()).toEqual(["volume-left-behind", "volume-left-behind"]);
});

test("an only manager starts its tasks if the target is silent, or an unrelated swarm has claimed it", async () => {
  const w = await startGroup({ isOnManager: true });
  await w.claimTarget("unrelated");
  for (const before of [() => new Promise<void>(() => {}), () => {}]) {
    w.storage.before = before;
    await w.rebootHome();
    expect(w.running()).toHaveLength(2);
  }
  expect(w.problems()).toMatchObject([{ Kind: "backups-suspended", Severity: "warning" }]);
});

test("a replaced manager does not advise to take the backup target back", async () => {
  const w = await startGroup({ isOnManager: true });
  await w.claimTarget(w.cluster.store.cluster?.id ?? "");
  await w.rebootHome();
  expect(w.problems()).toMatchObject([{ Kind: "backups-suspended", Severity: "failure" }]);
  expect(statusOf(w)).not.toContain("backup init");
});

test("a group's dump runs before its files are copied, and a failed dump costs the files no backup", async () => {
  const w = await startGroup();
  await w.skep("service update -d --label-add skep.backup.dump=dump db");
  const before = lastOf(w, uploads)?.id;
  const steps = new Set<TransferStep>();
  beforeStep(({ step }) => {
    if (step === TransferStep.DUMP || step === TransferStep.SNAPSHOT) steps.add(step);
    if (step === TransferStep.DUMP) throw new SwarmError("Unknown", "the dump failed");
  });
  expect(await w.skep("backup run")).toMatchObject({ exit: 1 });
  expect([...steps]).toEqual([TransferStep.DUMP, TransferStep.SNAPSHOT]);
  expect(lastOf(w, uploads)?.id).not.toBe(before);
});

test.each([
  ["report", 1],
  ["allow", 0],
])("with skep.backup.shrink=%s, the backup of shrunken data exits with %i", async (value, exit) => {
  const w = await startGroup();
  const directory = w.home.disk?.directoryOf(rows) ?? expect.unreachable();
  const backUpWith = (count: number) => {
    directory.content = { ...directory.content, count };
    return w.skep(`backup run ${rows}`);
  };
  await w.skep(`service update -d --label-add skep.backup.shrink=${value} db`);
  await backUpWith(64e6);
  expect(await backUpWith(1_000)).toMatchObject({ exit });
  w.setIdle(true);
  expect(await backUpWith(0)).toMatchObject({ exit: 1 });
});

test.each([
  ["a rehearsal's backup init", false, 0],
  ["a restore with --replace", true, 1],
])("after %s, an update leaves the running original with a task", async (_, isMark, exit) => {
  const w = await startGroup({ isOnManager: true });
  await w.claimTarget(w.cluster.store.cluster?.id ?? "", isMark);
  await w.skep("backup run");
  expect(w.problems()).toMatchObject([{ Kind: "backups-suspended", Severity: isMark ? "failure" : "warning" }]);
  expect(await w.skep("service update -d --force db")).toMatchObject({ exit });
  await w.cluster.advance(10_000);
  expect(w.running()).toHaveLength(2);
});
