// While Skep has migrated data, Docker's nodes take no task. So no deploy to the old swarm starts a second writer.
import { expect, test } from "vitest";
import type { FakeDocker } from "./fake-docker.ts";
import { availabilities, expectAllIn } from "./kills.ts";
import { replicas, service, TwoSwarms, volume } from "./two-swarms.ts";

const paused = ["pause", "pause", "pause"];
const active = ["active", "active", "active"];
const database = (name: string, data = name) => service(name, { container: volume(data) });

function threeGroups(docker: FakeDocker): void {
  for (const spec of [database("db"), database("queue"), service("web", replicas(2))]) docker.addService(spec);
}

async function migrated(...names: string[]): Promise<TwoSwarms> {
  const swarms = await TwoSwarms.start(threeGroups);
  expect((await swarms.run("start", { names })).exit).toBe(0);
  return swarms;
}

test("the nodes are paused from the first group with data until the last such group is back", async () => {
  const swarms = await migrated("web");
  expect(availabilities(swarms)).toEqual(active);
  const { out } = await swarms.run("start", { names: ["db"] });
  expect(out).toMatch(
    /^Warning {2}the Docker Swarm nodes will be paused to protect the migrated data of db, queue.*--keep-active$/m,
  );
  expect(out).toContain("Docker will not restart or update any task while they are paused");
  expect(await swarms.run("status")).toMatchObject({ out: expect.stringContaining("nodes are paused"), err: "" });
  expect([availabilities(swarms), swarms.sides()["queue"]]).toEqual([paused, "docker"]);
  await swarms.run("start");
  expect((await swarms.run("back", { names: ["queue"] })).out).toContain("The Docker Swarm nodes are paused");
  expect([availabilities(swarms), swarms.sides()["queue"]]).toEqual([paused, "docker"]);
  await swarms.run("back", { names: ["db"] });
  expect([availabilities(swarms), [...swarms.harms]]).toEqual([active, []]);
});

test("--keep-active gives the nodes back to Docker's groups, and the status names the risk", async () => {
  const swarms = await migrated("db");
  expect((await swarms.run("start", { names: ["db"], flags: { "keep-active": true } })).exit).toBe(0);
  expect(availabilities(swarms)).toEqual(active);
  expect((await swarms.run("status")).err).toContain("Docker Swarm can still start tasks on m1, w1, w2");
});

test.each([
  ["is created again", "db"],
  ["is new and has the volume", "copy"],
])("a service that %s starts no task, and no command lets it", async (_, name) => {
  const swarms = await migrated("db", "web");
  if (name === "db") swarms.docker.removeService("db");
  swarms.docker.addService(database(name, "db"));
  const starts = swarms.docker.starts.get(name);
  for (const [verb, names] of [
    ["back", ["web"]],
    ["start", ["db"]],
  ] as const) {
    const { exit, err } = await swarms.run(verb, { names, flags: { yes: true, "keep-active": true } });
    expect([exit, err]).toEqual([
      1,
      expect.stringContaining(`${name} in Docker would write to the data of db in Skep`),
    ]);
  }
  await swarms.cluster.advance(3000);
  expect([swarms.docker.starts.get(name), availabilities(swarms), swarms.sides()["web"]]).toEqual([
    starts,
    paused,
    "skep",
  ]);
  swarms.docker.removeService(name);
  expect((await swarms.run("back", { names: ["web"] })).exit).toBe(0);
});

test("the removal of a staged service leaves its original running in Docker", async () => {
  const swarms = await migrated("db");
  expect((await swarms.run("back", { names: ["db"] })).exit).toBe(0);
  expect((await swarms.skep("service rm db")).exit).toBe(0);
  await swarms.cluster.advance(3000);
  expect([swarms.sides()["db"], [...swarms.harms]]).toEqual(["docker", []]);
});

test("a replaced spec starts no task, also not while another group goes back", async () => {
  const swarms = await migrated("db", "web");
  swarms.docker.update("db", database("db"));
  await swarms.cluster.advance(3000);
  expect(await swarms.run("back", { names: ["web"] })).toMatchObject({ exit: 0 });
  await swarms.cluster.advance(3000);
  expect([swarms.docker.starts.get("db"), [...swarms.harms]]).toEqual([1, []]);
});

test("a job that a deploy has started again keeps the nodes paused", async () => {
  const job = service("dump", { container: volume("db"), Mode: { ReplicatedJob: { TotalCompletions: 1 } } });
  const swarms = await TwoSwarms.start((docker) => {
    docker.full.add("w1").add("w2");
    for (const spec of [database("db"), job]) docker.addService(spec);
  });
  await swarms.run("start");
  swarms.docker.update("dump", job);
  await swarms.cluster.advance(1000);
  expect((await swarms.run("back")).err).toContain("dump in Docker would write to the data of db in Skep");
  expect(swarms.docker.starts.get("dump")).toBe(1);
});

test("a group that fails gets active nodes for its way back, and the others keep their guard", async () => {
  const swarms = await TwoSwarms.start((docker) => {
    docker.addService(database("db"));
    docker.addService(service("picky", { container: { ...volume("picky"), Labels: { "skep.sim": "exit=3@2s" } } }));
  });
  expect((await swarms.run("start", { flags: { yes: true, timeout: 10e9 } })).exit).toBe(1);
  expect([swarms.sides(), availabilities(swarms), [...swarms.harms]]).toEqual([
    { db: "skep", picky: "docker" },
    paused,
    [],
  ]);
});

test("a task that ends right before the parking starts on no other node", async () => {
  const swarms = await TwoSwarms.start((docker) => docker.addService(database("db")));
  const { docker, cluster } = swarms;
  const handle = docker.handle.bind(docker);
  let hasEnded = false;
  docker.handle = (node, request) => {
    if (!request.body?.includes("moved-to-skep") || hasEnded) return handle(node, request);
    hasEnded = true;
    docker.tasks = [];
    // The write is under way for so long that Docker would start the next task.
    return new Promise((resolve) => cluster.clock.after(1000, () => resolve(handle(node, request)))) as never;
  };
  expect((await swarms.run("start")).exit).toBe(0);
  await expectAllIn(swarms, "skep");
  expect([hasEnded, docker.starts.get("db")]).toEqual([true, 1]);
});

test("a task that had its node before the pause, and starts after the last look, sends the group back", async () => {
  const swarms = await TwoSwarms.start((docker) => docker.addService(database("db")));
  let isLate = true;
  const onWrite = (write: string): void => {
    if (!isLate || !write.includes("moved-to-skep")) return;
    isLate = false;
    for (const task of swarms.docker.tasks) task.NodeID = swarms.docker.node("w2").ID;
  };
  const { exit, err } = await swarms.run("start", { onWrite });
  expect([exit, err]).toEqual([1, expect.stringContaining("Docker has started db.1 on another node")]);
  expect(swarms.docker.running("db")).toEqual([{ slot: 1, host: swarms.dataHosts.get("db.1") }]);
});
