// `stack erase` on a simulated swarm with backups. test/e2e/backups/erase.long.test.ts searches real disks.

import { expect, test } from "vitest";
import { SwarmError } from "../../src/base/index.ts";
import { AccessRole, Credential } from "../../src/gen/skep/v1/access.ts";
import { SiteCertificate } from "../../src/gen/skep/v1/certificates.ts";
import { Image } from "../../src/gen/skep/v1/images.ts";
import { Project } from "../../src/gen/skep/v1/projects.ts";
import { StackLock } from "../../src/gen/skep/v1/releases.ts";
import { publicProblems } from "../../src/manager/insight/index.ts";
import { backupRecordOf, type Transaction, tableNames } from "../../src/store/index.ts";
import { SimCluster, type SimClusterOptions } from "../simulator/cluster/index.ts";
import { commandLineOf } from "./support/cluster.ts";
import { SentFiles } from "./volumes/sent-files.ts";

const fileOf = (name: string, { mounts = "", volumes = "", rest = "" } = {}) => `name: ${name}
services:
  db:
    image: db:1
    volumes: [rows:/data${mounts}]
    secrets: [key]
    deploy: {labels: {skep.http: "http://${name.replace("_", "-")}.test:80"}, placement: {constraints: [node.hostname==w1]}}
volumes: {rows: ${volumes}}
secrets: {key: {environment: KEY}}
${rest}`;

async function start(options: SimClusterOptions = {}) {
  const cluster = await SimCluster.start({
    hosts: 2,
    areManagersHosts: true,
    hasData: true,
    isSilent: true,
    ...options,
  });
  for (const { disk } of cluster.hosts) if (disk) disk.isIdle = true;
  const skep = commandLineOf(cluster, { breaksWithLeader: true });
  const ok = async (line: string, file = "") => {
    const result = await skep(line, { files: { "compose.yaml": file }, env: { KEY: "secret" } });
    expect(result.exit, `${line}\n${result.out}${result.err}`).toBe(0);
    return result.out;
  };
  const deploy = (name: string, file = fileOf(name)) => ok(`stack deploy --resolve-image=never ${name}`, file);
  const { storage } = cluster.backupTarget;
  await ok("backup init /mnt/backups");
  /** Each row, volume, container and snapshot that matches. The audit trail and the answers to requests stay. */
  const traces = (pattern = /\bshop(?!_v2|-old|-v2)/): readonly string[] => [
    ...tableNames
      .filter((table) => table !== "audit" && table !== "request")
      .flatMap((table) =>
        [...cluster.store.table(table).all()]
          .filter((row) => pattern.test(JSON.stringify(row)))
          .map(({ id }) => `${table} ${id}`),
      ),
    ...[
      ...cluster.hosts.flatMap(({ engine }) =>
        [...engine.namedVolumes.describe([]), ...engine.containers].map(({ name }) => name),
      ),
      ...[...storage.repositories].flatMap(([name, { snapshots }]) => (snapshots.size > 0 ? name : [])),
    ].filter((name) => pattern.test(name)),
  ];
  /** Writes as one of the leader's loops. */
  const write = (change: (tx: Transaction) => void, loop: "eraser" | "backups" = "eraser") =>
    cluster.do((cluster.leading ?? expect.unreachable())[loop]["modules"].writer.update(change));
  return { cluster, storage, skep, ok, deploy, traces, write };
}

test("it lists, asks, and takes nothing of stacks with similar names", async () => {
  const { cluster, skep, ok, deploy, traces, write } = await start({ keepsUsage: true });
  for (const name of ["shop", "shop_v2", "shop-old"]) await deploy(name);
  await ok("backup run");
  await write((tx) => {
    for (const stacks of [["shop"], ["shop", "shop_v2"], []])
      tx.put(
        "credential",
        Credential.fromPartial({
          id: `c${stacks.length}`,
          name: `c${stacks.length}`,
          rights: { role: AccessRole.DEPLOYER, stacks },
        }),
      );
    const notAfter = { seconds: cluster.clock.now() / 1000 + 1e7 };
    for (const id of ["shop.test", "shop-old.test"])
      tx.put("certificate", SiteCertificate.fromPartial({ id, issued: { notAfter } }));
  });
  await cluster.advance(120_000);
  const others = () =>
    traces(/shop(_v2|-old)/)
      .filter((each) => !each.startsWith("journal"))
      .sort();
  const all = traces();
  const before = others();
  const declined = await skep("stack erase shop", { stdin: "n\n" });
  expect(declined.out).toMatchInlineSnapshot(`
    "To be erased:
      service shop_db
      secret shop_key
      network shop_default
      volume shop_rows on w1
      certificate shop.test
      credential c1
      the rights to it of credential c2
      the backups of shop_rows
      the releases, journal, logs and usage of shop
    Erase shop? This cannot be undone. [y/N] "
  `);
  expect([declined.exit, traces()]).toEqual([1, all]);

  expect((await ok("stack erase -y shop")).replace(/^.*?(?=Stack shop)/s, "")).toMatchInlineSnapshot(`
    "Stack shop erased. What remains:
      Its specs, secrets, images and project files in the swarm's own backups: for 39 days, if backups go on.
      Its volumes' empty repositories, and old versions in a versioned bucket: until you delete them.
      Its specs and secrets in each manager's encrypted Raft log and snapshots: until later changes replace them, which can take months in a quiet swarm.
      Its layers from an interrupted push, or on a manager that was down: for up to a day.
      Its containers' variables in the free pages of each engine's own database: until the engine reuses them.
      Its names in the audit trail and the daemons' logs, and its last requests in the proxies' memory: until newer entries replace them.
      Checkouts and build caches, archives, registries, former backup targets, hosts that have left the swarm, and the disks' freed blocks: Skep cannot erase these.
    "
  `);
  await cluster.advance(180_000);
  expect(traces()).toEqual([]);
  expect(others()).toEqual(before);
  expect([...cluster.store.table("credential").all()].map(({ id, rights }) => [id, rights?.stacks])).toEqual([
    ["c2", ["shop_v2"]],
    ["c0", []],
  ]);
  // The erased samples must not pass for lost ones.
  expect(
    (await ok("service stats --since 1h --format {{.Name}}")).match(/\S+/g)?.filter((name) => !/v2|old/.test(name)),
  ).toEqual([]);
  expect(await skep("stack erase shop")).toEqual({ exit: 0, out: "", err: "Nothing found in stack: shop\n" });
  await deploy("shop");
});

test.each(["compose down", "compose down -v", "stack rm shop", "stack rm -v shop"])("after `%s`", async (line) => {
  const { cluster, ok, deploy, traces } = await start();
  await deploy("shop");
  await ok("backup run");
  await ok(line, fileOf("shop"));
  await cluster.advance(60_000);
  expect(await ok("stack erase -y shop")).toContain("the backups of shop_rows");
  expect(traces()).toEqual([]);
});

test("snapshots show their stack if the record does not, as after an upgrade", async () => {
  const { cluster, ok, deploy, traces, write } = await start();
  await deploy("shop");
  await ok("backup run");
  await ok("stack rm -v shop");
  await write((tx) => tx.put("backup", { ...backupRecordOf(tx, "shop_rows"), stack: undefined }), "backups");
  await write((tx) => tx.delete("project", "shop"));
  await ok("stack erase -y shop");
  expect([traces(), cluster.store.table("backup").size]).toEqual([[], 1]);
});

test("what another stack uses, and what is external, stays with its backups, also in a second erasure", async () => {
  const { ok, deploy, traces } = await start();
  await deploy("shop", fileOf("shop", { mounts: ", old:/old", volumes: ", old: " }));
  await ok("backup run");
  await deploy("shop", fileOf("shop", { mounts: ", old:/old", volumes: ", old: {external: true, name: shop_old}" }));
  const shared = "networks: {default: {external: true, name: shop_default}}";
  await deploy(
    "blog",
    fileOf("blog", { mounts: ", 'in:/in:ro'", volumes: ", in: {external: true, name: shop_rows}", rest: shared }),
  );
  const output = await ok("stack erase -y shop");
  for (const line of [
    "network shop_default: service blog_db uses it",
    "volume shop_rows: service blog_db uses it",
    "volume shop_old: it is external",
  ])
    expect(output).toContain(line);
  await ok("stack erase -y shop");
  const repositories = ["shop_rows", "shop_old"].map((name) => expect.stringContaining(`volume-${name}`));
  expect(traces()).toEqual(expect.arrayContaining(["shop_rows", "shop_old", "volume shop_rows", ...repositories]));
});

test("a template in a volume's name claims nothing by itself", async () => {
  const { cluster, ok, deploy, traces } = await start();
  await cluster.do(cluster.host("w1").engine.createVolume("users_data", {}, new AbortController().signal));
  for (const name of ["shop", "shop_v2"])
    await deploy(name, fileOf(name, { volumes: "{name: '{{.Service.Name}}_data'}" }));
  await ok("backup run");
  await ok("stack erase -y shop");
  expect(traces()).toEqual([]);
  expect(traces(/_data$/)).toEqual([
    "users_data",
    "shop_v2_db_data",
    expect.stringContaining("volume-shop_v2_db_data"),
  ]);
});

test("a node that is down follows when it returns, and the name stays taken until then", async () => {
  const { cluster, skep, ok, deploy, traces } = await start();
  await deploy("shop");
  await ok("backup run");
  cluster.host("w1").powerOff();
  await cluster.eventually("w1 is down", () => !cluster.isReady("w1"));
  expect(await ok("stack erase -y shop")).toMatch(/whatever it has on w1\n.*All that w1 has/s);
  expect(traces()).not.toContainEqual(expect.stringContaining("volume-shop_rows"));
  const create = "service create -d --no-resolve-image --label com.docker.stack.namespace=shop web:1";
  for (const line of ["stack deploy --resolve-image=never shop", create])
    expect((await skep(line, { files: { "compose.yaml": fileOf("shop") }, env: { KEY: "k" } })).err).toContain(
      "stack shop is being erased",
    );
  await cluster.advance(300_000);
  cluster.host("w1").powerOn();
  await cluster.eventually("all is gone", () => traces().length === 0, 60_000);
});

test("the removal of a lost node ends the erasure [coolify#4870]", async () => {
  const { cluster, ok, deploy, traces } = await start();
  await deploy("shop");
  cluster.host("w1").powerOff();
  await cluster.eventually("w1 is down", () => !cluster.isReady("w1"));
  await ok("stack erase -y shop");
  await ok("node rm --force w1");
  await cluster.advance(30_000);
  expect(traces().filter((each) => each.includes(" "))).toEqual([]);
});

test("a volume with the stack's name for it, but another stack's label, stays [caprover#946]", async () => {
  const { ok, deploy, traces } = await start();
  await deploy("blog", fileOf("blog", { volumes: "{name: wiki}" }));
  await ok("backup run");
  await ok("stack rm blog");
  await deploy("shop", fileOf("shop", { volumes: "{name: wiki}" }));
  expect(await ok("stack erase -y shop")).toContain("volume wiki: another stack has created it");
  expect(traces(/wiki$/)).toEqual(["wiki", expect.stringContaining("volume-wiki")]);
});

test("a deploy in progress is named, and nothing is erased [coolify#7773]", async () => {
  const { cluster, skep, deploy, write } = await start();
  await deploy("shop");
  await write((tx) => tx.put("stackLock", StackLock.fromPartial({ id: "shop", origin: { author: "ci" } })));
  expect(await skep("stack erase -y shop")).toMatchObject({
    exit: 1,
    err: expect.stringContaining("the deploy by ci"),
  });
  expect(cluster.running("shop_db")).toHaveLength(1);
});

test("the swarm's own backups lose the stack's images and specs within the days that the command names", async () => {
  const { cluster, storage, ok, deploy, write } = await start({ imageFiles: new SentFiles(new Map()).imageFiles });
  await deploy("shop");
  const id = `skep.internal/shop/db@sha256:${"1".repeat(64)}`;
  await write((tx) => {
    tx.put("image", Image.fromPartial({ id, stack: "shop" }));
    tx.put("project", Project.fromPartial({ id: "shop", builds: [{ build: { tag: "db", image: id } }] }));
  });
  await cluster.advance(5_000);
  await ok("backup run");
  const snapshots = (name: string) =>
    [...storage.repositories].flatMap(([place, each]) => (place.endsWith(name) ? [...each.snapshots.keys()] : []));
  const old = [...snapshots("images"), ...snapshots("state")];
  const left = () => [snapshots("images"), snapshots("state")].map((all) => all.some((each) => old.includes(each)));
  expect(await ok("stack erase -y shop")).toContain("for 39 days");
  // The weekly prune follows the expiry.
  for (let day = 1; day <= 39 - 7; day++) {
    if (day === 29) expect(left()).toEqual([true, true]);
    for (const { clock } of cluster.hosts) clock.wallOffsetMs += 86_400_000;
    await cluster.advance(35_000);
  }
  expect(left()).toEqual([false, false]);
});

test("a failing target is an error, and a repeat finishes", async () => {
  const { cluster, storage, skep, ok, deploy, traces } = await start();
  await deploy("shop");
  await ok("backup run");
  storage.before = (method) => {
    if (method === "prune") throw new SwarmError("Unavailable", "the target is down");
  };
  expect(await skep("stack erase -y shop")).toMatchObject({
    exit: 1,
    err: expect.stringContaining("backups: the target is down"),
  });
  const problems = publicProblems(cluster.leading?.control ?? expect.unreachable(), cluster.clock.now());
  expect(problems.map(({ Kind }) => Kind)).toContain("stack-not-erased");
  storage.before = (method) => {
    if (method === "prune") throw new Error("EIO: i/o error");
  };
  expect((await skep("stack erase shop")).err).toContain("EIO");
  const pruned: string[] = [];
  storage.before = (method, { name }) => {
    if (method === "prune") pruned.push(name);
  };
  await ok("stack erase shop");
  expect([traces(), pruned]).toEqual([[], ["volume-shop_rows"]]);
});

test("the erasure ends although each leader dies after one more write", async () => {
  const { cluster, ok, deploy, traces } = await start({ managers: 3 });
  await deploy("shop");
  await ok("backup run");
  const { eraser } = cluster.leading ?? expect.unreachable();
  await cluster.do(eraser.start("erase", "shop", new AbortController().signal));
  let kills = 0;
  for (; traces().length > 0; kills++) {
    const count = traces().length;
    await cluster.eventually("a step", () => traces().length !== count, 120_000);
    const leader = cluster.managers.leader ?? expect.unreachable();
    leader.crash();
    await cluster.eventually("a new leader", () => cluster.leading !== undefined);
    await cluster.do(leader.restart());
  }
  expect(kills).toBeGreaterThan(3);
});
