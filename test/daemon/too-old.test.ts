import { expect, test } from "vitest";
import { tooOldManagersIn } from "../../src/daemon/too-old.js";
import { SessionState } from "../../src/gen/skep/v1/dispatcher.js";

test.each([
  ["0.1 or 0.2", undefined, true],
  ["0.3", 3, false],
  ["this release, after all nodes of 0.1 were upgraded at once", 1, false],
])("a leader of %s", (_, level, isTooOld) => {
  expect(tooOldManagersIn(SessionState.fromPartial({ level })) !== undefined).toBe(isTooOld);
});
