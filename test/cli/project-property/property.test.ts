// Random sequences of the commands that change a project, checked against a model of what users expect. A failing
// sequence is shrunk, and printed as a shell script. `SIM_SEEDS=100` adds random seeds, and `SIM_SEED=7` repeats one.
// `SIM_SHRINK=0` prints the whole sequence, which is much quicker.
import { expect, test } from "vitest";
import { SeededRandom } from "../../simulator/index.ts";
import { drawSeeds } from "../../support/seeds.ts";
import { nameLengths, nameOfLength } from "./names.ts";
import { runSteps, shrink } from "./run.ts";
import { drawSteps, type Shape, shapes, startsShape } from "./steps.ts";

const commandsPerSeed = 14;
/**
 * `files`: a restart beside newer files, `up --no-deps` of a sidecar, a rollback after a run or a refusal,
 * `stack deploy` after a run, and a deploy that changes only an allowlist.
 * `derived`: a start after a failed step, a scale, and `up --no-deps` of one of two changed sidecars.
 * `starts`: a migration of another release, an earlier crash, a rollback beside a stopped owner, and `down` of a long name.
 */
const fixedSeeds = { files: [120, 4, 2233, 187397852, 227092448], derived: [249, 65, 75], starts: [1019, 1013, 1015] };

/** What each seed is drawn from, so that a number alone repeats a run. */
function settingOf(seed: number): Shape & { readonly name: string } {
  if (fixedSeeds.files.includes(seed) || seed % 4 === 0) return { ...shapes.files, name: "shop" };
  if (fixedSeeds.derived.includes(seed) || seed % 4 === 2) return { ...shapes.derived, name: "shop" };
  const random = new SeededRandom(seed + 1);
  const kinds = random.pick([["job"], ["job"], ["step"], ["job", "step"]] as const);
  return { ...startsShape(kinds ?? []), name: nameOfLength(random.pick(nameLengths) ?? 0) };
}

const { first, all } = drawSeeds(0);
const repeated = process.env["SIM_SEED"];
const seeds = repeated
  ? repeated.split(",").map(Number)
  : [...Object.values(fixedSeeds).flat(), ...all.filter((seed) => seed >= first)];

test.each(seeds)("the commands of seed %i do what they name, and nothing else", async (seed) => {
  const shape = settingOf(seed);
  const steps = drawSteps(seed, commandsPerSeed, shape);
  const { failure: found, commands } = await runSteps(steps, shape);
  if (found === undefined) return expect(commands).toBeGreaterThan(commandsPerSeed / 2);
  const failing = { steps: steps.slice(0, found.at + 1) };
  const shrunk =
    process.env["SIM_SHRINK"] === "0" ? undefined : await shrink(failing, (plan) => runSteps(plan.steps, shape));
  const { rule, detail, script } = shrunk?.failure ?? found;
  expect.fail(`${rule}: ${detail}\n\n${script}\n\nTo repeat it, set SIM_SEED=${seed}`);
});
