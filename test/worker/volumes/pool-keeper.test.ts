// The pause around a pool's snapshot, which is why each row in a restore point has the file that was written before it.

import * as fc from "fast-check";
import { expect, test, vi } from "vitest";
import { silentLog, silentMetrics } from "../../../src/base/index.ts";
import { EmbeddedEngine } from "../../../src/engine/index.ts";
import { PoolKeeper } from "../../../src/worker/volumes/pools/keeper.ts";
import { PoolMover } from "../../../src/worker/volumes/pools/mover.ts";
import type { Pools } from "../../../src/worker/volumes/pools/pools.ts";
import { QuiescedVolumes } from "../../../src/worker/volumes/quiesced.ts";
import { timerPauseGuard } from "../../../src/worker/volumes/transfer/pause-guard.ts";
import { Quiescer } from "../../../src/worker/volumes/transfer/quiescer.ts";
import { SeededRandom, VirtualClock } from "../../simulator/index.ts";

const { signal } = new AbortController();
const poolOf: Readonly<Record<string, string>> = { rows: "shop", "/srv/uploads": "shop", other: "blog" };
const mount = fc.record({
  source: fc.constantFrom(...Object.keys(poolOf), "/srv/uploads/a"),
  isReadOnly: fc.boolean(),
});
type Mounts = readonly { readonly source: string; readonly isReadOnly: boolean }[];

const writesShop = (mounts: Mounts) => mounts.some(({ source, isReadOnly }) => !isReadOnly && source !== "other");

test("a snapshot finds exactly the writers of its pool paused, and counts only if no other one has started", async () => {
  const mounts = fc.array(mount, { maxLength: 3 });
  await fc.assert(
    fc.asyncProperty(fc.array(mounts, { maxLength: 4 }), fc.option(mounts), async (containers, latecomer) => {
      const clock = new VirtualClock();
      const random = new SeededRandom(1);
      const engine = new EmbeddedEngine({}, { clock, random });
      engine.addImage("busybox");
      const ids: string[] = [];
      const start = async (each: Mounts): Promise<void> => {
        const Mounts = each.map(({ source, isReadOnly }, at) => ({
          Type: source.startsWith("/") ? ("bind" as const) : ("volume" as const),
          Source: source,
          Target: `/m${at}`,
          ReadOnly: isReadOnly,
        }));
        const config = { Image: "busybox", Cmd: ["sleep", "9999"], Labels: {}, HostConfig: { Mounts } };
        const id = await engine.create(`c${ids.length}`, config, signal);
        ids.push(id);
        await engine.start(id, signal);
      };
      const paused = async () => {
        const listed = await engine.list({}, signal);
        return ids.map((id) => listed.find((each) => each.id === id)?.state === "paused");
      };
      let during: readonly boolean[] = [];
      const pools: Pick<Pools, "members" | "takePoint"> = {
        members: Object.entries(poolOf).map(([id, pool]) => ({ id, pool, path: id.startsWith("/") ? id : `/v/${id}` })),
        async takePoint(_pool, cause, whileStill) {
          await whileStill(async () => {
            during = await paused();
            if (latecomer) await start(latecomer);
          });
          return { id: "1", timeMs: 0, cause };
        },
      };
      const modules = { engine, clock, random, log: silentLog, metrics: silentMetrics };
      const pauseGuard = timerPauseGuard(engine, clock);
      const quiescer = new Quiescer({ ...modules, pauseGuard, quiesced: new QuiescedVolumes() });
      const mover = new PoolMover({ ...modules, pools: pools as Pools });
      const run = async (): Promise<void> => {
        for (const each of containers) await start(each);
        const taking = new PoolKeeper({ ...modules, quiescer, mover }).takePoint("shop", "minute", signal);
        const [{ status }] = await Promise.allSettled([taking]);
        expect(during).toEqual(containers.map(writesShop));
        expect(status).toBe(latecomer && writesShop(latecomer) ? "rejected" : "fulfilled");
        expect(await paused()).not.toContain(true);
      };
      await clock.finish(run(), 60_000);
    }),
    { numRuns: 40 },
  );
});

test.each([
  { seconds: 30, checks: 29, points: 16 },
  { seconds: 90, checks: 10, points: 10 },
  { seconds: 300, checks: 3, points: 3 },
  { seconds: 3_600, checks: 0, points: 16 },
])("in 16 minutes, a healthcheck every $seconds s runs $checks times among $points points", async (expected) => {
  const clock = new VirtualClock();
  const random = new SeededRandom(1);
  const engine = new EmbeddedEngine({}, { clock, random });
  engine.addImage("busybox");
  const HostConfig = { Mounts: [{ Type: "volume", Source: "rows", Target: "/d" }] };
  const config = { Image: "busybox", Cmd: ["sleep", "9999"], Labels: {}, HostConfig };
  const start = async () => engine.start(await engine.create("db", config, signal), signal);
  await clock.finish(start(), 1_000);
  // Like the real engine, this one begins a new interval after each pause.
  const lastCheck = { endMs: clock.now(), intervalMs: expected.seconds * 1_000 };
  const counts = { checks: 0, points: 0 };
  const check = () => {
    counts.checks += 1;
    lastCheck.endMs = clock.now();
    timer = clock.after(lastCheck.intervalMs, check);
  };
  let timer = clock.after(lastCheck.intervalMs, check);
  const inspect = engine.inspect.bind(engine);
  vi.spyOn(engine, "inspect").mockImplementation(async (...call) => ({ ...(await inspect(...call)), lastCheck }));
  const pools = {
    members: [{ id: "rows", pool: "shop", path: "/v/rows" }],
    hasChanged: async () => true,
    expireFormer: async () => {},
    takePoint: (_pool, _cause, whileStill) =>
      whileStill(async () => {
        counts.points += 1;
        timer.cancel();
        timer = clock.after(lastCheck.intervalMs, check);
      }),
  };
  const modules = { engine, clock, random, log: silentLog, metrics: silentMetrics };
  const pauseGuard = timerPauseGuard(engine, clock);
  const quiescer = new Quiescer({ ...modules, pauseGuard, quiesced: new QuiescedVolumes() });
  void new PoolKeeper({ ...modules, quiescer, mover: new PoolMover({ ...modules, pools }) }).run(signal);
  await clock.advance(16 * 60_000);
  expect(counts.checks).toBeGreaterThanOrEqual(expected.checks);
  expect(counts.points).toBeGreaterThanOrEqual(expected.points);
});
