// Kills the CLI, the leader or a node at a random moment of a deploy, and again in the rollback of its data.

import { expect, test } from "vitest";
import { commandLineOf } from "../../cli/support/cluster.ts";
import { SeededRandom } from "../../simulator/random.ts";
import { type Shop, startShop } from "../../support/restore-points.ts";
import { drawSeeds } from "../../support/seeds.ts";

const victims = ["leader", "node", "host", "cli"] as const;
type Victim = (typeof victims)[number];

/** Starts a command, and kills the victim `afterMs` later. Returns when all is up again, and the stack is free. */
async function interrupt(shop: Shop, start: (skep: Shop["skep"]) => Promise<unknown>, victim: Victim, afterMs: number) {
  const { cluster } = shop;
  let isDead = false;
  const onRequest = async (): Promise<void> => (isDead ? new Promise(() => {}) : undefined);
  // Only this function may move the clock.
  const idle = Object.assign(Object.create(cluster) as Shop["cluster"], { do: <T>(work: Promise<T>) => work });
  Object.defineProperty(idle, "leading", { get: () => cluster.leading });
  void start(commandLineOf(idle, { onRequest }));
  await cluster.advance(afterMs);
  const host = cluster.host("w1");
  isDead = victim === "cli";
  if (victim === "leader") await cluster.restartManager(2_000);
  if (victim === "node") host.killDaemon();
  if (victim === "host") host.powerOff();
  await cluster.advance(2_000);
  if (victim === "node") host.startDaemon();
  if (victim === "host") host.powerOn();
  await cluster.advance(10_000);
  await cluster.eventually("the stack is free", () => cluster.store.table("stackLock").size === 0, 300_000);
  isDead = true;
}

test.each(drawSeeds(0).all)("no write is lost with seed %i", async (seed) => {
  const random = new SeededRandom(seed);
  const pick = (step: number): Victim => victims[(seed + step) % victims.length] ?? "cli";
  const shop = await startShop();
  const state = () => [shop.read("shop_rows"), shop.read("shop_uploads"), shop.image("web")];
  const ruinous = { web: 2, migration: "sleep 2" };
  // A host that returns starts other containers too.
  shop.hooks.onStart = () => shop.cluster.running("shop_web-pre-start-1")[0] && shop.write("shop_rows", "ruined");
  await interrupt(shop, (skep) => shop.deploy(ruinous, "", skep), pick(0), random.uint32() % 3_500);
  const hasMigrated = shop.read("shop_rows") === "ruined";
  // The old release took these after a deploy that had ended before its first change.
  if (!hasMigrated) shop.write("shop_rows", "more orders");
  await shop.ok(shop.deploy(ruinous));
  shop.hooks.onStart = undefined;
  shop.write("shop_uploads", "later files");
  await shop.cluster.advance(10_000);

  const line = "stack rollback --data -y --to 1 shop";
  await interrupt(shop, (skep) => skep(line), pick(seed >> 2), 1 + (random.uint32() % 3_000));
  expect(state(), (await shop.ok("stack history shop")).out).toEqual([
    hasMigrated ? "orders" : "more orders",
    "files",
    "web:1",
  ]);
  expect(shop.copies("shop_rows")?.filter(Boolean)).toHaveLength(2);
  const [newest] = (await shop.ok("stack history --format {{.Number}}:{{.Result}} shop")).out.split("\n");
  expect(newest).toMatch(/:converged$/);

  await shop.ok(`stack rollback --data -y --to ${Number.parseInt(newest ?? "", 10) - 1} shop`);
  expect(state()).toEqual(["ruined", "later files", "web:2"]);
  expect(["db", "files", "web"].map((key) => shop.cluster.running(`shop_${key}`).length)).toEqual([1, 1, 1]);
});
