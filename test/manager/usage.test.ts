// The ring buffers of the usage history, and their bounds.

import { expect, test } from "vitest";
import { Histories } from "../../src/manager/usage/histories.ts";

const sample = (NanoCPUs: number) => ({ NanoCPUs, MemoryBytes: 1, RxBytesPerSecond: 2, TxBytesPerSecond: 3 });

function record(histories: Histories, tick: number, ids: readonly string[], value = 1): void {
  Array.from(histories.record(tick, new Map(ids.map((id) => [id, sample(value)])), () => true));
}

test("a series keeps one hour, and shows gaps instead of the hour before", () => {
  const histories = new Histories(9, 1, () => expect.unreachable());
  for (let tick = 0; tick <= 1_000; tick++) if (tick !== 999) record(histories, tick, ["a"], tick);
  const { Times, NanoCPUs, TxBytesPerSecond } = histories.read("a", 1_001, 5_000);
  expect([Times.length, Times[0], NanoCPUs[0], TxBytesPerSecond[0]]).toEqual([360, 6_425, 642, 3]);
  expect(NanoCPUs.slice(-4)).toEqual([998, null, 1_000, null]);
});

test("a point is the mean of its samples", () => {
  const histories = new Histories(9, 6, () => expect.unreachable());
  for (const tick of [3, 4, 5, 6]) record(histories, tick, ["a"], 10 * tick);
  expect(histories.read("a", 6, 0)).toMatchObject({ Times: [0, 60], NanoCPUs: [40, 60] });
});

test("full histories drop objects without a sample first, and are empty after an hour without samples", () => {
  const surpluses: number[] = [];
  const histories = new Histories(2, 1, (count) => surpluses.push(count));
  const keptAfter = (tick: number, ...ids: string[]) => {
    record(histories, tick, ids);
    return ["a", "b", "c"].filter((id) => histories.read(id, tick, 0).Times.length > 0);
  };
  expect(keptAfter(1, "a", "b", "c")).toEqual(["a", "b"]);
  expect(keptAfter(2, "b", "c")).toEqual(["b", "c"]);
  expect(keptAfter(3, "c")).toEqual(["c"]);
  expect(keptAfter(362)).toEqual(["c"]);
  expect([keptAfter(363), surpluses]).toEqual([[], [1]]);
});
