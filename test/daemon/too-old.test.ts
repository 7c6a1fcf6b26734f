import { expect, test } from "vitest";
import { tooOldManagersIn } from "../../src/daemon/too-old.js";
import { SessionState } from "../../src/gen/skep/v1/dispatcher.js";

test.each([
  ["0.1 or 0.2", {}, true],
  ["0.6", { level: 6, leaderLevel: 6 }, true],
  ["0.8 beside a manager of 0.6", { level: 6, leaderLevel: 8 }, true],
  ["0.7", { level: 7, leaderLevel: 7 }, false],
  ["0.8 beside a manager of 0.7", { level: 7, leaderLevel: 8 }, false],
])("a leader of %s", (_, state, isTooOld) => {
  expect(tooOldManagersIn(SessionState.fromPartial(state)) !== undefined).toBe(isTooOld);
});
