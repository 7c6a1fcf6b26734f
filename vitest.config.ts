import { readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { relative, resolve } from "node:path";
import process from "node:process";
import { defineConfig } from "vitest/config";
import { BaseSequencer, type TestSpecification } from "vitest/node";
import { parseTimes, timesPath } from "./scripts/test-times/list.ts";
import { timesReporter } from "./scripts/test-times/reporter.ts";
import "./test/support/offline.ts";

// No test may download from a public server.
process.env["SKEP_DOWNLOAD_MIRROR"] = "file:///nonexistent";
// Vitest stores a token there, and the tests leave nothing outside the checkout.
process.env["XDG_DATA_HOME"] = resolve(".cache/data");
// Tests compare the modes of files that they write.
process.umask(0o022);

/**
 * Ends a test or a hook that hangs. It does not measure speed, because a busy machine may take minutes. Scenarios have
 * their own limits in virtual time.
 */
const hangsMs = 300_000;

/** These tests wait on real sockets and processes, or need root, an installed program or the public Compose files. */
const integration = [
  "test/{daemon,rpc,api/host,manager/certificates/host,worker/sites/host}/**/*.test.ts",
  "test/api/{access/deployer/certificates,certificates,cli,kept,modes}.test.ts",
  "test/architecture/{coverage,programs,wire-format,workflows}.test.ts",
  "test/cli/{machines,project-files/deploys,volumes/restore}.test.ts",
  "test/compose/{real-stacks,specification}.test.ts",
  "test/manager/{ca/rotation,service-metrics}.test.ts",
  "test/restic/host.test.ts",
  "test/scripts/{steps,test-run}.test.ts",
  "test/store/certificates/bundle.test.ts",
  "test/worker/{backups/checkouts,container-network,kill-command,payloads,prober}.test.ts",
];

const times = parseTimes(readFileSync(timesPath, "utf8"));

/** An in-process file that takes longer is left out of `npm test`. */
const fastSecondsMax = 0.8;
const slow = [...times].filter(([, seconds]) => seconds > fastSecondsMax).map(([file]) => file);

/** These tests use only virtual time. CI runs them at idle priority, where one may get no CPU time for minutes. */
const simulation = ["test/{sim,scenarios,seeds}/**/*.test.ts"];
const idleLimits = { testTimeout: 3_600_000, hookTimeout: 3_600_000 };

/** Six daemons on the embedded engine do the main job. The test builds dist/ again, which no fast test reads. */
const mainJob = ["test/e2e/manual/demo-embedded.test.ts"];

/** These tests on real hosts build dist/ again or measure short times, so nothing runs beside them. */
const alone = ["test/e2e/{managers/failover,install/pack,install/systemd}.test.ts"];

/** Starts the slowest files first, so that no core is idle at the end. A new file counts as slow. */
class SlowFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const secondsOf = ({ moduleId }: TestSpecification): number => times.get(relative(".", moduleId)) ?? 9_999;
    const slowFirst = files.toSorted((a, b) => secondsOf(b) - secondsOf(a));
    // A process is reused only within a project, so a project's files stay together.
    const projects = [...new Set(slowFirst.map(({ project }) => project))];
    return projects.flatMap((project) => slowFirst.filter((file) => file.project === project));
  }
}

/** Only `npm run test:areas` and `npm run test:release` run these tests on real hosts. */
const long = ["test/e2e/**/*.long.test.ts"];
/** These build dist/ again, look for leftover hosts, or raise their CPU priority and would starve the hosts of other files. */
const longAlone = [
  "test/e2e/{manual/{demo,demo-engine,postgres},harness/hosts,daily-work/full-streams,install/{machine,old-kernel}}.long.test.ts",
];

const onHosts = { testTimeout: 180_000, hookTimeout: 180_000, expect: { poll: { timeout: 60_000, interval: 250 } } };
const sideBySide = { ...onHosts, maxWorkers: 2, sequence: { groupOrder: 1 } };
const oneByOne = { ...onHosts, maxWorkers: 1, sequence: { groupOrder: 2 } };
/** Long tests import large images and start databases while another file runs. */
const longLimits = { testTimeout: 600_000, hookTimeout: 600_000 };

/** These projects also run on a bare machine. They use no installed program, and leave no cache in HOME. */
const bare = { env: { SKEP_BARE_TESTS: "true", XDG_CACHE_HOME: resolve(".cache") } };

/** While a file waits for a socket or a process, another file can use the core. */
const mostlyWaiting = { maxWorkers: 2 * availableParallelism(), sequence: { groupOrder: 3 } };

const inProcess = {
  // Files share a worker's modules, because loading them for each file takes longer than most tests do.
  isolate: false,
  // Node imports the files itself. Vite needs much longer to transform them, and turns each use of an import into a call.
  experimental: { viteModuleRunner: false, nodeLoader: false },
  execArgv: ["--import", "./test/support/track-imports.ts"],
  setupFiles: ["test/support/many-listeners.ts", "test/support/instant-imports.ts", "test/support/fast-check.ts"],
  testTimeout: hangsMs,
  hookTimeout: hangsMs,
  // For answers that come over a real socket.
  expect: { poll: { timeout: 60_000 } },
};

/** A simulated cluster makes much short-lived garbage. A larger young generation saves a sixth of the CPU time. */
const simulating = { execArgv: [...inProcess.execArgv, "--min-semi-space-size=128", "--max-semi-space-size=128"] };

const report = `.cache/tests/${Date.now()}`;

export default defineConfig({
  test: {
    maxWorkers: availableParallelism(),
    // Caches transformed files for the next project and the next run.
    fsModuleCache: true,
    fsModuleCachePath: ".cache/vitest",
    // `.ci/run` adds the reports up.
    reporters: ["default", ...(process.env["CI"] ? ["json"] : []), timesReporter(`${report}.tsv`)],
    outputFile: `${report}.json`,
    globalSetup: ["test/support/notice.ts"],
    sequence: { sequencer: SlowFirst },
    projects: [
      {
        test: {
          ...inProcess,
          ...bare,
          name: "fast",
          include: ["test/**/*.test.ts"],
          exclude: ["test/e2e/**", ...slow, ...simulation, ...integration],
        },
      },
      { test: { ...onHosts, ...bare, name: "main-job", include: mainJob, testTimeout: 2 * hangsMs } },
      {
        test: {
          ...inProcess,
          ...bare,
          ...simulating,
          name: "slow",
          include: slow,
          exclude: ["test/e2e/**", ...simulation, ...integration],
        },
      },
      { test: { ...inProcess, ...bare, ...simulating, ...idleLimits, name: "simulation", include: simulation } },
      { test: { ...inProcess, ...mostlyWaiting, name: "integration", include: integration } },
      {
        test: {
          ...sideBySide,
          name: "e2e",
          include: ["test/e2e/**/*.test.ts"],
          exclude: [...mainJob, ...alone, ...long],
        },
      },
      { test: { ...oneByOne, name: "e2e-alone", include: alone } },
      { test: { ...sideBySide, ...longLimits, name: "long", include: long, exclude: longAlone } },
      { test: { ...oneByOne, ...longLimits, name: "long-alone", include: longAlone } },
    ],
  },
});
