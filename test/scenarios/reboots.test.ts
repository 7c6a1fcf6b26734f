// What the balancers do while a host shuts down or its engine restarts, and when `node update --wait` returns.

import { describe, expect, test, vi } from "vitest";
import { type Log, SwarmError, silentLog } from "../../src/base/index.ts";
import { EndpointState } from "../../src/gen/skep/v1/dispatcher.ts";
import { endpointRow } from "../../src/manager/dispatcher/networks/rows.ts";
import { summarizeTasks } from "../../src/manager/insight/index.ts";
import type { LeaderRuntime } from "../../src/manager/leader-runtime.ts";
import { commandLineOf } from "../cli/support/cluster.ts";
import { SimCluster, type SimClusterOptions, type SimServiceOptions } from "../simulator/cluster/index.ts";
import { listed } from "../support/copies.ts";

/** The first host has a task of each service. */
async function start(services: readonly SimServiceOptions[], options: SimClusterOptions = { hosts: 2 }) {
  const cluster = await SimCluster.start({ isSilent: true, ...options });
  const skep = commandLineOf(cluster);
  const [home = "", ...others] = cluster.hosts.map(({ name }) => name);
  const setOthers = async (availability: "ACTIVE" | "PAUSE") => {
    for (const name of others) await cluster.do(cluster.user.setAvailability(name, availability));
  };
  for (const service of services) {
    const { name, replicas = 1 } = service;
    await setOthers(replicas === 1 ? "PAUSE" : "ACTIVE");
    await cluster.do(cluster.user.create(service));
    await cluster.eventually(`${name} runs`, () => cluster.running(name).length === replicas);
  }
  await setOthers("ACTIVE");
  await cluster.advance(2_000);
  return {
    cluster,
    skep,
    home,
    other: others[0] ?? "",
    hostsOf: (name: string) => cluster.running(name).map(({ host }) => host),
    wait: (flags = "--availability drain") => skep(`node update ${flags} --wait ${home}`.replace("  ", " ")),
    isDrained: () => cluster.node(home).drainingSince !== undefined,
    /** What the balancers know of the first host's tasks. */
    endpoints: () =>
      [...cluster.store.table("address").all()].flatMap((address) => {
        const { row } = endpointRow(cluster.store, address) ?? {};
        if (row?.$case !== "endpoint") return [];
        const { taskId, state, isFallback } = row.value;
        if (cluster.store.table("task").get(taskId)?.nodeId !== cluster.node(home).id) return [];
        return state === EndpointState.SERVING ? "serving" : isFallback ? "last resort" : "none";
      }),
  };
}

const web = { name: "web", replicas: 2, ports: [8080] } as const;
const db = { name: "db", volume: "data", dataPolicy: "follow" } as const;

describe("without a drain", () => {
  test("a host that shuts down closes its proxy, then leaves the balancers, and then the swarm", async () => {
    const { cluster, home, endpoints, hostsOf } = await start([web]);
    const host = cluster.host(home);
    await cluster.do(
      cluster.user.create({
        name: "site",
        labels: { "skep.http": "http://a.test:80" },
        constraints: [`node.hostname==${home}`],
      }),
    );
    await cluster.eventually("the site is served", () => !!host.proxy.served && hostsOf("site").length === 1);
    await cluster.advance(2_000);
    const stopped = host.stopDaemon("leaving");
    await cluster.eventually("the tasks are out", () => !endpoints().includes("serving"));
    // The proxies hold the requests to a site without a task.
    expect([host.proxy.served, endpoints().sort(), cluster.isReady(home)]).toEqual([
      undefined,
      ["last resort", "none"],
      true,
    ]);
    await cluster.do(stopped, 1_000);
    expect(cluster.node(home).status).toMatchObject({ hasLeft: true });
  });

  // https://github.com/kubernetes/kubernetes/issues/104531, https://github.com/kubernetes/kubernetes/issues/100184
  test("two hosts reboot in turn, with the guide's rebalance between them, and every task comes back", async () => {
    const once = { name: "once", restart: "NONE" } as const;
    const agent = { name: "agent", mode: "global", replicas: 2, hostPort: 9100 } as const;
    const { cluster, skep, home, hostsOf } = await start([web, db, once, agent]);
    const counts = () => ["web", "db", "once", "agent"].map((name) => hostsOf(name).length).join();
    for (const host of cluster.hosts) {
      await cluster.do(host.stopDaemon("leaving"));
      host.powerOff();
      expect(hostsOf("web")).not.toEqual([]);
      await cluster.advance(10_000);
      host.powerOn();
      await cluster.eventually("all tasks run", () => counts() === "2,1,1,2");
      expect(await skep("service rebalance web")).toMatchObject({ exit: 0 });
    }
    expect([hostsOf("db"), listed(cluster.store.table("volume").get("data")).stale]).toEqual([[home], []]);
  });

  test("a leader that shuts down logs no error", async () => {
    const errors: string[] = [];
    const log: Log = { ...silentLog, error: (message) => void errors.push(message), with: () => log };
    const { cluster } = await start([{ ...web, replicas: 3 }], { hosts: 0, managers: 3, log });
    await cluster.do(cluster.host(cluster.managers.leader?.name ?? "").stopDaemon("leaving"));
    await cluster.advance(5_000);
    expect(errors).toEqual([]);
  });

  test("a shutdown without a leader waits only briefly", async () => {
    const { cluster, home } = await start([web]);
    cluster.host(home).cutLine();
    await cluster.do(cluster.host(home).stopDaemon("leaving"), 3_000);
    expect(cluster.host(home).isDaemonUp).toBe(false);
  });

  // https://github.com/moby/moby/issues/33952
  test("after a power failure, no task gets traffic before it runs again, however long that takes", async () => {
    const pinned = { constraints: ["node.hostname==w1"] };
    const site = { name: "site", labels: { "skep.http": "http://a.test:80" }, ...pinned };
    const { cluster, skep, home, endpoints } = await start([{ ...web, mode: "global" }, site]);
    const host = cluster.host(home);
    const states = () => endpoints().sort().join();
    // The site is served from a sidecar, which starts after its owner.
    const created = await skep("service create -q --no-resolve-image --name slow --sidecar site:network app:1");
    expect(created).toMatchObject({ exit: 0 });
    const [slow] = cluster.tasks("slow");
    host.powerOff();
    await cluster.eventually("the node is Down", () => !cluster.isReady(home));
    host.powerOn();
    const startContainer = host.engine.start.bind(host.engine);
    vi.spyOn(host.engine, "start").mockImplementation(async (id, ...rest) => {
      const delayMs = id === slow?.status?.container?.containerId ? 90_000 : 3_000;
      await new Promise<void>((resolve) => cluster.clock.after(delayMs, resolve));
      return startContainer(id, ...rest);
    });
    await cluster.eventually("the node is Ready", () => cluster.isReady(home));
    await cluster.throughout("both tasks are out", () => states() === "last resort,none", 2_000);
    await cluster.eventually("the fast task serves", () => states() === "none,serving", 5_000);
    await cluster.throughout("the slow task stays out", () => states() === "none,serving", 80_000);
    await cluster.eventually("both tasks serve", () => states() === "serving,serving", 15_000);
    expect(cluster.node(home).status?.resuming).toBeUndefined();
  });

  test("a node that reconnects, or whose daemon restarts, keeps its traffic", async () => {
    const { cluster, home, endpoints } = await start([{ ...web, mode: "global" }]);
    const host = cluster.host(home);
    const serves = () => endpoints().join() === "serving";
    await cluster.do(host.stopDaemon("restarting"));
    host.startDaemon();
    await cluster.throughout("the task serves", serves, 5_000);
    host.cutLine();
    await cluster.eventually("the node is Down", () => !cluster.isReady(home));
    host.healLine();
    await cluster.eventually("the node is Ready", () => cluster.isReady(home));
    await cluster.throughout("the task serves", serves, 5_000);
  });

  test("after a restart of the engine, its tasks are a last resort and pending until they run again", async () => {
    const { cluster, home, endpoints, hostsOf } = await start([web], { hosts: 2, engine: { startMs: 3_000 } });
    const pending = () => summarizeTasks(cluster.tasks("web"), [], [cluster.node(home)]).Pending;
    const before = cluster.tasks("web").map(({ id }) => id);
    cluster.host(home).shutDownEngine();
    await cluster.eventually("the task is out", () => endpoints().join() === "last resort", 5_000);
    cluster.host(home).recoverEngine();
    await cluster.eventually("the node is not suspended", () => !cluster.node(home).status?.suspended);
    await cluster.throughout(
      "the task stays out",
      () => endpoints().join() === "last resort" && pending() === 1,
      2_000,
    );
    await cluster.eventually("the task serves", () => endpoints().join() === "serving", 5_000);
    expect([hostsOf("web").length, pending(), cluster.tasks("web").map(({ id }) => id)]).toEqual([2, 0, before]);
  });
});

describe("node update --wait", () => {
  test("returns once the data and the tasks are elsewhere, so the host can lose its power", async () => {
    // https://github.com/moby/swarmkit/issues/577
    const { cluster, home, other, wait, hostsOf } = await start([db, { ...web, restartDelayMs: 3_600_000 }]);
    const { copier } = cluster.leading as LeaderRuntime;
    const copy = copier.copy.bind(copier);
    vi.spyOn(copier, "copy").mockImplementation(async (...args) => {
      await new Promise<void>((resolve) => cluster.clock.after(4_000, resolve));
      return copy(...args);
    });
    const { exit, out } = await wait();
    expect([exit, hostsOf("db"), hostsOf("web")]).toEqual([0, [other], [other, other]]);
    expect(out.split("\n").filter((line) => /^copying|tasks of|switched/.test(line))).toEqual([
      `copying the volume data to ${other}`,
      `copying the last changes of the volume data to ${other}`,
      `starting the tasks of the volume data on ${other}`,
      `${home} can be switched off.`,
    ]);
    cluster.host(home).powerOff();
    await cluster.throughout("db runs", () => hostsOf("db").join() === other, 20_000);
    expect(await wait("")).toMatchObject({ exit: 0 });
  });

  test.each([
    [
      "a pinned volume",
      [{ ...db, dataPolicy: "pin" }],
      { hosts: 2 },
      "db.1 would stop, and wait for the volume data on w1",
    ],
    ["no other node", [db], { hosts: 1 }, "the volume data cannot leave w1: no other node can take it"],
    ["the only manager", [], { hosts: 1, areManagersHosts: true }, "m1 is the only manager"],
    ["one of two managers", [], { hosts: 0, managers: 2 }, "lose their quorum without m1: run 'skep node demote m1'"],
  ] as const)("changes nothing with %s", async (_, services, options, reason) => {
    const { wait, isDrained } = await start(services, options);
    expect([await wait(), isDrained()]).toEqual([
      expect.objectContaining({ exit: 1, err: expect.stringContaining(reason) }),
      false,
    ]);
  });

  test("needs the other managers to be reachable", async () => {
    const { cluster, wait } = await start([], { hosts: 0, managers: 3 });
    cluster.host("m3").powerOff();
    await cluster.advance(20_000);
    expect((await wait()).err).toContain("bring back m3 first");
    cluster.host("m3").powerOn();
    await cluster.advance(20_000);
    expect(await wait()).toMatchObject({ exit: 0 });
  });

  test.each([
    [
      "a task that fits nowhere else",
      { name: "one", constraints: ["node.hostname==w1"] },
      "one.1 cannot run on another node: no suitable node",
    ],
    ["a replacement that fails", { name: "one" }, "one.1 fails on w2: no luck"],
    ["data that returns", db, "no luck"],
  ] as const)("fails with the reason for %s", async (_, service, reason) => {
    const { cluster, other, wait, isDrained } = await start([service]);
    vi.spyOn(cluster.host(other).engine, "create").mockRejectedValue(new SwarmError("InvalidArgument", "no luck"));
    const fromMs = cluster.clock.monotonic();
    const { exit, out, err } = await wait();
    expect([exit, out.includes("switched off"), isDrained()]).toEqual([1, false, true]);
    expect(err).toContain(reason);
    expect(cluster.clock.monotonic() - fromMs).toBeLessThan(30_000);
  });

  test.each([
    ["start-first", { order: "START_FIRST" }, []],
    ["stop-first", {}, []],
    ["a short task history", {}, ["swarm update --task-history-limit 1"]],
    ["no task history, and no more attempts", { maxAttempts: 7 }, ["swarm update --task-history-limit 0"]],
    ["updates that do not help", {}, [1, 2, 3, 4, 5, 6].map((n) => `service update -d --env-add TRY=${n} one`)],
  ] as const)("fails again while the replacement has never run: %s", async (_, options, lines) => {
    const { cluster, other, skep, wait, hostsOf } = await start([{ name: "one", ...options }]);
    const { engine } = cluster.host(other);
    const broken = vi.spyOn(engine, "create").mockRejectedValue(new SwarmError("InvalidArgument", "no luck"));
    expect((await wait("--availability drain --drain-timeout 1m")).exit).toBe(1);
    for (const line of lines) {
      expect((await skep(line)).exit).toBe(0);
      await cluster.advance(10_000);
    }
    await cluster.advance(4 * 60_000);
    expect([hostsOf("one"), await wait("")]).toMatchObject([
      [],
      { exit: 1, err: expect.stringContaining("one.1 fails on w2: no luck") },
    ]);
    broken.mockRestore();
    await skep("service update --force one");
    expect([await wait(""), hostsOf("one")]).toMatchObject([{ exit: 0 }, [other]]);
  });

  test("tells a replacement that only ran for moments from a service that breaks after it has moved", async () => {
    const { cluster, skep, wait } = await start([{ name: "one" }]);
    expect((await wait()).exit).toBe(0);
    await skep("service update -d --update-failure-action continue --args false one");
    await cluster.advance(60_000);
    expect((await wait("")).exit).toBe(0);

    const crashing = await start([{ name: "one" }]);
    await crashing.skep("swarm update --task-history-limit 1");
    await crashing.skep("node update --availability drain w1");
    for (let count = 0; count < 4; count++) {
      await crashing.cluster.eventually("it starts", () => crashing.hostsOf("one").join() === "w2", 120_000);
      await crashing.cluster.advance(500);
      crashing.cluster.killContainer("one");
    }
    const { engine } = crashing.cluster.host("w2");
    vi.spyOn(engine, "create").mockRejectedValue(new SwarmError("InvalidArgument", "no luck"));
    expect(await crashing.wait("")).toMatchObject({ exit: 1, err: expect.stringContaining("one.1 fails on w2") });
  });

  test("fails for data on a drained node that is pinned, or whose host is already off", async () => {
    const pinned = await start([{ ...db, dataPolicy: "pin" }]);
    await pinned.skep("node update --availability drain w1");
    expect((await pinned.wait("")).err).toContain("db needs the volume data on w1, and has skep.data=pin");
    const { cluster, skep, wait } = await start([db]);
    cluster.host("w1").powerOff();
    await cluster.advance(10_000);
    await skep("node update --availability drain w1");
    expect((await wait("")).err).toContain("db needs the volume data on w1, which is down");
  });

  test("names a spare replica and an unused volume, which do not keep the host", async () => {
    const { skep, wait } = await start([db, { ...web, maxReplicasPerNode: 1 }]);
    await skep("service rm db");
    const { exit, err } = await wait();
    expect([exit, err.split("\n").filter((line) => line.startsWith("Note: "))]).toEqual([
      0,
      [
        "Note: the volume data stays on w1.",
        expect.stringMatching(/^Note: web continues without web\.\d: no suitable node/),
      ],
    ]);
  });

  test("never succeeds after Ctrl-C, an ended drain, or without a drain", async () => {
    const { cluster, skep, wait } = await start([db]);
    expect(await wait("")).toMatchObject({
      exit: 1,
      err: expect.stringContaining("--wait needs --availability drain"),
    });
    const line = "node update --availability drain --wait w1";
    expect(await skep(line, { interruptAtMs: 1_000 })).toMatchObject({
      exit: 1,
      err: expect.stringContaining("do not switch w1 off"),
    });
    cluster.clock.after(500, () => void cluster.user.setAvailability("w1", "ACTIVE"));
    expect(await wait("")).toMatchObject({ exit: 1, err: expect.stringContaining("somebody has ended its drain") });
  });
});
