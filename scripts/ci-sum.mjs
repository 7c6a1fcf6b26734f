// Prints the slowest files and the failures in vitest's JSON reports, and in the last line `N passed, N failed, N skipped`.
//   node scripts/ci-sum.mjs STEPS FOLDER
// STEPS are those that failed. One without a failed test (lint, a build …) counts as a failure.
// A report named `*.again` is of tests that ran a second time, with another program. It is not counted.
// The tests in idle.json ran at idle priority, so their durations mean nothing.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";

const [redSteps, directory] = process.argv.slice(2);
const read = (ending) =>
  readdirSync(directory).flatMap((name) =>
    name.endsWith(ending) ? JSON.parse(readFileSync(join(directory, name), "utf8")) : [],
  );
const reports = read(".json");
const results = [...reports, ...read(".again")].flatMap(({ testResults = [] }) => testResults);
const all = (field) => reports.reduce((sum, report) => sum + report[field], 0);

const idle = new Set(read("idle.json").flatMap(({ testResults }) => testResults.map(({ name }) => name)));
const durations = results
  .filter(({ name }) => !idle.has(name))
  .map(({ name, startTime, endTime }) => ({ name, seconds: (endTime - startTime) / 1_000 }));
for (const { name, seconds } of durations.sort((a, b) => b.seconds - a.seconds).slice(0, 10))
  console.log(`${seconds.toFixed().padStart(5)} s  ${name}`);

for (const { name, status, message, assertionResults } of results) {
  if (status !== "failed") continue;
  console.log(`FAIL ${name} ${message}`);
  for (const { fullName, failureMessages } of assertionResults.filter((each) => each.status === "failed"))
    console.log(`  ${fullName}: ${failureMessages.join("\n").slice(0, 2_000)}`);
}

const passed = all("numPassedTests");
const skipped = all("numPendingTests") + all("numTodoTests");
const failed = all("numFailedTests") || Number(redSteps);
console.log(`${passed} passed, ${failed} failed, ${skipped} skipped`);
process.exitCode = failed === 0 && passed > 0 ? 0 : 1;
