// How a worker reads and samples the counters of its containers.

import * as fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { type Log, silentLog, silentMetrics } from "../../src/base/index.ts";
import { parseStats } from "../../src/engine/docker/stats.ts";
import { TaskAssignment, TaskUsage, type UsageReport } from "../../src/gen/skep/v1/dispatcher.ts";
import { hostUsageBetween, usageBetween } from "../../src/worker/usage/rates.ts";
import { UsageSampler } from "../../src/worker/usage/sampler.ts";
import { VirtualClock } from "../simulator/time.ts";

const read = "2026-01-01T00:00:00.123456789Z";
const zero = { readMs: 0, cpuNanos: 0, memoryBytes: 0, rxBytes: 0, txBytes: 0 };

function sampling(count: number, failing = "", sidecars: readonly string[] = []) {
  const clock = new VirtualClock();
  const seen = { clock, calls: 0, startedMs: 0, reports: [] as UsageReport[], warnings: [] as unknown[] };
  const tasks = Array.from({ length: count }, (_, at) => ({
    assignment: TaskAssignment.fromPartial({
      id: `t${at}`,
      spec: { container: { labels: sidecars[at] ? { "skep.sidecar": sidecars[at] } : {} } },
    }),
    containerId: `c${at}`,
  }));
  const stats = async (id: string) => {
    seen.calls += 1;
    if (id === failing) throw new Error("the engine does not answer");
    const ageMs = clock.monotonic() - seen.startedMs;
    return { ...zero, readMs: clock.now(), cpuNanos: ageMs, rxBytes: ageMs };
  };
  const end = new AbortController();
  const log: Log = { ...silentLog, warn: (_, fields) => void seen.warnings.push(fields) };
  const modules = { clock, log, metrics: silentMetrics, engine: { stats }, running: () => tasks };
  new UsageSampler({ ...modules, report: (report) => seen.reports.push(report) })
    .run(end.signal)
    .catch(() => undefined);
  onTestFinished(() => end.abort());
  return seen;
}

test.each([
  [0, 0, 0],
  [10, 10 + 60, 6],
  [300, 300 + 300, 1],
])("%i tasks cost %i calls and %i reports in the first minute", async (tasks, calls, reports) => {
  const seen = sampling(tasks);
  await seen.clock.advance(59_000);
  expect([seen.calls, seen.reports.length]).toEqual([calls, reports]);
});

test("a node warns once of the tasks that it does not sample", async () => {
  const { clock, warnings } = sampling(1_002);
  await clock.advance(450_000);
  expect(warnings).toEqual([{ count: 2 }]);
});

test("a failed reading leaves out only its own task", async () => {
  const { clock, reports } = sampling(2, "c0");
  await clock.advance(2_000);
  expect(reports).toMatchObject([{ tasks: [{ taskId: "t1", rxBytesPerSecond: 1_000 }] }]);
});

test("the traffic of a network namespace counts once, for its owner [beszel#457, beszel#1410]", async () => {
  const { clock, reports } = sampling(4, "", ["", "web:network", "web:pid,ipc", "web:network,pid"]);
  await clock.advance(2_000);
  expect(reports[0]?.tasks.map(({ rxBytesPerSecond }) => rxBytesPerSecond)).toEqual([1_000, 0, 1_000, 0]);
});

test("a container that restarts skips one round, and reports no spike [beszel#48]", async () => {
  const seen = sampling(1);
  await seen.clock.advance(25_000);
  seen.startedMs = seen.clock.monotonic();
  await seen.clock.advance(20_000);
  expect(seen.reports.map(({ tasks }) => tasks[0]?.rxBytesPerSecond)).toEqual([1_000, 1_000, 1_000, 1_000]);
});

test("the host is busy for the time in which its processors were not idle", () => {
  const before = { allTicks: 1_000, idleTicks: 900, memoryShare: 0.1 };
  const after = { allTicks: 1_200, idleTicks: 950, memoryShare: 0.5 };
  expect(hostUsageBetween(before, after)).toEqual({ cpuShare: 0.75, memoryShare: 0.5 });
  expect(hostUsageBetween(before, before)).toBeUndefined();
});

test("a restarted container and a clock that went back give no rate", () => {
  expect(usageBetween("t", { ...zero, cpuNanos: 9 }, { ...zero, readMs: 5 })).toBeUndefined();
  expect(usageBetween("t", { ...zero, readMs: 5 }, zero)).toBeUndefined();
});

test.each([
  ["v1", { total_inactive_file: 30, inactive_file: 10 }],
  ["v2", { inactive_file: 30 }],
])("cgroup %s: the inactive cache is left out, and all interfaces count", (_, stats) => {
  const networks = { eth0: { rx_bytes: 1, tx_bytes: 2 }, eth1: { rx_bytes: 10, tx_bytes: 20 } };
  expect(parseStats({ read, memory_stats: { usage: 100, stats }, networks })).toMatchObject({
    memoryBytes: 70,
    rxBytes: 11,
    txBytes: 22,
  });
});

test("a stopped container has no stats", () => {
  expect(parseStats({ read: "0001-01-01T00:00:00Z" })).toBeUndefined();
});

test("any answer of an engine gives a sample that the leader can decode", async () => {
  const decodes = (value: unknown) => {
    const stats = parseStats({
      read,
      cpu_stats: value,
      memory_stats: { usage: value },
      networks: { a: { rx_bytes: value } },
    });
    const usage = TaskUsage.fromPartial((stats && usageBetween("t", zero, stats)) ?? {});
    expect(TaskUsage.decode(TaskUsage.encode(usage).finish())).toEqual({ ...usage, taskId: "t" });
  };
  await fc.assert(fc.property(fc.oneof(fc.double(), fc.jsonValue()), decodes));
});
