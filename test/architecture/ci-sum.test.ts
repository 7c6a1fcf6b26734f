import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, test } from "vitest";

describe("the summary line of CI", () => {
  const good = { numPassedTests: 7, numFailedTests: 0, numPendingTests: 2, numTodoTests: 1 };
  const assertionResults = [{ fullName: "adds", status: "failed", failureMessages: ["1 is not 2"] }];
  const testResults = [{ name: "sum.test.ts", status: "failed", message: "", assertionResults }];
  const red = { numPassedTests: 3, numFailedTests: 2, numPendingTests: 0, numTodoTests: 0, testResults };

  test.each([
    { title: "green", redSteps: 0, reports: [good, good], line: "14 passed, 0 failed, 6 skipped", status: 0 },
    { title: "a failed test", redSteps: 1, reports: [good, red], line: "10 passed, 2 failed, 3 skipped", status: 1 },
    { title: "a red step without one", redSteps: 2, reports: [good], line: "7 passed, 2 failed, 3 skipped", status: 1 },
    { title: "nothing at all", redSteps: 0, reports: [], line: "0 passed, 0 failed, 0 skipped", status: 1 },
  ])("$title", ({ redSteps, reports, line, status }) => {
    const directory = mkdtempSync(join(tmpdir(), "skep-ci-sum-"));
    reports.forEach((report, at) => writeFileSync(join(directory, `${at}.json`), JSON.stringify(report)));
    const run = spawnSync(process.execPath, ["scripts/ci-sum.mjs", String(redSteps), directory], { encoding: "utf8" });
    rmSync(directory, { recursive: true });
    expect(run.stdout.trimEnd().split("\n").at(-1)).toBe(line);
    expect(run.stdout.includes("adds: 1 is not 2")).toBe(reports.includes(red));
    expect(run.status).toBe(status);
  });

  test("names a failure of a second run, and counts only its step", () => {
    const directory = mkdtempSync(join(tmpdir(), "skep-ci-sum-"));
    writeFileSync(join(directory, "0.json"), JSON.stringify(good));
    writeFileSync(join(directory, "haproxy.again"), JSON.stringify(red));
    const { stdout } = spawnSync(process.execPath, ["scripts/ci-sum.mjs", "1", directory], { encoding: "utf8" });
    rmSync(directory, { recursive: true });
    expect(stdout).toMatch(/adds: 1 is not 2\n7 passed, 1 failed, 3 skipped\n$/);
  });
});
