// The history of usage under faults, at its limits, and on arbitrary bytes.

import * as fc from "fast-check";
import { expect, test } from "vitest";
import { RequestHistory } from "../../../src/manager/dispatcher/sites/history.ts";
import { figuresIn, periodsOf } from "../../../src/manager/usage/past/periods.ts";
import { fileSlots, Slots } from "../../../src/manager/usage/past/rings.ts";
import { VirtualClock } from "../../simulator/index.ts";
import { freshSeed } from "../../support/seeds.ts";
import { runFortyDays } from "./forty-days.ts";
import { HistoryManager, HistoryManagers } from "./managers.ts";

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;
const sum = (MemoryBytes: number) => ({ NanoCPUs: 0, MemoryBytes, RxBytesPerSecond: 0, TxBytesPerSecond: 0, Tasks: 1 });
const lastHour = (nowMs: number) => ({ sinceMs: nowMs - hourMs, untilMs: nowMs, stepMs: minuteMs });

async function alone(measure: ConstructorParameters<typeof HistoryManagers>[1]) {
  const swarm = new HistoryManagers(1, measure);
  const manager = swarm.all[0] ?? expect.unreachable();
  return { swarm, clock: swarm.clock, manager, history: await swarm.elect(manager) };
}

/** A leader then samples nearly all the time, which takes minutes. Otherwise it works for a part of each term. */
const isBusy = process.env["SIM_BUSY"] !== undefined;

test("forty days have no wrong value, and lose nothing that a manager had", { timeout: 1_800_000 }, async () => {
  const { checked, files, messageBytesMax } = await runFortyDays(freshSeed(1), isBusy ? 120 : 30, isBusy);
  expect(checked).toBeGreaterThan(isBusy ? 600_000 : 1_000);
  expect(files).toEqual(Array(3).fill(["usage/node.swarm", "usage/service.web"]));
  expect(messageBytesMax).toBeLessThan(64_000);
});

test("a new manager gets a month in small messages", async () => {
  const { swarm, clock, manager } = await alone(() => ({ Services: { web: sum(1) } }));
  for (let day = 0; day < 30; day++) {
    await swarm.depose();
    await clock.advance(24 * hourMs - 20_000);
    await swarm.elect(manager);
    await clock.advance(20_000);
  }
  const range = { sinceMs: 0, untilMs: clock.now(), points: 32 };
  const added = new HistoryManager("new", clock);
  swarm.all.push(added);
  const history = await swarm.elect(added);
  expect((await history.service("web", range)).MemoryBytes).toEqual(Array(30).fill(1));
  for (const days of [1, 2]) {
    const local = {
      sinceMs: clock.now() - days * 24 * hourMs,
      untilMs: clock.now(),
      stepMs: 24 * hourMs,
      isLocal: true,
    };
    expect((await history.service("web", local)).MemoryBytes).toEqual(Array(days).fill(1));
  }
  expect(swarm.messageBytesMax).toBeLessThan(64_000);
});

test("a single host's clock that is set back replaces the past, and mixes nothing", async () => {
  let bytes = 100;
  const { clock, manager, history } = await alone(() => ({ Services: { web: sum(bytes) } }));
  await clock.advance(20 * minuteMs);
  manager.clock.wallOffsetMs = -15 * minuteMs - 30_000;
  bytes = 300;
  await clock.advance(5 * minuteMs);
  const { MemoryBytes } = await history.service("web", lastHour(manager.clock.now()));
  expect(MemoryBytes.filter((each) => each !== null)).toEqual([...Array(6).fill(100), ...Array(5).fill(300)]);
});

test("a period is not shown before its first sample is due", async () => {
  const { clock, history } = await alone(() => ({ Services: { web: sum(1) } }));
  for (let second = 0; second < 130; second += 5) {
    await clock.advance(5_000);
    expect((await history.service("web", lastHour(clock.now()))).MemoryBytes.at(-1), `at ${second} s`).toBe(1);
  }
});

test("the requests that a slow node reports too late are counted once", async () => {
  const clock = new VirtualClock();
  const requests = new RequestHistory(clock);
  const report = async (periodMs: number, errors: number) => {
    await clock.advance(periodMs);
    requests.add([{ serviceId: "web", isCanary: false, requests: errors, errors }], periodMs);
  };
  await report(18_000, 0);
  expect(requests.sumsIn(1, "web")?.errors).toBe(0);
  await report(8_000, 4);
  expect(requests.sumsIn(2, "web")?.errors).toBe(4);
  await report(10_000, 0);
  expect(requests.sumsIn(3, "web")?.errors).toBe(0);
});

test("two leaders whose clocks differ a little keep each other's samples", async () => {
  const { swarm, clock, manager } = await alone(() => ({ Services: { web: sum(1) } }));
  await clock.advance(55_000);
  manager.clock.wallOffsetMs = -20_000;
  const history = await swarm.elect(manager);
  await clock.advance(minuteMs);
  expect((await history.service("web", lastHour(clock.now()))).MeasuredSeconds.at(-2)).toBe(60);
});

test("a disk that hangs holds back no sample of the other managers", async () => {
  const swarm = new HistoryManagers(2, () => ({ Services: { web: sum(1) } }));
  const [stuck = expect.unreachable(), other = expect.unreachable()] = swarm.all;
  stuck.disk.open = () => new Promise(() => {});
  await swarm.elect(stuck);
  await swarm.clock.advance(30 * minuteMs);
  stuck.copy = undefined;
  const { MeasuredSeconds } = await (await swarm.elect(other)).service("web", lastHour(swarm.clock.now()));
  expect(MeasuredSeconds.reduce((all, each) => all + each)).toBeGreaterThan(29 * 60);
});

test("usage is deleted only if a shortage lasts and the deletion ends it, and then the gap is reported", async () => {
  const { swarm, clock, manager } = await alone(() => ({ Services: { web: sum(1) } }));
  const range = { sinceMs: clock.now(), untilMs: clock.now() + hourMs, stepMs: hourMs };
  await clock.advance(hourMs + minuteMs);
  await swarm.depose();
  await clock.advance(48 * hourMs);
  const history = await swarm.elect(manager);
  await swarm.depose();
  const lacking = async (bytes: number, forMs: number, isBorrowed = false) => {
    await manager.setFree(50e9);
    await manager.setFree(512 * 2 ** 20 - bytes, isBorrowed);
    await clock.advance(forMs);
    const isDeleted = await manager.setFree(512 * 2 ** 20 - bytes, isBorrowed);
    return [isDeleted, (await history.service("web", range)).MemoryBytes, await history.gaps(range, "service")];
  };
  const kept = [false, [1], []];
  expect(await lacking(1_000, 29 * minuteMs), "too short").toEqual(kept);
  expect(await lacking(1_000, hourMs, true), "a scratch copy").toEqual(kept);
  expect(await lacking(112 * 2 ** 20, hourMs), "no relief").toEqual(kept);
  expect(await lacking(100_000, hourMs), "no relief, because the files are sparse").toEqual(kept);
  const gap = { sinceMs: range.sinceMs, untilMs: range.untilMs, isPartial: false };
  expect(await lacking(100, hourMs), "a part is enough").toEqual([true, [1], [gap]]);
  expect(await lacking(500, hourMs)).toEqual([true, [null], [gap]]);
  expect(manager.disk.counts.sync).toBe(0);
});

test("a history without a pulse has the gaps that all its nodes have", async () => {
  let node = "n1";
  const { swarm, clock, manager } = await alone(() => ({ Nodes: { [node]: sum(1) } }));
  const startMs = clock.now();
  await clock.advance(5 * minuteMs + 5_000);
  await swarm.depose();
  await clock.advance(5 * minuteMs);
  node = "n2";
  const history = await swarm.elect(manager);
  await clock.advance(5 * minuteMs);
  await manager.disk.remove("usage/node.swarm");
  expect(await history.gaps({ sinceMs: startMs, untilMs: Infinity }, "node")).toEqual([
    { sinceMs: startMs + 5 * minuteMs, untilMs: startMs + 10 * minuteMs, isPartial: false },
  ]);
});

test("a node's odd figures and paths reach no file", async () => {
  const disk = { Use: "data", Path: `/../${"ü/".repeat(200)}db`, TotalBytes: 10, FreeBytes: 4 } as const;
  const { clock, manager, history } = await alone(() => ({
    Services: { "../raft": sum(1), nan: sum(Number.NaN), huge: sum(1e300) },
    Disks: { n1: [disk, { ...disk, Path: "/negative", FreeBytes: 11 }] },
  }));
  await clock.advance(minuteMs);
  expect(manager.disk.files()).toEqual([
    expect.stringMatching(/^usage\/disk\.n1\.data\.[\w-]{1,200}$/),
    "usage/node.swarm",
  ]);
  const { Disks } = await history.disks("n1", lastHour(clock.now()));
  expect(Disks).toMatchObject([{ Path: expect.stringMatching(/ü\/db$/), UsedBytes: expect.arrayContaining([6]) }]);
});

test("arbitrary bytes are gaps, in a file and from another manager", async () => {
  const nowMs = 1.8e12;
  const bytes = fc.uint8Array({ maxLength: 20_000, size: "max" });
  await fc.assert(
    fc.property(bytes, fc.nat(50), (content, index) => {
      const file = new Slots("site.web", "site", fileSlots, content);
      expect(file.merge([{ index, slots: Buffer.from(content) }], nowMs / 10_000)).toEqual([]);
      const { figures } = figuresIn(file, [], periodsOf({ sinceMs: 0, untilMs: nowMs }, nowMs), nowMs);
      expect(figures.MeasuredSeconds.filter(Boolean)).toEqual([]);
    }),
    { numRuns: 20 },
  );
});

test("the periods cover the range, and are never more than were asked for", async () => {
  const nowMs = 1.8e12 + 1_234;
  const ago = fc.oneof(fc.nat(26 * hourMs), fc.nat(900 * hourMs));
  await fc.assert(
    fc.property(ago, ago, fc.integer({ min: 32, max: 1_500 }), (a, b, points) => {
      const sinceMs = nowMs - Math.max(a, b) - 1;
      const untilMs = nowMs - Math.min(a, b);
      const { Times, StepSeconds } = periodsOf({ sinceMs, untilMs, points }, nowMs);
      const fromMs = Math.max(sinceMs, nowMs - 720 * hourMs);
      expect(Times.length).toBeLessThanOrEqual(points);
      if (untilMs <= fromMs) return Times.length === 0;
      expect(1000 * (Times[0] ?? Infinity)).toBeLessThanOrEqual(fromMs);
      expect(1000 * ((Times.at(-1) ?? 0) + StepSeconds)).toBeGreaterThanOrEqual(untilMs);
      return true;
    }),
  );
});
