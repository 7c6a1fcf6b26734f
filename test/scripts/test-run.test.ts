import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { areas } from "../../scripts/test-run/area-table.ts";
import { areaErrors, areasOf, selectChanged, selectNamed } from "../../scripts/test-run/areas.ts";
import { readTree } from "../../scripts/test-run/checkout.ts";
import { hasherOf } from "../../scripts/test-run/inputs.ts";
import { fileJobs, type Job, releaseJobs, shardOf, soakJobs } from "../../scripts/test-run/jobs.ts";
import { jobsToRun, partOf } from "../../scripts/test-run/parts.ts";
import { reachIn } from "../../scripts/test-run/reach.ts";
import {
  formatRecord,
  isEnough,
  parseRecord,
  recordPath,
  type Status,
  statusesOf,
} from "../../scripts/test-run/record.ts";
import { type RunOptions, runJobs } from "../../scripts/test-run/runner.ts";
import { soakCases } from "../../scripts/test-run/soak-cases.ts";

const projectOf = (name: string) => (name.includes(".long.") ? "long" : (name.split("/")[0] ?? ""));
const files = readdirSync("test", { recursive: true, encoding: "utf8" })
  .filter((name) => name.endsWith(".test.ts"))
  .map((name) => ({ file: `test/${name}`, projectName: projectOf(name) }));
const checkout = readTree();
const reach = reachIn(checkout);
const jobs = releaseJobs(files, reach);
const namesOf = (all: readonly Job[]) => all.map(({ name }) => name).sort();

describe("the list of jobs", () => {
  test("a release run has CI and every long file", () => {
    const long = files.map(({ file }) => file).filter((file) => file.includes(".long."));
    expect(namesOf(jobs)).toEqual(expect.arrayContaining([".ci/run", ...long]));
  });

  test("each soak size is a variable that its file reads", () => {
    for (const { command, env = {} } of soakJobs(files)) {
      const sizes = Object.keys(env).filter((key) => !["SKEP_BR_NETFILTER", "SKEP_SCALE"].includes(key));
      for (const key of sizes) expect(readFileSync(command.at(-1) ?? "", "utf8")).toContain(`process.env["${key}"]`);
    }
  });

  test("each soak case is in the soak run, and names areas that exist", () => {
    expect(soakJobs(files).flatMap(({ reads }) => reads)).toEqual(expect.arrayContaining([...soakCases.keys()]));
    expect(Object.keys(areas)).toEqual(expect.arrayContaining([...soakCases.values()].flat()));
  });

  test("a variant that runs one test names a test that exists", () => {
    const named = jobs.flatMap(({ command, reads }) =>
      command.filter((word) => word.startsWith("--testNamePattern=")).map((word) => [word.split("=")[1], reads]),
    );
    expect(named.length).toBeGreaterThan(0);
    for (const [name, reads] of named)
      expect(
        [...reach(reads)].some((path) => checkout.read(path).includes(name)),
        name,
      ).toBe(true);
  });

  test("a variant of a deleted file is an error", () => {
    expect(() => releaseJobs([], reach)).toThrow("property.test.ts does not exist");
  });

  test("each file runs in its own project, because vitest finds it in no other", () => {
    const wrong = jobs.filter(
      ({ command, reads }) =>
        reads !== "everything" &&
        files.some(({ file, projectName }) => command.at(-1) === file && command.at(-2) !== projectName),
    );
    expect(namesOf(wrong)).toEqual([]);
  });

  test("only a long file at its usual size records its time", () => {
    const timed = [...jobs, ...soakJobs(files)].filter(({ command }) => command.join().includes("phases-reporter"));
    expect(namesOf(timed)).toEqual(files.flatMap(({ file }) => (file.includes(".long.") ? file : [])).sort());
  });

  test("the main job runs beside no other file, because it builds dist/ again", () => {
    const all = ["main-job", "e2e"].map((projectName) => ({ file: "a.test.ts", projectName }));
    expect(fileJobs(all).map(({ mode }) => mode)).toEqual(["exclusive", undefined]);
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

describe("what a file reaches", () => {
  const documents = ["README.md", "docs/guides/a.md", "docs/guides/b.md", "docs/reference/c.md"];

  test.each([
    ['import "./helper.ts";', "README.md"],
    ['spawn("scripts/run.sh")', "docs/reference/c.md"],
    ['cp("test/a/tools")', "docs/guides/b.md"],
    ['new URL("../../README.md", import.meta.url)', "README.md"],
    ["read(`docs/guides/$" + "{name}.md`)", "docs/guides/a.md docs/guides/b.md"],
    ['join(root, "../docs/reference")', "docs/reference/c.md"],
    ['readdirSync("docs")', documents.join(" ")],
    ['exampleOf("a#title"); run("b")', "docs/guides/a.md"],
    ['["b#title"].map(exampleOf)', "docs/guides/b.md"],
    ['/** Short. */ read("README.md")', "README.md"],
    ['// README.md\n/**\n * docs/guides/a.md\n */\nimport "../../src/a.ts";', ""],
  ])("%s", (code, expected) => {
    const texts = new Map([
      ...documents.map((path) => [path, ""] as const),
      ["test/a/a.test.ts", code],
      ["test/a/helper.ts", 'import "./a.test.ts"; read("README.md");'],
      ["test/a/tools/check.mjs", 'read("docs/guides/b.md")'],
      ["scripts/run.sh", "# docs/guides/a.md\ncat docs/reference/c.md"],
      ["src/a.ts", 'fail("see docs/guides/a.md")'],
    ]);
    const reached = reachIn({ hashes: texts, read: (path) => texts.get(path) ?? "" })(["test/a/a.test.ts"]);
    expect(documents.filter((path) => reached.has(path)).join(" ")).toBe(expected);
  });
});

describe("the record, after every job has passed", () => {
  const before = hasherOf(checkout, reach, areas);
  const passed = new Map(jobs.map((job) => [job.name, { ...before(job), hasPassed: true, seconds: 1 }]));

  const hasherAfter = (path: string) =>
    hasherOf({ ...checkout, hashes: new Map(checkout.hashes).set(path, "changed") }, reach, areas);
  const after = (path: string) => statusesOf(jobs, passed, hasherAfter(path));
  const missing = (statuses: readonly Status[], isStaleOnly = false) => jobsToRun(statuses, { names: [], isStaleOnly });
  const stateOf = (statuses: readonly Status[], name: string) => statuses.find(({ job }) => job.name === name)?.state;

  test("proves the release, and is no input itself", () => {
    const statuses = statusesOf(jobs, parseRecord(formatRecord(passed, jobs)), before);
    expect([new Set(statuses.map(({ state }) => state)), missing(statuses)]).toEqual([new Set(["proved"]), []]);
    expect([existsSync(recordPath), checkout.hashes.has(recordPath)]).toEqual([true, false]);
  });

  test.each([
    ["src/worker/sites/build.ts", "sites/proxy", "backups/pause", ["ci", "hosts"]],
    ["src/worker/backups/new.ts", "backups/pause", "sites/proxy", ["ci", "data"]],
  ])("%s makes %s stale, and leaves %s likely but not proved", (path, close, distant, parts) => {
    const statuses = after(path);
    const states = [close, distant].map((name) => stateOf(statuses, `test/e2e/${name}.long.test.ts`));
    expect(states).toEqual(["stale", "likely"]);
    expect(new Set(missing(statuses, true).map(partOf))).toEqual(new Set(parts));
    expect(statuses.filter(({ state }) => state === "proved")).toEqual([]);
    const isUsual = (name: string) => !soakCases.has(name);
    expect(namesOf(missing(statuses)).filter(isUsual)).toEqual(namesOf(jobs).filter(isUsual));
  });

  test("a guide repeats only the tests that read it, and CI is proved again once they pass", () => {
    const guide = "docs/guides/staging.md";
    const statuses = after(guide);
    const readers = ["test/e2e/backups/directories.long.test.ts", "test/e2e/manual/website.long.test.ts"];
    const names = namesOf(missing(statuses));
    expect(names).toEqual(expect.arrayContaining(["npm run check", "readers of the manual", ...readers]));
    expect(names).not.toContain(".ci/run");
    expect(names.length).toBeLessThan(10);
    expect(stateOf(statuses, ".ci/run")).toBe("stale");

    const now = hasherAfter(guide);
    const repeated = (hasPassed: boolean) =>
      new Map([
        ...passed,
        ...missing(statuses).map((job) => [job.name, { ...now(job), hasPassed, seconds: 1 }] as const),
      ]);
    expect(statusesOf(jobs, repeated(true), now).every(isEnough)).toBe(true);
    const failed = statusesOf(jobs, repeated(false), now);
    expect([stateOf(failed, ".ci/run"), missing(failed)]).toEqual(["failed", []]);
    expect(namesOf(jobsToRun(failed, { names: readers, isAgain: true }))).toEqual(readers);
    expect(stateOf(statusesOf(jobs, repeated(false), before), readers[0] ?? "")).toBe("stale");
  });

  test("the tests of the manual include those in CI that run its examples", () => {
    expect(jobs.find(({ name }) => name === "readers of the manual")?.command).toContain("test/cli/guides.test.ts");
    expect(jobs.find(({ name }) => name === ".ci/run")?.completedBy).toContain("test/e2e/manual/quick-start.test.ts");
  });

  test("a long test repeats only itself and CI", () => {
    const file = "test/e2e/jobs/attempts.long.test.ts";
    expect(namesOf(missing(after(file)))).toEqual([".ci/run", "npm run check", "readers of the manual", file]);
  });

  test.each(["package-lock.json", "test/e2e/support/new.mjs", "new/file"])("%s leaves nothing proved", (path) => {
    expect(after(path).filter(({ state }) => state === "proved")).toEqual([]);
  });

  test.each([
    ["test/e2e/manual/postgres.long.test.ts", "manual/postgres"],
    ["src/worker/backups/new.ts", "backups/databases backups/faults backups/random-trees"],
    ["test/e2e/support/pool-crashes.ts", "volumes/pool-faults"],
    ["packaging/new.service", "install/machine"],
    ["src/base/index.ts", ""],
    ["test/e2e/support/hosts.ts", ""],
  ])("of the soak cases, %s repeats only: %s", (path, names) => {
    const repeated = namesOf(jobsToRun(after(path), { names: [...soakCases.keys()] }));
    expect(repeated.map((name) => name.replace(/^test\/e2e\/|\.long.*/g, "")).join(" ")).toBe(names);
  });

  test("PostgreSQL's faults are repeated for their example", () => {
    const names = namesOf(missing(after("examples/postgres/compose.yaml")));
    expect(names).toContain("test/e2e/manual/postgres.long.test.ts");
  });

  test("another command or variable makes a job stale", () => {
    const job = jobs.at(-1) ?? expect.unreachable();
    for (const other of [{ command: ["true"] }, { env: { SKEP_ENGINE: "1" } }])
      expect(statusesOf([{ ...job, ...other }], passed, before)[0]?.state).toBe("stale");
  });

  test("has one line for each job that exists, and a damaged line is an error", () => {
    expect(formatRecord(passed, jobs.slice(0, 1))).toMatch(/^\.ci\/run\tpassed\t1\t\w+\t\w+\n$/);
    expect(() => parseRecord("<<<<<<< HEAD\n")).toThrow("<<<<<<< HEAD");
  });

  test("a part chooses its jobs, and an unknown name is an error", () => {
    const statuses = statusesOf(jobs, new Map(), before);
    expect(jobsToRun(statuses, { names: ["data"] })).toEqual(jobs.filter((job) => partOf(job) === "data"));
    expect(() => jobsToRun(statuses, { names: ["constructor"] })).toThrow("ci, data, apps, hosts, machine");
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
    cost: 0,
    reads: [],
    command: ["sh", "-c", `cd "$0"; printf ${name} >> started; ${script}`, work],
  });
  const started = () => readFileSync(join(work, "started"), "utf8");

  async function run(some: readonly Job[], options: Partial<RunOptions> = {}) {
    const { signal } = new AbortController();
    const usual = {
      root: join(work, "runs"),
      lanes: { min: 1, max: 1 },
      hasSpareCpu: async () => true,
      signal,
      isUnchanged: () => true,
      onResult() {},
    };
    const results = await runJobs(some, { ...usual, ...options });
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

  test("reports each result at once, but none for an interrupted job", async () => {
    const stop = new AbortController();
    const reported: string[] = [];
    const all = [job("a"), job("b", "echo why; false"), job("c", ": > was; sleep 999"), job("d")];
    const first = run(all, { signal: stop.signal, onResult: ({ name }) => void reported.push(name) });
    await expect.poll(() => existsSync(join(work, "was"))).toBe(true);
    expect(reported).toEqual(["a", "b"]);
    stop.abort();
    expect(await first).toEqual({ a: true, b: false });
    expect([started(), reported]).toEqual(["abc", ["a", "b"]]);
    expect(readFileSync(join(work, "runs/b/output.log"), "utf8")).toMatch(/^To draw .*\nwhy\n$/);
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
    const all: Job[] = [
      { ...job("i", "chrt -p $$ | grep -q SCHED_IDLE && until grep -q x started; do sleep 0.01; done"), mode: "idle" },
      { ...job("x", "until grep -q i started; do sleep 0.01; done"), mode: "exclusive" },
      { ...job("a", "sleep 0.2; grep -qx a started"), mode: "alone" },
    ];
    expect(await run(all)).toEqual({ i: true, x: true, a: true });
  });

  test("starts a job without a time first, and then the longest", async () => {
    await run([{ ...job("a"), seconds: 1 }, { ...job("b"), seconds: 9 }, job("c")]);
    expect(started()).toBe("cba");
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

describe("the areas", () => {
  const tests = readdirSync("test/e2e", { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".test.ts"))
    .map((name) => `test/e2e/${name}`);
  const homes = "test/e2e/volumes/homes.test.ts";
  const swarm = "test/e2e/support/data-swarm.ts";
  const select = (...changed: readonly string[]) =>
    selectChanged(changed, tests, (path) => (path === homes || path === swarm ? [homes] : []), areas);

  test.each([
    ["src/store/volumes/new.ts", "volumes"],
    ["src/api/routes/sites.ts", "sites"],
    ["src/worker/task-steps/unnamed-volumes.ts", "volumes"],
    ["src/cli/commands/compose/images.ts", "compose images"],
    ["src/worker/task-steps/new.ts", "nodes"],
    ["src/worker/task-steps/confined-new.ts", "access"],
    ["src/manager/orchestrator/update/new.ts", "releases"],
    ["src/api/host/server.ts", "access clients"],
    ["src/manager/capacity.ts", "core"],
    ["packaging/contents.json", "install kernel"],
    ["src/cli/commands/backups/restore-all.ts", "backups disasters"],
    ["test/e2e/networks/new.long.test.ts", "networks"],
    ["test/e2e/networks/zones.test.ts", "internet"],
    ["test/e2e/networks/sidecars.long.test.ts", "compose networks"],
  ])("%s belongs to: %s", (path, names) => {
    expect(areasOf(path, areas).join(" ")).toBe(names);
  });

  test("a source selects its whole area, with the long files", () => {
    const selection = select("src/scheduler/homes/record.ts");
    expect(selection).toEqual(selectNamed(["volumes"], tests, areas));
    expect(selection.tests).toEqual(expect.arrayContaining([homes, "test/e2e/volumes/data.long.test.ts"]));
    expect(selection.tests.filter((path) => !path.startsWith("test/e2e/volumes/"))).toEqual([]);
  });

  test("a test or its helper selects only that test, and a file that no test imports selects its area", () => {
    for (const path of [homes, swarm]) expect(select(path)).toEqual({ areas: [], tests: [homes] });
    expect(select("test/e2e/upgrade/releases/run.sh").areas).toEqual(["upgrade"]);
  });

  test("docs, simulators, other tests and deleted tests select nothing", () => {
    const changed = [
      "docs/guides/sites.md",
      "test/simulator/volumes.ts",
      "test/cli/a.test.ts",
      "test/e2e/sites/a.test.ts",
    ];
    expect(select(...changed)).toEqual({ areas: [], tests: [] });
  });

  test("an unknown name is an error that lists the areas", () => {
    for (const name of ["volume", "constructor"])
      expect(() => selectNamed([name], tests, areas)).toThrow(/no area ".*volumes/);
  });

  test("a file without an area, and an entry without a file, are errors", () => {
    const table = { a: { names: ["sites", "gone"], sources: ["src/api/*", "src/gone/"], tests: ["a/", "!a/left"] } };
    const covered = ["src/x/sites.ts", "src/api/b.ts", "test/simulator/b.ts", "docs/b.md", "test/e2e/a/b.test.ts"];
    const left = [
      "src/x/websites.ts",
      "src/api/x/b.ts",
      "src/simple.ts",
      "test/e2e/b.test.ts",
      "test/e2e/a/left.test.ts",
    ];
    expect(areaErrors([...covered, ...left], table)).toEqual([
      ...left.map((path) => `${path} is in no area.`),
      "The area a lists gone, which matches no file.",
      "The area a lists src/gone/, which matches no file.",
    ]);
  });

  test("each has at most 25 files", () => {
    expect(Object.keys(areas).filter((name) => selectNamed([name], tests, areas).tests.length > 25)).toEqual([]);
  });
});
