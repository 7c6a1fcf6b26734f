// `backup restore PROJECT` in place, with a fault between the renames of its two volumes.

import { afterEach, expect, test, vi } from "vitest";
import { SwarmError, sleep } from "../../../src/base/index.ts";
import { TransferStep } from "../../../src/gen/skep/v1/transfer.ts";
import { TransferJobs } from "../../../src/manager/volumes/transfer/index.ts";
import { siteRulesOf } from "../../../src/store/index.ts";
import { commandLineOf } from "../../cli/support/cluster.ts";
import { type Shop, startShop } from "../../support/restore-points.ts";

afterEach(() => {
  vi.restoreAllMocks();
});

const startOnOneNode = () => startShop({ first: { filesNode: "w1" } });
const line = "backup restore -y shop";

async function stateOf({ cluster, read }: Shop) {
  await cluster.advance(60_000);
  return [
    read("shop_rows"),
    read("shop_uploads"),
    ...["db", "files"].map((key) => cluster.running(`shop_${key}`).length),
  ];
}

function beforeInstall(volume: string, act: () => Promise<unknown>): void {
  const run = Reflect.get(TransferJobs.prototype, "run");
  vi.spyOn(TransferJobs.prototype, "run").mockImplementation(async function (this: TransferJobs, ...args) {
    if (args[1].step === TransferStep.INSTALL && args[1].volume === volume) await act();
    return run.apply(this, args);
  });
}

const diskFails = () => Promise.reject(new SwarmError("Unknown", "the disk failed"));

async function expectAdviceToWork(shop: Shop): Promise<void> {
  expect(await stateOf(shop)).toEqual(["old orders", "files", 0, 0]);
  vi.restoreAllMocks();
  await shop.ok(line);
  await shop.ok("stack start shop");
  expect(await stateOf(shop)).toEqual(["old orders", "old files", 1, 1]);
  expect(shop.copies("shop_rows")).toContain("orders");
}

test("without a fault, the project runs again, and a stopped service stays stopped", async () => {
  const shop = await startOnOneNode();
  await shop.ok(shop.withFile("compose stop files", {}));
  expect((await shop.ok(line)).err).not.toContain("WARNING");
  expect(await stateOf(shop)).toEqual(["old orders", "old files", 1, 0]);
});

test("the proxy lets requests wait for a service that the restore has stopped, but for no other", async () => {
  const shop = await startOnOneNode();
  await shop.ok(shop.withFile("compose stop files", {}));
  let rules: unknown[] = [];
  beforeInstall("shop_uploads", async () => {
    rules = ["db", "files"]
      .map((key) => siteRulesOf(shop.cluster.store, shop.serviceOf(key) ?? expect.unreachable()))
      .map(({ isStopped, holdsUntil = 0 }) => ({ isStopped, holds: holdsUntil * 1_000 > shop.cluster.clock.now() }));
  });
  await shop.ok(line);
  expect(rules).toEqual([
    { isStopped: true, holds: true },
    { isStopped: true, holds: false },
  ]);
});

test("if the first rename fails, the project runs on with its data", async () => {
  const shop = await startOnOneNode();
  beforeInstall("shop_rows", diskFails);
  expect(await shop.skep(line)).toMatchObject({ exit: 1, err: expect.not.stringContaining("stack start") });
  expect(await stateOf(shop)).toEqual(["orders", "files", 1, 1]);
});

test("a project on two nodes does not run between the restores of their volumes", async () => {
  const shop = await startShop();
  let running: unknown;
  beforeInstall("shop_uploads", async () => {
    await sleep(shop.cluster.clock, 20_000);
    running = shop.cluster.running("shop_db");
  });
  const { err } = await shop.ok(line);
  expect(running).toEqual([]);
  expect(err).toMatch(/restored .* on w1\n.*restored .* on w2\n/s);
  expect(await stateOf(shop)).toEqual(["old orders", "old files", 1, 1]);
  const { out } = await shop.ok("system history");
  expect(out.match(/restore of .* succeeded/g)?.sort()).toEqual([
    "restore of volume shop_rows on w1 succeeded",
    "restore of volume shop_uploads on w2 succeeded",
  ]);
});

test.each(["w1", "w2"])("if the second rename fails on %s, no task starts on half of the data", async (filesNode) => {
  const shop = await startShop({ first: { filesNode } });
  beforeInstall("shop_uploads", diskFails);
  expect(await shop.skep(line)).toMatchObject({
    exit: 1,
    err: expect.stringMatching(/the disk failed.*Run the restore again, and then 'skep stack start shop'/),
  });
  await expectAdviceToWork(shop);
});

test("nor does one if the leader dies", async () => {
  const shop = await startOnOneNode();
  const { cluster } = shop;
  let isBetween = false;
  beforeInstall("shop_uploads", () => new Promise(() => (isBetween = true)));
  // Only this function may move the clock.
  const idle = Object.create(cluster, { do: { value: (work: unknown) => work }, leading: { value: cluster.leading } });
  void commandLineOf(idle)(line);
  await cluster.eventually("the first volume is replaced", () => isBetween);
  await cluster.restartManager(2_000);
  await expectAdviceToWork(shop);
});
