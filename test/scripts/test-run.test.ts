import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { type Job, releaseJobs, shardOf, soakJobs } from "../../scripts/test-run/jobs.js";
import { type RunOptions, runJobs } from "../../scripts/test-run/runner.js";

describe("the list of jobs", () => {
  const projectOf = (name: string) => (name.includes(".long.") ? "long" : (name.split("/")[0] ?? ""));
  const files = readdirSync("test", { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".test.ts"))
    .map((name) => ({ file: `test/${name}`, projectName: projectOf(name) }));
  const jobs = releaseJobs(files);
  const namesOf = (all: readonly Job[]) => all.map(({ name }) => name).sort();

  test("a release run has CI and every long file", () => {
    const long = files.map(({ file }) => file).filter((file) => file.includes(".long."));
    expect(namesOf(jobs)).toEqual(expect.arrayContaining([".ci/run", ...long]));
  });

  test("each soak size is a variable that its file reads", () => {
    for (const { command, env = {} } of soakJobs(files)) {
      const sizes = Object.keys(env).filter((key) => key !== "SKEP_BR_NETFILTER");
      for (const key of sizes) expect(readFileSync(command.at(-1) ?? "", "utf8")).toContain(`process.env["${key}"]`);
    }
  });

  test("a variant of a deleted file is an error", () => {
    expect(() => releaseJobs([])).toThrow("property.test.ts does not exist");
  });

  test("each file runs in its own project, because vitest finds it in no other", () => {
    const wrong = jobs.filter(({ command }) =>
      files.some(({ file, projectName }) => command.at(-1) === file && command.at(-2) !== projectName),
    );
    expect(namesOf(wrong)).toEqual([]);
  });

  test("the shards have each job once, however a machine orders the files", () => {
    expect(namesOf([...shardOf(jobs, "1/3"), ...shardOf(jobs, "2/3"), ...shardOf(jobs.toReversed(), "3/3")])).toEqual(
      namesOf(jobs),
    );
  });

  test.each(["0/2", "3/2", "2", "1/9999"])("the shard %s is refused", (shard) => {
    expect(() => shardOf(jobs, shard)).toThrow("expected INDEX/COUNT");
  });
});

describe.runIf(process.platform === "linux")("the runner", () => {
  let work: string;
  beforeEach(() => void (work = mkdtempSync(join(tmpdir(), "skep-test-run-"))));
  afterEach(() => {
    rmSync(work, { recursive: true });
    vi.unstubAllEnvs();
  });

  const job = (name: string, script = ""): Job => ({
    name,
    command: ["sh", "-c", `cd "$0"; printf ${name} >> started; ${script}`, work],
  });
  const started = () => readFileSync(join(work, "started"), "utf8");

  async function run(jobs: readonly Job[], options: Partial<RunOptions> = {}) {
    const { signal } = new AbortController();
    const usual = {
      root: join(work, "runs"),
      commit: "one",
      lanes: { min: 1, max: 1 },
      hasSpareCpu: async () => true,
      signal,
      isUnchanged: () => true,
      onResult() {},
    };
    const results = await runJobs(jobs, { ...usual, ...options });
    return Object.fromEntries(results.map(({ name, hasPassed }) => [name, hasPassed]));
  }

  test("gives each job its own seeds, and logs them", async () => {
    vi.stubEnv("SIM_SEED_OFFSET", "0");
    await run(["a", "b"].map((name) => job(name, "echo $SIM_SEED_OFFSET >> offsets")));
    const offsets = readFileSync(join(work, "offsets"), "utf8").trim().split("\n");
    expect(new Set(["0", ...offsets]).size).toBe(3);
    const logs = readdirSync(work, { recursive: true, encoding: "utf8" }).filter((path) => path.endsWith("output.log"));
    const logged = logs.map((path) => /SIM_SEED_OFFSET=(\d+)/.exec(readFileSync(join(work, path), "utf8"))?.[1]);
    expect(new Set(logged)).toEqual(new Set(offsets));
  });

  test("resumes with the interrupted job, and retries no failure", async () => {
    const stop = new AbortController();
    const jobs = [job("a"), job("b", "echo why; false"), job("c", "[ -e was ] || { : > was; sleep 999; }"), job("d")];
    const first = run(jobs, { signal: stop.signal });
    await expect.poll(() => existsSync(join(work, "was"))).toBe(true);
    stop.abort();
    expect(await first).toEqual({ a: true, b: false });
    expect(await run(jobs)).toEqual({ a: true, b: false, c: true, d: true });
    expect(started()).toBe("abccd");
    expect(readFileSync(join(work, "runs/one/b/output.log"), "utf8")).toMatch(/^To draw .*\nwhy\n$/);
  });

  test("uses another commit's results only to start the longest job first", async () => {
    mkdirSync(join(work, "runs/old/b"), { recursive: true });
    writeFileSync(join(work, "runs/old/b/result.json"), JSON.stringify({ name: "b", hasPassed: true, seconds: 9 }));
    expect(await run([job("a"), job("b", "false")])).toEqual({ a: true, b: false });
    expect(started()).toBe("ba");
  });

  test("runs two jobs at once, but none beside an exclusive job", async () => {
    const meeting = (name: string, other: string) => job(name, `until grep -q ${other} started; do sleep 0.01; done`);
    const exclusive = { ...job("x", "sleep 0.2; grep -qx x started"), mode: "exclusive" as const };
    expect(await run([meeting("a", "b"), exclusive, meeting("b", "a")], { lanes: { min: 2, max: 2 } })).toEqual({
      a: true,
      b: true,
      x: true,
    });
  });

  test("runs an idle job at idle priority beside an exclusive one, but not beside one that must be alone", async () => {
    const jobs: Job[] = [
      { ...job("i", "chrt -p $$ | grep -q SCHED_IDLE && until grep -q x started; do sleep 0.01; done"), mode: "idle" },
      { ...job("x", "until grep -q i started; do sleep 0.01; done"), mode: "exclusive" },
      { ...job("a", "sleep 0.2; grep -qx a started"), mode: "alone" },
    ];
    expect(await run(jobs)).toEqual({ i: true, x: true, a: true });
  });

  test("starts a slow job first without earlier results", async () => {
    await run([job("a"), { ...job("b"), isSlow: true }]);
    expect(started()).toBe("ba");
  });

  test("adds a lane only when CPU time is left over", async () => {
    const seen: string[] = [];
    async function hasSpareCpu() {
      await expect.poll(started).not.toBe("");
      return seen.push(started()) === 3;
    }
    await run([job("a", "until grep -q b started; do sleep 0.01; done"), job("b")], {
      lanes: { min: 1, max: 2 },
      hasSpareCpu,
    });
    expect([...seen, started()]).toEqual(["a", "a", "a", "ab"]);
  });

  test("stops the processes that a killed job leaves behind", async () => {
    const worker = "(trap ': > stopped; exit' TERM; kill -KILL $$; for i in $(seq 99); do sleep 1; done) & wait";
    expect(await run([job("a", worker)])).toEqual({ a: false });
    await expect.poll(() => existsSync(join(work, "stopped"))).toBe(true);
  });

  test("starts each job in its own session", async () => {
    expect(await run([job("a", `[ "$(cut -d ' ' -f 6 /proc/$$/stat)" = $PPID ]`)])).toEqual({ a: true });
  });

  test("records nothing once the checkout has changed", async () => {
    const isUnchanged = () => !existsSync(join(work, "edit"));
    expect(await run([job("a"), job("b", ": > edit"), job("c")], { isUnchanged })).toEqual({ a: true });
  });

  test("requires real hosts, and ignores the caller's test variables", async () => {
    vi.stubEnv("SKEP_CHECKOUT", "/another");
    const check = job("a", '[ "$SKEP_CHECKOUT,$SKEP_REAL_HOSTS,$SKEP_ENGINE" = ,required,26 ]');
    expect(await run([{ ...check, env: { SKEP_ENGINE: "26" } }])).toEqual({ a: true });
  });
});
