// The control loops ask `activityOf`, so a new state of a service needs no change in them.

import { readdirSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";

const loops = ["src/manager/orchestrator", "src/manager/autoscaler", "src/manager/insight/problems"];
const asksItself = (source: string): boolean => /\bis(Stopped|Staged)\(|\.stoppedAt\b|\.isHeld\b/.test(source);

test("no control loop asks by itself whether a service is stopped or staged", () => {
  const files = loops.flatMap((directory) =>
    readdirSync(directory, { recursive: true, encoding: "utf8" }).flatMap((path) =>
      path.endsWith(".ts") ? `${directory}/${path}` : [],
    ),
  );

  expect(files).toContain("src/manager/orchestrator/reconcile.ts");
  expect(files.filter((path) => asksItself(readFileSync(path, "utf8")))).toEqual([]);
  expect(asksItself(readFileSync("src/model/services/activity.ts", "utf8"))).toBe(true);
});
