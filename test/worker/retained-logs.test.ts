// The retained logs of one node over 40 days of faults, against a record of every line and request.

import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { Clock } from "../../src/base/index.ts";
import { SwarmError, silentLog, silentMetrics } from "../../src/base/index.ts";
import type { Container, Engine } from "../../src/engine/index.ts";
import { LogLine } from "../../src/gen/skep/v1/logs.ts";
import { AccessLogRequest } from "../../src/gen/skep/v1/sites.ts";
import { logTimestamp } from "../../src/model/index.ts";
import { RetainedLogs } from "../../src/worker/logs/index.ts";
import { withinBounds } from "../../src/worker/logs/retained/bounds.ts";
import { RetainedLines } from "../../src/worker/logs/retained/lines.ts";
import { linesAndRotation } from "../../src/worker/logs/retained/rotation.ts";
import { decodeBlocks, encodeBlock, nameOf, parseName, type Segment } from "../../src/worker/logs/retained/segment.ts";
import { MemoryProxy } from "../../src/worker/sites/memory.ts";
import { SimDisk } from "../simulator/disk.ts";
import { SeededRandom } from "../simulator/random.ts";
import { freshSeed } from "../support/seeds.ts";

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;
const signal = new AbortController().signal;

interface Written {
  readonly atMs: number;
  readonly text: string;
}

/** A node with a disk of 20 MB, so that its files may take 400 kB. The test calls what its loops would. */
class Node {
  readonly disk = new SimDisk();
  readonly written = new Map<string, Written[]>();
  readonly random: SeededRandom;
  elapsedMs = 0;
  offsetMs = 0;
  /** What other programs have written to the disk. */
  usedBytes = 0;
  /** The container whose log is at its `max-size`. */
  fullId = "";
  /** The engine's logs are corrupt after this many lines. */
  readableLines = Number.POSITIVE_INFINITY;
  /** The engine sends no log until this resolves. */
  engineReady = Promise.resolve();
  /** Containers that no longer exist. */
  readonly removed = new Set<string>();
  hasScratchCopy = false;
  /** Those that the journal gets. */
  deletions = 0;
  /** Replaces the engine of the next daemon. */
  engine: Engine | undefined;
  proxy = new MemoryProxy();
  logs: RetainedLogs;
  readonly #containers = new Map<string, readonly Written[]>();
  readonly clock: Clock = {
    now: () => 1_800_000_000_000 + this.elapsedMs + this.offsetMs,
    monotonic: () => this.elapsedMs,
    after: (delayMs, fn) => {
      if (delayMs < 100) queueMicrotask(fn);
      return { cancel() {} };
    },
  };

  constructor(seed: number) {
    this.random = new SeededRandom(seed);
    this.logs = this.#daemon();
    this.logs.set({ logRetentionMs: 7 * dayMs });
  }

  get bytes(): number {
    return this.disk.files().reduce((sum, name) => sum + this.disk.content(name).length, 0);
  }

  /** The new daemon has no leader yet. */
  async restart(): Promise<void> {
    this.disk.kill();
    this.logs = this.#daemon();
    await this.logs.files.sweep().catch(() => undefined);
  }

  async replaceContainer(serviceId: string, lineCount: number): Promise<void> {
    const id = `c${this.#containers.size}`;
    const lines = Array.from({ length: lineCount }, (_, at) => ({
      atMs: this.clock.now() - hourMs + at,
      text: `${id} ${at} ${this.random.int(2 ** 30)} ${this.random.int(2 ** 30)}`.padEnd(200),
    }));
    this.#containers.set(id, lines);
    this.written.set(serviceId, [...(this.written.get(serviceId) ?? []), ...lines]);
    await this.logs.copier.beforeRemoval(
      { serviceId, source: id, taskId: id, slot: 1, endedMs: this.clock.now() },
      signal,
    );
  }

  async failRequest(): Promise<void> {
    const atMs = this.clock.now();
    const text = `site a.test ${atMs} 3 a.test 192.0.2.1 500 ${this.random.int(2 ** 30)} R0VU Lw== -`;
    this.written.set("site", [...(this.written.get("site") ?? []), { atMs, text }]);
    this.proxy.accessLog.add([text]);
    await this.logs.flushed();
  }

  async read(serviceId: string, sinceMs: number, tail?: number) {
    if (serviceId === "site") {
      const filter = { sinceMs, statuses: ["5xx"] };
      const request = AccessLogRequest.fromPartial({ serviceIds: ["site"], linesMax: 5_000, bytesMax: 1e6, filter });
      const { lines, gaps } = await this.logs.requests.read(this.proxy.accessLog, request);
      return { lines, gaps: gaps.map(({ message }) => message) };
    }
    const options = { follow: false, since: `${sinceMs / 1000}`, stdout: true, stderr: true, tail };
    const retained = new RetainedLines(this.logs.files, { id: "", serviceId, taskId: "", namesakeIds: [] }, options);
    const items = [...retained.beginning()];
    for (const source of await retained.sources(() => true)) for await (const some of source) items.push(...some);
    return {
      lines: items.flatMap(({ line }) => line?.data.toString() ?? []),
      gaps: items.flatMap(({ failure }) => failure?.message ?? []),
    };
  }

  #daemon(): RetainedLogs {
    const containers = this.#containers;
    const readableLines = () => this.readableLines;
    const engineReady = () => this.engineReady;
    const engine = {
      inspect: async (id: string) =>
        this.removed.has(id)
          ? undefined
          : {
              id,
              name: id,
              labels: { "com.docker.swarm.task.id": id },
              state: { kind: "exited" },
              fullLogBytes: id === this.fullId ? 1_000 : undefined,
            },
      async *logs(id: string) {
        await engineReady();
        for (const [at, { atMs, text }] of (containers.get(id) ?? []).entries()) {
          if (at >= readableLines()) throw new SwarmError("Unknown", "invalid character '\\x00'");
          yield { stream: "stdout", timestamp: logTimestamp(atMs), line: Buffer.from(text) };
        }
      },
    } as unknown as Engine;
    const measure = async () => {
      const freeBytes = Math.max(0, 20e6 - this.usedBytes - this.bytes);
      return { totalBytes: 20e6, freeBytes, totalInodes: 0, freeInodes: 0, isReadOnly: false };
    };
    const { clock, random, proxy } = this;
    const disks = { dataDir: "", seesEngine: false, measure };
    const hooks = {
      hasScratchCopy: () => this.hasScratchCopy,
      beforeDeletion: async () => {
        this.deletions += 1;
      },
      bootId: "boot",
      isServing: () => true,
    };
    const modules = {
      clock,
      random,
      log: silentLog,
      metrics: silentMetrics,
      engine: this.engine ?? engine,
      disks,
      proxy,
      ...hooks,
    };
    return new RetainedLogs({ disk: this.disk.mount(), path: "logs" }, modules);
  }
}

/** The texts give whole seconds. */
function isCovered({ atMs }: Written, gaps: readonly string[]): boolean {
  return gaps.some((text) => {
    const times = (text.match(/\d{4}-\S+Z/g) ?? []).map(Date.parse);
    return atMs < (times.at(-1) ?? 0) + 1_000 && (times.length === 1 || atMs >= (times[0] ?? 0));
  });
}

test.each([1])(
  "in 40 days of faults no line is wrong or double, each loss is reported, and the bound holds",
  async (at) => {
    const seed = freshSeed(at);
    const node = new Node(seed);
    const { random, disk } = node;
    await node.logs.files.sweep();
    const causes = new Set<string>();
    let found = 0;
    for (let step = 1; step <= 160; step++) {
      node.elapsedMs += 6 * hourMs;
      const fault = step < 35 ? -1 : random.int(24);
      node.offsetMs = fault === 0 ? 365 * dayMs : fault === 1 ? -3 * dayMs : 0;
      node.usedBytes = fault === 2 ? 19.3e6 : 0;
      disk.capacityBytes = fault === 3 ? node.bytes : Number.POSITIVE_INFINITY;
      if (fault === 4) disk.failNext = random.int(2) ? "write" : "rename";
      if (fault === 5 || step % 40 === 0) {
        const files = disk.files().filter((name) => disk.content(name).length > 0);
        const name = files[random.int(files.length || 1)];
        if (name) disk.flipBit(name, random.int(disk.content(name).length * 8));
      }
      if (fault === 6 || fault === 7) node.proxy = new MemoryProxy();
      if (fault === 6 || fault === 7 || fault === 8) await node.restart();
      await node.logs.files.sweep().catch(() => undefined);
      await node.replaceContainer("loud", step > 60 && step < 100 ? 2_000 : 5);
      await node.replaceContainer("quiet", random.int(3));
      await node.failRequest();
      disk.failNext = undefined;
      expect(node.bytes, `seed ${seed}`).toBeLessThanOrEqual(400_000);
      if (step % 8 !== 0) continue;
      for (const [serviceId, written] of node.written) {
        const sinceMs = node.clock.now() - (1 + random.int(10)) * dayMs;
        const { lines, gaps } = await node.read(serviceId, sinceMs);
        const wanted = new Map(written.flatMap((each) => (each.atMs >= sinceMs ? [[each.text, each]] : [])));
        expect(
          lines.filter((line) => !wanted.delete(line)),
          `wrong or double, seed ${seed}`,
        ).toEqual([]);
        expect(
          [...wanted.values()].find((each) => !isCovered(each, gaps)),
          `unreported, seed ${seed}`,
        ).toBeUndefined();
        if (step < 28) expect([wanted.size, gaps.filter((text) => text.includes("missing"))]).toEqual([0, []]);
        for (const text of gaps) causes.add(text.replace(/.*because /, ""));
        found += lines.length;
      }
    }
    expect(found).toBeGreaterThan(1_000);
    expect([...causes]).toEqual(
      expect.arrayContaining(["they are older than --log-retention", "they were deleted to free disk space"]),
    );
  },
);

test("a damaged block costs only its own lines, and a clock that is a year ahead deletes nothing", async () => {
  const node = new Node(1);
  await node.logs.files.sweep();
  node.elapsedMs += dayMs;
  await node.replaceContainer("web", 2_000);
  const sinceMs = node.clock.now() - 2 * hourMs;
  node.offsetMs = 365 * dayMs;
  await node.logs.files.sweep();
  const whole = await node.read("web", sinceMs);
  expect([whole.lines.length, whole.gaps]).toEqual([2_000, []]);
  expect((await node.read("web", sinceMs, 700)).lines).toEqual(whole.lines.slice(-700));
  node.disk.flipBit(node.disk.files().find((name) => name.endsWith(".gz")) ?? "", 40);
  const { lines, gaps } = await node.read("web", sinceMs);
  expect([lines, gaps]).toEqual([whole.lines.slice(547), [expect.stringContaining("their file is corrupt")]]);
});

test("a log that is corrupt in the engine keeps its lines before the damage, and a rotated one its end", async () => {
  const node = new Node(1);
  await node.logs.files.sweep();
  node.elapsedMs += dayMs;
  node.readableLines = 3;
  await node.replaceContainer("web", 5);
  const { lines, gaps } = await node.read("web", node.clock.now() - 2 * hourMs);
  expect([lines.length, gaps]).toEqual([3, [expect.stringContaining("could not be copied")]]);
  node.fullId = "c1";
  node.readableLines = 5;
  await node.replaceContainer("busy", 5);
  expect((await node.read("busy", node.clock.now() - 2 * hourMs)).gaps).toEqual([expect.stringContaining("rotated")]);
});

test("a log without a known size is incomplete once its first line has gone, also after a restart and in its copy", async () => {
  const rotates = fc.asyncProperty(
    fc.constantFrom(1, 3_600_000),
    fc.nat(3),
    fc.boolean(),
    async (silentMs, gone, isCopied) => {
      const node = new Node(1);
      await node.logs.files.sweep();
      const createdMs = node.clock.now() + 1;
      const times = [0, 1, 2, 3].map((at) => createdMs + silentMs + 1_000 * at);
      const container = { id: "c", name: "c", labels: { "com.docker.swarm.task.id": "c" }, createdMs, fullLogBytes: 0 };
      let kept = times;
      node.engine = {
        inspect: async () => ({ ...container, state: { kind: "exited" } }),
        async *logs() {
          for (const atMs of kept) yield { stream: "stdout", timestamp: logTimestamp(atMs), line: Buffer.from("x") };
        },
      } as unknown as Engine;
      await node.restart();
      const origin = { serviceId: "web", source: "c", taskId: "c", slot: 1 };
      await node.logs.copier.started(origin, container as unknown as Container, signal);
      node.elapsedMs += 2 * hourMs;
      kept = times.slice(gone);
      await node.restart();
      expect(await node.read("web", createdMs)).toEqual({ lines: [], gaps: [] });
      if (isCopied) await node.logs.copier.beforeRemoval({ ...origin, endedMs: node.clock.now() }, signal);
      const log = { ...container, beganMs: await node.logs.files.beganMsOf("c") };
      const read = await Array.fromAsync(
        linesAndRotation(node.engine, log, { follow: false }, node.clock.now(), signal),
      );
      expect(read.filter((each) => "loss" in each)).toMatchObject(gone ? [{ fromMs: times[0], toMs: kept[0] }] : []);
      const { lines, gaps } = await node.read("web", createdMs);
      expect([lines.length, gaps.length]).toEqual(isCopied ? [kept.length, Number(gone > 0)] : [0, 0]);
    },
  );
  await fc.assert(rotates, { seed: freshSeed(1), numRuns: 30 });
});

test("a queued copy has its gap after a power cut", async () => {
  const node = new Node(1);
  await node.logs.files.sweep();
  node.elapsedMs += dayMs;
  await node.replaceContainer("web", 3);
  node.disk.crash("nothing", node.random);
  await node.restart();
  expect((await node.read("web", node.clock.now() - 2 * hourMs)).gaps).toEqual([
    expect.stringContaining("are missing"),
  ]);
});

test("a shortage deletes lines only if it lasts, is no scratch copy, and ends with the deletion", async () => {
  const node = new Node(1);
  await node.logs.files.sweep();
  node.elapsedMs += dayMs;
  for (let count = 0; count < 8; count++) await node.replaceContainer("web", 1_000);
  const sinceMs = node.clock.now() - 2 * hourMs;
  /** Fills the disk beyond 89% by some bytes. */
  const lack = async (bytes: number, minutes: number) => {
    node.usedBytes = 17.8e6 - node.bytes + bytes;
    for (let minute = 0; minute < minutes; minute++, node.elapsedMs += 60_000) await node.logs.files.sweep();
    node.usedBytes = 0;
    await node.logs.files.sweep();
    const { lines, gaps } = await node.read("web", sinceMs);
    return [lines.length, gaps, node.deletions];
  };
  expect(await lack(30_000, 25)).toEqual([8_000, [], 0]);
  expect(await lack(1e6, 120)).toEqual([8_000, [], 0]);
  node.hasScratchCopy = true;
  expect(await lack(30_000, 120)).toEqual([8_000, [], 0]);
  node.hasScratchCopy = false;
  expect(await lack(30_000, 35)).toEqual([6_000, [expect.stringContaining("deleted to free disk space")], 1]);
});

test("each queued copy has its gap before the removal, also after a kill, and none after it has run", async () => {
  const node = new Node(1);
  await node.logs.files.sweep();
  node.elapsedMs += dayMs;
  node.engineReady = new Promise(() => {});
  const names = Array.from({ length: 40 }, (_, at) => (at < 39 ? "big" : "small"));
  for (const name of names) void node.replaceContainer(name, 1);
  await new Promise((resolve) => setImmediate(resolve));
  await node.restart();
  const sinceMs = node.clock.now() - 2 * hourMs;
  expect(await node.read("small", sinceMs)).toEqual({ lines: [], gaps: [expect.stringContaining("was pending")] });
  node.engineReady = Promise.resolve();
  node.removed.add("c39");
  for (const [at, serviceId] of names.entries()) {
    const task = { serviceId, source: `c${at}`, taskId: `c${at}`, slot: 1, endedMs: node.clock.now() };
    await node.logs.copier.beforeRemoval(task, signal);
  }
  const { lines, gaps } = await node.read("big", sinceMs);
  expect([lines.length, gaps]).toEqual([39, []]);
  expect((await node.read("small", sinceMs)).gaps).toEqual([expect.stringContaining("could not be copied")]);
});

/** A line as json-file stores it. */
function storedSize(text: string, tag: string): number {
  const stored = { log: `${text}\n`, stream: "stdout", attrs: tag ? { tag } : undefined, time: logTimestamp(0) };
  return `${JSON.stringify(stored).replace(/[<>&]/g, "uXXXXX")}\n`.length;
}

test("a log that has lost lines is noticed, whatever its tag, its characters and its speed", async () => {
  const texts = fc.string({ unit: fc.constantFrom("a", '"', "\\", "<", "\x1b"), maxLength: 60 });
  const tags = fc.string({ unit: fc.constantFrom("a", "|"), maxLength: 200 });
  const speeds = fc.constantFrom(1, 1_000);
  const noticed = fc.asyncProperty(
    texts,
    tags,
    speeds,
    fc.boolean(),
    fc.boolean(),
    async (text, tag, stepMs, isRotated, follow) => {
      // Two full files, or half of that.
      const count = Math.ceil((isRotated ? 100_000 : 50_000) / storedSize(text, tag));
      const firstMs = isRotated ? (count * stepMs) / 2 : 500;
      async function* logs() {
        const details = tag && `tag=${encodeURIComponent(tag)}`;
        for (let at = 0; at < count; at++)
          yield { timestamp: logTimestamp(firstMs + at * stepMs), line: Buffer.from(text), details };
      }
      const container = { id: "c", createdMs: 0, fullLogBytes: 100_000 };
      const read = await Array.fromAsync(
        linesAndRotation({ logs } as unknown as Engine, container, { follow }, dayMs, signal),
      );
      expect(read.filter((each) => "loss" in each)).toMatchObject(isRotated ? [{ toMs: Math.floor(firstMs) }] : []);
    },
  );
  await fc.assert(noticed, { seed: freshSeed(1), numRuns: 60 });
});

test("a noisy service, a job of each minute and a flood of failed requests displace nothing else", () => {
  let number = 0;
  const segments = (count: number, serviceId: string, bytes: number, source?: string): Segment[] =>
    Array.from({ length: count }, () => {
      const times = { fromMs: number, toMs: number };
      return {
        number: ++number,
        serviceId,
        source: source ?? `c${number}`,
        taskId: "",
        slot: 1,
        ...times,
        lines: 1,
        bytes,
      };
    });
  const all = [
    ...segments(3, "quiet", 100),
    ...segments(6_000, "job", 100),
    ...segments(300, "loud", 2 ** 19),
    ...segments(40, "quiet", 2 ** 19, "requests"),
  ];
  const kept = withinBounds(all, 100 * 2 ** 20, () => false);
  const files = kept.filter(({ loss }) => !loss);
  expect(files.slice(0, 3)).toEqual(all.slice(0, 3));
  expect(files.filter(({ source }) => source === "requests")).toEqual(all.slice(-16));
  expect([files.length, kept.length - files.length]).toEqual([5_000, 30]);
  expect(withinBounds(kept, 100 * 2 ** 20, () => false)).toEqual(kept);
});

test("damaged names and contents give no wrong segment and no wrong line", async () => {
  const lines = ["a", "b", "c"].map((text) => LogLine.fromPartial({ data: Buffer.from(text) }));
  const content = Buffer.concat(lines.map((line) => encodeBlock([line])));
  const name = "7.web.c1.t1.2.10.20.3.99.gz";
  await fc.assert(
    fc.property(fc.nat(content.length), fc.nat(30), fc.uint8Array({ maxLength: 30 }), (at, cut, noise) => {
      const damaged = Buffer.concat([content.subarray(0, at), noise, content.subarray(at + cut)]);
      const texts = [...decodeBlocks(damaged)].flat().map(({ data }) => data.toString());
      expect(texts.join("")).toMatch(/^(?=.)a?b?c?$/);
      const other = name.slice(0, at % 30) + Buffer.from(noise).toString() + name.slice((at % 30) + (cut % 3));
      const parsed = parseName(other);
      if (parsed) expect(nameOf(parsed)).toBe(other);
    }),
    { seed: freshSeed(1), numRuns: 300 },
  );
});
