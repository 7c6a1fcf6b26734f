// A route that passes to another service loses no request, on whole clusters on virtual time.

import { expect, test } from "vitest";
import { sleep } from "../../../src/base/index.ts";
import { holdSeconds } from "../../../src/model/index.ts";
import { SimCluster } from "../../simulator/cluster/index.ts";
import { commandLineOf } from "../support/cluster.ts";
import { clientsOf } from "./support.ts";

const never = new AbortController().signal;
const site = (routes: string, more: object = {}, { labels, ...deploy }: Record<string, object> = {}) => ({
  image: "a",
  ...more,
  deploy: {
    labels: { "skep.http": routes.replace(/\S+/g, "http://$&.test:80").replaceAll(" ", ","), ...labels },
    ...deploy,
  },
});
const withData = { volumes: ["data:/data"] };
const allowed = { labels: { "skep.http.allow": "192.0.2.0/24" } };
const bothPaths = "http://a.test:80,http://a.test/old:80";
const published = { ports: ["8080:80"] };

/** Each request of the CLI takes longer than a node waits for further changes, and a reload takes longer still. */
async function start(before: object) {
  const cluster = await SimCluster.start({ hosts: 2 });
  const hosts = [...cluster.hosts];
  for (const { proxy } of hosts) {
    const serve = proxy.serve.bind(proxy);
    proxy.serve = async (set) => (set === proxy.served ? {} : sleep(cluster.clock, 400, never).then(() => serve(set)));
  }
  const hooks = { onRequest: async (_path: string): Promise<unknown> => undefined };
  const onRequest = (path: string) => hooks.onRequest(path).then(() => sleep(cluster.clock, 150, never));
  const skep = commandLineOf(cluster, { onRequest });
  const rest = { volumes: { data: {} }, networks: { default: { ipam: { config: [{ subnet: "172.30.1.0/24" }] } } } };
  const deploy = (services: object, command = "compose -p shop up -d --remove-orphans") =>
    skep(command, { files: { "compose.yaml": JSON.stringify({ services, ...rest }) }, isMerged: true });
  await deploy(before);

  /** Sends a request to each node every 50 ms. A proxy holds it at the port that it has chosen, until that has a task. */
  async function underLoad<T>(names: readonly string[], work: () => Promise<T>) {
    const outcomes = new Set<string>();
    let held: { isOpen: () => boolean; sinceMs: number }[] = [];
    let isSending = true;
    const tick = (): void => {
      const nowMs = cluster.clock.monotonic();
      for (const { proxy, kernel } of isSending ? hosts : [])
        for (const name of names) {
          const port = proxy.served?.sites.find((each) => each.name === `${name}.test`)?.routes[0]?.port;
          const isOpen = () => (kernel.tables.balancer.rules?.frontends.get(`tcp/${port}`) ?? []).length > 0;
          if (port === undefined) outcomes.add("no site");
          else held.push({ isOpen, sinceMs: nowMs });
        }
      held = held.filter(({ isOpen, sinceMs }) => {
        const isOver = nowMs - sinceMs > holdSeconds * 1_000;
        if (isOver || isOpen()) outcomes.add(isOver ? "503" : nowMs === sinceMs ? "served" : "served after a wait");
        return !isOver && !isOpen();
      });
      if (isSending || held.length > 0) cluster.clock.after(isSending ? 50 : 1_000, tick);
    };
    tick();
    const result = await work();
    await cluster.advance(3_000);
    isSending = false;
    while (held.length > 0) await cluster.advance(1_000);
    return { ...result, outcomes: [...outcomes].sort() };
  }
  const services = () => [...cluster.store.table("service").all()].map(({ name }) => name.replace("shop_", "")).sort();
  return { cluster, skep, deploy, underLoad, services, hooks };
}

const atOnce = ["served"];
const held = ["served", "served after a wait"];

// https://github.com/basecamp/kamal/issues/1147
test.each<[string, object, object, readonly string[], string?]>([
  ["a rename", { web: site("a") }, { api: site("a") }, atOnce],
  ["a rename without a wait", { web: site("a") }, { api: site("a") }, held, "stack deploy -d --prune shop"],
  ["a running successor", { web: site("a"), api: { image: "a" } }, { api: site("a") }, atOnce],
  ["a moved label", { web: site("a"), api: site("b") }, { web: { image: "a" }, api: site("a b") }, atOnce],
  ["a split into two services", { web: site("a b") }, { one: site("a"), two: site("b") }, atOnce],
  ["a rename with a volume", { web: site("a", withData) }, { api: site("a", withData) }, held],
  ["a rename with a published port", { web: site("a", published) }, { api: site("a", published) }, held],
  ["a protected rename", { web: site("a", withData, allowed) }, { api: site("a", withData, allowed) }, held],
  [
    "a rename with a volume and a dependency",
    { web: site("a", withData) },
    { db: { image: "a" }, api: site("a", { ...withData, depends_on: ["db"] }) },
    held,
  ],
  [
    "a rename that must stop first",
    { web: site("a") },
    { api: site("a", {}, { update_config: { order: "stop-first" } }) },
    held,
  ],
])("%s loses no request", async (_, before, after, outcomes, command) => {
  const { deploy, underLoad, services } = await start(before);
  const names = JSON.stringify(before).includes("b.test") ? ["a", "b"] : ["a"];
  const found = await underLoad(names, () => deploy(after, command));
  expect(found, found.out).toMatchObject({ exit: 0, outcomes });
  expect(services()).toEqual(Object.keys(after).sort());
});

test.each([
  [{}, atOnce],
  [withData, held],
])("the rollback of a rename with %j loses no request", async (more, outcomes) => {
  const { skep, deploy, underLoad, services } = await start({ web: site("a", more) });
  await deploy({ api: site("a", more) });
  const found = await underLoad(["a"], () => skep("stack rollback --to 1 shop", { isMerged: true }));
  expect([found.exit, found.outcomes, services()], found.out).toEqual([0, outcomes, ["web"]]);
});

test("the old service keeps its route if its successor does not run", async () => {
  const { deploy, underLoad, services } = await start({ web: site("a") });
  const found = await underLoad(["a"], () =>
    deploy({ api: site("a", { command: "false" }) }, "compose -p shop up --wait --wait-timeout 5 --remove-orphans"),
  );
  expect([found.exit, found.outcomes, services()]).toEqual([1, atOnce, ["api", "web"]]);
});

test.each([
  ["beside it", {}],
  ["in its place", withData],
])("the old service keeps its route if a successor %s is refused for another reason", async (_, more) => {
  const { cluster, deploy, underLoad, services, hooks } = await start({ web: site("a", more) });
  const rival = { Name: "shop_api", TaskTemplate: { ContainerSpec: { Image: "a" } } };
  hooks.onRequest = async (path) =>
    path.includes("/services/create") && clientsOf(cluster).askAsDocker("POST", "/services/create", rival);
  const found = await underLoad(["a"], () => deploy({ api: site("a", more) }));
  expect([found.exit, found.outcomes, services()], found.out).toEqual([1, atOnce, ["api", "web"]]);
});

test("only the old service that holds a successor's fixed address goes before that one runs", async () => {
  const fixed = { networks: { default: { ipv4_address: "172.30.1.200" } } };
  const { deploy, underLoad, services } = await start({ web: site("a", fixed), blog: site("b") });
  const found = await underLoad(["b"], () =>
    deploy({ api: site("a", fixed), news: site("b", { depends_on: ["api"] }) }),
  );
  expect([found.exit, found.outcomes, services()], found.out).toEqual([0, atOnce, ["api", "news"]]);
});

test.each([
  ["pass to its successor", { api: site("a b") }, held],
  ["never pass an access rule of its successor", { api: site("a b", {}, allowed) }, ["503", "served"]],
  ["never reach the service of another route", { one: site("a"), two: site("b") }, ["503", "served"]],
])("the requests that wait for a service without a task %s", async (_, after, outcomes) => {
  const { cluster, skep, deploy, underLoad } = await start({ web: site("a b") });
  await skep("service scale shop_web=0");
  await cluster.advance(1_000);
  expect(await underLoad(["a"], () => deploy(after))).toMatchObject({ exit: 0, outcomes });
});

test("the old service is gone before any service that writes its data exists", async () => {
  const { cluster, deploy, services } = await start({ web: site("a", withData) });
  const seen = new Set<string>();
  const look = (): void => {
    seen.add(services().join());
    cluster.clock.after(10, look);
  };
  look();
  await deploy({ worker: { image: "a", ...withData }, api: site("a", { depends_on: ["worker"] }) });
  expect([...seen].filter((names) => names.includes("web"))).toEqual(["web"]);
});

test("a route that ends with the old service gets no exemption from its successor's access rule", async () => {
  const { cluster, deploy } = await start({ web: { image: "a", deploy: { labels: { "skep.http": bothPaths } } } });
  expect(await deploy({ api: site("a", {}, allowed) })).toMatchObject({ exit: 0 });
  expect([...cluster.store.table("protection").all()].map(({ id }) => id)).toEqual(["a.test"]);
});

test("a service replaces only one of its own stack, and the audit trail names that one", async () => {
  const { cluster, skep, services } = await start({ web: site("a") });
  const create = (stack: string) =>
    clientsOf(cluster).askAsDocker("POST", "/services/create?replaces=shop_web", {
      Name: `${stack}_api`,
      Labels: { "com.docker.stack.namespace": stack },
      TaskTemplate: { ContainerSpec: { Image: "a" } },
    });
  expect([(await create("blog")).json, services()]).toEqual([
    { message: expect.stringContaining("same stack") },
    ["web"],
  ]);
  expect([(await create("shop")).isOk, services()]).toEqual([true, ["api"]]);
  expect((await skep("audit")).out).toMatch(/shop_api .*replaces shop_web/);
});

test("no request waits for the tasks of a removed site", async () => {
  const { skep, underLoad } = await start({ web: site("a"), other: site("b") });
  expect((await underLoad(["a"], () => skep("service rm shop_web"))).outcomes).toEqual(["no site", "served"]);
});
