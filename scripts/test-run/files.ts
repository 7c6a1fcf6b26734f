import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { relative } from "node:path";

/** Asks vitest for every test file and its project. */
export function testFiles(): readonly TestFile[] {
  const output = execFileSync("node_modules/.bin/vitest", ["list", "--filesOnly", "--json"], { encoding: "utf8" });
  const listed: readonly TestFile[] = JSON.parse(output);
  return listed.map(({ file, projectName }) => ({
    file: relative(".", file),
    projectName,
    isScaled: readFileSync(file, "utf8").includes("/support/scale.js"),
  }));
}

/** A test file, relative to the checkout, with its project in vitest.config.ts. */
export interface TestFile {
  readonly file: string;
  readonly projectName: string;
  /** It has larger sizes for SKEP_SCALE=soak. */
  readonly isScaled?: boolean;
}
