import { expect, test } from "vitest";
import { untilAborted } from "../../../src/base/index.js";
import { whileRoomIsLeft } from "../../../src/worker/volumes/transfer/host/room.js";

const { signal } = new AbortController();

test("a copy ends before its next step would take the disk's reserve", async () => {
  const free = [400e6, 300e6, 200e6, 100e6, 0];
  const copy = whileRoomIsLeft(async () => ({ bytes: free.shift() ?? 0 }), untilAborted, signal);
  await expect(copy).rejects.toThrow("no room for the staging copy: only 100 MB were left");
});

test("a copy that takes no space goes on, also on a nearly full disk", async () => {
  let looks = 0;
  const measure = async () => ({ bytes: 1e6 + ++looks });
  const work = () => expect.poll(() => looks).toBeGreaterThan(3);
  await whileRoomIsLeft(measure, work, signal);
});
