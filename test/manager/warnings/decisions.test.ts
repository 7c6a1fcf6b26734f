// The early warnings on a seeded month: none for healthy curves, and one in time for each fault.
// SKEP_WARNING_SEEDS runs more months, and SKEP_WARNING_LEADS=1 prints the delays and lead times.

import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { diskVerdict } from "../../../src/manager/warnings/disk.ts";
import { cpuVerdict, memoryVerdict } from "../../../src/manager/warnings/host.ts";
import { failingPaths } from "../../../src/manager/warnings/paths.ts";
import { siteVerdict } from "../../../src/manager/warnings/site.ts";
import { hostCountersIn } from "../../../src/worker/host/host-counters.ts";
import { freshSeed } from "../../support/seeds.ts";
import { type Curve, day, hour, replayCpu, replayDisk, replayMemory, replaySite, shapes } from "./curves.ts";

const seeds = Array.from({ length: Number(process.env["SKEP_WARNING_SEEDS"] ?? 1) }, (_, at) => freshSeed(at + 1));

describe.each(seeds)("seed %i", (seed) => {
  const { between, pulses, noise, daily, nights, deploys, sometimes, poisson } = shapes(seed);
  const upTo = (low: number, high: number) => () => between(low, high);
  const during = (minute: number, from: number, to: number) => minute >= from && minute < to;

  const overlap = pulses(deploys, upTo(1, 5), upTo(0.1, 0.2));
  const build = pulses(deploys, upTo(2, 15), () => 1);
  const backup = pulses(nights, upTo(70, 110), () => 1);
  const crawl = pulses(sometimes(20), upTo(10, 45), upTo(0.5, 1));
  const shopCpu: Curve = (at) => 0.1 + 0.65 * daily(at) + noise(0.15) + build(at);
  /** A copy that grows for `hours`, stays for another, and is deleted. */
  const copy = (since: number, hours: number) =>
    during(since, 0, (hours + 1) * hour) ? Math.min(1, since / (hours * hour)) : 0;
  const nightlyCopy: Curve = (at) => copy(at - (nights[Math.floor(at / day)] ?? 0), 3);
  const steps = (starts: readonly number[], at: number) => starts.filter((start) => start <= at).length;
  const traffic = (rate: number, share: number) => [poisson(rate * (1 - share)), poisson(rate * share)] as const;
  const blip = pulses(deploys, upTo(1, 3), upTo(0.1, 0.6));
  const shop = (at: number, share = 0.002) => traffic(20 + 400 * daily(at), Math.min(1, share + blip(at)));
  const scanner = pulses(sometimes(30), upTo(1, 4), upTo(20, 200));
  const slowReports = pulses(nights, upTo(100, 140), () => 0.08);

  test.each<[string, () => number[]]>([
    [
      "memory with daily peaks and deploys",
      () => replayMemory((at) => 0.55 + 0.2 * daily(at) + overlap(at) + noise(0.02)),
    ],
    ["memory of a JVM near the host's size", () => replayMemory((at) => 0.84 + 0.07 * ((at % 17) / 17) + noise(0.01))],
    ["memory while a backup fills the page cache", () => replayMemory((at) => 0.8 + 0.07 * backup(at) + noise(0.03))],
    ["CPU with daily peaks and builds", () => replayCpu(shopCpu)],
    ["CPU with nightly backups and crawlers", () => replayCpu((at) => 0.3 * daily(at) + backup(at) + crawl(at))],
    [
      "a disk with a nightly copy",
      () => replayDisk((at) => 0.62 + (0.002 * at) / day + 0.26 * nightlyCopy(at) + noise(0.002)),
    ],
    ["a disk with a weekly copy", () => replayDisk((at) => 0.6 + 0.3 * copy((at % (7 * day)) - 6 * day, 4))],
    ["a disk with a log that is rotated daily", () => replayDisk((at) => 0.74 + 0.12 * ((at % day) / day))],
    [
      "a disk with images that are removed at 80%",
      () => replayDisk((at) => 0.7 + ((0.006 * steps(deploys, at)) % 0.1)),
    ],
    ["the same with 8% of images a day", () => replayDisk((at) => 0.7 + ((0.016 * steps(deploys, at)) % 0.1))],
    [
      "a disk that gets two large imports",
      () => replayDisk((at) => 0.2 + 0.3 * steps([9 * day, 10 * day], at) + noise(0.002)),
    ],
    ["a site with daily peaks and deploys", () => replaySite(shop)],
    ["a site with crawlers", () => replaySite((at) => traffic(30 + 600 * crawl(at), crawl(at) > 0 ? 0.03 : 0.002))],
    ["a site that always has 8% of errors", () => replaySite((at) => traffic(100 + 200 * daily(at), 0.08))],
    ["a site with errors during its nightly job", () => replaySite((at) => traffic(100, 0.001 + slowReports(at)))],
    ["a site with ten requests an hour and scanners", () => replaySite((at) => traffic(1 / 6 + scanner(at), 0.1))],
  ])("no warning in a month: %s", (_, replay) => expect(replay()).toEqual([]));

  /** Each fault begins on the ninth day, at 10:00. */
  const start = 8 * day + 10 * hour;
  const end = start + 12 * day;
  const ramp = (at: number, from: number, minutes: number) => from + ((1 - from) * Math.max(0, at - start)) / minutes;
  const leak = (minutes: number) => replayMemory((at) => ramp(at, 0.6, minutes) + noise(0.005), start + minutes);
  const fill = (minutes: number, from = 0.5) =>
    replayDisk((at) => ramp(at, from, minutes) + noise(0.001), start + minutes);
  const workday = (at: number) => Math.floor(at / day) + Math.min(1, Math.max(0, ((at % day) - 9 * hour) / (8 * hour)));

  test.each<[string, number, number, () => number[]]>([
    ["memory leaks for 2 hours", 2 * hour, 15, () => leak(2 * hour)],
    ["memory leaks for 12 hours", 12 * hour, 2.5 * hour, () => leak(12 * hour)],
    ["memory leaks for 3 days", 3 * day, 16 * hour, () => leak(3 * day)],
    ["a log fills the disk in 12 hours", 12 * hour, 5 * hour, () => fill(12 * hour)],
    ["a log fills the disk in 2 days", 2 * day, 22 * hour, () => fill(2 * day)],
    ["data fills the disk in 10 days", 10 * day, 2.5 * day, () => fill(10 * day)],
    ["the last 15% fill in 10 days", 10 * day, 2.5 * day, () => fill(10 * day, 0.85)],
    [
      "uploads fill the disk in working hours",
      10 * day,
      2 * day,
      () => replayDisk((at) => 0.5 + 0.05 * Math.max(0, workday(at) - workday(start)), start + 10 * day),
    ],
    [
      "growth leaves no space for the nightly copy",
      10 * day - 4 * hour,
      1.5 * day,
      () => replayDisk((at) => 0.55 + (0.02 * Math.max(0, at - start)) / day + 0.254 * nightlyCopy(at), end),
    ],
  ])("one warning before the outage: %s", (name, outage, leadMin, replay) => {
    const [began = Number.NaN, ...others] = replay();
    if (process.env["SKEP_WARNING_LEADS"]) console.log(`${name}: ${start + outage - began} min before the outage`);
    expect([began > start, others]).toEqual([true, []]);
    expect(start + outage - began).toBeGreaterThanOrEqual(leadMin);
  });

  const fault = (at: number) => during(at, start, start + day);
  const until = start + 3 * day;
  test.each<[string, number, number, () => number[]]>([
    ["a process spins", 70, 35, () => replayCpu((at) => (fault(at) ? 0.99 + noise(0.03) : 0.4 * daily(at)), until)],
    [
      "a process spins on a host with long backups",
      4 * hour,
      35,
      () => replayCpu((at) => Number(fault(at)) + backup(at), until),
    ],
    [
      "memory hovers around 90%",
      hour,
      6,
      () => replayMemory((at) => (fault(at) ? 0.9 + 0.04 * Math.sin(at / 9) : 0.6), until),
    ],
    ["memory is suddenly full", 5, 6, () => replayMemory((at) => (fault(at) ? 0.98 : 0.6), until)],
    ["a third of all requests fail", 5, 8, () => replaySite((at) => shop(at, fault(at) ? 0.33 : 0.002), until)],
    [
      "the checkout fails, with 10% of the requests",
      6,
      15,
      () => replaySite((at) => shop(at, fault(at) ? 0.1 : 0.002), until),
    ],
    [
      "a third of 3 requests a minute fail",
      90,
      hour,
      () => replaySite((at) => traffic(3, fault(at) ? 0.33 : 0), until),
    ],
    [
      "a runaway log is deleted",
      7 * hour,
      hour,
      () => replayDisk((at) => (fault(at) ? ramp(at, 0.5, 26 * hour) : 0.5), until),
    ],
  ])("one warning and one end: %s for a day", (name, beginsWithin, endsWithin, replay) => {
    const [began = Number.NaN, ended = Number.NaN, ...others] = replay();
    const delays = [began - start, ended - start - day];
    if (process.env["SKEP_WARNING_LEADS"]) console.log(`${name}: begins and ends after ${delays.join(" and ")} min`);
    expect([...delays.map((delay) => delay > 0), others]).toEqual([true, true, []]);
    expect(delays[0]).toBeLessThanOrEqual(beginsWithin);
    expect(delays[1]).toBeLessThanOrEqual(endsWithin);
  });

  test("memory that fills every night gives two warnings, and the second lasts until that has stopped", () => {
    const changes = replayMemory((at) => 0.6 + (at < 10 * day ? 0.35 * backup(at) : 0), 12 * day);
    expect(changes.map((at) => Math.floor(at / day))).toEqual([0, 0, 1, 10]);
  });
});

test("a gap decides nothing, so a new leader without the series ends no warning", () => {
  for (const gap of [[], Array(2_016).fill(null), [...Array(2_000).fill(0.1), ...Array(60).fill(null)]]) {
    const site = siteVerdict({ requests: gap, errors: gap }, 0.05);
    expect([memoryVerdict(gap, gap), cpuVerdict(gap), diskVerdict(gap, 1), site].filter(Boolean)).toEqual([]);
  }
});

test("a disk that has stopped filling because it is full keeps its warning", () => {
  expect([1, 20].map((free) => diskVerdict(Array(864).fill(free), 100))).toEqual([undefined, "end"]);
});

test("failing paths are grouped, and keep no token, no query and no rare path", async () => {
  const paths = [
    ...Array.from({ length: 9 }, (_, at) => `/api/v2/orders/${at}/pay?card=4111`),
    ...Array.from({ length: 4 }, (_, at) => `/reset/Zk${at}x9Qw/`),
    "/users/alice",
  ];
  expect(failingPaths(paths.map((Path) => ({ Method: "POST", Path })))).toEqual([
    "POST /api/v2/orders/*",
    "POST /reset/*/",
  ]);
  const text = fc.string({ unit: fc.constantFrom(..."/ab1?.A@<\n\u001b%".split("")), maxLength: 200 });
  await fc.assert(
    fc.property(text, text, (Method, Path) => {
      expect(failingPaths(Array(3).fill({ Method, Path }))[0]).toMatch(/^([A-Z]+|\*) \/[a-z./*]{0,90}$/);
    }),
    { seed: freshSeed(1) },
  );
});

test("neither the page cache nor the cache of ZFS counts as used memory", () => {
  const shareOf = (availableKib: number, arc?: string) =>
    hostCountersIn("cpu  1 0 1 8 0 0 0 0", `MemTotal: 1000 kB\nMemFree: 10 kB\nMemAvailable: ${availableKib} kB\n`, arc)
      ?.memoryShare;
  const arc = `c_min                           4    102400\nhdr_size   4    1\nsize                            4    563200\n`;
  expect([shareOf(750), shareOf(50, arc)]).toEqual([0.25, 0.5]);
});

// https://github.com/moghtech/komodo/pull/1635, https://github.com/riemann/riemann-tools/pull/289
test.each([
  ["a host", 4, "", 0.7],
  ["a guest with less memory than its host", 64, "", 0.95],
  ["an LXC guest without a memory limit", 4, "91 80 0:44 /proc/meminfo /proc/meminfo rw - fuse.lxcfs lxcfs rw\n", 0.95],
])("the cache of ZFS counts as free only where it is part of the memory: %s", (_, hostGib, mounts, share) => {
  const memory = `MemTotal: ${4 * 2 ** 20} kB\nMemAvailable: ${Math.round(0.2 * 2 ** 20)} kB\n`;
  const arc = `c_min 4 0\nsize 4 ${2 ** 30}\nmemory_all_bytes 4 ${hostGib * 2 ** 30}\n`;
  expect(hostCountersIn("cpu  1 0 1 8 0 0 0 0", memory, arc, mounts)?.memoryShare).toBeCloseTo(share);
});
