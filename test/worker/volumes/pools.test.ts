// The pure rules of pools: repairs after a crash, space, and the retention of restore points.

import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  cheapestPoint,
  expiredPoints,
  type Point,
  parsePoints,
  pointName,
  sparePoints,
} from "../../../src/worker/volumes/pools/points.ts";
import { type MemberFacts, nextRepair, type Phase, type Repair } from "../../../src/worker/volumes/pools/repairs.ts";
import {
  forecast,
  hasRoom,
  metadataForecast,
  nextLookMs,
  nextSpaceStep,
  type Space,
  sizeFor,
} from "../../../src/worker/volumes/pools/space.ts";

/** Each place holds a version of the files. `partial` is an unfinished copy. */
interface Disk {
  phase?: Phase | undefined;
  path?: string | undefined;
  data?: string | undefined;
  next?: string | undefined;
  former?: string | undefined;
  outgoing?: string | undefined;
  isRemoved?: boolean;
}

const rename = (from: "path" | "next" | "outgoing", to: "path" | "data" | "former") => (disk: Disk) => ({
  [from]: undefined,
  [to]: disk[from],
});
const repairs: Record<Repair, (disk: Disk) => Disk> = {
  forget: () => ({ phase: undefined, data: undefined, next: undefined, former: undefined, outgoing: undefined }),
  markInside: () => ({ phase: "inside" }),
  link: () => ({ path: "link" }),
  clear: () => ({ path: undefined }),
  installNext: rename("next", "data"),
  installOutgoing: rename("outgoing", "path"),
  dropNext: () => ({ next: undefined }),
  dropFormer: () => ({ former: undefined }),
  dropOutgoing: () => ({ outgoing: undefined }),
};

function settled(start: Disk): Disk {
  const disk = { ...start };
  for (let count = 0; disk.phase; count++) {
    const { phase, path } = disk;
    const place: MemberFacts["place"] =
      path === undefined
        ? disk.isRemoved
          ? "orphaned"
          : "absent"
        : path === "link" || path === "blank"
          ? path
          : "files";
    const has = { hasData: !!disk.data, hasNext: !!disk.next, hasFormer: !!disk.former, hasOutgoing: !!disk.outgoing };
    const step = nextRepair({ phase, place, ...has, isInTransfer: false, isAside: false });
    if (step === "settled") break;
    if (step === "conflict" || step === "lost" || count > 10) throw new Error(`${step}: ${JSON.stringify(start)}`);
    Object.assign(disk, repairs[step](disk));
  }
  return disk;
}

const filesOf = ({ path, data }: Disk) => (path === "link" ? data : path);
const inside: Disk = { phase: "inside", path: "link", data: "old" };
type Change = Disk | ((disk: Disk) => Disk);
const operations: Record<string, readonly [Disk, ...Change[]]> = {
  "moving in": [
    { path: "old" },
    { phase: "copying" },
    { data: "old" },
    { phase: "entering" },
    rename("path", "former"),
    { path: "link" },
  ],
  "moving out": [
    inside,
    { outgoing: "partial" },
    { outgoing: "old" },
    { phase: "leaving" },
    { path: undefined },
    rename("outgoing", "path"),
    { phase: "copying" },
  ],
  "a restore": [inside, { next: "partial" }, { next: "restored" }, { data: undefined }, rename("next", "data")],
  "a removal that the engine refuses": [inside, { phase: "removing" }, { path: undefined }],
};

describe.each(Object.entries(operations))("a crash at each step of %s", (_, [start, ...changes]) => {
  const crashes = [start];
  for (const change of changes) {
    const last = crashes.at(-1) ?? {};
    crashes.push({ ...last, ...(typeof change === "function" ? change(last) : change) });
  }

  test("leaves the path with whole files, and no second copy", () => {
    for (const disk of crashes.map(settled)) {
      expect(["old", "restored"]).toContain(filesOf(disk));
      expect([disk.next, disk.former, disk.outgoing].filter(Boolean)).toEqual([]);
    }
  });

  test("keeps what a plain container wrote before the daemon came back", () => {
    for (const disk of crashes.filter(filesOf))
      expect(filesOf(settled({ ...disk, [disk.path === "link" ? "data" : "path"]: "newer" }))).toBe("newer");
  });

  test.each([undefined, "blank"])("keeps the files when git replaces the link with %s", (path) => {
    for (const disk of crashes.filter((each) => each.path === "link" && each.outgoing === undefined))
      expect(filesOf(settled({ ...disk, path, former: undefined }))).toBe(disk.data ?? disk.next);
  });
});

test("a member's files go only with its volume, and other files at its path are never replaced", () => {
  expect(settled({ phase: "removing", data: "old", isRemoved: true }).data).toBeUndefined();
  expect(settled({ phase: "inside", data: "old", isRemoved: true }).data).toBe("old");
  expect(() => settled({ ...inside, path: "other" })).toThrow("conflict");
});

test("a container may start only on a link to the pool's files, and no repair links to missing ones", async () => {
  const facts = fc.record({
    phase: fc.constantFrom<Phase>("entering", "inside", "leaving", "removing"),
    place: fc.constantFrom<MemberFacts["place"]>("link", "files", "blank", "absent"),
    ...Object.fromEntries(
      ["hasData", "hasNext", "hasFormer", "hasOutgoing", "isInTransfer", "isAside"].map((key) => [key, fc.boolean()]),
    ),
  }) as fc.Arbitrary<MemberFacts>;
  await fc.assert(
    fc.property(facts, (each) => {
      const step = nextRepair(each);
      if (step === "settled") expect(each).toMatchObject({ place: "link", hasData: true });
      if (["link", "clear", "dropFormer"].includes(step)) expect(each.hasData).toBe(true);
    }),
    { numRuns: 500 },
  );
});

test("moves and restores that crash at any step, with writes in between, lose no write", async () => {
  const step = fc.record({ isRestore: fc.boolean(), changes: fc.nat(7), writesBeforeRepair: fc.boolean() });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 12 }), (steps) => {
      let disk: Disk = { path: "old" };
      for (const { isRestore, changes, writesBeforeRepair } of steps) {
        const name = disk.phase ? (isRestore ? "a restore" : "moving out") : "moving in";
        for (const change of operations[name]?.slice(1, changes + 1) ?? [])
          disk = { ...disk, ...(typeof change === "function" ? change(disk) : change) };
        const writes = writesBeforeRepair && filesOf(disk) !== undefined;
        if (writes) disk[disk.path === "link" ? "data" : "path"] = "newer";
        disk = settled(disk);
        expect(writes ? ["newer"] : name === "a restore" ? ["old", "restored"] : ["old"]).toContain(filesOf(disk));
        disk[disk.path === "link" ? "data" : "path"] = "old";
      }
    }),
  );
});

describe("space", () => {
  const mebibyte = 2 ** 20;
  const share = fc.integer({ min: 0, max: 100 });
  const pools = fc
    .tuple(fc.integer({ min: 0, max: 100_000 }), share, fc.integer({ min: 1_000, max: 1_000_000 }), share, fc.boolean())
    .map(([data, used, disk, free, hasPoints]) => {
      const sizeBytes = sizeFor(data * mebibyte);
      const diskBytes = disk * mebibyte;
      return {
        sizeBytes,
        usedBytes: (sizeBytes * used) / 100,
        comingBytes: 0,
        hasPoints,
        diskBytes,
        diskFreeBytes: (diskBytes * free) / 100,
      };
    });

  test("a dozen small files get 384 MiB, and more data half as much again", () => {
    expect([sizeFor(12 * mebibyte), sizeFor(10_240 * mebibyte)]).toEqual([384 * mebibyte, 15_360 * mebibyte]);
  });

  test("a pool never shrinks, never fills its disk, and is never full while it has a restore point", async () => {
    await fc.assert(
      fc.property(pools, (facts) => {
        const step = nextSpaceStep(facts);
        if (typeof step === "number") {
          expect(step).toBeGreaterThan(facts.sizeBytes);
          expect(facts.diskFreeBytes - (step - facts.sizeBytes)).toBeGreaterThanOrEqual(128 * mebibyte);
        }
        expect(step).not.toBe(facts.hasPoints ? "full" : "dropPoint");
        if (facts.usedBytes > 0.75 * facts.sizeBytes) expect(step).not.toBe("fine");
      }),
    );
  });

  /** Writes at each pace for its time, and returns the pool's least free space and its last size. A growth takes `growthMs`. */
  function write(start: Space, paces: readonly { bytesPerMs: number; ms: number }[], growthMs: number) {
    const added = paces.flatMap(({ bytesPerMs, ms }) => Array<number>(ms).fill(bytesPerMs));
    const disk = { diskBytes: 2 ** 50, diskFreeBytes: 2 ** 49, hasPoints: true };
    let { sizeBytes, usedBytes } = start;
    let leastBytes = sizeBytes;
    for (let comingBytes = 0, afterMs = nextLookMs(start), grown = sizeBytes; added.length > 0;) {
      afterMs = Math.ceil(afterMs);
      const addedBytes = added.splice(0, afterMs).reduce((sum, each) => sum + each);
      usedBytes += addedBytes;
      leastBytes = Math.min(leastBytes, sizeBytes - usedBytes);
      sizeBytes = grown;
      comingBytes = forecast(comingBytes, { addedBytes, afterMs, growthMs });
      const step = nextSpaceStep({ sizeBytes, usedBytes, comingBytes, ...disk });
      if (typeof step === "number") grown = step;
      afterMs = typeof step === "number" ? growthMs : nextLookMs({ sizeBytes, usedBytes });
    }
    return { leastBytes, sizeBytes };
  }

  test.each([
    [1_000, 120],
    [250, 900],
  ])("a writer of up to %d MB/s never fills a pool whose growth takes %d ms", async (megabytesMax, growthMs) => {
    const pace = fc.record({
      bytesPerMs: fc.constantFrom(0, 0.01, 0.1, 0.5, 1).map((part) => part * megabytesMax * 1_000),
      ms: fc.integer({ min: 1, max: 2_000 }),
    });
    const starts = fc
      .tuple(fc.integer({ min: 0, max: 2_000 }), share)
      .map(([data, used]) => ({ sizeBytes: sizeFor(data * mebibyte), usedBytes: (data * mebibyte * used) / 85 }))
      .filter((start) => hasRoom({ ...start, comingBytes: 0 }));
    await fc.assert(
      fc.property(starts, fc.array(pace, { maxLength: 5 }), (start, paces) => {
        expect(write(start, paces, growthMs).leastBytes).toBeGreaterThan(0);
      }),
    );
  });

  test("a pool whose chunks are all assigned grows although it is nearly empty", () => {
    const space = { sizeBytes: 1_024 * mebibyte, usedBytes: 300 * mebibyte };
    const disk = { hasPoints: true, diskBytes: 2 ** 40, diskFreeBytes: 2 ** 39 };
    const stepWith = (assigned: number) =>
      nextSpaceStep({ ...space, ...disk, comingBytes: metadataForecast(space, assigned * mebibyte) });
    expect([stepWith(900), stepWith(1_000)]).toEqual(["fine", 1_472 * mebibyte]);
  });

  test("a single upload of 50 MB leaves a small pool small", () => {
    const paces = [
      { bytesPerMs: 1e6, ms: 50 },
      { bytesPerMs: 0, ms: 5_000 },
    ];
    expect(write({ sizeBytes: sizeFor(0), usedBytes: 12e6 }, paces, 100).sizeBytes).toBe(384 * mebibyte);
  });

  test("spare restore points do not take the last fifth of a disk", () => {
    const facts = {
      sizeBytes: 4_096 * mebibyte,
      usedBytes: 3_200 * mebibyte,
      comingBytes: 0,
      hasPoints: true,
      hasSparePoints: true,
      diskBytes: 40_000 * mebibyte,
    };
    expect(nextSpaceStep({ ...facts, diskFreeBytes: 8_000 * mebibyte })).toBe("dropSpare");
    expect(nextSpaceStep({ ...facts, diskFreeBytes: 8_000 * mebibyte, hasSparePoints: false })).toBe(4_800 * mebibyte);
    expect(nextSpaceStep({ ...facts, diskFreeBytes: 9_000 * mebibyte })).toBe(4_800 * mebibyte);
    const largeDisk = { diskBytes: 400_000 * mebibyte, diskFreeBytes: 50_000 * mebibyte };
    expect(nextSpaceStep({ ...facts, ...largeDisk })).toBe(4_800 * mebibyte);
  });
});

describe("restore points", () => {
  const minuteMs = 60_000;
  /** Takes a point after each gap, and expires the others as a pool does. */
  function after(gapsMs: readonly number[], causeOf = (_number: number) => "minute"): readonly Point[] {
    let points: readonly Point[] = [];
    for (const [at, gapMs] of gapsMs.entries()) {
      const timeMs = (points.at(-1)?.timeMs ?? Date.UTC(2027, 0, 1)) + gapMs;
      const all = [...points, { number: at + 1, timeMs, cause: causeOf(at + 1), id: at.toString(16) }];
      const expired = expiredPoints(all);
      points = all.filter((point) => !expired.includes(point));
    }
    return points;
  }

  test("are one a minute for an hour, one an hour for a day, and those of five deploys", () => {
    const points = after(Array(30 * 60).fill(minuteMs), (number) => (number <= 7 ? "deploy" : "minute"));
    const ages = points.map(({ timeMs }) => ((points.at(-1)?.timeMs ?? 0) - timeMs) / minuteMs);
    expect(points.slice(0, 5).map(({ number }) => number)).toEqual([3, 4, 5, 6, 7]);
    expect(ages.slice(5)).toEqual([
      ...Array.from({ length: 24 }, (_, at) => (24 - at) * 60),
      ...Array.from({ length: 60 }, (_, at) => 59 - at),
    ]);
  });

  test.each([1e11, -1e11])("outlast a jump of the clock by %d ms, or data that is emptied and then rests", (jumpMs) => {
    const before = after(Array(200).fill(minuteMs));
    expect(after([...Array(200).fill(minuteMs), jumpMs]).length).toBeGreaterThanOrEqual(before.length);
  });

  test("stay for 59 further ones, whatever the clock does or the data becomes", async () => {
    const gaps = fc.array(fc.constantFrom(1, minuteMs, 3_600_000, 1e9, -1e9), {
      minLength: 1,
      maxLength: 90,
      size: "max",
    });
    await fc.assert(
      fc.property(gaps, (gapsMs) => {
        const numbers = after(gapsMs).map(({ number }) => number);
        expect(numbers.slice(-60)).toEqual(gapsMs.map((_, at) => at + 1).slice(-60));
      }),
      { numRuns: 20 },
    );
  });

  test("are known by their names alone, and give way from the oldest on", () => {
    const points = after([1, 2, 3, 4], (number) => (number === 2 ? "deploy" : "minute"));
    expect(parsePoints(["new", ...points.map(pointName).toReversed()])).toEqual(points);
    expect(cheapestPoint(points, ({ number }) => number === 1)?.number).toBe(3);
    expect(sparePoints(points, ({ number }) => number === 1).map(({ number }) => number)).toEqual([3]);
  });
});
