// Random sequences of the commands that change a project, checked against a model of what users expect. A failing
// sequence is shrunk, and printed as a shell script. `SIM_SEEDS=100` adds random seeds, and `SIM_SEED=7` repeats one.
import { expect, test } from "vitest";
import { drawSeeds } from "../../support/seeds.js";
import { runSteps, shrink } from "./run.js";
import { drawSteps } from "./steps.js";

const commandsPerSeed = 14;
/** These draw a restart beside newer files, `up --no-deps` of a sidecar, and a rollback after a run or a refusal. */
const fixedSeeds = [120, 4, 2233];

const { first, all } = drawSeeds(0);
const repeated = process.env["SIM_SEED"];
const seeds = repeated ? [Number(repeated)] : [...fixedSeeds, ...all.filter((seed) => seed >= first)];

test.each(seeds)("the commands of seed %i do what they name, and nothing else", async (seed) => {
  const steps = drawSteps(seed, commandsPerSeed);
  const { failure: found, commands } = await runSteps(steps);
  if (found === undefined) return expect(commands).toBeGreaterThan(commandsPerSeed / 2);
  const shrunk = await shrink({ steps: steps.slice(0, found.at + 1) }, (plan) => runSteps(plan.steps));
  const { rule, detail, script } = shrunk?.failure ?? found;
  expect.fail(`${rule}: ${detail}\n\n${script}\n\nTo repeat it, set SIM_SEED=${seed}`);
});
