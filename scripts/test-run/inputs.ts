// Hashes the inputs of a job. Pure.
//
// The inputs are the job's command and every file of the checkout, except those that cannot affect it:
// - documents, and TypeScript in test/ outside the two support directories, unless the job reaches them (reach.ts);
// - the lists of times, which decide only a file's project, and that is in the command.
// So all of src/ is an input of every job: one daemon runs all features, and a bug in one can break any other.
//
// The close inputs leave out what is unlikely to affect the job: the sources of other areas, and the test code, scripts
// and examples that it does not reach. They prove nothing, and only say which jobs to run first. For example, a change
// in src/worker/sites changes the inputs of a test of backups, but not its close inputs.
//
// For a soak case, they decide whether a release repeats it. They also leave out the code that all areas share.

import { hash } from "node:crypto";
import { type Areas, areasOf, isRealHostTest } from "./areas.ts";
import type { Job } from "./jobs.ts";
import { isDocument, type Reach, type Tree } from "./reach.ts";

export interface Hashes {
  readonly inputs: string;
  readonly closeInputs: string;
}

const isSource = (path: string): boolean => path.startsWith("src/");
const isProduct = (path: string): boolean => /^(src|bin|packaging)\/|^scripts\/(build|bundle|release)/.test(path);
const isNeededOnlyIfReached = (path: string): boolean =>
  isDocument(path) || /^test\/(?!(e2e\/)?support\/).*\.ts$|^test\/[\w-]*times\.tsv$/.test(path);
const isCloseOnlyIfReached = (path: string): boolean =>
  /^(test|bench|examples|website|\.ci|\.github)\/|^scripts\/(?!build|bundle)/.test(path);

export function hasherOf({ hashes }: Tree, reach: Reach, areas: Areas): (job: Job) => Hashes {
  const hashOf = (files: readonly string[]): string =>
    hash("sha256", JSON.stringify(files.toSorted().map((path) => [path, hashes.get(path)])));
  const paths = [...hashes.keys()];
  const whole = { everything: hashOf(paths), code: hashOf(paths.filter((path) => !isDocument(path))) };
  const always = paths.filter((path) => !isNeededOnlyIfReached(path));
  const ofAll = hashOf(always);
  const closeToAll = hashOf(always.filter((path) => !isSource(path) && !isCloseOnlyIfReached(path)));
  const harness = reach(["test/e2e/support/index.ts"]);
  const sources = always.filter(isProduct).flatMap((path) => areasOf(path, areas).map((area) => ({ area, path })));
  const byArea = new Map(
    Map.groupBy(sources, ({ area }) => area)
      .entries()
      .map(([area, own]) => [area, hashOf(own.map(({ path }) => path))]),
  );

  return ({ command, env, reads, soakAreas }) => {
    const sum = (...all: readonly unknown[]) => hash("sha256", JSON.stringify([command, env, all])).slice(0, 16);
    if (typeof reads === "string") return { inputs: sum(whole[reads]), closeInputs: sum(whole[reads]) };
    const reached = [...reach(reads)].filter((path) => !isSource(path));
    const inputs = sum(ofAll, hashOf(reached));
    if (soakAreas) {
      const ownFiles = hashOf(reached.filter((path) => !harness.has(path)));
      return { inputs, closeInputs: sum(ownFiles, ...soakAreas.map((area) => byArea.get(area))) };
    }
    const own = new Set(reached.filter(isRealHostTest).flatMap((path) => areasOf(path, areas)));
    // A simulation is in no area, so every source is close to it.
    const close = own.size === 0 ? ofAll : ["core", ...own].sort().map((area) => byArea.get(area));
    return { inputs, closeInputs: sum(closeToAll, close, hashOf(reached)) };
  };
}
