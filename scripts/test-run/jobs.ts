// The jobs of a release run, of a soak run, and of a run of areas.

import { ciBudget, spentSeconds } from "../test-times/budget.ts";
import { runSeconds } from "../test-times/long-budget.ts";
import { isRealHostTest } from "./areas.ts";
import type { TestFile } from "./files.ts";
import { isDocument, type Reach } from "./reach.ts";
import { soakCases } from "./soak-cases.ts";

export interface Job {
  readonly name: string;
  readonly command: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /**
   * What may run beside it. `alone`: nothing, because it replaces node_modules. `exclusive`: only idle jobs, because it
   * rebuilds dist/, looks for leftover hosts or raises its priority. `idle`: it uses only virtual time, and gets the CPU
   * time that exclusive jobs leave. Jobs without a mode run in parallel with each other.
   */
  readonly mode?: "alone" | "exclusive" | "idle" | undefined;
  /** The recorded time of its file. */
  readonly seconds?: number | undefined;
  /** The seconds that it adds to a run on two cores. */
  readonly cost: number;
  /** No file has a recorded time for this work, so `cost` holds only until the job itself has one. */
  readonly isEstimated?: boolean;
  /** The files that it starts from, every file, or every file but the documents. inputs.ts has the rules. */
  readonly reads: readonly string[] | "everything" | "code";
  /** The jobs that repeat each of its steps that reads a document. It is proved only together with them. */
  readonly completedBy?: readonly string[];
  /** It is a soak case. A release repeats it only if its test, example or guide has changed, or one of these areas. */
  readonly soakAreas?: readonly string[] | undefined;
}

/**
 * `factor`: an estimate of how many times as long as usual the file takes. `only`: the name of the one test that reads
 * the variable.
 */
type Variant = readonly [file: string, env: Readonly<Record<string, string>>, factor?: number, only?: string];

const allClis = { SKEP_DOCKER_CLIS: "all" };

/** The files in test/e2e that a release run repeats on another kind of host, or with other clients. */
const hostVariants: readonly Variant[] = [
  ["services/main-job", { SKEP_ENGINE: "installed" }],
  ["services/main-job", { SKEP_ENGINE: "26" }],
  ["nodes/engine", { SKEP_ENGINE: "26" }],
  ["networks/networks", { SKEP_ENGINE: "26" }],
  ["clients/docker-cli", allClis, 2],
  ["clients/docker-stack", allClis, 2],
  ["images/registry", allClis, 1, "the CLI pins the digest"],
  ["shared-swarm/suites", allClis, 0.3, "deploys, uses and removes the stack"],
  ["migration/install.long", { SKEP_ENGINE: "installed" }],
  // The other files of the data path try both values by themselves.
  ...["names", "fast-path.long", "options.long"].map(
    (name): Variant => [`networks/${name}`, { SKEP_BR_NETFILTER: "0" }],
  ),
];

/** CI only opens the data of older releases. A release run also operates their swarms. */
const allReleases: Variant = ["upgrade/releases", { SKEP_RELEASES: "all" }, 3];

/** The properties and simulations that a release run repeats with random seeds, apart from test/seeds. Their time
 * grows with the number of seeds. */
const seedCounts: readonly Variant[] = [
  ["cli/project-property/property", { SIM_SEEDS: "100" }, 105 / 5],
  ["cli/paths-property/property", { SIM_SEEDS: "25" }, 30 / 5],
  ["sim/copies", { SIM_SEEDS: "100" }, 107 / 10],
  ["sim/cut-links", { SIM_SEEDS: "25" }, 25 / 2],
  ["sim/clones", { SIM_SEEDS: "25" }, 25],
];

/** The files in test/e2e whose size has its own variable. */
const soakSizes: readonly Variant[] = [
  ["clients/compose.long", { SKEP_COMPOSE_SEEDS: "1..200" }],
  ["managers/chaos.long", { SKEP_CHAOS_MS: "300000" }],
  ["managers/crash.long", { SKEP_CRASH_KILLS: "100" }],
  ["networks/load", { SKEP_LOAD: "full" }],
];

/** The tests of a file build on each other. Without --bail, those after a failure would each wait for a timeout. */
const vitest = ["node_modules/.bin/vitest", "run", "--reporter=verbose", "--bail=1", "--allowOnly=false"];
const phasesReporter = "--reporter=./scripts/test-times/phases-reporter.ts";

/** CI, other versions, the packages, random seeds, every file that CI leaves out, and the host variants. */
export function releaseJobs(files: readonly TestFile[], reach: Reach): readonly Job[] {
  const isLong = ({ projectName }: TestFile): boolean => projectName.startsWith("long");
  const ofCi = files.filter((file) => !isLong(file));
  const manual = manualJobs(ofCi, reach);
  const secondsOf = (...starts: readonly string[]): number =>
    sumOfSeconds(files.filter(({ file }) => starts.some((start) => file.startsWith(start))));
  const script = (name: string, mode: Job["mode"], cost: number): Job => ({
    name,
    command: [name],
    mode,
    cost,
    isEstimated: true,
    reads: [name],
  });
  const times = new Map(ofCi.map(({ file, seconds = 0 }) => [file, seconds]));
  return [
    {
      ...script(".ci/run", "alone", spentSeconds(ciBudget, ofCi, times)),
      reads: "code",
      completedBy: manual.map(({ name }) => name),
    },
    ...manual,
    script(
      ".ci/versions",
      "exclusive",
      secondsOf("test/e2e/networks/networks.", "test/e2e/nodes/engine.", "test/worker/sites/host/") / 2,
    ),
    // A guess: three minutes to compress the packages.
    script(".ci/packages", "exclusive", 180 + secondsOf("test/e2e/manual/readme-directory.")),
    // The clusters take most of the time, and CI runs 13 of them instead of 105.
    jobOf(
      { file: "test/seeds", projectName: "simulation", seconds: secondsOf("test/seeds/") },
      { SIM_SEEDS: "100" },
      8,
    ),
    ...variantJobs(seedCounts, files, "test"),
    ...fileJobs(files.filter(isLong)).map((job) => ({ ...job, soakAreas: soakCases.get(job.name) })),
    ...variantJobs([...hostVariants, allReleases], files),
  ];
}

/** Repeats the steps of CI that read a document, so that a corrected sentence does not repeat all of CI. */
function manualJobs(ofCi: readonly TestFile[], reach: Reach): readonly Job[] {
  // The rules of the architecture search the whole checkout.
  const readers = ofCi.filter(
    ({ file }) => file.startsWith("test/architecture/") || reach([file]).values().some(isDocument),
  );
  const inProcess = readers.filter(({ file }) => !isRealHostTest(file));
  const whole = { mode: "exclusive", isEstimated: true, reads: "everything" } as const;
  return [
    // A guess, for cold caches.
    { ...whole, name: "npm run check", command: ["npm", "run", "check"], cost: 120 },
    {
      ...whole,
      name: "readers of the manual",
      command: [...vitest, ...inProcess.map(({ file }) => file).sort()],
      cost: sumOfSeconds(inProcess) / 2,
    },
    ...fileJobs(readers.filter(({ file }) => isRealHostTest(file))),
  ];
}

function sumOfSeconds(files: readonly TestFile[]): number {
  return files.reduce((sum, { seconds = 0 }) => sum + seconds, 0);
}

/** Runs each file at its usual size, and records the time of the long ones. */
export function fileJobs(files: readonly TestFile[]): readonly Job[] {
  return files.map((file) => jobOf(file, {}, 1, file.projectName.startsWith("long") ? [phasesReporter] : []));
}

/** The soak sizes, the soak cases, and every network file without br_netfilter. */
export function soakJobs(files: readonly TestFile[]): readonly Job[] {
  const networks = files.filter(({ file }) => /^test\/e2e\/.*networks[/.]/.test(file));
  return [
    ...variantJobs(soakSizes, files),
    ...files
      .filter(({ file, isScaled }) => isScaled || soakCases.has(file))
      .map((file) => jobOf(file, { SKEP_SCALE: "soak" })),
    ...networks.map((file) => jobOf(file, { SKEP_BR_NETFILTER: "0" })),
  ];
}

/** The jobs of a shard such as "2/6". Only their names decide, so every machine divides them in the same way. */
export function shardOf(jobs: readonly Job[], shard: string): readonly Job[] {
  const [, index = 0, count = 0] = /^(\d+)\/(\d+)$/.exec(shard)?.map(Number) ?? [];
  if (index < 1 || index > count || count > jobs.length)
    throw new Error(`--shard ${shard}: expected INDEX/COUNT, such as 2/6, with at most ${jobs.length} shards`);
  return jobs.toSorted((a, b) => (a.name < b.name ? -1 : 1)).filter((_, at) => at % count === index - 1);
}

function variantJobs(variants: readonly Variant[], files: readonly TestFile[], root = "test/e2e"): readonly Job[] {
  return variants.map(([name, env, factor, only]) => {
    const found = files.find(({ file }) => file === `${root}/${name}.test.ts`);
    if (found === undefined) throw new Error(`${root}/${name}.test.ts does not exist`);
    return jobOf(found, env, factor, only ? [`--testNamePattern=${only}`] : []);
  });
}

function jobOf(test: TestFile, env: Variant[1] = {}, factor = 1, flags: readonly string[] = []): Job {
  const { file, projectName, seconds } = test;
  const isIdle = projectName === "simulation";
  return {
    name: [file, ...Object.entries(env).map((pair) => pair.join("="))].join(" "),
    command: [...vitest, ...flags, "--project", projectName, file],
    env,
    mode: isIdle ? "idle" : /-alone$|^main-job$/.test(projectName) ? "exclusive" : undefined,
    seconds,
    cost: factor * runSeconds([test]),
    isEstimated: Object.keys(env).length > 0,
    reads: [file],
  };
}
