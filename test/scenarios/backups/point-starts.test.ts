// A task that may migrate data starts right after its restore point, whichever client has changed its service.

import { expect, test } from "vitest";
import { sleep } from "../../../src/base/index.ts";
import { type Shop, startShop } from "../../support/restore-points.ts";

const update = (flags: string, service: string) => `service update --no-resolve-image ${flags} ${service}`;

/** The database takes an order every 50 ms while it runs. The next container to start ruins them, after a slow pull. */
function takeOrders(shop: Shop, { volume = "shop_rows", service = "shop_db", startMs = 300 } = {}) {
  const { cluster } = shop;
  const seen = { isPaused: false, orders: 0, beforeMigration: 0, pausedMs: 0 };
  for (const { engine, name } of cluster.hosts) {
    const create = engine.create.bind(engine);
    const start = engine.start.bind(engine);
    const pause = engine.pause.bind(engine);
    const unpause = engine.unpause.bind(engine);
    engine.create = (...all) => sleep(cluster.clock, 2_000).then(() => create(...all));
    engine.start = (...all) => sleep(cluster.clock, startMs).then(() => start(...all));
    if (name !== "w1") continue;
    engine.pause = (...all) => pause(...all).then(() => void (seen.isPaused = true));
    engine.unpause = (...all) => unpause(...all).then(() => void (seen.isPaused = false));
  }
  let isRuined = false;
  const tick = (): void => {
    if (seen.isPaused) seen.pausedMs += 50;
    else if (isRuined) return;
    else if (cluster.running(service).length > 0) shop.write(volume, `${++seen.orders} orders`);
    cluster.clock.after(50, tick);
  };
  tick();
  shop.hooks.onStart = () => {
    shop.hooks.onStart = undefined;
    isRuined = true;
    for (const { engine } of cluster.hosts) Reflect.deleteProperty(engine, "create");
    seen.beforeMigration = seen.orders;
    shop.write(volume, "ruined");
  };
  return seen;
}

const changes: Record<string, (shop: Shop) => ReturnType<Shop["skep"]> | string> = {
  "a changed pre_start step": (shop) => shop.deploy({ migration: "sleep 2" }),
  "a deploy of a new image without data": (shop) => shop.deploy({ web: 2 }),
  "a deploy of a new image of the database": (shop) => shop.deploy({ db: 2 }),
  "an update to a new image without data": () => update("--image web:2", "shop_web"),
  "an update that starts first": () => update("--image web:2 --update-order start-first", "shop_web"),
  "an update of the database's image": () => update("--image db:2", "shop_db"),
  "an update of a job": () => update("--env-add STEP=2", "shop_web-pre-start-1"),
};

test.each(Object.entries(changes))("a rollback has every order from before %s", async (_, change) => {
  const shop = await startShop();
  const seen = takeOrders(shop);
  await shop.ok(change(shop));
  expect([shop.read("shop_rows"), seen.beforeMigration > 20]).toEqual(["ruined", true]);
  expect(seen.pausedMs).toBeLessThan(1_000);
  await shop.ok("stack rollback --data --yes shop");
  expect([shop.read("shop_rows"), shop.image("web"), shop.image("db")]).toEqual([
    `${seen.beforeMigration} orders`,
    "web:1",
    "db:1",
  ]);
});

test("a container that is slow to start keeps the database paused for 3 s at most", async () => {
  const shop = await startShop();
  const seen = takeOrders(shop, { startMs: 20_000 });
  await shop.ok(shop.deploy({ migration: "sleep 2" }));
  expect(Math.round(seen.pausedMs / 1_000)).toBe(3);
});

test("the pause does not last until a container is healthy", async () => {
  const shop = await startShop();
  const seen = takeOrders(shop);
  await shop.ok(update("--image web:2 --health-cmd true --health-interval 10s", "shop_web"));
  expect(seen.pausedMs).toBeGreaterThanOrEqual(300);
  expect(seen.pausedMs).toBeLessThan(1_000);
});

test.each(["shop_db", "shop_web"])("without a point, %s keeps its task, and a label lets it go on", async (service) => {
  const shop = await startShop();
  const ids = () => shop.cluster.running(service).map(({ containerId }) => containerId);
  const before = ids();
  shop.breakTarget();
  await shop.ok(update("-d --image other:2", service));
  await shop.cluster.throughout("the old task runs", () => ids().join() === before.join(), 60_000);
  expect((await shop.ok(`service ps --no-trunc ${service}`)).out).toMatch(
    /no restore point could be taken of shop_rows: .*the target is down.* skep.restore-point=off/,
  );
  await shop.ok(update("--image other:2 --label-add skep.restore-point=off", service));
  expect(shop.cluster.running(service).map(({ image }) => image)).toEqual(["other:2"]);
  expect((await shop.skep("stack rollback --data -y --to 1 shop")).err).toContain("had skep.restore-point=off");
});

test("no restart, scale, rollback or other change waits for a point", async () => {
  const shop = await startShop();
  await shop.ok(update("--image web:2", "shop_web"));
  await shop.cluster.advance(20_000);
  shop.breakTarget(undefined, 1e8);
  await shop.ok("service rollback shop_web");
  await shop.ok("service rollback shop_web");
  await shop.ok("service scale shop_web=2");
  await shop.ok(update("--force", "shop_db"));
  await shop.ok(update("--env-add A=1", "shop_web"));
  await shop.ok(update("--image cache:2", "shop_cache"));
  await shop.ok("stack rollback --to 1 shop");
  // The new image has never run, so the return to the old one migrates nothing.
  await shop.ok(update("-d --image web:4", "shop_web"));
  await shop.ok(update("--image web:1", "shop_web"));
  expect(shop.cluster.running("shop_web").map(({ image }) => image)).toEqual(["web:1", "web:1"]);
});

test("the point of a try that has failed for one group is not used for the next try", async () => {
  const shop = await startShop();
  const w2 = shop.cluster.host("w2");
  w2.engine.pause = () => Promise.reject(new Error("cannot pause"));
  expect((await shop.deploy({ migration: "sleep 2" })).err).toContain(
    "no restore point could be taken of shop_uploads",
  );
  Reflect.deleteProperty(w2.engine, "pause");
  await shop.cluster.advance(10_000);
  for (const { engine } of shop.cluster.hosts) {
    const { signal } = new AbortController();
    const left = [await shop.cluster.do(engine.list({}, signal)), await shop.cluster.do(engine.volumes({}, signal))];
    expect(JSON.stringify(left)).not.toMatch(/paused|staging/);
  }
  const seen = takeOrders(shop);
  await shop.ok(shop.deploy({ migration: "sleep 2" }));
  await shop.ok("stack rollback --data --yes --to 1 shop");
  expect(shop.read("shop_rows")).toBe(`${seen.beforeMigration} orders`);
});

test("a series of updates, as from Docker's stack deploy, is one release, and a deploy warns that it undoes it", async () => {
  const shop = await startShop();
  shop.ruinAtFirstStart();
  await shop.ok(update("-d --image web:2", "shop_web"));
  await shop.ok(update("-d --env-add STEP=2", "shop_web-pre-start-1"));
  await shop.cluster.eventually("the data is ruined", () => shop.read("shop_rows") === "ruined");
  await shop.ok(update("-d --image cache:2", "shop_cache"));
  await shop.cluster.advance(30_000);
  expect((await shop.ok("stack history --format {{.Number}}:{{.Result}} shop")).out).toBe("2:converged\n1:converged\n");
  const plan = await shop.ok(shop.withFile("stack plan --resolve-image=never shop", {}));
  expect(plan.out + plan.err).toContain("shop_web was changed manually");
  await shop.ok("stack rollback --data --yes shop");
  expect([shop.read("shop_rows"), shop.image("web"), shop.image("cache")]).toEqual(["orders", "web:1", "cache:1"]);
});

test("a service outside a stack gets a point too, which is its latest backup", async () => {
  const shop = await startShop();
  await shop.ok(
    "service create --no-resolve-image --name pg --constraint node.hostname==w1 --mount src=pgrows,dst=/d pg:1",
  );
  const seen = takeOrders(shop, { volume: "pgrows", service: "pg" });
  await shop.ok(update("--image pg:2", "pg"));
  expect(shop.read("pgrows")).toBe("ruined");
  await shop.ok("service rollback pg");
  await shop.ok("backup restore -y pgrows");
  expect(shop.read("pgrows")).toBe(`${seen.beforeMigration} orders`);
});

test.each(["leader", "daemon"])("the database resumes if the %s dies while it is paused", async (victim) => {
  const shop = await startShop();
  const seen = takeOrders(shop, { startMs: 60_000 });
  await shop.ok(update("-d --image web:2", "shop_web"));
  await shop.cluster.eventually("the point is taken", () => seen.pausedMs > 500);
  if (victim === "leader") shop.cluster.manager.crash();
  else shop.cluster.host("w1").killDaemon();
  await shop.cluster.advance(victim === "leader" ? 3_000 : 11_000);
  expect(seen.isPaused).toBe(false);
});

test("a stopped stack gets its point, and its data returns although the new image crashes", async () => {
  const shop = await startShop();
  await shop.ok("stack stop shop");
  shop.ruinAtFirstStart();
  await shop.ok(update("-d --image db:2 --args false", "shop_db"));
  await shop.cluster.advance(60_000);
  expect(shop.read("shop_rows")).toBe("ruined");
  await shop.ok("stack rollback --data --yes shop");
  expect([shop.read("shop_rows"), shop.image("db")]).toEqual(["orders", "db:1"]);
});

test("a deploy that fails for want of a point leaves the old release serving, and nothing to restore", async () => {
  const shop = await startShop();
  const before = shop.cluster.running("shop_db");
  shop.breakTarget();
  expect(await shop.deploy({ db: 2 })).toMatchObject({ exit: 1, err: expect.stringContaining("--no-restore-point") });
  expect([shop.cluster.running("shop_db"), shop.points(2)]).toEqual([before, []]);
  await shop.ok(shop.deploy({ db: 2 }, "--no-restore-point"));
  expect(shop.cluster.running("shop_db").map(({ image }) => image)).toEqual(["db:2"]);
});

test("the old database returns if the point fails after it has stopped", async () => {
  const shop = await startShop();
  const { engine } = shop.cluster.host("w1");
  const list = engine.list.bind(engine);
  // Only a pause lists the containers without a filter.
  engine.list = (filter, ...rest) =>
    Object.keys(filter).length === 0 && shop.cluster.running("shop_db").length === 0
      ? Promise.reject(new Error("no list"))
      : list(filter, ...rest);
  const before = shop.cluster.running("shop_db")[0]?.containerId;
  await shop.ok(update("-d --image db:2", "shop_db"));
  await shop.cluster.advance(40_000);
  expect(shop.cluster.running("shop_db").map(({ image, containerId }) => [image, containerId === before])).toEqual([
    ["db:1", false],
  ]);
});
