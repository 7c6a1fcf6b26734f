// Sites from the label to each node's proxy and balancer: whole clusters on virtual time.

import { expect, test } from "vitest";
import { TaskState, UpdateState } from "../../src/gen/skep/v1/objects.ts";
import { findService } from "../../src/manager/control/index.ts";
import { SiteEvaluator } from "../../src/manager/insight/index.ts";
import { convergenceWithWarnings } from "../../src/manager/insight/volumes/anonymous.ts";
import { isWanted, stateOf, trafficNoteOf } from "../../src/model/index.ts";
import { SimCluster } from "../simulator/cluster/index.ts";
import { SeededRandom } from "../simulator/index.ts";
import { freshSeed } from "../support/seeds.ts";

const route = { "skep.http": "http://a.test:3000" };
const quick = { stopGraceMs: 500, restartDelayMs: 100, monitorMs: 1_000, order: "START_FIRST" } as const;

const listening = (address: string, port: number) => ({
  tcp: `   0: ${address}:${port.toString(16).toUpperCase().padStart(4, "0")} 00000000:0000 0A \n`,
  udp: "",
});

async function withSite(labels: Record<string, string> = {}, replicas = 2) {
  const cluster = await SimCluster.start();
  const hosts = [...cluster.hosts];
  const listen = (port: number, address = "00000000"): void => {
    for (const host of hosts) host.sockets = listening(address, port);
  };
  listen(3000);
  await cluster.do(
    cluster.user.create({ name: "web", image: "app:1", replicas, labels: { ...route, ...labels }, ...quick }),
  );
  const service = (name = "web") => findService(cluster.store, name);
  const routes = (name = "web") =>
    new SiteEvaluator(cluster.store, cluster.leading?.control.proxies(), cluster.clock.now()).routesOf(service(name));
  await cluster.eventually("the site is ready", () => routes()[0]?.State === "ready");
  await cluster.eventually("all run", () => cluster.running("web").length === replicas);
  await cluster.advance(5_000);
  const [first] = hosts;
  if (first === undefined) throw new Error("the cluster has no host");
  return {
    cluster,
    hosts,
    first,
    service,
    routes,
    listen,
    served: () => first.proxy.served?.sites.find(({ name }) => name === "a.test")?.routes[0],
    backends: (port = 0) => first.kernel.tables.balancer.rules?.frontends.get(`tcp/${port}`) ?? [],
    relabel: (more: Record<string, string>) =>
      cluster.do(
        cluster.user.update("web", (spec) => ({
          ...spec,
          annotations: { name: "web", labels: { ...spec.annotations?.labels, ...more } },
        })),
      ),
  };
}

test("every node gets the site and an internal port that no host opens, and a freed port is not given again", async () => {
  const { cluster, hosts, first, service, served, backends } = await withSite();
  const port = served()?.port;
  expect(hosts.map(({ proxy }) => proxy.served?.sites.length)).toEqual(hosts.map(() => 1));
  expect(backends(port)).toEqual([expect.stringMatching(/:3000$/), expect.stringMatching(/:3000$/)]);
  expect([service().endpoint, first.kernel.tables.firewall?.ports.size]).toEqual([undefined, 0]);
  await cluster.do(cluster.user.remove("web"));
  await cluster.eventually("the proxies stop", () => hosts.every(({ proxy }) => !proxy.served?.sites.length));
  await expect(cluster.do(cluster.user.create({ name: "db", ports: [port ?? 0] }))).rejects.toThrow("is reserved for");
  await cluster.do(cluster.user.create({ name: "web", labels: route }));
  await cluster.eventually("the site is back", () => served() !== undefined);
  expect(served()?.port).not.toBe(port);
});

test("an internal port keeps its tasks when its route gets an address list", async () => {
  const { cluster, served, backends, relabel } = await withSite();
  await relabel({ "skep.http.allow": "192.0.2.0/24" });
  await cluster.advance(5_000);
  expect(backends(served()?.port)).toHaveLength(2);
});

test("a node with skep.http=off loses its sites, and a node's fault shows in the site's state", async () => {
  const { cluster, hosts, first, routes, relabel } = await withSite();
  first.proxy.fault = "haproxy is not installed";
  await relabel({ "skep.http": "http://b.test:3000" });
  await cluster.eventually("it is degraded", () => routes()[0]?.State === "degraded");
  expect(routes()[0]?.Fault?.Reason).toContain("haproxy is not installed");
  await expect(cluster.do(cluster.user.setLabel(first.name, "skep.http", "no"))).rejects.toThrow("must be off");
  await cluster.do(cluster.user.setLabel(first.name, "skep.http", "off"));
  await cluster.eventually("it is ready", () => routes()[0]?.State === "ready" && !first.proxy.served?.sites.length);
  expect(routes()[0]?.Nodes).toEqual({ Serving: hosts.length - 1, Wanted: hosts.length - 1 });
});

test("a new task that listens only on localhost stops no old task, and takes over once it listens", async () => {
  const { cluster, service, listen, served, backends } = await withSite();
  const before = backends(served()?.port);
  listen(3000, "0100007F");
  await cluster.do(cluster.user.setImage("web", "app:2"));
  await cluster.advance(30_000);
  expect(backends(served()?.port)).toEqual(before);
  expect(convergenceWithWarnings(cluster.store, service(), cluster.clock.now())).toMatchObject({
    State: "failed",
    Error: expect.stringContaining("listens only on 127.0.0.1:3000/tcp"),
  });
  listen(3000);
  await cluster.eventually("the update ends", () => service().updateStatus?.state === UpdateState.COMPLETED);
  const tasks = [...cluster.store.table("task").all()].filter(isWanted);
  expect(tasks.map((task) => [stateOf(task), task.status?.container?.closedPorts])).toEqual(
    tasks.map(() => [TaskState.RUNNING, undefined]),
  );
});

test("after a mistyped port the old tasks keep their requests on the old port", async () => {
  const { cluster, service, served, backends, relabel } = await withSite();
  const port = served()?.port;
  const before = backends(served()?.port);
  await relabel({ "skep.http": "http://a.test:3001" });
  await cluster.advance(100_000);
  expect([served()?.port, backends(port)]).toEqual([port, before]);
  expect(convergenceWithWarnings(cluster.store, service(), cluster.clock.now()).Error).toContain("listens on 3000/tcp");
});

test("the errors of replaced tasks do not count against a site", async () => {
  const { cluster, first, service, routes } = await withSite({}, 1);
  await cluster.do(cluster.user.setImage("web", "app:2"));
  while (cluster.running("web").some(({ image }) => image === "app:1")) {
    if (!cluster.tasks("web").some((task) => task.revision === 2 && stateOf(task) === TaskState.RUNNING))
      first.proxy.count(service().id, false, 20, 20);
    await cluster.advance(20);
  }
  await cluster.throughout("the site is ready", () => routes()[0]?.State === "ready", 10_000);
});

test("a site whose requests all fail has failed, and so has its redirect, until one request succeeds", async () => {
  const { cluster, first, service, routes } = await withSite({ "skep.http.redirect": "www.a.test" });
  first.proxy.count(service().id, false, 3, 3);
  await cluster.advance(60_000);
  expect(routes().map(({ State, Fault }) => `${State} ${Fault?.Kind}`)).toEqual(["failed answers", "failed target"]);
  first.proxy.count(service().id, false, 1, 0);
  await cluster.advance(3_000);
  expect(routes().map(({ State }) => State)).toEqual(["ready", "ready"]);
});

async function withCanary(labels: Record<string, string>) {
  const site = await withSite({ "skep.canary": "1", "skep.canary.weight": "10%", ...labels });
  const { cluster, first, service, served } = site;
  await cluster.do(cluster.user.setImage("web", "app:2"));
  await cluster.eventually("the canary serves", () => served()?.canary?.share === 0.1);
  const random = new SeededRandom(freshSeed(1));
  const send = (isCanary: boolean, requests: number, share: number): void => {
    const errors = Array.from({ length: requests }, () => random.chance(share)).filter(Boolean).length;
    first.proxy.count(service().id, isCanary, requests, errors);
  };
  return {
    ...site,
    serve: async (seconds: number, canaryErrors: number, perSecond = 5) => {
      for (let second = 0; second < seconds && service().updateStatus?.canary; second++) {
        send(false, 9 * perSecond, 0.01);
        send(true, perSecond, canaryErrors);
        await cluster.advance(1_000);
      }
    },
  };
}

test("a canary has a port of its own, and is rolled back for its 5xx while it waits for a user", async () => {
  const { cluster, service, served, backends, serve } = await withCanary({});
  const { port, canary } = served() ?? {};
  await cluster.advance(3_000);
  expect([backends(port).length, backends(canary?.port).length]).toEqual([2, 1]);
  await serve(600, 0.01);
  expect(service().updateStatus?.state).toBe(UpdateState.PAUSED);
  await serve(120, 0.3);
  expect(service().updateStatus?.cause).toMatch(/the canaries returned 5xx for .* requests, and the old tasks/);
  await cluster.eventually("the canary is gone", () => served()?.canary === undefined);
  expect(backends(canary?.port)).toEqual(backends(port));
});

test("promote-after waits for enough requests", async () => {
  const { cluster, service, serve } = await withCanary({ "skep.canary.promote-after": "10s" });
  await serve(90, 0, 1);
  expect(trafficNoteOf(service())?.message).toContain("must serve 100 requests");
  await serve(30, 0, 1);
  await cluster.eventually("the update ends", () => service().updateStatus?.state === UpdateState.COMPLETED);
});

test("the replicas follow the request rate of all nodes", async () => {
  const scaling = { "skep.autoscale.max": "9", "skep.autoscale.requests": "10", "skep.autoscale.down-after": "10s" };
  const { cluster, hosts, service } = await withSite(scaling, 1);
  const serve = async (perNode: number): Promise<number> => {
    for (let second = 0; second < 120; second++) {
      for (const { proxy } of hosts.slice(0, 2)) proxy.count(service().id, false, perNode);
      await cluster.advance(1_000);
    }
    return cluster.running("web").length;
  };
  expect([await serve(18), await serve(7)]).toEqual([4, 2]);
});
