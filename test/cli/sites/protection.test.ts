// A password and an address list belong to the route: whole clusters on virtual time.

import { describe, expect, test } from "vitest";
import type { Service } from "../../../src/docker/index.ts";
import { Protection } from "../../../src/gen/skep/v1/protection.ts";
import { opening, type Transaction } from "../../../src/store/index.ts";
import { noSites } from "../../../src/worker/sites/proxy.ts";
import { SimCluster, type SimClusterOptions } from "../../simulator/cluster/index.ts";
import { users } from "../../worker/sites/support.ts";
import { clientsOf, type Labels, noPassword, password, type StackFile, visit } from "./support.ts";

const office = { "skep.http.allow": "10.0.0.0/8" };
const web = { routes: ["a.test"] };
const locked = { ...web, labels: password };
const api = { routes: ["a.test/api"] };
const admin = { routes: ["a.test/admin"], labels: password };
const create = "service create -d --no-resolve-image --name";

async function start(options: SimClusterOptions = {}) {
  const cluster = await SimCluster.start({ hosts: 0, areManagersHosts: true, isSilent: true, ...options });
  const host = cluster.host("m1");
  const statuses = async (...addresses: readonly string[]) => {
    await cluster.advance(2_000);
    return addresses.map((address) => visit(host.proxy.served ?? noSites, address).status);
  };
  return { cluster, host, statuses, ...clientsOf(cluster) };
}

describe("a route below a protected route", () => {
  test.each([
    [password, 401, "password", noPassword],
    [office, 403, "addresses", { "skep.http.allow": "all" }],
  ])("gets its guard %j, until its own label opens it", async (labels, status, word, open) => {
    const { skep, deploy, statuses } = await start();
    await deploy({ web: { ...web, labels } });
    const file = { web: { ...web, labels }, api };
    expect((await deploy(file)).out).toMatch(/a.test.api inherits the \w+ of a.test. To make it public, set skep.http/);
    expect(await statuses("a.test/api/1")).toEqual([status]);
    expect((await skep("site ls --format {{.Guards}}")).out).toBe(`${word}\n${word} of a.test\n`);
    expect((await skep("service plan --force shop_api")).out).toMatch(/a.test.api has the \w+ of a.test/);
    expect((await deploy(file)).out).not.toContain("To make it public");
    await deploy({ ...file, api: { ...api, labels: open } });
    expect(await statuses("a.test/api/1", "a.test/apis")).toEqual([200, status]);
    await skep("service rm shop_api");
    expect(await statuses("a.test/api/1")).toEqual([status]);
  });

  test("gets the guard of a wildcard, and of another stack", async () => {
    const { deploy, statuses } = await start();
    await deploy({ web: { routes: ["*.a.test"], labels: password } });
    await deploy({ web: { routes: ["x.a.test"] } }, "", "blog");
    expect(await statuses("x.a.test/")).toEqual([401]);
  });

  test("is refused while it publishes its port", async () => {
    const { deploy } = await start();
    await deploy({ web: locked });
    expect((await deploy({ web: locked, api: { ...api, ports: ["8080:80"] } })).out).toContain(
      "the password of a.test cannot protect port 80 while the service publishes it",
    );
  });

  const orders: readonly StackFile[] = [
    { api, web: locked },
    { web: locked, xapi: api },
  ];

  const refusal =
    /a.test.api would be exempt from the password of a.test, because \w+_x?api has no label skep.http.pas/;
  const labelled = (file: StackFile, labels: Labels): StackFile =>
    Object.fromEntries(Object.entries(file).map(([name, each]) => [name, { labels, ...each }]));

  test.each(orders)("needs a label if one deploy brings both, also after a removal: %j", async (file) => {
    const { skep, deploy, statuses, cluster } = await start();
    for (let round = 0; round < 2; round++) {
      expect(await deploy(file)).toMatchObject({ exit: 1, out: expect.stringMatching(refusal) });
      expect([cluster.store.table("service").size, cluster.store.table("secret").size]).toEqual([0, 0]);
      expect(await deploy(labelled(file, noPassword))).toMatchObject({ exit: 0 });
      expect(await statuses("a.test/", "a.test/api")).toEqual([401, 200]);
      await skep("stack rm shop");
    }
  });

  test.each([
    [password, noPassword, 401],
    [office, { "skep.http.allow": "all" }, 403],
  ])("needs a label before it gets %j above it, in any order and with either CLI", async (labels, open, status) => {
    const guarded = { ...web, labels };
    for (const file of [
      { api, web: guarded },
      { web: guarded, xapi: api },
    ] as readonly StackFile[]) {
      for (const isDocker of [false, true]) {
        const { deploy, deployWithDocker, statuses } = await start();
        const succeeds = async (each: StackFile) =>
          isDocker ? (await deployWithDocker(each)).length === 2 : (await deploy(each)).exit === 0;
        expect(await succeeds({ ...file, web })).toBe(true);
        for (let round = 0; round < 2; round++) expect(await succeeds(file)).toBe(false);
        expect(await statuses("a.test/api")).toEqual([200]);
        expect(await succeeds(labelled(file, open))).toBe(true);
        expect(await statuses("a.test/", "a.test/api")).toEqual([status, 200]);
        expect(await succeeds(file)).toBe(false);
      }
    }
  });

  test.each(orders)("fails a first deploy of Docker's CLI that brings both: %j", async (file) => {
    const { deployWithDocker } = await start();
    expect(await deployWithDocker(file)).toHaveLength(1);
  });

  test("of another stack needs a label too, which no command may remove", async () => {
    const { skep, deploy, statuses } = await start();
    await deploy({ api }, "", "blog");
    expect((await deploy({ web: locked })).out).toMatch(refusal);
    expect((await skep("secret ls --format {{.Name}}")).out).toBe("blog_users\n");
    await deploy({ web });
    await skep("secret create users -", { stdin: users.ann });
    const protect = "service update -d --http-password users shop_web";
    expect((await skep(protect)).err).toMatch(refusal);
    await skep("service update -d --http-password none blog_api");
    expect(await skep(protect)).toMatchObject({ exit: 0 });
    expect((await skep("service update -d --label-rm skep.http.password blog_api")).err).toMatch(refusal);
    expect(await statuses("a.test/", "a.test/api")).toEqual([401, 200]);
    await skep("service rm blog_api");
    expect((await skep(`${create} new_api --http http://a.test/api:80 a`)).err).toMatch(refusal);
  });

  test("needs no label in the deploy that opens the route above it", async () => {
    const { deploy, statuses } = await start();
    await deploy({ api: { ...api, labels: noPassword }, web: locked });
    expect(await deploy({ api, web: { ...web, labels: noPassword } })).toMatchObject({ exit: 0 });
    expect(await statuses("a.test/", "a.test/api")).toEqual([200, 200]);
  });

  test("that 0.10 left public keeps running as a problem, which blocks only deploys", async () => {
    const { writes, plant } = writer();
    const { skep, deploy, deployWithDocker, askAsDocker, statuses } = await start({ plant });
    const file = { web: locked, api };
    await deploy({ web: locked });
    await deploy(file);
    writes.push((tx) =>
      tx.put("protection", Protection.fromPartial({ id: "a.test/api", stack: "shop", password: opening })),
    );
    await skep("config create c -", { stdin: "a" });
    const problems = async () => JSON.parse((await skep("service explain --format json shop_api")).out).Problems;
    expect(await problems()).toMatchObject([{ Kind: "service-warning", ID: expect.stringContaining("public-route") }]);
    for (const line of ["scale shop_api=2", "update -d --force shop_api", "rollback -d shop_api", "scale shop_web=2"])
      expect(await skep(`service ${line}`), line).toMatchObject({ exit: 0 });
    // These are the requests of `docker stack services` and `docker service update`.
    await askAsDocker(
      "GET",
      `/services?filters=${encodeURIComponent('{"label":["com.docker.stack.namespace=shop"]}')}`,
    );
    const { Spec, Version } = (await askAsDocker("GET", "/services/shop_api")).json as Service;
    expect((await askAsDocker("POST", `/services/shop_api/update?version=${Version.Index}`, Spec)).isOk).toBe(true);

    expect((await deploy({ ...file, web: { ...locked, image: "b" } })).out).toMatch(refusal);
    expect(await deployWithDocker(file)).toEqual(["web"]);
    expect(await statuses("a.test/", "a.test/api")).toEqual([401, 200]);
    expect(await deploy(labelled(file, noPassword))).toMatchObject({ exit: 0 });
    expect(await problems()).toEqual([]);
  });

  test("is protected if an update gives it to a service of the last deploy of Docker's CLI", async () => {
    const { skep, deployWithDocker, statuses } = await start();
    await deployWithDocker({ web: locked, api: { routes: ["b.test"] } });
    await skep("service update -d --http http://a.test/api:80 shop_api");
    expect(await statuses("a.test/api")).toEqual([401]);
  });

  test("is protected if a command adds it right after a deploy", async () => {
    const { skep, deployWithDocker, statuses } = await start();
    await deployWithDocker({ web: locked });
    await skep(`${create} shop_api -l com.docker.stack.namespace=shop --http http://a.test/api:80 a`);
    expect(await statuses("a.test/api")).toEqual([401]);
  });
});

describe("a removed protected route", () => {
  test.each([
    ["a.test", "a.test/admin"],
    ["*.a.test", "admin.a.test"],
  ])("keeps its password when %s gets its requests, which count for that service", async (wider, route) => {
    const { skep, deploy, statuses, host, cluster } = await start();
    const open = { routes: [wider] };
    await deploy({ web: open, admin: { ...admin, routes: [route] } });
    await deploy({ web: open }, "--prune");
    expect(await statuses(`${route}/1`, `${wider.replace("*", "x")}/`)).toEqual([401, 200]);
    const alias = host.proxy.served?.rules?.find(({ passwords }) => passwords)?.serviceId ?? "";
    host.proxy.count(alias, false, 100);
    host.proxy.accessLog.add([`${alias} a.test 1800000000000 3 a.test 192.0.2.1 200 99 R0VU ${btoa("/in")} -`]);
    await cluster.advance(4_000);
    expect((await skep("site ls")).out).toMatch(new RegExp(`[1-9][\\d.]*/s +password on ${route}`));
    expect((await skep("site logs --format {{.Service}}{{.Path}}")).out).toBe("shop_web/in\n");
    await deploy({ web: { ...open, labels: noPassword } });
    expect([await statuses(`${route}/1`), cluster.store.table("protection").size]).toEqual([[200], 0]);
  });

  test("is opened neither by an old `none`, nor by a service that does not get its requests", async () => {
    const { skep, deploy, statuses } = await start();
    const open = { ...web, labels: noPassword };
    await deploy({ web: open, api, admin, inner: { ...admin, routes: ["a.test/api/admin"] } });
    await deploy({ web: { ...open, image: "b" }, api }, "--prune");
    await skep("service scale shop_web=2");
    expect(await statuses("a.test/admin")).toEqual([401]);
    await deploy({ web, api });
    await deploy({ web: open, api });
    expect(await statuses("a.test/admin", "a.test/api/admin")).toEqual([200, 401]);
  });

  test("answers 404 once its secret is gone, also under another stack's route", async () => {
    const { skep, deploy, statuses } = await start();
    await deploy({ admin });
    await skep("stack rm shop");
    expect(await deploy({ web }, "", "blog")).toMatchObject({ exit: 0 });
    expect(await statuses("a.test/admin", "a.test/")).toEqual([404, 200]);
    expect((await skep("service explain blog_web")).out).toContain("a.test/admin returns 404, because shop_admin");
  });

  test("fails the route that has inherited its password, once its secret is gone", async () => {
    const { skep, deploy, statuses } = await start();
    await deploy({ web: locked });
    await deploy({ api }, "", "blog");
    expect(await skep("stack rm shop")).toMatchObject({ exit: 0 });
    expect(await statuses("a.test/api")).toEqual([404]);
    expect((await skep("site ls")).out).toMatch(/failed .* the password of a.test no longer exists/);
  });

  test("blames the secret, and not a label, if its users are invalid", async () => {
    const { skep, deploy, statuses } = await start();
    await deploy({ web: locked });
    await deploy({ api }, "", "blog");
    await skep("stack rm shop");
    expect(await skep("secret create shop_users -", { stdin: "ann:plain" })).toMatchObject({ exit: 0 });
    expect(await statuses("a.test/api")).toEqual([404]);
    for (const line of ["service explain blog_api", "site ls"]) {
      const { out } = await skep(line);
      expect(out).toContain("the password of a.test cannot use secret shop_users: line 1 is not a user with a bcrypt");
      expect(out).not.toContain("skep.http.password");
    }
    expect((await skep("service explain blog_api")).out).toContain("'skep secret rotate shop_users FILE'");
    expect(await skep("secret rotate shop_users -", { stdin: users.ann })).toMatchObject({ exit: 0 });
    expect(await statuses("a.test/api")).toEqual([401]);
  });

  test.each(["service rm shop_web", "stack rm shop", "service update --http b.test:80 shop_web"])(
    "does not return without its labels after '%s'",
    async (line) => {
      const { skep, deploy, cluster } = await start();
      const refusal = async (flags: string) => (await skep(`${create} app --http a.test:80 ${flags}a`)).err;
      await deploy({ web: { ...web, labels: { ...password, ...office } } });
      await skep(line.replace("b.test", "http://b.test"));
      expect(await refusal("")).toContain("skep.http.allow is missing, but previously protected this site in shop_web");
      expect(await refusal("--http-allow all ")).toContain("skep.http.password is missing");
      expect(await refusal("--http-allow all --http-password none ")).toBe("");
      expect(cluster.store.table("protection").get("a.test")).toBeUndefined();
    },
  );
});

describe("a rollback", () => {
  test.each([
    ["stack rollback --yes shop", {}],
    ["stack rollback --force --yes shop", noPassword],
    ["service rollback shop_web", noPassword],
    ["service rollback --to 1 shop_web", {}],
  ])("'%s' to the labels %j keeps the password, and so does the next update", async (line, labels) => {
    const { skep, deploy, statuses, cluster } = await start();
    await deploy({ web: { ...web, labels } });
    await deploy({ web: { ...locked, image: "b" } });
    expect(await skep(line)).toMatchObject({ exit: 0 });
    expect(cluster.running("shop_web").map(({ image }) => image)).toEqual(["a:latest"]);
    expect((await skep("secret rm shop_users")).err).toContain("in use by the following service: shop_web");
    expect(await skep("service scale shop_web=2")).toMatchObject({ exit: 0 });
    expect(await statuses("a.test/")).toEqual([401]);
  });

  test.each([{}, { "skep.canary": "1" }])("of a failed update with %j keeps the new password", async (more) => {
    const { deploy, statuses } = await start();
    const open = { web: { ...web, labels: { ...noPassword, ...more } } };
    await deploy(open);
    const failing = { ...web, labels: { ...password, ...more }, image: "b", crashes: true };
    expect((await deploy({ web: failing })).out).toContain("rolled back");
    expect(await statuses("a.test/")).toEqual([401]);
    expect((await deploy({ web })).out).toContain("skep.http.password is missing");
    expect(await deploy(open)).toMatchObject({ exit: 0 });
    expect(await statuses("a.test/")).toEqual([200]);
  });

  test("brings back the password that a later release had opened", async () => {
    const { skep, deploy, statuses } = await start();
    await deploy({ web: locked });
    await deploy({ web: { ...web, labels: noPassword } });
    await skep("stack rollback --yes shop");
    expect(await statuses("a.test/")).toEqual([401]);
  });

  test("does not bring back a host port that leads around the password", async () => {
    const { skep, deploy, host } = await start();
    const bound = () =>
      host.engine.containers
        .filter(({ phase }) => phase.kind === "running")
        .flatMap(({ config }) => Object.keys(config.HostConfig.PortBindings ?? {}));
    await deploy({ web: { ...web, ports: [{ target: 80, published: 8080, mode: "host" }] } });
    expect(bound()).toEqual(["80/tcp"]);
    await deploy({ web: locked });
    expect(await skep("stack rollback --yes shop")).toMatchObject({ exit: 0 });
    expect(bound()).toEqual([]);
  });

  test("does not bring back a published port that leads around the password", async () => {
    const { skep, deploy, statuses, host } = await start();
    const isOpen = () => host.kernel.tables.balancer.rules?.frontends.has("tcp/8080");
    await deploy({ web: { ...web, ports: ["8080:80"] } });
    await deploy({ web: locked });
    expect(await skep("stack rollback --yes shop")).toMatchObject({ exit: 0 });
    expect([await statuses("a.test/"), isOpen()]).toEqual([[401], false]);
    expect((await skep("service explain shop_web")).out).toContain("The published port 80 of shop_web is blocked");
    expect(await skep("service scale shop_web=2")).toMatchObject({ exit: 0 });
    await skep("service update --http-password none shop_web");
    expect([await statuses("a.test/"), isOpen()]).toEqual([[200], true]);
  });
});

test("the maintenance page outlives a new name and a removal", async () => {
  const { skep, deploy, statuses, cluster } = await start();
  await deploy({ web });
  await skep("site maintenance on a.test");
  await deploy({ app: web }, "--prune");
  expect(await statuses("a.test/")).toEqual([503]);
  await skep("stack rm shop");
  expect(await skep("site maintenance off a.test")).toMatchObject({ exit: 0 });
  expect(cluster.store.table("protection").size).toBe(0);
});

describe("a service that leaves Traefik", () => {
  const middleware = (kind: string) => ({ [`traefik.http.middlewares.in.${kind}`]: "a" });

  test.each([
    ["basicAuth.users", office, noPassword],
    ["ipallowlist.sourcerange", password, office],
    ["forwardauth.address", {}, office],
    ["forwardauth.address", {}, { "skep.http.auth": "none" }],
  ])("is refused with %s and %j, until it has %j", async (kind, wrong, right) => {
    const { deploy } = await start();
    const { exit, out } = await deploy({ web: { ...web, labels: { ...middleware(kind), ...wrong } } });
    expect([exit, out]).toEqual([1, expect.stringContaining("the site would be public")]);
    expect(await deploy({ web: { ...web, labels: { ...middleware(kind), ...right } } }, "-d")).toMatchObject({
      exit: 0,
    });
  });

  test("is refused before the deploy removes Traefik", async () => {
    const { skep, deploy } = await start();
    await skep(`${create} shop_traefik -l com.docker.stack.namespace=shop -p 80:80 a`);
    const file = { web: { ...web, labels: middleware("basicauth.users") } };
    expect((await deploy(file, "--prune")).out).toContain("the site would be public");
    expect((await skep("service ls --format {{.Name}}")).out).toBe("shop_traefik\n");
  });

  test("gets a warning for a middleware that is defined elsewhere", async () => {
    const { deploy } = await start();
    const labels = { "traefik.http.routers.web.middlewares": "in, staff@file", ...middleware("compress") };
    expect((await deploy({ web: { ...web, labels } }, "-d")).out).toContain(
      `ignores Traefik's middleware "staff@file"`,
    );
  });
});

/** Lets a test write rows in control's next transaction. */
function writer() {
  const writes: ((tx: Transaction) => void)[] = [];
  const plant = (part: string, tx: Transaction): Transaction => {
    if (part === "control") writes.shift()?.(tx);
    return tx;
  };
  return { writes, plant };
}

test("a full table refuses a new route, and forgets none", async () => {
  const { writes, plant } = writer();
  const { skep, cluster } = await start({ plant });
  for (let batch = 0; batch < 10; batch++) {
    writes.push((tx) => {
      for (let n = 0; n < 1_000; n++)
        tx.put("protection", Protection.fromPartial({ id: `r${batch}.test/${n}`, allow: { value: "10.0.0.1" } }));
    });
    await skep(`config create c${batch} -`, { stdin: "a" });
  }
  const line = `${create} web --http http://a.test:80 --http-allow 10.0.0.1 a`;
  expect((await skep(line)).err).toContain(
    "cannot protect a.test, because the swarm already has the maximum of 10000 protected routes",
  );
  await skep(`${create} old --http http://r1.test/1:80 --http-allow all a`);
  expect([(await skep(line)).exit, cluster.store.table("protection").size]).toEqual([0, 10_000]);
});

describe("protection that format 5 stored", () => {
  /** Replaces the rows with what `store` writes, and lets the manager start on that. */
  async function startWithOldData() {
    const { writes, plant } = writer();
    const swarm = await start({ plant, level: 10 });
    const { cluster, skep } = swarm;
    const open = async (store: (tx: Transaction) => void) => {
      writes.push((tx) => {
        for (const { id } of [...tx.table("protection").all()]) tx.delete("protection", id);
        store(tx);
        if (tx.cluster) tx.put("cluster", { ...tx.cluster, isFillingProtection: true });
      });
      await skep("config create c -", { stdin: "a" });
      cluster.manager.crash();
      await cluster.do(cluster.manager.restart());
      await cluster.eventually("the manager leads", () => cluster.leading !== undefined);
      expect([cluster.store.cluster?.isFillingProtection, cluster.store.table("leftGuards").size]).toEqual([
        undefined,
        0,
      ]);
      await cluster.advance(10_000);
    };
    return { ...swarm, open };
  }

  const leave = (tx: Transaction, id: string, routes: readonly string[]) =>
    tx.put("leftGuards", {
      id,
      meta: undefined,
      routes: routes.map((route) => ({ route, service: `${id}_left`, labels: ["skep.http.allow"] })),
    });

  test("closes the same paths after the upgrade", async () => {
    const { skep, deploy, statuses, open } = await startWithOldData();
    const others = { other: { routes: ["b.test"] }, news: { routes: ["news.test"] } };
    await deploy({ web: locked });
    expect(await deploy({ web: locked, xapi: api, ...others })).toMatchObject({ exit: 0 });
    await open((tx) => {
      leave(tx, "shop", ["b.test/old", "left.test"]);
      for (const news of tx.table("service").by("name", "shop_news"))
        tx.put("service", { ...news, maintenance: { names: ["news.test"] } });
    });
    const asked = ["a.test/", "a.test/api", "b.test/", "b.test/old", "news.test/"];
    expect(await statuses(...asked)).toEqual([401, 200, 200, 404, 503]);
    expect((await skep(`${create} app --http http://left.test:80 a`)).err).toContain("skep.http.allow is missing");
    await skep("service rm shop_web");
    await deploy({ wide: { routes: ["*.test"] } }, "", "blog");
    expect(await statuses("a.test/api", "left.test/", "x.test/")).toEqual([200, 404, 200]);
  });

  test("keeps more removed routes than one transaction can write", async () => {
    const { cluster, open } = await startWithOldData();
    await open((tx) => {
      for (let stack = 0; stack < 15; stack++)
        leave(
          tx,
          `s${stack}`,
          Array.from({ length: 200 }, (_, n) => `s${stack}.test/${n}`),
        );
    });
    expect(cluster.store.table("protection").size).toBe(3_000);
  });
});
