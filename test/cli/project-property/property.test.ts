// Random sequences of the commands that change a project, checked against a model of what users expect. A failing
// sequence is shrunk, and printed as a shell script. `SIM_SEEDS=100` adds random seeds, and `SIM_SEED=7` repeats one.
import { expect, test } from "vitest";
import { drawSeeds } from "../../support/seeds.js";
import { runSteps, shrink } from "./run.js";
import { drawSteps, shapes } from "./steps.js";

const commandsPerSeed = 14;
/**
 * `files`: a restart beside newer files, `up --no-deps` of a sidecar, a rollback after a run or a refusal, and
 * `stack deploy` after a run.
 * `derived`: a start after a failed step, a scale, and `up --no-deps` of one of two changed sidecars.
 */
const fixedSeeds = { files: [120, 4, 2233, 187397852], derived: [249, 65, 75] };

/** The shape of each seed, so that a number alone repeats a run. */
const shapeOf = (seed: number) => (fixedSeeds.files.includes(seed) || seed % 4 === 0 ? shapes.files : shapes.derived);

const { first, all } = drawSeeds(0);
const repeated = process.env["SIM_SEED"];
const seeds = repeated
  ? repeated.split(",").map(Number)
  : [...Object.values(fixedSeeds).flat(), ...all.filter((seed) => seed >= first)];

test.each(seeds)("the commands of seed %i do what they name, and nothing else", async (seed) => {
  const shape = shapeOf(seed);
  const steps = drawSteps(seed, commandsPerSeed, shape);
  const { failure: found, commands } = await runSteps(steps, shape.project);
  if (found === undefined) return expect(commands).toBeGreaterThan(commandsPerSeed / 2);
  const shrunk = await shrink({ steps: steps.slice(0, found.at + 1) }, (plan) => runSteps(plan.steps, shape.project));
  const { rule, detail, script } = shrunk?.failure ?? found;
  expect.fail(`${rule}: ${detail}\n\n${script}\n\nTo repeat it, set SIM_SEED=${seed}`);
});
