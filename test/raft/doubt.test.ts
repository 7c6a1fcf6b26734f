import { expect, test } from "vitest";
import { Doubt } from "../../src/raft/doubt.js";

const never = new Promise<never>(() => {});

const aDoubt = (): Doubt => new Doubt({ electionTicks: 10, heartbeatTicks: 1, tickMs: 100 });

test("a leadership check ends with its own answer or with the leadership, and not with an earlier answer", async () => {
  const doubt = aDoubt();
  let told = 0;
  const first = Promise.resolve();
  doubt.open(first, () => (told += 1));
  doubt.open(never, () => (told += 1));
  await first;
  expect([doubt.isOpen, told]).toEqual([true, 0]);
  doubt.open(Promise.resolve(), () => (told += 1));
  await first;
  expect([doubt.isOpen, told]).toEqual([false, 1]);
  doubt.open(never, () => {});
  doubt.end();
  expect(doubt.isOpen).toBe(false);
});

test("an unanswered leadership check is repeated", async () => {
  const doubt = aDoubt();
  doubt.open(Promise.reject(new Error("no answer")), () => {});
  await Promise.resolve();
  expect([doubt.isOpen, doubt.isUnanswered]).toEqual([true, true]);
});
