// A released Skep, built from this repository's history. Tests run it together with the checkout's version.

import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { join, resolve } from "node:path";
import { has, programPath } from "../../support/programs.ts";
import { nodeFlags, skepProgram } from "./daemon.ts";
import { realHosts } from "./detect.ts";

/** The release with stored format 1 (docs/internals/stored-format.md). */
export const firstRelease = "c909d5f";
/** The release with stored format 2. */
export const secondRelease = "68fccad";
/** The release with stored format 3. */
export const thirdRelease = "9bc249d5";
/** The release with stored format 4. */
export const fourthRelease = "94ccc474";
/** The release with stored format 5. */
export const fifthRelease = "02451098";
/** The release with stored format 6. */
export const sixthRelease = "e4d4c45b";
/** The release with stored format 7. */
export const seventhRelease = "a81e8b05";
/** The release with stored format 8. */
export const eighthRelease = "e0a68b79";
/** The release with stored format 9. */
export const ninthRelease = "6a92eab1";
/** The release with stored format 10, and the only one that the checkout runs beside. */
export const lastRelease = "de46d8ee";

const directory = resolve(".cache/releases");

/** Whether the git history has the commit. If not, it says why. Where real hosts are required, that is an error. */
export function hasRelease(commit: string): boolean {
  if (!realHosts().ok || !has("git") || !has("node-24")) return false;
  const found = git(["cat-file", "-e", `${commit}^{commit}`]);
  if (found.status === 0) return true;
  const isShallow = git(["rev-parse", "--is-shallow-repository"]).stdout.trim() === "true";
  const why = isShallow ? "the clone is shallow: git fetch --unshallow" : found.stderr.trim();
  const message = `the release ${commit} cannot be built from git: ${why}`;
  if (process.env["SKEP_REAL_HOSTS"] === "required") throw new Error(message);
  console.warn(`\nSKIPPED: two versions in one swarm (${message})\n`);
  return false;
}

/**
 * The program of a commit, in the form of `skepProgram`. It is built once and kept in .cache. Up to the last release,
 * it runs on the Node that the packages bundled, because its `exec` hangs on Node 26.
 */
export function releasedProgram(commit: string): readonly string[] {
  const built = join(directory, commit);
  if (!existsSync(built)) build(commit, built);
  const program = join(built, "bin/skep.js");
  const isReleased = git(["merge-base", "--is-ancestor", commit, lastRelease]).status === 0;
  return [isReleased ? programPath("node-24") : process.execPath, ...nodeFlags(program), program];
}

/** The CLI for a daemon. The checkout's CLI refuses a release before the last one, which therefore uses its own. */
export function cliFor(daemon: readonly string[]): readonly string[] {
  const file = daemon.at(-1) ?? "";
  return file.startsWith(directory) && !file.startsWith(join(directory, lastRelease)) ? daemon : skepProgram;
}

function build(commit: string, into: string): void {
  mkdirSync(directory, { recursive: true });
  const making = mkdtempSync(join(directory, "making-"));
  try {
    const archive = execFileSync("git", ["archive", "--format=tar", commit], { maxBuffer: 1 << 30 });
    execFileSync("tar", ["-x", "-C", making], { input: archive });
    if (hasPackagesOf(making)) symlinkSync(resolve("node_modules"), join(making, "node_modules"));
    else execFileSync("npm", ["ci", "--ignore-scripts", "--no-audit", "--no-fund"], { cwd: making, stdio: "pipe" });
    execFileSync(process.execPath, ["scripts/build.mjs"], { cwd: making, stdio: "pipe" });
    // Another test file may have built it meanwhile.
    if (!existsSync(into)) renameSync(making, into);
  } finally {
    rmSync(making, { recursive: true, force: true });
  }
}

/** Whether the checkout has each package of the release in the same version, so that the release needs no install. */
function hasPackagesOf(release: string): boolean {
  const packagesOf = (root: string): Record<string, { readonly version?: string }> =>
    JSON.parse(readFileSync(join(root, "package-lock.json"), "utf8")).packages;
  const ours = packagesOf(".");
  return Object.entries(packagesOf(release)).every(([path, { version }]) => !path || ours[path]?.version === version);
}

function git(args: readonly string[]): {
  readonly status: number | null;
  readonly stdout: string;
  readonly stderr: string;
} {
  return spawnSync("git", args, { encoding: "utf8" });
}
