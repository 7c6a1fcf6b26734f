// What the charts select, mark and sum up.

import * as fc from "fast-check";
import { expect, onTestFinished, test, vi } from "vitest";
import { type Figure, gapsOf, hostFigures, requestFigures, summaryOf } from "../../../src/cli/ui/web/figures.ts";
import { errorText, periodText, tickText, withLocalTimes } from "../../../src/cli/ui/web/format.ts";
import {
  afterKey,
  between,
  type ChartMark,
  type Cursor,
  marksIn,
  parsePeriodParam,
  periodAround,
  placeMarks,
} from "../../../src/cli/ui/web/periods.ts";
import type { PastDisk } from "../../../src/docker/index.ts";

const hour = { since: 36_020, until: 39_620, step: 60 };

test("a selection has whole points of the chart, in whichever direction and however far one drags", async () => {
  const time = fc.double({ min: 30_000, max: 45_000, noNaN: true });
  await fc.assert(
    fc.property(time, time, (a, b) => {
      const { since, until } = between(hour, a, b);
      expect(between(hour, b, a)).toEqual({ since, until });
      expect([since % 60, until % 60, since < until, since >= 36_000, until <= 39_660]).toEqual([
        0,
        0,
        true,
        true,
        true,
      ]);
      for (const at of [a, b]) if (at >= hour.since && at < hour.until) expect(since <= at && at < until).toBe(true);
    }),
  );
});

test("arrows move the cursor, Shift selects from where it was, and Enter selects around it", () => {
  const press = (...keys: string[]) =>
    keys.reduce<{ cursor: Cursor; period?: unknown } | undefined>(
      (last, key) => last && afterKey(hour, last.cursor, { key: key.replace("+", ""), shiftKey: key.startsWith("+") }),
      { cursor: { at: 37_830 } },
    );
  expect(press("ArrowLeft")).toEqual({ cursor: { at: 37_770 } });
  expect(press("+ArrowLeft", "+ArrowLeft")?.period).toEqual({ since: 37_680, until: 37_860 });
  expect(press("+ArrowLeft", "ArrowLeft", "+ArrowLeft")?.period).toEqual({ since: 37_620, until: 37_740 });
  expect(press("Home", "ArrowLeft", "+End")?.period).toEqual({ since: 36_000, until: 39_660 });
  expect(press("Enter")?.period).toEqual({ since: 37_740, until: 37_920 });
  expect(press("Tab")).toBeUndefined();
});

test("marks that would overlap become the worst of them, and a label needs room", () => {
  const mark = (since: number, health: ChartMark["health"], label: string, until = since): ChartMark => ({
    since,
    until,
    health,
    label,
    text: label,
  });
  const marks = [
    mark(-50, "ok", "before"),
    mark(-50, "warning", "still going", 10),
    mark(500, "ok", "release 2"),
    mark(505, "failed", "OOM kill"),
    mark(530, "ok", "resolved"),
    mark(990, "ok", "release 3"),
  ];
  expect(
    placeMarks(marks, { since: 0, until: 1_000 }, 1_000).map(({ x, label, hasRoom, text }) => [
      x,
      hasRoom ? label : "",
      text,
    ]),
  ).toEqual([
    [0, "still going", "still going"],
    [505, "", "OOM kill (and 1 more)"],
    [530, "resolved", "resolved"],
    [990, "", "release 3"],
  ]);
  const during = marksIn([mark(0, "failed", "crash", 900), ...marks], { since: 520, until: 540 });
  expect(during.map(({ label }) => label)).toEqual(["resolved", "crash"]);
});

test("a tap on a mark selects every event that the mark stands for", async () => {
  const times = fc.array(fc.integer({ min: hour.since, max: hour.until - 1 }), { minLength: 1 });
  await fc.assert(
    fc.property(times, fc.nat(), fc.integer({ min: -5, max: 5 }), (all, which, offPx) => {
      const marks = all.map((since): ChartMark => ({ since, until: since, health: "ok", label: "", text: "" }));
      const placed = placeMarks(marks, hour, 270);
      const { since, starts } = placed[which % placed.length] ?? expect.unreachable();
      const period = periodAround(hour, since + (offPx * 3_600) / 270, placed, 270);
      expect(marksIn(marks, period).map((mark) => mark.since)).toEqual(expect.arrayContaining([...starts]));
    }),
  );
});

test.each([null, "", "5", "5-5", "6-5", "-1-5", "1-2-3", "1-1e9", "1-999999999999"])(
  "the period %j in an address counts as none",
  (text) => expect(parsePeriodParam(text)).toBeUndefined(),
);

const Times = [0, 60, 120, 180, 240];
const all = { since: 0, until: 300 };
const rates = { RequestsPerSecond: [9, 0, null, 1, null], ErrorsPerSecond: [0, 0, null, 0, null] };
const site = requestFigures({
  Times,
  StepSeconds: 60,
  Changes: [],
  MeasuredSeconds: [60, 60, 0, 30, 0],
  ...rates,
  ResponseMs: [100, null, null, 2_000, null],
  Peaks: { ...rates, ResponseMs: [300, null, null, 5_000, null] },
});
const [requests, , latency] = site as [Figure, Figure, Figure];

test("a mean counts each point for its measured time, and a response time for its requests", () => {
  const sum = ({ lines }: Figure, period = all) => lines.map((line) => summaryOf(line, Times, period))[0];
  expect(sum(requests)).toEqual({ mean: 570 / 150, peak: 9 });
  expect(sum(latency)).toEqual({ mean: 200, peak: 5_000 });
  expect(sum(latency, { since: 0, until: 180 })).toEqual({ mean: 100, peak: 300 });
  expect(sum(requests, { since: 120, until: 180 })).toBeUndefined();
});

test("a gap is a time without a measurement, and not one without requests or the point that is under way", () => {
  expect(gapsOf(latency, Times, 60, all)).toEqual([{ since: 120, until: 180 }]);
  expect(gapsOf(latency, Times, 60, { since: -600, until: 900 })).toEqual([
    { since: -600, until: 0 },
    { since: 120, until: 180 },
    { since: 240, until: 900 },
  ]);
  expect(gapsOf({ ...latency, measured: [] }, [], 60, all)).toEqual([all]);
});

test("directories on one file system share a line, and equal disks do not", () => {
  const disk = (Use: PastDisk["Use"], used: number): PastDisk => {
    const sizes = { UsedBytes: [used, null], TotalBytes: [1e6, null] };
    return { Use, Path: `/${Use}`, ...sizes, Peaks: sizes, MeasuredSeconds: [60, 0] };
  };
  const shares = { CPUShare: [], MemoryShare: [] };
  const figures = hostFigures({
    StepSeconds: 60,
    Peaks: { NanoCPUs: [], MemoryBytes: [], RxBytesPerSecond: [], TxBytesPerSecond: [] },
    MeasuredSeconds: [],
    Times: [],
    NanoCPUs: [],
    MemoryBytes: [],
    RxBytesPerSecond: [],
    TxBytesPerSecond: [],
    Host: { ...shares, Peaks: shares, MeasuredSeconds: [] },
    Disks: [disk("skep", 400_000), disk("engine", 400_010), disk("data", 900_000)],
  });
  expect(figures.at(-1)?.lines.map(({ name, means }) => [name, means])).toEqual([
    ["skep", [0.4, null]],
    ["data", [0.9, null]],
  ]);
});

test("times are local, also when the clocks change, and an axis has the date at midnight", () => {
  vi.stubEnv("TZ", "Europe/Berlin");
  onTestFinished(() => void vi.unstubAllEnvs());
  const at = (text: string): number => Date.parse(text) / 1000;
  expect([tickText(at("2026-03-28T23:00Z")), tickText(at("2026-03-29T01:00Z"))]).toEqual(["Mar 29", "03:00"]);
  expect(periodText({ since: at("2026-03-29T00:30Z"), until: at("2026-03-29T01:30Z") })).toBe("Mar 29, 01:30–03:30");
  expect(periodText({ since: at("2026-03-31T21:00Z"), until: at("2026-03-31T23:00Z") })).toBe(
    "Mar 31, 23:00 – Apr 1, 01:00",
  );
});

test.each([
  ["since 2026-12-31T15:00:07.123456789Z.", "since Jan 1, 2027, 00:00:07."],
  ["from 2026-03-01 03:00 UTC.", "from Mar 1, 2026, 12:00."],
  ["at 00:01:30 UTC (now), until 2026-01-02 00:02:50 UTC", "at 09:01:30 (now), until Jan 2, 2026, 09:02:50"],
  ["@daily in UTC, at 25:00:00 UTC, port 80:80Z", "@daily in UTC, at 25:00:00 UTC, port 80:80Z"],
])("in Tokyo, %j becomes %j", (text, local) => {
  vi.stubEnv("TZ", "Asia/Tokyo");
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(withLocalTimes(text)).toBe(local);
});

test("an error has none of Docker's prefixes", () => {
  expect(errorText("Error response from daemon: rpc error: code = Unknown desc = no room\n")).toBe("No room");
});
