import { expect, test } from "vitest";
import { tooOldManagersIn } from "../../src/daemon/too-old.js";
import { SessionState } from "../../src/gen/skep/v1/dispatcher.js";
import { newestLevel } from "../../src/store/index.js";

test.each([
  ["0.1", undefined, { level: newestLevel }, true],
  ["0.2", undefined, { level: newestLevel, overlay: {} }, false],
  ["0.2, before it stored this daemon's description", undefined, { level: 1 }, false],
  ["this release, after all nodes of 0.1 were upgraded at once", 1, { level: newestLevel }, false],
])("a leader of %s", (_, level, description, isTooOld) => {
  expect(tooOldManagersIn(SessionState.fromPartial({ level, node: { description } })) !== undefined).toBe(isTooOld);
});
