// `npm run test:release` runs every test on one commit, and `npm run test:soak` runs the large sizes.
// See docs/internals/testing.md.

import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { statSync } from "node:fs";
import { createServer } from "node:net";
import { cpus } from "node:os";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { testFiles } from "./test-run/files.js";
import { type Job, releaseJobs, shardOf, soakJobs } from "./test-run/jobs.js";
import { type Result, runJobs } from "./test-run/runner.js";

const lanes = { min: 2, max: 4 };
const cpuSampleMs = 8_000;
const spareCoresMin = 0.4;

await main().catch((error: unknown) => {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 2;
});

async function main(): Promise<void> {
  const { values: flags } = parseArgs({
    options: { soak: { type: "boolean" }, list: { type: "boolean" }, shard: { type: "string", default: "1/1" } },
  });
  const jobs = shardOf((flags.soak ? soakJobs : releaseJobs)(testFiles()), flags.shard);
  if (flags.list) return console.log(jobs.map(({ name }) => name).join("\n"));
  const commit = cleanCommit();
  if (commit === undefined) throw new Error("Results are recorded for a commit. Commit your changes first.");
  if (process.getuid?.() !== 0) throw new Error("The real-host tests need root.");
  await lockCheckout();

  execFileSync("npm", ["run", "programs", "--", "--apps", "--machine"], { stdio: "inherit" });
  execFileSync("bash", ["scripts/engines.sh", "26"], { stdio: "inherit" });
  execFileSync("npm", ["run", "build"], { stdio: "inherit" });

  const stop = new AbortController();
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => stop.abort());
  const root = resolve(".cache/test-runs");
  console.log(`The results and logs go to ${root}/${commit}`);
  const isUnchanged = (): boolean => cleanCommit() === commit;
  const results = await runJobs(jobs, {
    root,
    commit,
    lanes,
    hasSpareCpu,
    signal: stop.signal,
    isUnchanged,
    onResult: print,
  });
  summarize(jobs, results);
  if (!isUnchanged()) throw new Error(`The run stopped, because the checkout no longer equals ${commit}.`);
}

/** A second run would rebuild dist/ and overwrite the results. The kernel frees an abstract socket with its process. */
async function lockCheckout(): Promise<void> {
  const { dev, ino } = statSync(".");
  const server = createServer().listen(`\0skep-test-run-${dev}-${ino}`).unref();
  await once(server, "listening").catch((cause: unknown) => {
    throw new Error("Another test run is using this checkout.", { cause });
  });
}

/** Many tests mostly wait for timers. */
async function hasSpareCpu(): Promise<boolean> {
  const idleMs = (): number => cpus().reduce((sum, { times }) => sum + times.idle, 0);
  const before = idleMs();
  await sleep(cpuSampleMs);
  return (idleMs() - before) / cpuSampleMs >= spareCoresMin;
}

function cleanCommit(): string | undefined {
  return outputOf("git", "status", "--porcelain") === "" ? outputOf("git", "rev-parse", "HEAD") : undefined;
}

function summarize(jobs: readonly Job[], results: readonly Result[]): void {
  console.log("\nSlowest jobs:");
  for (const result of results.toSorted((a, b) => b.seconds - a.seconds).slice(0, 10)) print(result);
  const failed = results.filter(({ hasPassed }) => !hasPassed);
  for (const { name, directory } of failed) console.log(`FAILED: ${name}: see ${directory}/output.log`);
  const jobMinutes = Math.round(results.reduce((sum, { seconds }) => sum + seconds, 0) / 60);
  console.log(
    `\nThis run took ${Math.round(process.uptime() / 60)} min. All recorded jobs add up to ${jobMinutes} min.`,
  );
  const passed = results.length - failed.length;
  console.log(`${passed} jobs passed, ${failed.length} failed, ${jobs.length - results.length} not run`);
  process.exitCode = passed === jobs.length ? 0 : 1;
}

function print({ name, hasPassed, seconds }: Result): void {
  console.log(`${hasPassed ? "ok  " : "FAIL"} ${seconds.toFixed().padStart(5)} s  ${name}`);
}

function outputOf(program: string, ...args: readonly string[]): string {
  return execFileSync(program, args, { encoding: "utf8" }).trim();
}
