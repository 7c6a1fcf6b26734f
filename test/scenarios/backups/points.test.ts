// Restore points before deploys, and rollbacks that restore them.

import { expect, test } from "vitest";
import { publicProblems } from "../../../src/manager/insight/index.ts";
import { type Shop, startShop } from "../../support/restore-points.ts";

const ruinous = { web: 2, migration: "sleep 2" };
const both = (state: string) => [`shop_rows ${state}`, `shop_uploads ${state}`];
const running = ({ cluster }: Shop) => ["db", "files", "web"].map((key) => cluster.running(`shop_${key}`).length);

async function ruined(...options: Parameters<typeof startShop>): Promise<Shop> {
  const shop = await startShop(...options);
  shop.ruinAtFirstStart();
  await shop.ok(shop.deploy(ruinous));
  return shop;
}

test.each(["stack deploy --resolve-image=never shop", "compose up --wait"])(
  "one command undoes the migration of '%s', and a second undoes that",
  async (line) => {
    const shop = await startShop();
    await shop.ok(shop.withFile(line.replace("up", "up -y"), {}));
    const good = Number((await shop.ok("stack history --format {{.Number}} shop")).out.split("\n")[0]);
    shop.ruinAtFirstStart();
    expect((await shop.ok(shop.withFile(line, ruinous))).out).toContain(
      "Took a restore point of shop_rows, shop_uploads",
    );
    shop.write("shop_uploads", "later files");

    const back = await shop.ok("stack rollback --data --yes shop");
    expect(back.out).toMatch(/discard the writes to shop_rows.* since 20\d\d-.*Z \(\d+ seconds ago\)/);
    expect([shop.read("shop_rows"), shop.read("shop_uploads"), shop.image("web")]).toEqual([
      "orders",
      "files",
      "web:1",
    ]);
    expect([back.err, shop.serviceOf("web-pre-start-1")?.stoppedAt]).toEqual(["", undefined]);
    expect(running(shop)).toEqual([1, 1, 1]);
    const undo = /To undo this, run: skep (.*)/.exec(back.out)?.[1];
    expect(undo).toBe(`stack rollback --data --to ${good + 1} shop`);

    shop.write("shop_rows", "newer orders");
    await shop.ok(shop.skep(undo ?? "", { stdin: "y\n" }));
    expect([shop.read("shop_rows"), shop.read("shop_uploads"), shop.image("web")]).toEqual([
      "ruined",
      "later files",
      "web:2",
    ]);
    await shop.ok(`stack rollback --data -y --to ${good + 2} shop`);
    expect([shop.read("shop_rows"), shop.image("web")]).toEqual(["newer orders", "web:1"]);
    expect(running(shop)).toEqual([1, 1, 1]);
  },
);

test("a rollback that changes only data ends when the stack runs again", async () => {
  const shop = await startShop();
  await shop.ok(shop.withFile("compose up -y --wait", { migration: "sleep 1" }));
  await shop.ok(shop.withFile("compose up --wait", { migration: "sleep 2" }));
  const { out } = await shop.ok("stack rollback --data --yes shop");
  expect([running(shop), out]).toEqual([[1, 1, 1], expect.stringContaining("Stack shop converged")]);
  const undone = await shop.ok(`${/run: skep (.*)/.exec(out)?.[1]} --yes`);
  expect([running(shop), undone.out]).toEqual([[1, 1, 1], expect.stringContaining("Stack shop converged")]);
});

test("neither release runs on the data of the other", async () => {
  const shop = await ruined();
  const rollback = shop.ok("stack rollback --data -y -d shop");
  await rollback;
  const seen = new Set<string>();
  await shop.cluster.eventually("the rollback ends", () => {
    for (const { image } of shop.cluster.running("shop_web")) seen.add(`${image} on ${shop.read("shop_rows")}`);
    return shop.cluster.store.table("stackLock").size === 0;
  });
  expect([...seen]).toEqual(["web:2 on ruined", "web:1 on orders"]);
});

test("a rollback with data asks first, and one without it only names the command", async () => {
  const shop = await ruined();
  const refused = await shop.skep("stack rollback --data --to 1 shop");
  expect(refused).toMatchObject({ exit: 1, err: expect.stringMatching(/discard the writes[^]*Nothing was changed/) });
  expect((await shop.ok("stack rollback --data --plan shop")).out).toContain("restore volume shop_rows");
  expect([shop.read("shop_rows"), shop.image("web")]).toEqual(["ruined", "web:2"]);
  shop.breakTarget();
  expect((await shop.ok("stack rollback --to 1 shop")).err).toContain("skep stack rollback --data --to 1 shop");
  await shop.ok("stack restart shop");
  expect([shop.read("shop_rows"), shop.image("web")]).toEqual(["ruined", "web:1"]);
  shop.mendTarget();
  await shop.ok("stack rollback --data -y --to 1 shop");
  expect(shop.read("shop_rows")).toBe("orders");
  expect((await shop.ok("stack history shop")).out).toMatch(/Restore point of release 1: shop_rows.* \(20.*Z\)\./);
});

test("an automatic rollback leaves the data, and names a command that restores it", async () => {
  const shop = await startShop();
  shop.ruinAtFirstStart();
  const { exit, err } = await shop.deploy({ migration: "false" }, "--rollback-on-failure");
  expect([exit, shop.read("shop_rows")]).toEqual([1, "ruined"]);
  await shop.ok(`${/run: skep (stack rollback --data .*)/.exec(err)?.[1]} --yes`);
  expect(shop.read("shop_rows")).toBe("orders");
  expect(running(shop)).toEqual([1, 1, 1]);
});

test("a migration that is still running does not run again on the restored data", async () => {
  const shop = await startShop();
  expect(await shop.deploy({ migration: "sleep 1000" }, "--timeout 20s")).toMatchObject({ exit: 1 });
  expect(shop.cluster.running("shop_web-pre-start-1")).toHaveLength(1);
  expect((await shop.ok("stack rollback --data -y shop")).out).toContain("Stack shop converged");
  await shop.ok("stack start shop");
  await shop.cluster.throughout("it stays", () => shop.cluster.running("shop_web-pre-start-1").length === 0, 20_000);
});

test("a deploy of the undone release migrates again, after a new point", async () => {
  const shop = await startShop();
  await shop.ok(shop.deploy({ migration: "sleep 2" }));
  await shop.ok("stack rollback --data -y shop");
  const runs = () => shop.serviceOf("web-pre-start-1")?.jobStatus?.iteration ?? 0;
  const before = runs();
  shop.write("shop_rows", "more orders");
  shop.ruinAtFirstStart();
  await shop.ok(shop.deploy({ migration: "sleep 2" }));
  await shop.ok(shop.deploy({ migration: "sleep 2" }));
  expect(runs()).toBe(before + 1);
  await shop.ok("stack rollback --data -y --to 3 shop");
  expect(shop.read("shop_rows")).toBe("more orders");
});

test("a deploy saves only the groups that it may migrate, and each comes back from its first point", async () => {
  const shop = await startShop({ first: { migration: "" } });
  expect(shop.firstDeploy.out).not.toContain("restore point");
  shop.breakTarget();
  expect((await shop.ok(shop.deploy({ cache: 2 }))).out).not.toContain("restore point");
  shop.mendTarget();
  const plan = (version: Parameters<Shop["deploy"]>[0], flag = "") =>
    shop.ok(shop.withFile(`stack plan --resolve-image=never ${flag}shop`, version));
  expect((await plan({ cache: 3 })).out).not.toContain("save volume");
  expect((await plan({ web: 2 })).out.match(/save volume \w+/g)).toEqual(["save volume shop_rows"]);
  expect((await plan({ db: 2 })).out.match(/save volume \w+/g)).toEqual(["save volume shop_rows"]);
  expect((await plan({ db: 2 }, "--no-restore-point ")).out).not.toContain("save volume");
  expect(shop.points(3)).toBeUndefined();
  shop.ruinAtFirstStart();
  await shop.ok(shop.deploy({ db: 2, cache: 2 }));
  shop.write("shop_uploads", "more files");
  await shop.ok(shop.deploy({ db: 2, migration: "true" }));
  await shop.cluster.advance(10_000);
  expect([shop.points(2), shop.points(3), shop.points(4)]).toEqual([[], ["shop_rows saved"], both("saved")]);
  shop.write("shop_uploads", "ruined");
  await shop.ok("stack rollback --data -y --to 1 --except files shop");
  expect([shop.read("shop_rows"), shop.read("shop_uploads")]).toEqual(["orders", "ruined"]);
  await shop.ok("stack rollback --data -y --to 1 shop");
  expect([shop.read("shop_rows"), shop.read("shop_uploads")]).toEqual(["orders", "more files"]);
});

test("after down, only another image or migration needs a point", async () => {
  const shop = await startShop();
  const compose = (words: string, version = {}) => shop.ok(shop.withFile(`compose ${words}`, version));
  await compose("up --wait -y");
  await compose("down");
  expect((await compose("up --wait")).out).not.toContain("restore point");
  await compose("down");
  expect((await compose("--dry-run up", { db: 2 })).out).toContain("save volume shop_rows");
  expect((await compose("up --wait", { db: 2 })).out).toContain("Took a restore point of shop_rows\n");
});

test("a swarm without backups deploys as before, and so does data that has none", async () => {
  const shop = await startShop({ hasBackups: false });
  const { out, err } = await shop.ok(shop.deploy({ ...ruinous, db: 2 }));
  expect([out.includes("point"), err, shop.points(2)]).toEqual([false, "", []]);
  expect((await shop.skep("stack rollback --data -y shop")).err).toContain("no later release has a restore point");

  const partly = await ruined({ first: { dbLabels: "skep.backup: 'off'" } });
  expect(partly.points(2)).toEqual(["shop_uploads saved"]);
  expect((await partly.ok("stack rollback --data -y shop")).err).toContain(
    "without backups is not restored: shop_rows",
  );
});

test("a swarm with a manager of the release before deploys without a point, and says so", async () => {
  const shop = await startShop({ level: 10, areManagersHosts: true });
  expect((await shop.ok(shop.deploy(ruinous))).err).toContain(
    "no restore point is taken until all managers are upgraded",
  );
});

test.each([
  ["down", undefined, "the target is down"],
  ["silent", 1e8, "did not respond within 30 s"],
])("a target that is %s stops the deploy before the migration", async (_, delayMs, reason) => {
  const shop = await startShop();
  shop.breakTarget(undefined, delayMs);
  shop.ruinAtFirstStart();
  const { exit, err } = await shop.deploy(ruinous);
  expect([exit, shop.read("shop_rows")]).toEqual([1, "orders"]);
  expect(err).toMatch(new RegExp(`${reason}. To deploy without one, add --no-restore-point`));
  await shop.ok(shop.deploy(ruinous, "--no-restore-point"));
  shop.mendTarget();
  await shop.ok(shop.deploy({ web: 3 }));
  expect((await shop.skep("stack rollback --data -y --to 1 shop")).err).toContain(
    "shop_rows was not saved before release 2: the deploy had --no-restore-point",
  );
});

test("a service's skep.restore-point=off also applies to its pre_start steps", async () => {
  const shop = await startShop();
  shop.breakTarget();
  await shop.ok(shop.deploy({ ...ruinous, webLabels: "skep.restore-point: 'off'" }));
});

test("the deploy does not wait for the upload, and a rollback with data does", async () => {
  const shop = await startShop();
  shop.breakTarget("saveDirectory", 300_000);
  shop.ruinAtFirstStart();
  await shop.ok(shop.deploy(ruinous));
  await shop.ok("stack rollback --to 1 shop");
  expect(shop.points(2)).toEqual(both("uploading"));
  await shop.ok("stack rollback --data -y --to 1 shop");
  expect(shop.read("shop_rows")).toBe("orders");
});

test("a point goes before a backup that is running", async () => {
  const shop = await startShop();
  shop.breakTarget("saveDirectory", 1e8);
  await shop.ok("backup run -d");
  await shop.cluster.advance(10_000);
  shop.mendTarget();
  await shop.ok(shop.deploy(ruinous, "--timeout 1m"));
  expect(shop.points(2)).toEqual(both("saved"));
});

test("a failed upload is repeated from the same copy, and is never replaced by later data", async () => {
  for (const [downMs, state] of [
    [600_000, "saved"],
    [1_000_000, "failed"],
  ] as const) {
    const shop = await startShop();
    shop.ruinAtFirstStart(() => shop.breakTarget());
    await shop.ok(shop.deploy(ruinous));
    await shop.cluster.advance(downMs);
    shop.mendTarget();
    await shop.cluster.advance(20_000);
    expect(shop.points(2)).toEqual(both(state));
    const { exit } = await shop.skep("stack rollback --data -y shop");
    expect([exit, shop.read("shop_rows")]).toEqual(state === "saved" ? [0, "orders"] : [1, "ruined"]);
  }
});

test("a download that fails leaves the stack running as it is", async () => {
  const shop = await ruined();
  shop.breakTarget("restoreDirectory");
  expect((await shop.skep("stack rollback --data -y shop")).err).toMatch(/the target is down. Nothing was changed/);
  expect([shop.read("shop_rows"), shop.image("web"), running(shop)]).toEqual(["ruined", "web:2", [1, 1, 1]]);
});

test("a volume with dumps gets a point of its files, which does not become its latest backup", async () => {
  const shop = await startShop();
  const dbLabels = "skep.backup.dump: echo rows";
  await shop.ok(shop.deploy({ dbLabels }));
  shop.ruinAtFirstStart();
  await shop.ok(shop.deploy({ ...ruinous, dbLabels }));
  expect((await shop.ok("backup snapshots --format {{.State}}/{{.Release}} shop_rows")).out).toMatch(
    /latest\/\n\/1,2\n$/,
  );
  await shop.ok("stack rollback --data -y shop");
  expect(shop.read("shop_rows")).toBe("orders");
});

test("the backup commands take a project, and --into opens a point beside it", async () => {
  const shop = await ruined();
  expect((await shop.ok("backup run -q shop")).out).toMatch(/^(shop_(rows|uploads): saved .*\n){2}$/);
  expect((await shop.ok("backup ls -q shop")).out).toBe("shop_rows\nshop_uploads\n");
  const { out } = await shop.ok("backup snapshots shop");
  expect(out).toMatch(/^ID .* STATE +RELEASE +VOLUME\n/);
  expect(out.match(/ 1 +shop_\w+$/gm)).toHaveLength(2);
  expect((await shop.skep("backup files shop")).err).toContain("name one of its volumes: shop_rows, shop_uploads");
  expect((await shop.skep("backup restore shop --release 2 --into old")).err).toContain(
    "release 2 has no restore point",
  );

  await shop.ok("backup restore shop --release 1 --into old --node w1");
  expect([shop.read("old_rows"), shop.read("shop_rows")]).toEqual(["orders", "ruined"]);
  await shop.ok("backup restore shop --into old -y");
  expect(shop.read("old_rows")).toBe("ruined");

  shop.write("shop_uploads", "later files");
  expect(await shop.skep("backup restore shop --release 1")).toMatchObject({ exit: 1 });
  await shop.ok("backup restore shop --release 1 -y");
  expect([shop.read("shop_rows"), shop.read("shop_uploads")]).toEqual(["orders", "files"]);
});

test("the swarm's schedule applies to the volumes without a label", async () => {
  const shop = await startShop({ first: { dbLabels: "skep.backup: '@weekly'" } });
  for (const schedule of ["off", "", "* * *", "0 0 31 2 *"])
    expect((await shop.skep(["backup", "update", "--schedule", schedule])).err).toMatch(
      /Schedule must be a cron pattern/,
    );
  await shop.ok(shop.skep(["backup", "update", "--schedule", "*/10 * * * *"]));
  await shop.ok("backup init /mnt/backups");
  await shop.cluster.advance(30_000);
  const count = async (volume: string) => (await shop.ok(`backup snapshots -q ${volume}`)).out.split("\n").length;
  const before = [await count("shop_rows"), await count("shop_uploads")];
  await shop.cluster.advance(20 * 60_000);
  expect([await count("shop_rows"), (await count("shop_uploads")) - 2]).toEqual(before);
  expect((await shop.ok("backup ls --format {{.Schedule}}")).out).toBe("@daily\n@weekly\n*/10 * * * *\n");
});

test("the points of the last five deploys outlast their retention, and any number of other releases", async () => {
  const shop = await startShop({ first: { migration: "", dbLabels: "skep.backup.keep: 2d" } });
  for (const db of [2, 3, 4, 5, 6, 7]) {
    shop.write("shop_rows", `orders of ${db - 1}`);
    await shop.ok(shop.deploy({ db }, "--detach"));
    await shop.cluster.advance(10_000);
  }
  for (let cache = 2; cache <= 12; cache++) await shop.ok(shop.deploy({ db: 7, cache }, "--detach"));
  for (let day = 1; day <= 4; day++) {
    shop.cluster.clock.jumpWall(86_400_000);
    await shop.ok("backup run shop_rows");
  }
  await shop.cluster.advance(10_000);
  const { out } = await shop.ok("backup snapshots --format {{.Release}} shop_rows");
  expect(out).toMatch(/\n2\n3\n4\n5\n6\n\n/);
  await shop.ok("stack rollback --data -y --to 2 shop");
  expect(shop.read("shop_rows")).toBe("orders of 2");
});

test("no series of failed migrations pushes out the good data, and a stopped stack gets it too", async () => {
  const shop = await startShop();
  shop.ruinAtFirstStart();
  for (let web = 2; web <= 12; web++) expect(await shop.deploy({ web, migration: "false" })).toMatchObject({ exit: 1 });
  await shop.ok("stack stop shop");
  expect((await shop.ok("stack rollback --data -y shop")).out).toContain("stays stopped");
  expect([shop.read("shop_rows"), running(shop)]).toEqual(["orders", [0, 0, 0]]);
});

test.each(["backup restore -y shop_rows", "volume backup shop_rows -o -", "compose down -v"])(
  "'%s' works right after a deploy",
  async (line) => {
    const shop = await startShop({ areManagersHosts: true });
    shop.breakTarget("saveDirectory", 30_000);
    shop.ruinAtFirstStart();
    await shop.ok(shop.deploy(ruinous));
    await shop.ok(shop.withFile(line, {}));
    if (line.includes("restore")) expect(shop.read("shop_rows")).toBe("orders");
    await shop.cluster.advance(120_000);
    const { leading = expect.unreachable(), clock } = shop.cluster;
    expect(publicProblems(leading.control, clock.now()).filter(({ Kind }) => Kind.startsWith("backup"))).toEqual([]);
  },
);
