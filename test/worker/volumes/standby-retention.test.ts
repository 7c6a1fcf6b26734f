// Which snapshots a standby keeps while its data grows, shrinks or vanishes.

import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  afterMeasurement,
  anchorOf,
  type KeptSnapshot,
  retained,
} from "../../../src/worker/volumes/standby/retention.ts";

const megabyte = 1024 * 1024;

/** Receives and measures one snapshot a minute, and returns the sizes of those that stay. */
function play(sizes: readonly number[], older = 100): readonly (number | undefined)[] {
  let snapshots: readonly KeptSnapshot[] = [];
  for (const [at, size] of sizes.entries()) {
    const snapshot = { epoch: 1, sequence: at, uuid: `u${at}`, timeMs: at * 60_000, members: [], isReceived: true };
    const contents = { data: { bytes: size * megabyte, files: size > 0 ? 100 : 0, older, lastWriteMs: 0 } };
    ({ snapshots } = afterMeasurement([...snapshots, snapshot], snapshot, contents));
    snapshots = retained(snapshots, [anchorOf(snapshots)?.uuid], snapshot.timeMs);
  }
  return snapshots.map(({ sequence }) => sizes[sequence]);
}

test("data that vanishes within minutes leaves a snapshot with nine tenths of it, whatever follows", async () => {
  const sizes = (min: number, max: number, maxLength: number) => fc.array(fc.integer({ min, max }), { maxLength });
  await fc.assert(
    fc.property(sizes(1, 1_000, 20), sizes(0, 899, 10), sizes(0, 1_000, 100), (growth, removal, later) => {
      const kept = play([...growth.toSorted((a, b) => a - b), 1_000, ...removal, 0, ...later]);
      expect(kept).toContain(1_000);
      expect(kept.length).toBeLessThanOrEqual(10);
    }),
  );
});

test("data that grows leaves one snapshot, and a database that starts anew two", () => {
  expect(play([1, 5, 5, 100])).toEqual([100]);
  expect(play([40, 41], 0)).toEqual([40, 41]);
});

test("a held snapshot goes after a week", () => {
  expect(play([100, ...Array<number>(7 * 24 * 60 + 2).fill(0)])).toEqual([0]);
});
