// A branch for an older release names that release, and goes when the release no longer runs beside this one.

import { readdirSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { newestLevel, oldestRunningLevel } from "../../src/store/index.js";

const tags = readdirSync("src", { recursive: true, encoding: "utf8" })
  .filter((path) => /\.tsx?$/.test(path))
  .flatMap((path) =>
    [...readFileSync(`src/${path}`, "utf8").matchAll(/@compat\b(?: 0\.(\d+))?/g)].map(([, minor]) => ({
      path,
      level: Number(minor),
    })),
  );

const outdatedTags = (oldest: number) => tags.filter(({ level }) => !(level >= oldest && level < newestLevel));

test("each @compat tag names a release that still runs beside this one; remove the branches of the others", () => {
  expect(outdatedTags(oldestRunningLevel)).toEqual([]);
});

test("the next release will have to remove the branches of the oldest release, and only those", () => {
  expect(new Set(outdatedTags(oldestRunningLevel + 1).map(({ level }) => level))).toEqual(
    new Set([oldestRunningLevel]),
  );
});
