// What the boards show and change for canaries, jobs and hosts, on whole clusters in memory.

import { expect, onTestFinished, test } from "vitest";
import { sleep } from "../../src/base/index.ts";
import { type Change, prepareChange } from "../../src/cli/board/changes.ts";
import { BoardFeed } from "../../src/cli/board/feed.ts";
import { Client } from "../../src/cli/client.ts";
import { press } from "../../src/cli/top/keys.ts";
import { load } from "../../src/cli/top/load.ts";
import { renderScreen } from "../../src/cli/top/screen.ts";
import { firstState } from "../../src/cli/top/state.ts";
import { plainText } from "../../src/cli/top/text.ts";
import { serviceState } from "../../src/cli/ui/web/format.ts";
import { commandLineOf, transportOf } from "../cli/support/cluster.ts";
import { fakeIo } from "../cli/support/io.ts";
import { SimCluster, type SimServiceOptions } from "../simulator/cluster/index.ts";

const size = { rows: 40, columns: 120 };

async function withService(options: Partial<SimServiceOptions>) {
  const cluster = await SimCluster.start({ hosts: 2 });
  await cluster.do(cluster.user.create({ name: "app", stopGraceMs: 500, ...options }));
  await cluster.advance(10_000);
  const { clock } = cluster;
  const io = {
    ...fakeIo({ transport: transportOf(cluster, false) }),
    monotonic: () => clock.monotonic(),
    sleep: (ms: number, signal?: AbortSignal) => sleep(clock, ms, signal),
  };
  const client = new Client({ host: "unix:///test", address: { kind: "unix", path: "/test" } }, io);
  const over = new AbortController();
  onTestFinished(() => over.abort());
  const feed = await cluster.do(BoardFeed.open({ client, io }, over.signal));
  const after = (keys: readonly string[]) =>
    keys.reduce((state, key) => press(state, key, feed.board, size).state, firstState);
  return {
    cluster,
    feed,
    skep: commandLineOf(cluster),
    screen: (keys: readonly string[], board = feed.board) =>
      renderScreen(board, after(keys), size).map(plainText).join("\n"),
    /** The page of the key `h`. */
    runs: async () => {
      const { value } = await cluster.do(
        load(after(["h"]).page.subject, feed.board, { client, io }, over.signal).next(),
      );
      return value?.lines?.join("\n");
    },
    /** The plan that a key of `top` opens for the service. */
    plan: (key: string) => {
      const { change } = after([key]).page.subject as { readonly change: Change };
      return cluster.do(prepareChange(change, { client, io }));
    },
  };
}

test("top marks a canary, and promotes only the release whose plan it showed", async () => {
  const { cluster, screen, plan } = await withService({ replicas: 2, labels: { "skep.canary": "1" } });
  await expect(plan("P")).rejects.toThrow("service app has no canaries to promote");
  const release = async (image: string) => {
    await cluster.do(cluster.user.setImage("app", image));
    await cluster.advance(15_000);
  };
  await release("app:2");
  expect(screen(["enter"]).match(/\[canary\]/g)).toHaveLength(1);
  expect(screen(["enter"])).toContain("P promote");
  const outdated = await plan("P");
  expect(outdated.plan[0]).toContain("app:2");
  await release("app:3");
  await expect(cluster.do(outdated.apply())).rejects.toThrow("has changed since the plan");
  await cluster.do((await plan("P")).apply());
  await cluster.advance(30_000);
  expect(screen(["enter"])).not.toContain("[canary]");
  expect(cluster.running("app").map(({ image }) => image)).toEqual(["app:3", "app:3"]);
});

test.each([
  [{ "skep.cron": "@yearly" }, 1],
  [{}, 2],
])("top runs a job now, and numbers its runs: %j", async (labels, first) => {
  const { cluster, screen, plan } = await withService({ mode: "replicated-job", sim: "exit=0@3s", labels });
  for (const number of [first, first + 1]) {
    await cluster.do((await plan("R")).apply());
    await cluster.advance(2_000);
    expect(screen(["enter"])).toMatch(new RegExp(`running .*\\[run ${number}\\]`));
    await cluster.advance(5_000);
  }
});

test("top lists the runs of a job. It starts no run beside a run that works, and none of a service that is no job", async () => {
  const job = await withService({ mode: "replicated-job", labels: { "skep.cron": "@yearly" } });
  await job.skep("job run -d app");
  expect(await job.runs()).toMatch(/^RUN .*\n1 +manual .* running/);
  await expect(job.plan("R")).rejects.toThrow("run 1 of app is still in progress");
  await expect((await withService({})).plan("R")).rejects.toThrow("is not a job");
});

test("top shows how busy a host is with other programs, and its fullest disk", async () => {
  const { cluster, screen, feed } = await withService({});
  const nodeId = [...feed.board.nodes.values()].find(({ Name }) => Name === "w1")?.ID ?? "";
  const { usage } = cluster.leading ?? expect.unreachable();
  usage.report(nodeId, { tasks: [], periodMs: 10_000, host: { cpuShare: 0.99, memoryShare: 0.5 } });
  const disk = (Use: "skep" | "engine", freeGib: number) => ({
    Use,
    Path: `/${Use}`,
    TotalBytes: 100 * 2 ** 30,
    FreeBytes: freeGib * 2 ** 30,
  });
  const Disks = { [nodeId]: [disk("skep", 80), disk("engine", 12)] };
  const board = { ...feed.board, usage: { ...usage.current({}), Disks } };
  expect(screen([], board)).toMatch(/BUSY DISK.*\n(.*\n)*.* w1 .* 99% +88% /);
  expect(screen(["tab", "/", "w", "1", "enter", "enter"], board)).toContain(
    "host uses 99% of its CPUs, 50% of its memory · disk 12G of 100G free for /engine",
  );
  await cluster.advance(31_000);
  expect(usage.current({}).Hosts).toBeUndefined();
});

test("top wants no task of a job that has finished", async () => {
  const { cluster, skep, screen } = await withService({ replicas: 2 });
  await skep("service create -d --name migrate --mode replicated-job busybox true");
  await cluster.advance(10_000);
  expect(screen([])).toContain("2 services · 2/2 tasks running");
});

test("the web board does not say 'Not running' of a service whose tasks run", async () => {
  const { feed } = await withService({ replicas: 2 });
  expect([...feed.board.services.values()].map((each) => serviceState(each, "failed"))).toEqual(["Has a problem"]);
});

test("the boards follow a preview's end and a hold", async () => {
  const { cluster, feed, skep, screen } = await withService({});
  const files = { "compose.yaml": "services: {web: {image: web}}" };
  await skep("stack deploy --resolve-image=never --auto 1 shop", { files });
  await skep("stack deploy --resolve-image=never --expires 7d shop-pr-1", { files });
  const states = async () => {
    await cluster.advance(2_000);
    return [...screen([]).matchAll(/(shop\S*)_web .*?(held |expires in \d days )?web\b/gm)]
      .slice(0, 2)
      .map(([, stack, state]) => `${stack}: ${state ?? ""}`);
  };
  expect(await states()).toEqual(["shop-pr-1: expires in 7 days ", "shop: "]);
  await skep("service update --env-add A=1 shop_web");
  expect(await states()).toContain("shop: held ");
  expect([...feed.board.services.values()].find(({ Name }) => Name === "shop_web")?.StackState).toEqual({
    Hold: { Reason: "someone changed shop_web (env)" },
  });
  await skep("stack deploy --resolve-image=never shop", { files });
  expect(await states()).toContain("shop: ");
});
