// What the leader concludes from a node's answer about a home, and about a home that was given up.

import { expect, test } from "vitest";
import { wallTime } from "../../src/base/index.ts";
import { VolumeCopy } from "../../src/gen/skep/v1/copies.ts";
import { HomeCopyState, Volume } from "../../src/gen/skep/v1/volume.ts";
import { verifiedCopy, withOlderCopy } from "../../src/scheduler/homes/verify.ts";
import { copiesWith, listed } from "../support/copies.ts";
import { memoryStore } from "../support/memory.ts";

const { store } = memoryStore();
type State = keyof typeof HomeCopyState;

test.each<[string, State | undefined, string | undefined, object, State]>([
  ["the same volume", "PRESENT", "a", {}, "PRESENT"],
  ["a pruned volume", "PRESENT", undefined, {}, "MISSING"],
  ["a new volume of that name", "PRESENT", "b", {}, "REPLACED"],
  ["a new volume that a full disk could not mark", "PRESENT", "", {}, "REPLACED"],
  ["the volume is back", "MISSING", "a", {}, "PRESENT"],
  ["a removal through Skep", "PRESENT", undefined, { isRemoved: true }, "OPTIONAL"],
  ["a new volume after a removal through Skep", "PRESENT", "b", { isRemoved: true }, "PRESENT"],
  ["the last service has left", "PRESENT", "a", { isNamed: false }, "OPTIONAL"],
  ["the volume went before its last service", "PRESENT", undefined, { isNamed: false }, "MISSING"],
  ["no task has had it yet", "OPTIONAL", undefined, {}, "OPTIONAL"],
  ["a task had it before the leader asked", "OPTIONAL", undefined, { wasUsed: true }, "MISSING"],
  ["an earlier release's volume", undefined, "b", {}, "PRESENT"],
  ["an earlier release's volume is gone", undefined, undefined, {}, "MISSING"],
  ["an earlier release's unused volume is gone", undefined, undefined, { isNamed: false }, "OPTIONAL"],
])("%s", (_, state, mark, facts, expected) => {
  const row = Volume.fromPartial({ id: "data", home: "n1", copy: state && { state: HomeCopyState[state], mark: "a" } });
  const copy = mark === undefined ? undefined : VolumeCopy.fromPartial({ name: "data", mark });
  const { isNamed, ...answer } = { isNamed: true, isRemoved: false, wasUsed: false, ...facts };
  expect(verifiedCopy(store, row, { ...answer, copy }, isNamed)?.state).toBe(HomeCopyState[expected]);
});

test.each([
  ["wrote after it went down", { usage: { idleMs: 10_000 } }, "has writes", 0],
  [
    "wrote later, by a clock that is a day behind",
    { usage: { idleMs: 10_000, lastWrite: { seconds: 1 } } },
    "has writes",
    0,
  ],
  ["could not read all files", { usage: { idleMs: 90_000, isPartial: true } }, "may have writes", 0],
  ["was off", { usage: { idleMs: 90_000 } }, undefined, 0],
  [
    "has not written, but its container still runs",
    { usage: { idleMs: 90_000 }, containers: [{ isRunning: true }] },
    undefined,
    1,
  ],
])("a home that was given up returns, and %s", (_, copy, warning, watched) => {
  const nowMs = 86_500_000;
  const row = {
    ...Volume.fromPartial({ id: "data", home: "n2" }),
    copies: copiesWith({ abandoned: [{ nodeId: "n1", at: wallTime(nowMs - 60_000) }] }),
  };
  const next = withOlderCopy(store, row, "n1", VolumeCopy.fromPartial(copy), nowMs);
  expect([next.warning, listed(next.row).abandoned.length]).toEqual([
    warning && expect.stringContaining(warning),
    watched,
  ]);
});
