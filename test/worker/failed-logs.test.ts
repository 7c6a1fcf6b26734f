import { expect, onTestFinished, test } from "vitest";
import { LogLine } from "../../src/gen/skep/v1/logs.ts";
import { FailedLogs } from "../../src/worker/logs/index.ts";
import { type FailedTask, surplusOf } from "../../src/worker/logs/retention.ts";
import { SimDisk } from "../simulator/disk.ts";
import { memoryStore } from "../support/memory.ts";

const dayMs = 24 * 3_600_000;

function start(disk = new SimDisk()) {
  const fixture = memoryStore();
  const logs = new FailedLogs({ disk, path: "logs" }, fixture);
  const end = new AbortController();
  logs.run(end.signal).catch(() => undefined);
  onTestFinished(() => end.abort());
  const fail = (serviceId: string, taskId: string) =>
    logs.add({ atMs: fixture.clock.now(), serviceId, taskId }, [LogLine.fromPartial({ taskId })]);
  const read = async (serviceId: string) =>
    (await logs.read({ id: "", serviceId, taskId: "", namesakeIds: [] })).map(
      ({ line, failure }) => line?.taskId ?? failure?.message,
    );
  return { disk, clock: fixture.clock, fail, read };
}

test("a service that crashes all week stays within the bound, and displaces no other", async () => {
  const { disk, clock, fail, read } = start();
  fail("db", "once");
  for (let at = 0; at < 500; at++) {
    fail("web", `${at}`);
    await clock.advance(1_200_000);
    expect((await disk.list("logs")).length).toBe(Math.min(at + 2, 101));
  }
  const kept = (await read("web")).map(Number);
  expect(kept).toEqual(expect.arrayContaining([0, 475, 499]));
  // No six hours are without a crash.
  expect(Math.max(...kept.map((each, at) => each - (kept[at - 1] ?? 0)))).toBeLessThan(18);
  expect(await read("db")).toEqual(["once"]);
  await clock.advance(7.1 * dayMs);
  expect(await disk.list("logs")).toEqual([]);
});

test("many services share the bound of the node", () => {
  const task = (serviceId: string, atMs: number): FailedTask => ({ serviceId, atMs, taskId: `${atMs}` });
  const all = [task("quiet", 0), ...Array.from({ length: 1_200 }, (_, at) => task(`s${at % 20}`, at + 1))];
  expect(surplusOf(all, dayMs)).toHaveLength(201);
  expect(surplusOf(all, dayMs)).not.toContain(all[0]);
  const singles = Array.from({ length: 1_001 }, (_, at) => task(`s${at}`, at));
  expect(surplusOf(singles, dayMs)).toEqual([singles[0]]);
});

test.each(["", "\0\0\0\0", "\x12\x7fcut"])("the damaged file %j costs only its own lines", async (content) => {
  const { disk, clock, fail } = start();
  fail("web", "whole");
  await clock.advance(1);
  for (const name of ["bad", "half.tmp"])
    await disk.replaceFile(`logs/${clock.now()}.web.${name}`, Buffer.from(content));
  const next = start(disk);
  await next.clock.advance(1);
  expect(await next.read("web")).toEqual([expect.stringContaining("cannot be read"), "whole"]);
  expect(await disk.list("logs")).toHaveLength(2);
});
