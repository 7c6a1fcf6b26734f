// The leader removes a preview, whatever fails meanwhile, and nothing else.
import { expect, test } from "vitest";
import { stackLabel, stackOf } from "../../../src/model/index.ts";
import { specOf, type Transaction, tableNames } from "../../../src/store/index.ts";
import { addImageVolumes } from "../../cli/volumes/image-volumes.ts";
import { app, dayMs, minuteMs, small, startSwarm } from "./support.ts";

const pr = "shop-pr-1";
const managers = { hosts: 0, managers: 3 };

// https://github.com/coollabsio/coolify/issues/4821, https://github.com/coollabsio/coolify/issues/11441
test("a preview whose close event is lost expires with all that it has, and the trail says so", async () => {
  const { cluster, deployed, ok, traces, previewOf, gone } = await startSwarm();
  await deployed(`--expires 2m ${pr}`);
  expect(new Set(traces(pr).map((each) => each.split(" ")[0]))).toEqual(
    expect.toSatisfy((kinds: Set<string>) =>
      ["secret", "config", "network", "volume", "protection", "release"].every((each) => kinds.has(each)),
    ),
  );
  await cluster.throughout("the preview stays", () => previewOf(pr)?.removal === undefined, 2 * minuteMs - 1_000);
  await gone(pr, 15_000);
  await cluster.advance(5_000);
  expect(traces(pr)).toEqual([]);
  expect((await ok("audit")).out).toMatch(/skep .*remove.*shop-pr-1.*expired/);
});

test("each deploy restarts the time, also one that changes nothing or is refused", async () => {
  const { cluster, deploy, deployed, previewOf, gone } = await startSwarm();
  await deployed(`--expires 1m ${pr}`, small);
  for (const file of [small, "services: {web: {image: web, volumes: [/srv:/srv]}}"]) {
    await cluster.advance(50_000);
    await deploy(`--expires 1m ${pr}`, file);
  }
  await cluster.throughout(
    "the preview stays",
    () => cluster.running(`${pr}_web`).length === 1 && !previewOf(pr)?.removal,
    55_000,
  );
  await gone(pr);
});

test("no preview expires during its deploy", async () => {
  const { deployed, gone } = await startSwarm();
  await deployed(`--expires 1s ${pr}`, "services: {web: {image: web, healthcheck: {test: 'true', interval: 1m}}}");
  await gone(pr);
});

test("`stack rm` removes a preview with its volumes, a late job does not bring it back, and a reopened one starts empty", async () => {
  const { cluster, deployed, ok, traces } = await startSwarm();
  await deployed(`--auto 1 --expires 7d ${pr}`);
  expect((await ok(`stack rm --auto 3 ${pr}`)).out).toBe(`Removing preview ${pr} with its volumes\n`);
  expect((await deployed(`--auto 2 --expires 7d ${pr}`)).out).toContain("Skipped");
  await cluster.advance(5_000);
  expect(traces(pr)).toEqual([`stack ${pr}`]);
  await deployed(`--auto 4 --expires 7d ${pr}`);
  await ok(`stack rm -d --auto 5 ${pr}`);
  expect((await deployed(`--auto 6 --expires 7d ${pr}`)).err).toBe(`Waiting: the preview ${pr} is being removed.\n`);
  expect((await ok(`stack history --format {{.Number}} ${pr}`)).out).toBe("1\n");
});

// https://github.com/coollabsio/coolify/issues/11534
test("the removal takes no volume, row or task of others", async () => {
  const { cluster, deployed, ok, volumes, traces } = await startSwarm();
  await deployed(`--expires 1h ${pr}`);
  for (const stack of ["shop", `${pr}0`]) await deployed(stack);
  await deployed(`${pr}_x`, app.replace(/labels: .*/, ""));
  await ok(`stack rm ${pr}_x`);
  const { namedVolumes } = cluster.host("m1").engine;
  namedVolumes.add(`${pr}_by-hand`, 0);
  namedVolumes.add("mislabelled", 0, { Labels: { [stackLabel]: pr } });
  await cluster.advance(5_000);
  const others = () => [traces("shop_"), traces("shop.test"), traces(`${pr}0`), traces(`${pr}_x`)];
  const before = others();
  const all = volumes();
  await ok(`stack rm ${pr}`);
  expect(others()).toEqual(before);
  expect(all.filter((each) => !volumes().includes(each))).toEqual([
    `${pr}_cache on m1`,
    `${pr}_cache on w1`,
    expect.stringContaining(`${pr}_data on`),
  ]);
});

test("anonymous volumes go too, whether they were kept or set aside", async () => {
  const { cluster, deployed, ok, volumes, traces } = await startSwarm();
  const directories = await addImageVolumes(cluster, { "db:1": { "/data": [] }, "web:1": { "/data": [] } });
  await deployed(`--expires 1h ${pr}`, "services: {db: {image: db:1}, web: {image: web:1, deploy: {replicas: 2}}}");
  await cluster.advance(minuteMs);
  for (const key of ["db", "web"])
    for (const directory of directories(`${pr}_${key}`, "/data")) directory.set("rows", cluster.clock.now());
  await cluster.advance(2 * minuteMs);
  await ok(`service update --force ${pr}_web`);
  expect(volumes().length).toBeGreaterThan(3);
  await ok(`stack rm ${pr}`);
  await cluster.advance(minuteMs);
  expect([volumes(), traces(pr)]).toEqual([[], []]);
});

test("what another service uses stays, and the problem names that service", async () => {
  const { cluster, deployed, ok, problems, gone, volumes } = await startSwarm();
  await deployed(`--expires 1h ${pr}`);
  await ok(
    `service create -d --no-resolve-image --name reader --replicas 0 --network ${pr}_default --mount source=${pr}_data,target=/a,readonly a`,
  );
  const { err } = await ok(`stack rm ${pr}`);
  expect(err).toContain(
    `network ${pr}_default is in use by service reader, and the volume ${pr}_data is in use by service reader`,
  );
  await cluster.advance(2_000);
  expect([problems().map(({ Kind }) => Kind), volumes()]).toEqual([
    ["preview-not-removed"],
    [expect.stringContaining("_data")],
  ]);
  await ok("service rm reader");
  await gone(pr);
});

test.each(["returns", "is removed"])("a node that is down keeps the removal open until it %s", async (end) => {
  const { cluster, deploy, deployed, ok, problems, traces, gone } = await startSwarm();
  await deployed(`--auto 1 --expires 1m ${pr}`);
  cluster.host("w1").powerOff();
  await cluster.advance(3 * minuteMs);
  expect(problems().find(({ Kind }) => Kind === "preview-not-removed")?.Message).toContain(
    `${pr} is blocked: w1 is not responding.`,
  );
  expect((await ok("stack ls")).out).toContain("0 (being removed)");
  expect(await deploy(`--auto 2 --expires 1m ${pr}`)).toMatchObject({
    exit: 1,
    err: expect.stringContaining("w1 is not responding"),
  });
  expect((await ok(`stack rm --auto 3 ${pr}`)).out).toContain("already being removed");
  if (end === "returns") cluster.host("w1").powerOn();
  else await cluster.do(cluster.user.removeNode(cluster.node("w1").id, true));
  await gone(pr);
  // The journal follows the problem for another minute.
  await cluster.advance(90_000);
  expect(traces(pr, end === "returns" ? cluster.hosts : [cluster.host("m1")])).toEqual([`stack ${pr}`]);
  expect(problems().filter(({ Kind }) => Kind.startsWith("preview"))).toEqual([]);
});

test("a node that is down delays only the previews that it ran, even if their tasks are long gone", async () => {
  const { cluster, deployed, ok, previewOf, gone, volumes } = await startSwarm();
  const on = (node: string) =>
    `services: {web: {image: web, volumes: [c:/c], deploy: {replicas: 2, placement: {constraints: [node.hostname==${node}]}}}}\nvolumes: {c: {}}`;
  await deployed(`--expires 1h ${pr}`, on("m1"));
  await deployed("--expires 1h shop-pr-2", on("w1"));
  await ok("service rm shop-pr-2_web");
  await cluster.advance(minuteMs);
  cluster.host("w1").powerOff();
  await cluster.restartManager();
  await cluster.advance(2 * minuteMs);
  expect([(await ok(`stack rm ${pr}`)).err, previewOf(pr)]).toEqual([
    expect.not.stringContaining("WARNING"),
    undefined,
  ]);
  expect((await ok("stack rm shop-pr-2")).err).toContain("w1 is not responding");
  cluster.host("w1").powerOn();
  await gone("shop-pr-2");
  expect(volumes()).toEqual([]);
});

test("a refused first deploy leaves no preview, and uses none of the credential's quota", async () => {
  const { cluster, deploy, deployer, ok, traces } = await startSwarm();
  const ci = await deployer("previews", ["shop-pr-*"], ["previews=1"]);
  expect(await ci.deploy(`--auto 1 --expires 7d ${pr}`)).toMatchObject({
    exit: 1,
    err: expect.stringContaining("site="),
  });
  expect((await ok("stack ls")).out).not.toContain(pr);
  await ci.deployed("--expires 7d shop-pr-2", small);
  // This refusal comes after the plan, when the deploy has created its network.
  const late = "services: {web: {image: web, configs: [a]}}\nconfigs: {a: {name: page, content: a}}";
  expect((await deploy("--expires 7d shop-pr-3", late)).exit).toBe(1);
  await cluster.advance(minuteMs);
  expect(traces("shop-pr-3")).toEqual([]);
});

test("a node that was down from the start holds no removal up, and keeps its older volumes if it returns", async () => {
  const { cluster, deployed, ok, volumes } = await startSwarm();
  const host = cluster.host("w1");
  host.engine.namedVolumes.add("shop_uploads", cluster.clock.now(), { Labels: { [stackLabel]: "shop" } });
  host.powerOff();
  await cluster.advance(minuteMs);
  for (const stack of ["shop", pr]) await deployed(`--expires 1h ${stack}`);
  expect((await ok(`stack rm ${pr}`)).err).not.toContain("WARNING");
  host.powerOn();
  await cluster.advance(minuteMs);
  await ok("stack rm shop");
  expect(volumes()).toEqual(["shop_uploads on w1"]);
});

test("the preview goes although the leader dies after each write of the removal", async () => {
  let isArmed = false;
  const written: string[] = [];
  const plant = (part: string, tx: Transaction): Transaction => {
    if (isArmed && part === "control") written.push(part);
    return tx;
  };
  const { cluster, deployed, ok, traces, previewOf } = await startSwarm({ ...managers, plant });
  await deployed("shop");
  await deployed(`--expires 1h ${pr}`);
  const ofShop = () => traces("shop_").filter((each) => !/^task|\.\d\./.test(each));
  const before = ofShop();
  await ok(`stack rm -d ${pr}`);
  isArmed = true;
  let deaths = 0;
  for (; deaths < 40; deaths++) {
    const count = written.length;
    await cluster.eventually("the next write", () => written.length > count + 1 || !previewOf(pr), minuteMs);
    if (!previewOf(pr)) break;
    const leader = cluster.managers.leader ?? expect.unreachable();
    leader.crash();
    await cluster.do(leader.restart());
  }
  await cluster.advance(10_000);
  expect([traces(pr), ofShop()]).toEqual([[], before]);
  expect(deaths).toBeGreaterThanOrEqual(3);
});

test("a new leader waits ten minutes, and so does a leader whose clock has jumped", async () => {
  const { cluster, deployed, jump, previewOf, gone } = await startSwarm({ hosts: 0 });
  for (const disturb of [async () => {}, () => cluster.restartManager()]) {
    await deployed(`--expires 7d ${pr}`, small);
    jump(8 * dayMs);
    await disturb();
    await cluster.throughout("the preview stays", () => !previewOf(pr)?.removal, 9 * minuteMs);
    await gone(pr);
  }
});

test("nothing expires while the other nodes outvote the leader's clock, and a clock that is behind delays nothing", async () => {
  const { cluster, deployed, jump, previewOf, gone } = await startSwarm({ hosts: 2 });
  await deployed(`--expires 7d ${pr}`, small);
  cluster.host("m1").clock.wallOffsetMs = 8 * dayMs;
  await cluster.throughout("the preview stays", () => !previewOf(pr)?.removal, 12 * minuteMs);
  cluster.host("m1").clock.wallOffsetMs = 0;
  await cluster.advance(minuteMs);
  await deployed(`--expires 1m ${pr}`, small);
  jump(-dayMs);
  await gone(pr);
});

const count = Number(process.env["SKEP_PREVIEWS"] ?? 5);

test(`after ${count} previews with passwords, the store has only the rows of production`, {
  timeout: 3_600_000,
}, async () => {
  const { cluster, deployed, ok } = await startSwarm({ hosts: 0 });
  await deployed("shop");
  await ok("stack rm shop");
  const rows = async () => {
    // Freed addresses rest for a while.
    await cluster.advance(2 * minuteMs);
    const tables = tableNames.filter((table) => !["audit", "journalEvent", "tombstone", "request"].includes(table));
    // The note of a removed service's nodes goes with its tombstone.
    const notes = new Set([...cluster.store.table("tombstone").all()].map(({ id }) => `journalMark ran/${id}`));
    const all = tables.flatMap((table) => [...cluster.store.table(table).all()].map(({ id }) => `${table} ${id}`));
    return all.filter((row) => !notes.has(row));
  };
  const before = await rows();
  for (let at = 0; at < count; at++) {
    await deployed(`-d --expires 1h shop-pr-${at}`);
    await cluster.advance(1_000);
    await ok(`stack rm shop-pr-${at}`);
  }
  expect(before).toContain("protection shop.test");
  expect(await rows()).toEqual(before);
});

test("a password that another stack's route has inherited stays", async () => {
  const { cluster, deployed, ok } = await startSwarm();
  await deployed(`--expires 1h ${pr}`);
  await deployed("api", `services: {web: {image: web, deploy: {labels: {skep.http: 'http://${pr}.test/api:80'}}}}`);
  await ok(`stack rm -d ${pr}`);
  await cluster.advance(minuteMs);
  const stacks = [...cluster.store.table("service").all()].map((service) => stackOf(specOf(cluster.store, service)));
  expect([stacks, cluster.store.table("protection").get(`${pr}.test`)?.password?.isOpen]).toEqual([["api"], false]);
});
