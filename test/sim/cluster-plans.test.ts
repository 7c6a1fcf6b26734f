// Shrunk plans of the simulator, each with a rare order of events.

import { expect, test } from "vitest";
import { runPlan } from "../../src/sim/cluster/run.js";

test("all nodes join the mesh when one entry removes the last published port and adds the next", async () => {
  const { failure } = await runPlan({
    seed: 14200,
    managers: 3,
    hosts: 4,
    linkDelayMs: 9,
    isEncoded: false,
    hasSlowEngines: true,
    mix: { loss: 0, repeat: 0.3, delayMsMax: 200, isUnordered: false, lies: 0 },
    isForced: false,
    snapshotEntries: 10000,
    tickMs: 200,
    stableMs: 1500,
    steps: [
      { afterMs: 136, kind: "user", what: "create", detail: 3577642227, lastsMs: 710 },
      { afterMs: 106, kind: "user", what: "create", detail: 1585963870, lastsMs: 7604 },
      { afterMs: 34, kind: "user", what: "label", detail: 3685441870, lastsMs: 7262 },
      { afterMs: 458, kind: "fault", what: "manager dies", detail: 3997722353, lastsMs: 10543 },
      { afterMs: 309, kind: "user", what: "create", detail: 2821523082, lastsMs: 1642 },
      { afterMs: 121, kind: "user", what: "remove", detail: 3913098912, lastsMs: 345 },
      { afterMs: 264, kind: "fault", what: "cut line", detail: 3256959441, lastsMs: 1799 },
      { afterMs: 149, kind: "user", what: "create", detail: 765375348, lastsMs: 10024 },
      { afterMs: 692, kind: "fault", what: "manager pauses", detail: 2981914910, lastsMs: 1124 },
      { afterMs: 3013, kind: "user", what: "remove network", detail: 2094561298, lastsMs: 8501 },
    ],
  });
  expect(failure).toBeUndefined();
});
