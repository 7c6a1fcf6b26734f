// Compares the recorded times of the test files with the budgets of `npm test` and CI.

import type { TestFile } from "../test-run/files.ts";
import { type Times, timesPath } from "./list.ts";

interface Budget {
  readonly command: string;
  /** How many files of each project run at once on two cores. */
  readonly lanes: Readonly<Record<string, number>>;
  /** What is left of the command's time for its test files. */
  readonly secondsMax: number;
}

const npmTest = { fast: 2, "main-job": 2 };

/** Lower this as the files get faster. At 2,700 s, CI takes about 40 minutes after it has installed its programs. */
export const ciBudget: Budget = {
  command: ".ci/run",
  lanes: { ...npmTest, slow: 2, simulation: 2, integration: 4, e2e: 2, "e2e-alone": 1 },
  secondsMax: 2_750,
};

export const budgets: readonly Budget[] = [
  // Of 3 minutes, `npm ci` and the imports take the rest.
  { command: "npm test", lanes: npmTest, secondsMax: 55 },
  ciBudget,
];

/** The files that CI runs. part-budget.ts covers those of the release run. */
export function budgetedFiles(files: readonly TestFile[]): readonly TestFile[] {
  return files.filter(({ projectName }) => !projectName.startsWith("long"));
}

/** The wall-clock seconds that the budget's files take. */
export function spentSeconds({ lanes }: Budget, files: readonly TestFile[], times: Times): number {
  const shares = files.map(({ file, projectName }) => (times.get(file) ?? 0) / (lanes[projectName] ?? Infinity));
  return Math.round(shares.reduce((sum, each) => sum + each, 0));
}

/** Returns an error for each exceeded budget, and for each file that would escape the budgets. */
export function budgetErrors(all: readonly TestFile[], times: Times): readonly string[] {
  const files = budgetedFiles(all);
  const paths = new Set(files.map(({ file }) => file));
  const projects = new Set(files.map(({ projectName }) => projectName));
  return [
    ...[...projects]
      .filter((name) => !budgets.some(({ lanes }) => name in lanes))
      .map((name) => `The project ${name} is in no budget.`),
    ...[...paths]
      .filter((file) => !times.has(file))
      .map((file) => `${file} has no time in ${timesPath}. Run: npx vitest run ${file} && npm run test:times`),
    ...[...times.keys()]
      .filter((file) => !paths.has(file))
      .map((file) => `${timesPath} lists ${file}, which CI does not run. Run: npm run test:times`),
    ...budgets
      .map((budget) => ({ ...budget, spent: spentSeconds(budget, files, times) }))
      .filter(({ spent, secondsMax }) => spent > secondsMax)
      .map(
        ({ command, spent, secondsMax }) =>
          `The test files of ${command} take ${spent} s, but may take ${secondsMax} s. Speed up the slowest in ${timesPath}.`,
      ),
  ];
}
