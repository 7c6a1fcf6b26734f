// The loop's messages about a CPU and a disk, whose series take too long for a whole simulated swarm.

import { expect, onTestFinished, test, vi } from "vitest";
import { Cluster } from "../../../src/gen/skep/v1/objects.ts";
import { SwarmTime } from "../../../src/manager/usage/past/time.ts";
import { WarningLoop } from "../../../src/manager/warnings/index.ts";
import type { PastRange } from "../../../src/model/index.ts";
import { healthySwarm } from "../../cli/problems/support.ts";

const hourMs = 3_600_000;
const gib = 2 ** 30;

test("a busy CPU and a filling disk are worded once, renewed after half an hour, and end with the setting", async () => {
  const { change, list, clock, control, writer, store } = await healthySwarm();
  const setTo = (earlyWarnings: string) =>
    change(({ tx }) =>
      tx.put("cluster", Cluster.fromPartial({ ...tx.cluster, spec: { ...tx.cluster?.spec, earlyWarnings } })),
    );
  await setTo("off");
  const startMs = clock.now();
  const column = ({ sinceMs, untilMs, stepMs = 1 }: PastRange, valueAt: (hours: number) => number) =>
    Array.from({ length: (untilMs - sinceMs) / stepMs }, (_, at) =>
      valueAt((sinceMs + at * stepMs - startMs) / hourMs),
    );
  const isWorker = (id: string) => control.view.table("node").get(id)?.description?.hostname === "h2";
  const sizes = { skep: 100, engine: 100 };
  const pastUsage = {
    host: async (id: string, range: PastRange) => ({
      CPUShare: column(range, (hours) => (hours > -1.5 && isWorker(id) ? 0.99 : 0.1)),
      MemoryShare: column(range, () => 0.5),
    }),
    disks: async (id: string, range: PastRange) => ({
      Disks: Object.entries(sizes).map(([Use, size]) => ({
        Use,
        Path: `/var/lib/${Use}`,
        UsedBytes: column(range, (hours) => (isWorker(id) ? 80 + hours / 2 : 10) * gib),
        TotalBytes: column(range, () => size * gib),
      })),
    }),
  };
  const usageOn = () => ({ Services: { s1: { NanoCPUs: 1.9e9 } } });
  const time = new SwarmTime(clock, () => []);
  const loop = new WarningLoop({ store, writer, clock, time, pastUsage, usageOn } as never);
  const over = new AbortController();
  onTestFinished(() => over.abort());
  loop.run(over.signal).catch(() => undefined);
  const messages = async () => (await list()).Problems.map(({ Message }) => Message);

  await clock.advance(60_000);
  expect(await messages()).toEqual([]);
  await setTo("on");
  await clock.advance(60_000);
  expect(await messages()).toEqual([
    "The CPU of h2 has stayed nearly full: 99% in the last hour. Largest services: web (1.9 CPUs).",
    "On h2, the disk with the engine's directory /var/lib/engine will be full in 40 hours at its recent rate of 12 GiB a day. It is 80% full, with 20 GiB left.",
  ]);
  const { version } = store;
  await clock.advance(28 * 60_000);
  expect(store.version).toBe(version);
  await clock.advance(3 * 60_000);
  expect(store.version).toBe(version + 1);
  // Skep's directory on a smaller disk of its own fills first.
  sizes.skep = 90;
  await clock.advance(31 * 60_000);
  expect((await messages()).at(-1)).toMatch(/\/var\/lib\/skep will be full in 1\d hours/);
  await setTo("off");
  await clock.advance(1_000);
  expect([...store.table("node").all()].flatMap(({ warnings }) => warnings)).toEqual([]);
});

test("the time that each look reads costs no pass over the nodes, also under a new leader", async () => {
  const { clock } = await healthySwarm();
  const offsets = vi.fn(() => [0, undefined, undefined]);
  const time = new SwarmTime(clock, offsets, [7_000]);
  expect(time.nowMs).toBe(clock.now() + 7_000);
  expect(offsets).not.toHaveBeenCalled();
});
