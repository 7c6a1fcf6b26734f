// The rules of a site from the Compose file to each node's proxy: whole clusters on virtual time.

import { expect, test } from "vitest";
import { SimCluster } from "../../../src/sim/cluster/index.js";
import { users } from "../../worker/sites/support.js";
import { commandLineOf } from "../support/cluster.js";

const payloads = { secrets: { users: { file: "users" } }, configs: { page: { file: "page" } } };
const guarded = { "skep.http.password": "users", "skep.http.maintenance-page": "page" };
const opened = { "skep.http.password": "none", "skep.http.allow": "all" };
const crashing = { image: "b", labels: { "skep.sim": "exit=1@1s" } };

async function start() {
  const cluster = await SimCluster.start({ hosts: 2 });
  const skep = commandLineOf(cluster);
  const deploy = (labels: object, { web = {}, files = {}, name = "web", flags = "", others = {} } = {}) => {
    const services = {
      ...others,
      [name]: { image: "a", deploy: { replicas: 2, labels: { "skep.http": "a.test:80", ...labels } }, ...web },
    };
    const compose = JSON.stringify({
      services,
      volumes: { data: {} },
      ...("skep.http.password" in labels && payloads),
    });
    return skep(`stack deploy --resolve-image=never ${flags}shop`, {
      files: { "compose.yaml": compose, users: users.ann, page: "<p>Soon", ...files },
    });
  };
  const proxies = [...cluster.hosts].map(({ proxy }) => proxy);
  return { cluster, skep, deploy, proxies, served: () => proxies[1]?.served };
}

test("rules and new passwords reach every proxy before the deploy ends, and restart no task", async () => {
  const { cluster, skep, deploy, served, proxies } = await start();
  await deploy({});
  const tasks = () => [...cluster.store.table("task").all()].map(({ id }) => id);
  const before = tasks();
  const labels = { ...guarded, "skep.http.allow": "10.0.0.0/8", "skep.http.sticky": true };
  expect(await deploy(labels)).toMatchObject({ exit: 0, err: "" });
  expect(served()).toMatchObject({
    sites: [{ sealed: {}, routes: [{ path: "" }] }],
    rules: [{ passwords: users.ann, page: "<p>Soon", allowed: ["10.0.0.0/8"], isSticky: true }],
  });
  expect(await deploy(labels, { files: { users: users.bob } })).toMatchObject({ exit: 0 });
  expect(served()?.rules?.[0]?.passwords).toBe(users.bob);
  await deploy(labels, { files: { users: users.bob, page: "<p>Later" } });
  expect(served()?.rules?.[0]?.page).toBe("<p>Later");
  expect([...(proxies[0]?.live?.tasks.values() ?? [])].flat()).toHaveLength(2);
  expect((await skep("site ls --format {{.Guards}}")).out).toBe("addresses, password\n");
  expect((await skep("secret rm shop_users")).err).toContain("in use by the following service: shop_web");
  expect((await skep("config rm shop_page")).err).toContain("in use");
  expect((await skep("secret rotate shop_users -", { stdin: "ann:sesame" })).err).toContain("line 1 is no user");
  await deploy(opened);
  expect([served()?.rules, served()?.sites[0]?.sealed, tasks()]).toEqual([[], undefined, before]);
});

test.each([
  ["password", guarded, "set it to none"],
  ["addresses", { "skep.http.allow": "10.0.0.0/8" }, "set it to all"],
])("a deploy that forgets the %s is refused until a label opens the site", async (guard, labels, remedy) => {
  const { skep, deploy } = await start();
  const guards = async () => (await skep("site ls --format {{.Guards}}")).out.trim();
  await deploy(labels);
  expect(await deploy({})).toMatchObject({ exit: 1, err: expect.stringContaining(remedy) });
  expect(await guards()).toBe(guard);
  expect(await deploy(opened, { web: { ports: ["8080:80"] } })).toMatchObject({ exit: 0 });
  expect(await guards()).toBe("");
  expect(await deploy({})).toMatchObject({ exit: 0 });
});

test("a service with a new name does not take a route without its password", async () => {
  const { skep, deploy } = await start();
  const renamed = { name: "app", flags: "--prune " };
  await deploy(guarded);
  expect(await deploy({}, renamed)).toMatchObject({ exit: 1, err: expect.stringContaining("protects shop_web now") });
  expect((await skep("service ls --format {{.Name}}")).out).toBe("shop_web\n");
  expect(await deploy(guarded, renamed)).toMatchObject({ exit: 0 });
  expect(await deploy(opened, { flags: "--prune " })).toMatchObject({ exit: 0 });
});

const createApp =
  "service create -d --no-resolve-image --name shop_app -l com.docker.stack.namespace=shop -l skep.http=a.test:80";

test.each(["service rm shop_web", "stack rm shop", "service update --label-add skep.http=b.test:80 shop_web"])(
  "a route does not return without its protection after '%s'",
  async (line) => {
    const { cluster, skep, deploy } = await start();
    const refusal = async (flags: string) => (await skep(`${createApp} ${flags}a`)).err;
    await deploy({ ...guarded, "skep.http.allow": "10.0.0.0/8" });
    expect(await skep(line)).toMatchObject({ exit: 0 });
    expect(await refusal("")).toContain("skep.http.password is missing, but has protected this site in shop_web");
    expect(await refusal("-l skep.http.password=none ")).toContain("skep.http.allow is missing");
    expect(await skep(`${createApp} -l skep.http.password=none -l skep.http.allow=all a`)).toMatchObject({ exit: 0 });
    expect(
      cluster.store
        .table("leftGuards")
        .get("shop")
        ?.routes.find(({ route }) => route === "a.test"),
    ).toBeUndefined();
  },
);

test("a removed protected route binds no other route and no other stack", async () => {
  const { skep, deploy } = await start();
  await deploy(guarded);
  await skep("service rm shop_web");
  expect(await skep(`${createApp.replace("a.test", "b.test")} a`)).toMatchObject({ exit: 0 });
  expect(await skep(`${createApp.replaceAll("shop", "blog")} a`)).toMatchObject({ exit: 0 });
});

test("a service outside a stack does not return without its protection", async () => {
  const { skep } = await start();
  const create = (flags: string) => skep(`service create -d --no-resolve-image --name web --http a.test:80 ${flags}a`);
  expect(await create("--http-allow 10.0.0.0/8 ")).toMatchObject({ exit: 0 });
  await skep("service rm web");
  expect((await create("")).err).toContain("skep.http.allow is missing, but has protected this site in web");
  expect(await create("--http-allow all ")).toMatchObject({ exit: 0 });
});

test("a protected route that an automatic rollback dropped does not return without its protection", async () => {
  const { skep, deploy } = await start();
  await deploy({ ...guarded, "skep.http": "b.test:80" });
  expect((await deploy({ ...guarded, "skep.http": "b.test:80,a.test:80" }, { web: crashing })).err).toContain(
    "rolled back",
  );
  expect((await skep(`${createApp} a`)).err).toContain("has protected this site in shop_web");
});

const adminOn = (routes: string, more = {}) => ({
  others: {
    admin: { image: "a", deploy: { labels: { "skep.http": routes, "skep.http.allow": "10.0.0.0/8" } }, ...more },
  },
});

test.each([
  ["http://a.test:80", "a.test", "/admin"],
  ["http://*.a.test:80", "admin.a.test", ""],
])("the open route %s does not get the requests of a removed protected %s%s", async (wider, name, path) => {
  const { cluster, skep, deploy, served } = await start();
  const [open, admin] = [{ "skep.http": wider }, adminOn(`http://${name}${path}:80`)];
  const closed = () => served()?.sites.flatMap((site) => site.closed?.paths.map((each) => site.name + each) ?? []);
  await deploy(open, admin);
  expect(await deploy(open, { flags: "--prune " })).toMatchObject({ exit: 0 });
  await cluster.advance(5_000);
  expect(closed()).toEqual([name + path]);
  expect((await skep("service explain shop_web")).out).toContain(
    `${name}${path} answers 404, because shop_admin protected it`,
  );
  await deploy(open, admin);
  expect(closed()).toEqual([]);
  await skep("service rm shop_admin");
  await deploy({ ...open, "skep.http.password": "none" });
  expect(closed()).toEqual([name + path]);
  await deploy({ ...open, ...opened });
  await deploy(open);
  expect([closed(), cluster.store.table("leftGuards").size]).toEqual([[], 0]);
});

test("an open route does not get the requests of a protected path that an automatic rollback dropped", async () => {
  const { cluster, deploy, served } = await start();
  await deploy({}, adminOn("a.test/admin:80"));
  expect((await deploy({}, adminOn("a.test/admin:80,a.test/reports:80", crashing))).err).toContain("rolled back");
  await cluster.advance(5_000);
  expect(served()?.sites).toMatchObject([{ closed: { paths: ["/reports"] }, sealed: {} }]);
});

test("only the service that would get a closed path can open it", async () => {
  const { cluster, deploy, served } = await start();
  const api = { image: "a", deploy: { labels: { "skep.http": "a.test/api:80" } } };
  await deploy(opened, { others: { api, ...adminOn("a.test/api/admin:80").others } });
  await deploy(opened, { others: { api }, flags: "--prune " });
  expect(await deploy(opened, { others: { api }, web: { image: "b" } })).toMatchObject({ exit: 0 });
  await cluster.advance(5_000);
  expect(served()?.sites).toMatchObject([{ closed: { paths: ["/api/admin"] } }]);
});

test("a removed protected path stays open for a wider route with the same guard, and for another stack", async () => {
  const { cluster, skep, deploy, served } = await start();
  const closed = () => cluster.advance(5_000).then(() => served()?.sites.map((site) => site.closed));
  await deploy({ "skep.http.allow": "192.0.2.0/24" }, adminOn("a.test/admin:80"));
  await skep("service rm shop_admin");
  expect(await closed()).toEqual([undefined]);
  await skep("stack rm shop");
  await skep(`${createApp.replaceAll("shop", "blog")} a`);
  expect(await closed()).toEqual([undefined]);
});

test("a rollback brings a removed protected site back, but not its earlier open release", async () => {
  const { skep, deploy } = await start();
  await deploy({});
  await deploy(guarded);
  await deploy({ "skep.http": "b.test:80" }, { name: "app", flags: "--prune " });
  expect((await skep("stack rollback --to 1 shop")).err).toContain("--except shop_web, or open the site with --force");
  expect(await skep("stack rollback shop")).toMatchObject({ exit: 0 });
  expect((await skep("site ls --format {{.Guards}}")).out).toBe("password\n");
});

test("Skep remembers the removed routes of the last 1,000 stacks", async () => {
  const { cluster, skep } = await start();
  for (let n = 0; n <= 1_000; n++) {
    await skep(`${createApp.replaceAll("shop", `s${n}`)} --replicas 0 -l skep.http.allow=10.0.0.0/8 a`);
    await skep(`service rm s${n}_app`);
  }
  const table = cluster.store.table("leftGuards");
  expect([table.size, table.get("s0"), table.get("s1")?.id]).toEqual([1_000, undefined, "s1"]);
});

test("a stack remembers its 200 last removed routes", async () => {
  const { cluster, skep } = await start();
  for (let round = 1; round <= 11; round++) {
    const routes = Array.from({ length: 20 }, (_, n) => `http://r${round}.test/${n}:80`).join(",");
    const line = `${createApp.replace("a.test:80", routes)} -l skep.http.allow=10.0.0.0/8 a`;
    expect(await skep(line)).toMatchObject({ exit: 0 });
    await skep("service rm shop_app");
  }
  const { routes } = cluster.store.table("leftGuards").get("shop") ?? expect.unreachable();
  expect([routes.length, routes[0]?.route, routes.at(-1)?.route]).toEqual([200, "r11.test/0", "r2.test/19"]);
});

test.each([
  ["web", {}, guarded, "password"],
  ["app", {}, guarded, "password"],
  ["web", opened, { "skep.http.allow": "10.0.0.0/8" }, "addresses"],
])("a rollback from %s to the labels %j opens the site only with --force", async (name, old, labels, guard) => {
  const { skep, deploy } = await start();
  const guards = async () => (await skep("site ls --format {{.Guards}}")).out.trim();
  await deploy(old);
  await deploy(labels, { name, flags: "--prune " });
  expect(await skep("stack rollback shop")).toMatchObject({
    exit: 1,
    err: expect.stringContaining(`--except shop_${name}, or open the site with --force`),
  });
  expect(await guards()).toBe(guard);
  const { exit, out, err } = await skep("stack rollback --force shop");
  expect([exit, out + err]).toEqual([0, expect.stringContaining("shop_web would serve its site without")]);
  expect(await guards()).toBe("");
});

test.each([
  [{}, guarded, "password"],
  [opened, { "skep.http.allow": "10.0.0.0/8" }, "addresses"],
])("the rollback of one service to the labels %j is refused", async (old, labels, guard) => {
  const { skep, deploy } = await start();
  await deploy(old);
  await deploy(labels, { web: { image: "b" } });
  const refused = { exit: 1, err: expect.stringContaining("a rollback would open the site") };
  expect(await skep("service rollback shop_web")).toMatchObject(refused);
  expect(await skep("service rollback --to 1 shop_web")).toMatchObject(refused);
  expect(await skep("service update --no-resolve-image --image a shop_web")).toMatchObject({ exit: 0 });
  expect(await skep("service rollback shop_web")).toMatchObject({ exit: 0 });
  expect((await skep("site ls --format {{.Guards}}")).out.trim()).toBe(guard);
});

test("the rollback of a failed deploy keeps a password", async () => {
  const { skep, deploy } = await start();
  await deploy({});
  const others = { bad: { image: "a", labels: { "skep.sim": "health=bad@1s" } } };
  const { exit, out, err } = await deploy(guarded, { others, flags: "--timeout 10s --rollback-on-failure " });
  expect([exit, out + err]).toEqual([1, expect.stringContaining("its site would lose skep.http.password")]);
  expect((await skep("site ls --format {{.Guards}}")).out).toBe("password\n");
});

test.each([
  [{}, guarded, "password"],
  [opened, { "skep.http.allow": "10.0.0.0/8" }, "addresses"],
])(
  "a failed update from the labels %j pauses, and its old tasks serve behind the new guard",
  async (old, labels, guard) => {
    const { cluster, skep, deploy } = await start();
    await deploy(old);
    const { exit, out, err } = await deploy(labels, { web: crashing });
    expect([exit, out + err]).toEqual([1, expect.stringContaining("a rollback would open the site")]);
    await cluster.advance(60_000);
    expect((await skep("site ls --format {{.Guards}}")).out.trim()).toBe(guard);
    expect((await skep("service ps -f desired-state=running --format {{.Image}} shop_web")).out).toBe(
      "a:latest\na:latest\n",
    );
    expect(await deploy(labels)).toMatchObject({ exit: 0 });
    expect((await deploy(labels, { web: crashing })).err).toContain("rolled back");
    expect((await skep("site ls --format {{.Guards}}")).out.trim()).toBe(guard);
  },
);

test.each(["exit=1@1s", "health=bad@1s"])(
  "a site with one writer returns behind its new password after a release with %s",
  async (fault) => {
    const { cluster, skep, deploy } = await start();
    const release = (labels: object, more = {}) => {
      const single = { labels: { "skep.http": "a.test:80", ...labels } };
      return deploy(labels, { web: { volumes: ["data:/data"], deploy: single, ...more } });
    };
    const running = async () => (await skep("service ps -f desired-state=running --format {{.Image}} shop_web")).out;
    expect(await release({})).toMatchObject({ exit: 0 });
    expect(await release(guarded, { image: "b", labels: { "skep.sim": fault } })).toMatchObject({ exit: 1 });
    await cluster.advance(15_000);
    expect(await running()).toBe("a:latest\n");
    expect((await skep("site ls --format {{.Guards}}")).out).toBe("password\n");
    await cluster.advance(120_000);
    const { out } = await skep("service explain shop_web");
    expect(out).toMatch(/1 of 1 task running.*Update paused.*In the failed update, shop_web.1 failed/s);
    expect(out + (await skep("service restart shop_web")).err).not.toContain("service rollback");
    expect(await release(guarded, { image: "c" })).toMatchObject({ exit: 0 });
    expect(await running()).toBe("c:latest\n");
  },
);

test("explain names the cause of a rollback once", async () => {
  const { cluster, skep, deploy } = await start();
  await deploy({});
  await skep("service update -d --constraint-add node.labels.none==1 --update-order stop-first shop_web");
  await cluster.advance(660_000);
  const { out } = await skep("service explain shop_web");
  expect(out).toContain("Rolled back: rollback completed");
  expect(out.match(/made no progress/g)).toHaveLength(1);
});

test("a plan says that an update with a new guard pauses when it fails", async () => {
  const { skep, deploy } = await start();
  await deploy({});
  const plan = async (flags: string) => (await skep(`service plan --no-resolve-image --image b ${flags}shop_web`)).out;
  expect(await plan("")).toContain("Rolls back automatically");
  expect(await plan("--http-allow 10.0.0.0/8 ")).toContain("Pauses");
});

test("a plan warns before it opens a site, and the list of sites shows a guard", async () => {
  const { skep, deploy } = await start();
  const plan = async (flags: string) => (await skep(`service plan --no-resolve-image ${flags} shop_web`)).out;
  await deploy({});
  expect((await skep("site ls")).out).not.toContain("GUARDS");
  await deploy(guarded);
  expect((await skep("site ls")).out).toMatch(/GUARDS +FAULT\n.* password/);
  expect(await plan("--image b")).not.toContain("WARNING");
  expect(await plan("--http-password none")).toContain(
    "WARNING: This opens the site to the visitors that skep.http.password",
  );
});

test("canaries cannot bring a password, and their rollback keeps one that came before", async () => {
  const { skep, deploy } = await start();
  const canary = { "skep.canary": "1" };
  const refused = { exit: 1, err: expect.stringContaining("adds the label skep.http.password") };
  await deploy(canary);
  expect(await deploy({ ...canary, ...guarded }, { web: { image: "b" } })).toMatchObject(refused);
  expect(await deploy(canary, { web: { image: "b" } })).toMatchObject({ exit: 0 });
  expect(await deploy({ ...canary, ...guarded }, { web: { image: "b" } })).toMatchObject(refused);
  expect(await deploy({ ...canary, ...guarded })).toMatchObject({ exit: 0 });
  expect((await deploy({ ...canary, ...guarded }, { web: crashing })).err).toContain("rolled back");
  expect((await skep("site ls --format {{.Guards}}")).out).toBe("password\n");
});

test("a rule that would not hold is refused before any change", async () => {
  const { cluster, deploy } = await start();
  const rows: readonly [Parameters<typeof deploy>, string][] = [
    [[guarded, { files: { users: "ann:sesame" } }], "line 1 is no user with a bcrypt hash"],
    [[guarded, { files: { users: "" } }], "secrets.users.file"],
    [[guarded, { files: { page: "a".repeat(40_000) } }], "the limit is 32768"],
    [[{ "skep.http.password": "ann:sesame" }], "must be the name of a secret"],
    [[{ "skep.http.password": "other" }], "it does not exist"],
    [[{ "skep.http.allow": "office" }], "addresses or subnets"],
    [[{ "skep.http.headers": "Content-Length: 1" }], "must not have Content-Length"],
    [[{ "skep.http.allow": "10.0.0.1" }, { web: { ports: ["8080:80"] } }], "while the service publishes it"],
    [[guarded, { web: { ports: ["8080:80"] } }], "while the service publishes it"],
    [[{}, { web: { labels: guarded } }], "belongs on the service"],
  ];
  for (const [asked, text] of rows) {
    const { exit, err } = await deploy(...asked);
    expect.soft([exit, err, err.includes("sesame")]).toEqual([1, expect.stringContaining(text), false]);
  }
  expect([cluster.store.table("service").size, cluster.store.table("secret").size]).toEqual([0, 0]);
});

test("maintenance lasts through a deploy and a rollback, and a service without tasks gets the page too", async () => {
  const { cluster, skep, deploy, served } = await start();
  await deploy({});
  expect(await skep("site maintenance on A.test")).toMatchObject({
    exit: 0,
    out: "a.test shows the maintenance page\n",
  });
  expect(served()?.sites[0]?.isInMaintenance).toBe(true);
  expect(await deploy({}, { web: { image: "b" } })).toMatchObject({
    exit: 0,
    out: expect.stringContaining("it shows the maintenance page"),
  });
  expect(await skep("service rollback shop_web")).toMatchObject({ exit: 0 });
  expect(served()?.sites[0]?.isInMaintenance).toBe(true);
  await skep("site maintenance off a.test");
  expect(served()?.sites[0]?.isInMaintenance).toBeUndefined();
  expect((await skep("site maintenance on b.test")).err).toContain("site b.test not found");
  const steps = { "stack stop shop": true, "stack start shop": undefined, "service scale shop_web=0": true };
  for (const [command, isStopped] of Object.entries(steps)) {
    await skep(command);
    await cluster.advance(1_000);
    expect([command, served()?.rules?.[0]?.isStopped]).toEqual([command, isStopped]);
  }
});

test("a deploy that waits for the stop of an old task does not call its site failed", async () => {
  const { skep } = await start();
  const flags = "--http http://a.test:80 --update-order stop-first --container-label skep.sim=hang=stop";
  await skep(`service create --name web --no-resolve-image ${flags} a`);
  const { exit, err } = await skep("service update --force web");
  expect([exit, err]).toEqual([
    0,
    expect.stringMatching(/Requests to http:..a.test wait for the new task.*init: true/s),
  ]);
  expect(err).not.toContain("is failed");
});

test("site logs joins the lines of all nodes in the order of their time", async () => {
  const { skep, deploy, proxies, served } = await start();
  await deploy({});
  const id = served()?.sites[0]?.routes[0]?.serviceId;
  const line = (at: number) =>
    `${id} a.test ${1_800_000_000_000 + at} 3 a.test 192.0.2.1 200 99 R0VU ${btoa(`/${at}\n`)} -`;
  proxies[0]?.accessLog.add([line(1), line(3)]);
  proxies[1]?.accessLog.add([line(2)]);
  expect((await skep("site logs -n 2 --format {{.Path}} a.test")).out).toBe("/2%0A\n/3%0A\n");
  expect((await skep("site logs -n 1")).out).toMatch(/^2027-\S+ \S+ 192.0.2.1 200 GET a.test\/3%0A 99B 3ms ""\n$/);
  expect(JSON.parse((await skep("site logs -n 1 --format json")).out)).toMatchObject({
    Status: 200,
    Service: "shop_web",
  });
});

test("the proxies in front reach each node, and none removes them", async () => {
  const { cluster, skep, deploy, served } = await start();
  await deploy({});
  for (const subnets of [["10.0.0.2"], undefined]) {
    const value = subnets?.join() ?? "none";
    await skep(`swarm update --proxy-protocol ${value} --trusted-proxy ${value}`);
    await cluster.advance(1_000);
    expect(served()?.settings?.proxyProtocol?.subnets).toEqual(subnets);
    expect(served()?.settings?.trustedProxies).toEqual(subnets ?? []);
  }
});
