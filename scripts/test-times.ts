// `npm run test:times` copies the newest measured time of each test file from .cache/tests to test/times.tsv, and checks
// the budgets. With `--check`, it only checks. See docs/internals/testing.md.

import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { testFiles } from "./test-run/files.js";
import { budgetErrors, budgetedFiles, budgets, spentSeconds } from "./test-times/budget.js";
import { formatTimes, parseTimes, type Times, timesPath } from "./test-times/list.js";

const reports = ".cache/tests";

if (!process.argv.includes("--check")) refresh();
// The times decide which files are fast, so list the files after the refresh.
const files = testFiles();
const times = read(timesPath);
for (const budget of budgets)
  console.log(`${budget.command}: ${spentSeconds(budget, files, times)} of ${budget.secondsMax} s`);
for (const error of budgetErrors(files, times)) {
  console.error(error);
  process.exitCode = 1;
}

function refresh(): void {
  // Each report is named after the time of its run, so later ones replace earlier ones.
  const names = (existsSync(reports) ? readdirSync(reports) : []).filter((name) => name.endsWith(".tsv")).sort();
  const all = [timesPath, ...names.map((name) => `${reports}/${name}`)].flatMap((path) => [...read(path)]);
  const paths = new Set(budgetedFiles(testFiles()).map(({ file }) => file));
  writeFileSync(timesPath, formatTimes(new Map(all.filter(([file]) => paths.has(file)))));
}

function read(path: string): Times {
  return parseTimes(readFileSync(path, "utf8"));
}
