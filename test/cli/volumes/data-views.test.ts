// What plans, explanations and the board say about data, on whole clusters in memory.

import { describe, expect, test } from "vitest";
import { toSwarmEvent } from "../../../src/api/events/swarm.ts";
import { type Collect, silentMetrics, wallTime } from "../../../src/base/index.ts";
import { statusText } from "../../../src/cli/commands/system/status.ts";
import type { SystemStatus } from "../../../src/docker/index.ts";
import { exposeData, summarizeData } from "../../../src/manager/insight/index.ts";
import { atOnce } from "../../../src/store/index.ts";
import { withDatabase } from "../support/volumes.ts";

/** db runs on w1, and may run on w2 too. */
async function start(policy: string) {
  const swarm = await withDatabase(policy && `--label skep.data=${policy} `);
  for (const node of ["w1", "w2"]) await swarm.skep(`node update --label-add disk=ssd ${node}`);
  await swarm.skep("service update --constraint-rm node.hostname==w1 --constraint-add node.labels.disk==ssd db");
  const out = async (line: string) => (await swarm.skep(line)).out;
  const runsOn = (host: string) =>
    swarm.cluster.eventually(`db runs on ${host}`, () => swarm.cluster.spread("db")[host] === 1, 120_000);
  // The simulated manager m1 has no worker, which is a problem of its own.
  const problems = async () => (await out("top")).match(/^[x!] (?!m1|\d+ problem).*/gm) ?? [];
  return { ...swarm, out, runsOn, problems };
}

describe("service plan", () => {
  test.each([
    ["pin", "--env-add A=1", "The volume data would stay on w1, with db.1."],
    [
      "pin",
      "--constraint-add node.hostname==w2",
      "WARNING: db.1 would not run. It would wait for the volume data on w1.",
    ],
    [
      "prefer",
      "--constraint-add node.hostname==w2",
      "WARNING: The volume data would be left behind on w1. db.1 would start on w2 without that data.",
    ],
    ["pin", "--mount-add src=other,dst=/d", "The volume data would stay on w1, and db.1 would no longer use it."],
    ["pin", "--mount-add src=other,dst=/d", "The volume other has no home node yet."],
    ["follow", "--constraint-add node.hostname==w2", "The volume data would be copied from w1 to w2."],
    [
      "follow",
      "--constraint-add node.hostname==w9",
      "WARNING: The volume data cannot be moved off w1: no other node can take it",
    ],
    ["pin", "--replicas 0", "The volume data would stay on w1, and db.1 would no longer use it."],
  ])("under %s, %s", async (policy, flags, sentence) => {
    const { out } = await start(policy);
    expect(await out(`service plan ${flags} db`)).toContain(sentence);
  });

  test("says nothing about the copies of a service with several replicas", async () => {
    const { out } = await start("pin");
    const text = await out("service create --plan --name web --replicas 2 --mount src=cache,dst=/d web");
    expect(text).toContain("2 tasks");
    expect(text).not.toContain("volume");
  });
});

test("stack plan reports a renamed volume, and the data of a removed service", async () => {
  const { skep } = await start("pin");
  const run = (verb: string, volume: string, service = "db") =>
    skep(`stack ${verb} --prune --resolve-image=never shop`, {
      files: {
        "compose.yaml": `services: {${service}: {image: db, volumes: [${volume}:/d]}}\nvolumes: {${volume}: {}}`,
      },
    });
  await run("deploy", "a");
  expect((await run("plan", "b")).out).toMatch(/shop_a would stay on w\d, and shop_db.1 would no longer use it/);
  expect((await run("plan", "b", "other")).out).toMatch(/remove service shop_db\n +the volume shop_a stays on w\d/);
});

describe("node update", () => {
  test("--plan shows a drain, and changes nothing", async () => {
    const { cluster, out } = await start("prefer");
    await out("service create --name agent --mode global agent");
    const { version } = cluster.store;
    expect(await out("node update --plan --availability drain w1")).toMatchInlineSnapshot(`
      "  Availability   active → drain
      agent is global, so 1 task would stop without a replacement.
      db would move 1 task to w2.
      WARNING: The volume data would be left behind on w1. db.1 would start on w2 without that data.
      Nothing was changed. Run the command without --plan to apply the changes.
      "
    `);
    expect(cluster.store.version).toBe(version);
  });

  test("--plan shows the effect of a label, and refuses what the change would refuse", async () => {
    const { skep, out } = await start("pin");
    expect(await out("node update --plan --label-rm disk w1")).toMatchInlineSnapshot(`
      "  label disk   ssd → (none)
      WARNING: 1 task of db would stay pending: waiting for its data (volume data is on w1, but node.labels.disk is not set, wanted "ssd").
      WARNING: db.1 would not run. It would wait for the volume data on w1.
      Nothing was changed. Run the command without --plan to apply the changes.
      "
    `);
    expect(await out("node update --plan --label-add a=b w1")).toContain("No task would leave the node.");
    expect(await skep("node update --plan --role worker m1")).toMatchObject({ exit: 1, out: "" });
  });

  test("under follow the data goes where the plan said, and leaves a stale copy for a prune", async () => {
    const { cluster, skep, out, runsOn, problems, namesOn } = await start("follow");
    expect(await out("node update --plan --availability drain w1")).toMatchInlineSnapshot(`
      "  Availability   active → drain
      db would move 1 task to w2.
      The volume data would be copied from w1 to w2. db.1 would stop only during the final sync.
      Nothing was changed. Run the command without --plan to apply the changes.
      "
    `);
    expect((await skep("node update --availability drain w1")).err).toContain("will be copied from w1 to w2");
    await runsOn("w2");
    await cluster.advance(5_000);
    expect(await problems()).toEqual([]);
    expect(await out("volume ls --format {{.Node}}:{{.State}}")).toBe("w2:home\nw1:stale\n");
    await out("volume prune -f");
    expect([namesOn("w1"), namesOn("w2")]).toEqual([[], ["data"]]);
  });

  test("under follow data that no node can take keeps its task, and is a problem", async () => {
    const { cluster, skep, out, problems } = await start("follow");
    await out("node update --label-rm disk w2");
    expect(await out("node update --plan --availability drain w1")).toMatchInlineSnapshot(`
      "  Availability   active → drain
      WARNING: The volume data cannot be moved off w1: no other node can take it (m1: it is drained; w2: node.labels.disk is not set, wanted "ssd", for db; w3: node.labels.disk is not set, wanted "ssd", for db). db.1 would keep running there unchanged.
      Nothing was changed. Run the command without --plan to apply the changes.
      "
    `);
    await out("node update --availability drain w1");
    await cluster.advance(30_000);
    expect(cluster.spread("db")).toMatchObject({ w1: 1 });
    expect(await problems()).toEqual(["! data: failed move."]);
    expect((await skep("volume dismiss data")).err).toContain("still has to move off its node");
  });

  test("a drain names the data on stderr", async () => {
    const { skep } = await start("pin");
    expect(await skep("node update --availability drain w1")).toEqual({
      exit: 0,
      out: "w1\n",
      err: "WARNING: db.1 will not run. It will wait for the volume data on w1.\n",
    });
    expect(await skep("node update --availability drain w3")).toMatchObject({ err: "" });
  });
});

test("node rm names the data that the node had", async () => {
  const { skep, down, problems } = await start("pin");
  await down("w1");
  expect(await skep("node rm w1")).toMatchObject({
    exit: 1,
    err: expect.stringContaining("node w1 has the only copy of volume data"),
  });
  expect(await skep("node rm --force w1")).toMatchInlineSnapshot(`
    {
      "err": "WARNING: The volume data of db is on w1, which has left the swarm. Possible fix: rejoin w1 to the swarm, or 'skep volume restore data -i FILE --node NODE' to restore a backup, or 'skep volume forget data' to start with an empty volume.
    ",
      "exit": 0,
      "out": "w1
    ",
    }
  `);
  expect(await problems()).toContain("x data: node removed.");
});

describe("a task that waits for its home", () => {
  test("is explained with its data, and is a problem at once", async () => {
    const { cluster, out, problems } = await start("pin");
    expect(await problems()).toEqual([]);
    await out("node update --availability drain w1");
    await cluster.advance(15_000);
    expect((await out("service explain db")).replace(/since .*?\)/, "since …")).toMatchInlineSnapshot(`
      "db: 0 of 1 task running, 1 waiting.
      db.1 has been waiting in the scheduler since …: waiting for its data (volume data is on w1, which is drained).
      Data (policy pin): volume data is on w1.
      WARNING: db: 0 of 1 task running, 1 waiting. db.1 has been waiting: waiting for its data (volume data is on w1, which is drained). It began 14 seconds ago.
      Possible fix: 'skep node update --availability active w1', or 'skep volume move data NODE'.
      "
    `);
    expect(await problems()).toEqual(["x db: 0 of 1 task running, 1 waiting."]);
  });
});

describe("a task that started without its data", () => {
  async function leftBehind() {
    const swarm = await start("prefer");
    await swarm.out("node update --availability drain w1");
    await swarm.runsOn("w2");
    await swarm.out("node update --availability active w1");
    await swarm.cluster.advance(5_000);
    return swarm;
  }

  test("is a problem until a user dismisses it", async () => {
    const { out, problems } = await leftBehind();
    expect(await problems()).toEqual(["x data: a task may be missing its data."]);
    expect(await out("service explain db")).toMatchInlineSnapshot(`
      "db: 1 of 1 task running. Nothing is waiting.
      Data (policy prefer): volume data is on w2.
      WARNING: db.1 was placed on w2 without its data: volume data is on w1, which is drained.
      Possible fix: 'skep volume inspect data' to compare the copies, or 'skep volume backup data --node w1 -o FILE' to save the old copy, or 'skep volume dismiss data' to dismiss this problem.
      "
    `);
    expect(await out("volume dismiss data")).toBe("data\n");
    expect(await problems()).toEqual([]);
  });

  test("keeps the copy that it left from a prune until then", async () => {
    const { skep, namesOn } = await leftBehind();
    expect((await skep("volume prune -f")).err).toContain(
      "data on w1 was not removed: a task started without its data",
    );
    expect(namesOn("w1")).toEqual(["data"]);
    await skep("volume dismiss data");
    await skep("volume prune -f");
    expect(namesOn("w1")).toEqual([]);
  });

  test("appears in the metrics", async () => {
    const { cluster } = await leftBehind();
    const collected = new Map<string, Collect>();
    exposeData(
      { ...silentMetrics, collected: (name, _, collect) => collected.set(name, collect) },
      () => cluster.store,
    );
    expect(
      collected
        .get("skep_volume_problems")?.()
        .filter(({ value }) => value > 0),
    ).toEqual([{ labels: { kind: "left_behind" }, value: 1 }]);
    expect(collected.get("skep_services_at_risk")?.()).toEqual([{ labels: {}, value: 1 }]);
  });
});

test("a failed move is a problem, even of a volume without a service", async () => {
  const { cluster, out, put, idOf } = await start("pin");
  await out("service rm db");
  await put("data", {
    failure: {
      at: wallTime(cluster.clock.now()),
      to: idOf("w2"),
      message: "no space left",
      count: 2,
      isRequested: true,
    },
  });
  expect(await out("top")).toContain("The move of volume data to w2 failed 2 times: no space left.");
  await out("volume dismiss data");
  expect(await out("top")).not.toContain("no space left");
});

describe("system status", () => {
  const linesOf = ({ cluster }: Awaited<ReturnType<typeof start>>) => {
    const { summary: Data, warnings: Warnings = [] } = atOnce(summarizeData(cluster.store)) ?? {};
    const status = { Data, Warnings, Node: { Engine: {} } } as SystemStatus;
    return statusText(status, 0)
      .split("\n")
      .filter((line) => /^(data|WARNING)/.test(line));
  };

  test("says that backups are off, but not of a manager that does not tell", async () => {
    const Data = atOnce(summarizeData((await start("pin")).cluster.store))?.summary;
    const text = (more: object) =>
      statusText({ Data: { ...Data, ...more }, Warnings: [], Node: { Engine: {} } } as unknown as SystemStatus, 0);
    expect(text({})).toContain("backups are off: run 'skep backup init TARGET'");
    expect(text({ BackupsOn: true }) + text({ BackupsOn: undefined })).not.toContain("backups");
  });

  test("warns of a service that has only the swarm's policy prefer", async () => {
    const swarm = await start("");
    await swarm.out("swarm update --data-policy prefer");
    expect(linesOf(swarm)).toEqual([
      "data    1 volume · 0 moving · 0 problems · at risk: db",
      expect.stringContaining("WARNING: db would start without data on another node"),
    ]);
  });

  test.each([
    ["prefer", " · at risk: db"],
    ["pin", ""],
  ])("has no warning for the label %s", async (policy, risk) => {
    expect(linesOf(await start(policy))).toEqual([`data    1 volume · 0 moving · 0 problems${risk}`]);
  });
});

test("a volume has events for its home and its failures, and none for other changes", async () => {
  const { cluster, row, idOf } = await start("pin");
  const previous = row();
  const eventFor = (fields: object | undefined) => {
    const change = { table: "volume", id: "data", previous, row: fields && { ...previous, ...fields } };
    return toSwarmEvent(change as Parameters<typeof toSwarmEvent>[0], cluster.store, { seconds: 1, nanos: 0 });
  };
  expect(eventFor({ home: idOf("w2") })).toMatchObject({
    action: "update",
    attributes: { "node.old": "w1", "node.new": "w2" },
  });
  expect(eventFor({ failure: { to: "", message: "full" } })?.attributes).toMatchObject({
    "state.new": "failed move",
    error: "full",
  });
  expect(eventFor({ slot: 2 })).toBeUndefined();
  expect(eventFor(undefined)).toMatchObject({ type: "volume", action: "remove" });
});
