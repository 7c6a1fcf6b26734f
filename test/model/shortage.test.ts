import { expect, test } from "vitest";
import { type DiskRoom, type Shortage, shortageAfter } from "../../src/model/index.ts";

const short: DiskRoom = { lackingBytes: 100, deletableBytes: 300, isBorrowed: false };

/** Measures once a minute for 70 minutes, and returns the minutes with a deletion. */
function deletions(roomAt: (minute: number) => Partial<DiskRoom>): number[] {
  let shortage: Shortage = {};
  return Array.from({ length: 70 }, (_, minute) => minute).filter((minute) => {
    shortage = shortageAfter(shortage, { ...short, ...roomAt(minute) }, minute * 60_000);
    return shortage.mustDelete;
  });
}

test("history is deleted only for a shortage that lasts, is not borrowed, and that the deletion ends", () => {
  expect(deletions(() => ({}))).toEqual([30, 61]);
  expect(deletions((minute) => (minute % 25 === 0 ? { lackingBytes: 0 } : {}))).toEqual([]);
  expect(deletions((minute) => ({ isBorrowed: minute < 35 }))).toEqual([65]);
  expect(deletions(() => ({ deletableBytes: 99 }))).toEqual([]);
  expect(deletions((minute) => ({ lackingBytes: minute < 50 ? 1_000 : 300 }))).toEqual([50]);
});
