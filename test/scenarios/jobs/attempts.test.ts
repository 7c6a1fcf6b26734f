// The attempts of jobs on whole clusters in memory: at most one under restart none, and each of them in the history.

import { describe, expect, test } from "vitest";
import { Client } from "../../../src/cli/client.ts";
import { type ProblemList } from "../../../src/docker/index.ts";
import { TaskState } from "../../../src/gen/skep/v1/objects.ts";
import { stateOf } from "../../../src/model/index.ts";
import { suggestedIn } from "../../cli/support/advice.ts";
import { commandLineOf, transportOf } from "../../cli/support/cluster.ts";
import { fakeIo } from "../../cli/support/io.ts";
import { SimCluster, type SimServiceOptions } from "../../simulator/cluster/index.ts";

const yearly = { "skep.cron": "@yearly" };
const eachMinute = { "skep.cron": "0 * * * * *" };
const onW1 = { constraints: ["node.hostname==w1"] };

async function create(options: Partial<SimServiceOptions>) {
  const cluster = await SimCluster.start({ hosts: 2 });
  await cluster.do(
    cluster.user.create({ name: "job", mode: "replicated-job", sim: "exit=0@40s", stopGraceMs: 500, ...options }),
  );
  const skep = commandLineOf(cluster);
  const lines = async (line: string) => (await skep(line)).out.split("\n").filter(Boolean);
  return {
    cluster,
    skep,
    /** Oldest first. */
    runs: async () => (await lines("job history --format {{.Run}}:{{.State}} job")).reverse(),
    attempts: () => lines("job history --attempts --format {{.Attempt}}:{{.Node}}:{{.State}} job"),
    problems: () => problemsOf(cluster),
    explain: async () => (await skep("service explain job")).out,
    replicas: async () => (await lines("service ls --format {{.Replicas}}"))[0],
  };
}

/** The leader's list, as `failure: The job …`. */
async function problemsOf(cluster: SimCluster): Promise<string> {
  const io = fakeIo({ transport: transportOf(cluster, false) });
  const client = new Client({ host: "unix:///test", address: { kind: "unix", path: "/test" } }, io);
  const { Problems } = await cluster.do(client.get<ProblemList>("/skep/v1/problems"));
  return Problems.map(({ Severity, Message }) => `${Severity}: ${Message}`).join("\n");
}

/** The job's first run works. `starts` counts how often a program of the job began to run. */
async function working(options: Partial<SimServiceOptions>) {
  const job = await create({ restart: "NONE", ...options });
  const { cluster } = job;
  if (options.labels === yearly) await job.skep("job run -d job");
  const runs = () => cluster.tasks("job").some((task) => stateOf(task) === TaskState.RUNNING);
  await cluster.eventually("the job runs", runs, 70_000);
  const host = cluster.host(cluster.running("job")[0]?.host ?? "");
  let before = cluster.running("job").map(({ containerId }) => containerId);
  let starts = before.length;
  const count = (): boolean => {
    const now = cluster.running("job").map(({ containerId }) => containerId);
    starts += now.filter((id) => !before.includes(id)).length;
    before = now;
    return true;
  };
  return { ...job, host, starts: () => starts, pass: (ms: number) => cluster.throughout("counting", count, ms) };
}

describe.each<[string, Partial<SimServiceOptions>]>([
  ["replicated job", {}],
  ["global job", { mode: "global-job", ...onW1 }],
])("a %s with restart none starts once", (_, mode) => {
  test.each([20_000, 60_000])("when its node is cut off for %i ms, and is lost until it reports", async (cutMs) => {
    const { host, pass, starts, runs, skep, explain, attempts } = await working({ ...mode, labels: yearly });
    host.cutLine();
    await pass(cutMs);
    expect(await runs()).toEqual(["1:lost"]);
    expect(await attempts()).toEqual([`1:${host.name}:lost`]);
    expect(await explain()).toMatch(new RegExp(`WARNING: .*Run 1 is lost: no status from ${host.name}`));
    expect((await skep("job run job")).err).toContain("run 1 of job is lost, and may still be running");
    host.healLine();
    await pass(12_000);
    expect(await runs()).toEqual([cutMs < 40_000 ? "1:running" : "1:complete"]);
    await pass(30_000);
    expect([await runs(), starts()]).toEqual([["1:complete"], 1]);
    expect(await explain()).not.toContain("is lost");
  });

  test("without a schedule, too", async () => {
    const { host, pass, starts, explain, replicas, problems } = await working(mode);
    host.cutLine();
    await pass(60_000);
    expect(await explain()).toContain(`The run is lost: no status from ${host.name}`);
    expect(await problems()).toContain("job: The run is lost");
    expect(await replicas()).toContain("0/1 completed");
    host.healLine();
    await pass(30_000);
    expect([await replicas(), starts()]).toEqual([expect.stringContaining("1/1 completed"), 1]);
  });

  test("and once more if the user follows the advice for a node that is off", async () => {
    const { host, pass, starts, skep, explain } = await working(mode);
    host.powerOff();
    await pass(60_000);
    const [line = ""] = suggestedIn(await explain()).filter((each) => each.includes("--force"));
    expect((await skep(line.replace("--force", "-d $&"))).exit).toBe(0);
    await pass(5_000);
    host.powerOn();
    await pass(90_000);
    expect(starts()).toBe(2);
  });

  test.each([2_000, 60_000])("when its host loses power for %i ms", async (offMs) => {
    const { host, pass, starts, runs, skep } = await working({ ...mode, labels: yearly });
    host.powerOff();
    await pass(offMs);
    host.powerOn();
    await pass(60_000);
    expect([await runs(), starts()]).toEqual([["1:failed"], 1]);
    expect((await skep("job history job")).out).toContain("interrupted by a restart of its engine or host");
  });

  test("when its lost node is removed", async () => {
    const { host, pass, starts, runs, skep } = await working({ ...mode, labels: yearly });
    host.cutLine();
    await pass(20_000);
    expect((await skep(`node rm ${host.name}`)).exit).toBe(0);
    await pass(60_000);
    expect([await runs(), starts()]).toEqual([["1:lost"], 1]);
  });

  test.each([yearly, {}])("when its node is drained and made active again: %j", async (labels) => {
    const { host, pass, starts, skep, explain, problems } = await working({ ...mode, labels });
    await skep("swarm update --task-history-limit 0");
    await skep(`node update --availability drain ${host.name}`);
    await pass(10_000);
    await skep(`node update --availability active ${host.name}`);
    await pass(60_000);
    expect(starts()).toBe(1);
    expect(await problems()).toContain("failure: The job job has failed.");
    expect(await explain()).toMatch(/failed on w\d .*: (stopped because its node was drained|shutdown)/);
  });
});

test.each([
  ["exit=0@30s", "1:complete"],
  ["exit=3@30s", "1:failed"],
  ["exit=0@1h", "1:failed"],
])("later runs go on beside a lost run, whose end is recorded when its node returns: %s", async (sim, end) => {
  const { cluster, host, pass, runs } = await working({ labels: eachMinute, sim });
  host.cutLine();
  await pass(65_000);
  expect(await runs()).toEqual(["1:lost", "2:running"]);
  await cluster.restartManager(1_000);
  host.healLine();
  await pass(20_000);
  expect(await runs()).toEqual([end, "2:running"]);
  expect(cluster.running("job")).toHaveLength(1);
});

test("a lower limit of concurrent tasks stops no task that could not start again", async () => {
  const { pass, starts, runs, skep } = await working({ labels: yearly, replicas: 2, maxConcurrent: 2 });
  await pass(2_000);
  await skep("service update --max-concurrent 1 job");
  await pass(100_000);
  expect([await runs(), starts()]).toEqual([["1:complete"], 2]);
});

describe("the history shows every attempt", () => {
  test("of a task that was cut off and of its replacement", async () => {
    const { host, pass, attempts, skep, replicas } = await working({ labels: yearly, restart: "ON_FAILURE" });
    const other = host.name === "w1" ? "w2" : "w1";
    host.cutLine();
    await pass(70_000);
    expect((await skep("job history job")).out).toContain(`2 attempts: lost on ${host.name}, complete on ${other}`);
    host.healLine();
    await pass(20_000);
    expect(await attempts()).toEqual([`1:${host.name}:complete`, `2:${other}:complete`]);
    expect(await replicas()).toContain("1/1 completed");
  });

  test("of a replacement that the node's return made needless", async () => {
    const options = { labels: yearly, restart: "ON_FAILURE", sim: "start=30s exit=0@60s" } as const;
    const { host, pass, attempts, runs } = await working(options);
    host.cutLine();
    await pass(20_000);
    host.healLine();
    await pass(90_000);
    expect(await runs()).toEqual(["1:complete"]);
    expect(await attempts()).toEqual([`1:${host.name}:complete`, expect.stringMatching(/^2:.*:stopped$/)]);
  });

  test("and counts those whose tasks were deleted", async () => {
    const { cluster, skep } = await create({
      labels: yearly,
      sim: "exit=3@100ms",
      restartDelayMs: 100,
      maxAttempts: 8,
    });
    await skep("job run job");
    expect((await skep("job history job")).out).toContain("9 attempts: …, failed on");
    await skep("service update --restart-max-attempts 0 job");
    await skep("job run -d job");
    await cluster.advance(200_000);
    expect((await skep("job history --attempts job")).err).toContain("Run 2 had 9 attempts, of which 4 are listed.");
  });
});

describe("a run that waits takes a corrected spec", () => {
  test.each<[string, Partial<SimServiceOptions>, string]>([
    ["a constraint", { constraints: ["node.labels.a==b"] }, "--constraint-rm node.labels.a==b"],
    [
      "a constraint, under none",
      { constraints: ["node.labels.a==b"], restart: "NONE" },
      "--constraint-rm node.labels.a==b",
    ],
    [
      "a constraint of a global job",
      { constraints: ["node.labels.a==b"], mode: "global-job" },
      "--constraint-rm node.labels.a==b",
    ],
    ["a reservation", { nanoCpus: 900e9 }, "--reserve-cpu 0.1"],
    ["a reservation of a global job", { nanoCpus: 900e9, mode: "global-job" }, "--reserve-cpu 0.1"],
    ["a long restart delay", { sim: "exit=3@1s", restartDelayMs: 3_600_000 }, "--container-label-add skep.sim=exit=0"],
    ["a pull that hangs", { sim: "pull=1h", restart: "NONE" }, "--container-label-add skep.sim=exit=0"],
  ])("%s", async (_, options, correction) => {
    const { cluster, skep, runs } = await create({ labels: yearly, sim: "exit=0@1s", ...options });
    await skep("job run -d job");
    await cluster.advance(20_000);
    expect(await runs()).toEqual(["1:running"]);
    expect((await skep(`service update ${correction} job`)).exit).toBe(0);
    await cluster.advance(20_000);
    expect(await runs()).toEqual(["1:complete"]);
  });

  test("and without one it fails when the next run is due, instead of making that run skip", async () => {
    const { cluster, skep, runs } = await create({ labels: eachMinute, constraints: ["node.labels.a==b"] });
    await cluster.advance(185_000);
    expect(await runs()).toEqual(["1:failed", "2:failed", "3:running"]);
    expect((await skep("job history job")).out).toContain("no suitable node");
    expect(cluster.tasks("job")).toHaveLength(1);
  });
});

describe("the counts are true", () => {
  test("the failure of a scheduled run is only a warning while a later run works", async () => {
    const { cluster, skep, problems } = await create({ labels: yearly, sim: "exit=3@20s", restart: "NONE" });
    await skep("job run job");
    expect(await problems()).toMatch(/^failure: .* Run 1 failed/);
    await skep("job run -d job");
    await cluster.advance(10_000);
    expect(await problems()).toMatch(/^warning: .* Run 1 failed/);
  });

  test("a new run of a job is not blamed for the failure of an earlier run", async () => {
    const { cluster, skep, explain } = await create({ sim: "exit=3@1s", restart: "NONE" });
    await cluster.advance(5_000);
    expect(await explain()).toContain("1 failing");
    await skep("service update -d --container-label-add skep.sim=exit=0@1m job");
    for (const _ of [1, 2]) await skep("service update -d --force job");
    await cluster.advance(5_000);
    expect(await explain()).toBe(
      "job: run 4 of the replicated-job, 0 of 1 completed, 1 running. Nothing is waiting.\n",
    );
  });

  test.each(["replicated", "global", "replicated-job"] as const)(
    "failures beyond the history count: %s",
    async (mode) => {
      const { cluster, explain } = await create({ mode, ...onW1, sim: "exit=3@100ms", restartDelayMs: 100 });
      await cluster.advance(200_000);
      expect(await explain()).toContain("failed 9 times");
    },
  );

  test.each<[Partial<SimServiceOptions>, string]>([
    [{ mode: "global" }, "0/2"],
    [{ mode: "global", restart: "NONE" }, "0/2"],
    [{ mode: "global", restart: "NONE", sim: "exit=0@1s" }, "0/0"],
    [{ mode: "global-job" }, "0/2 (0/2 completed)"],
    [{ mode: "global-job", restart: "NONE" }, "0/2 (0/2 completed)"],
  ])("a global service wants a task on each node where it crashes: %j", async (options, expected) => {
    const { cluster, replicas } = await create({ sim: "exit=3@100ms", restartDelayMs: 60_000, ...options });
    await cluster.advance(20_000);
    expect(await replicas()).toBe(expected);
  });
});
