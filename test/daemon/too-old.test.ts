import { expect, test } from "vitest";
import { tooOldManagersIn } from "../../src/daemon/too-old.js";
import { SessionState } from "../../src/gen/skep/v1/dispatcher.js";

test.each([
  ["0.1 or 0.2", {}, true],
  ["0.3, or a later one beside a manager of 0.3", { level: 3 }, true],
  ["0.4", { level: 4 }, false],
  ["this release, after all nodes of 0.1 were upgraded at once", { level: 1, leaderLevel: 6 }, false],
])("a leader of %s", (_, state, isTooOld) => {
  expect(tooOldManagersIn(SessionState.fromPartial(state)) !== undefined).toBe(isTooOld);
});
