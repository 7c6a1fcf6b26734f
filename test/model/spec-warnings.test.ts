import { expect, test } from "vitest";
import { specWarnings } from "../../src/model/index.js";
import { type SimServiceOptions, serviceSpec } from "../../src/sim/cluster/spec.js";

test.each<[string, Partial<SimServiceOptions>, string | undefined]>([
  ["an only copy", {}, "data"],
  ["a volume for each slot", { volume: "data{{.Task.Slot}}", replicas: 3 }, "data1"],
  ["a volume that replicas share on purpose", { replicas: 3 }, undefined],
  ["a read-only volume", { isVolumeReadOnly: true }, undefined],
  ["a job", { mode: "replicated-job" }, undefined],
  ["stop-first", { order: "STOP_FIRST" }, undefined],
])("start-first warns of two writers only where they are unexpected: %s", (_, wish, volume) => {
  const spec = serviceSpec({ name: "db", volume: "data", replicas: 1, order: "START_FIRST", ...wish });
  const expected = expect.stringContaining(`two tasks of db write to the volume ${volume} at the same time`);
  expect(specWarnings(spec)).toEqual(volume === undefined ? [] : [expected]);
});
