// The labels skep.probe and skep.unhealthy, on whole clusters in memory.
import { expect, test } from "vitest";
import { liveState } from "../../src/cli/board/health.ts";
import { taskOverview } from "../../src/manager/insight/overview-rows.ts";
import { publicError } from "../../src/model/index.ts";
import { probeTarget } from "../../src/model/tasks/probe.ts";
import type { ProbeResult } from "../../src/worker/index.ts";
import { SimCluster } from "../simulator/cluster/index.ts";
import { SeededRandom } from "../simulator/index.ts";
import { freshSeed } from "../support/seeds.ts";
import { commandLineOf } from "./support/cluster.ts";

const passed: ProbeResult = { kind: "passed" };
const failed: ProbeResult = { kind: "failed", reason: "port 80 answers with status 503" };
const unknown: ProbeResult = { kind: "unknown", reason: "the native addon cannot be loaded" };
const create = "service create --no-resolve-image --name web --health-interval 2s";
const probe = "--probe http://:80/health";

async function start() {
  const cluster = await SimCluster.start({ hosts: 2 });
  const skep = commandLineOf(cluster);
  const ids = () => cluster.running("web").map(({ containerId }) => containerId);
  const answer = (result: (containerId: string) => ProbeResult): void => {
    for (const host of cluster.hosts) host.answerProbe = ({ containerId }) => result(containerId);
  };
  const out = async (line: string) => (await skep(line)).out;
  return { cluster, skep, ids, answer, out };
}

test.each([
  ["--probe http://db:80/", "must be http[s]://:PORT/PATH or tcp://:PORT[/tls], without a host"],
  ["--probe tcp://:70000", "must be http[s]://:PORT/PATH"],
  ["--probe tcp://:80/path", "must be http[s]://:PORT/PATH"],
  ["--probe tcp://:80 --health-cmd true", "cannot be combined with a health check command"],
  ["--probe tcp://:80 --mode replicated-job", "needs the mode"],
  ["--unhealthy stay", "must be"],
])("refuses %s", async (flags, text) => {
  const { skep } = await start();
  expect(await skep(`${create} ${flags} a`)).toMatchObject({ exit: 1, err: expect.stringContaining(text) });
});

test("no accepted probe can add a word or a line to its request", () => {
  const random = new SeededRandom(freshSeed(1));
  const parts = ["/", "a", "80", " ", "\r", "\n", "\t", "\0", "é", "#", "?", "@", ":", "%20"];
  const texts = Array.from({ length: 5_000 }, () =>
    [1, 2, 3].reduce((text) => text + parts[Math.floor(random.next() * parts.length)], "http://:8"),
  );
  const accepted = texts.flatMap((text) => probeTarget.parse(text) ?? []);
  expect(accepted.length).toBeGreaterThan(50);
  for (const { port, path } of accepted) expect(`${port} ${path}`).toMatch(/^\d{1,5} \/[!-~]*$/);
});

test.each([
  ["https://:443", { port: 443, path: "/", speaksTls: true }],
  ["tcp://:993/tls", { port: 993, speaksTls: true }],
  ["http://:80/tls", { port: 80, path: "/tls" }],
])("reads %s", (text, target) => {
  expect(probeTarget.parse(text)).toEqual(target);
});

test("a task runs once its probe passes, and is replaced when the probe fails", async () => {
  const { cluster, skep, ids, answer, out } = await start();
  answer(() => failed);
  await skep(`${create} -d ${probe} --health-start-period 1m a`);
  await cluster.advance(30_000);
  expect(await out("service ps --no-trunc web")).toMatch(/Starting .*status 503/);
  const [first] = ids();
  answer(() => passed);
  await cluster.advance(2_000);
  expect(await out("service ls")).toContain("1/1");
  expect(ids()).toEqual([first]);
  answer((id) => (id === first ? failed : passed));
  await cluster.eventually("the task is replaced", () => ids().length === 1 && ids()[0] !== first);
  expect(await out("service ps --no-trunc web")).toContain("unhealthy container: port 80 answers with status 503");
  // Viewers can read the cause.
  for (const { status } of cluster.tasks("web")) expect(publicError(status?.err ?? "")).toBe(status?.err);
});

test("a kept task stays through a restart of its daemon, and no view calls it healthy", async () => {
  const { cluster, skep, ids, answer, out } = await start();
  await skep(`${create} ${probe} --unhealthy keep a`);
  const before = ids();
  answer(() => failed);
  await cluster.advance(10_000);
  const host = cluster.host(Object.keys(cluster.spread("web"))[0] ?? "");
  host.killDaemon();
  await cluster.advance(500);
  host.startDaemon();
  await cluster.throughout(
    "the task stays unhealthy",
    () => cluster.tasks("web")[0]?.status?.container?.health === "unhealthy",
    60_000,
  );
  expect(await out("service ls")).toContain("0/1");
  expect(await out("service ps web")).toContain("Unhealthy");
  expect(cluster.tasks("web").map(taskOverview).map(liveState)).toEqual(["unhealthy"]);
  expect(await out("service explain web")).toMatch(
    /0 of 1 task running[\s\S]*unhealthy and receiving no traffic: port 80/,
  );
  expect(await skep("service scale web=1")).toMatchObject({ exit: 1 });
  answer(() => passed);
  await cluster.advance(10_000);
  expect(await out("service explain web")).toContain("1 of 1 task running. Nothing is waiting.");
  expect(ids()).toEqual(before);
});

test.each(["", "--health-cmd true ", "--unhealthy keep ", "--unhealthy keep --health-cmd true "])(
  "a paused container with the flags '%s' stays, and is unhealthy until it resumes",
  async (flags) => {
    const { cluster, skep, ids, out } = await start();
    await skep(`${create} ${flags}a`);
    const [id = ""] = ids();
    const host = cluster.host(Object.keys(cluster.spread("web"))[0] ?? "");
    const { signal } = new AbortController();
    void host.engine.pause(id, signal);
    await cluster.advance(50_000);
    expect(await out("service ls")).toContain("0/1");
    host.killDaemon();
    await cluster.advance(500);
    host.startDaemon();
    await cluster.advance(10_000);
    expect(await out("service explain web")).toMatch(
      new RegExp(`the container is paused.*docker unpause ${id.slice(0, 12)}`, "s"),
    );
    void host.engine.unpause(id, signal);
    await cluster.advance(5_000);
    expect(await out("service explain web")).toContain("1 of 1 task running. Nothing is waiting.");
    expect(ids()).toEqual([id]);
  },
);

test("an ordinary healthcheck also keeps its task", async () => {
  const { cluster, skep, ids, out } = await start();
  await skep(`${create} --unhealthy keep --container-label skep.sim=health=bad@20s a`);
  const before = ids();
  await cluster.advance(60_000);
  expect(await out("service ps --no-trunc web")).toContain("unhealthy: the health check is failing");
  expect(ids()).toEqual(before);
});

test.each([
  ["never passes", 0, ""],
  ["fails while it is monitored", 1, ""],
  ["never passes as a canary", 0, "--canary 1 "],
])("an update is rolled back if a kept task %s", async (_, passes, flags) => {
  const { cluster, skep, ids, answer, out } = await start();
  const rollout = "--update-failure-action rollback --update-monitor 20s --update-delay 15s";
  await skep(`${create} ${probe} --unhealthy keep --replicas 3 ${rollout} ${flags}a`);
  const old = ids();
  let bad: string | undefined;
  let count = 0;
  answer((id) => {
    if (!old.includes(id)) bad ??= id;
    return id === bad && ++count > passes ? failed : passed;
  });
  await skep("service update -d --no-resolve-image --image b web");
  await cluster.advance(90_000);
  expect(await out("service inspect web")).toContain("rollback_completed");
  expect(ids().filter((id) => old.includes(id)).length).toBeGreaterThanOrEqual(2);
  expect(await out("service ls")).toContain("3/3");
});

test("probes without a result end no task, and start none", async () => {
  const { cluster, skep, ids, answer, out } = await start();
  await skep(`${create} ${probe} a`);
  const before = ids();
  answer(() => unknown);
  expect(await skep("service scale web=2")).toMatchObject({ exit: 1 });
  expect(await out("service ls")).toContain("1/2");
  expect(await out("service explain web")).toContain(
    "and 1 more are not being probed: the native addon cannot be loaded",
  );
  answer(() => passed);
  await cluster.advance(10_000);
  expect(await out("service explain web")).toContain("2 of 2 tasks running. Nothing is waiting.");
  expect(ids()).toEqual(expect.arrayContaining(before));
});
