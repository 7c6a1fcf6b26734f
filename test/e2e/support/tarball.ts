// The files of `npm run release` for this machine, made from the built checkout and kept in .cache.

import { createHash } from "node:crypto";
import { copyFileSync, existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import { programPath } from "../../support/programs.ts";
import { buildOnce, useBuildDirectory } from "./build-directories.ts";
import { run } from "./process.ts";
import { releasedProgram } from "./release.ts";

const cache = resolve(".cache/packages");
const inputs = [
  "bin",
  "dist/cli.js",
  "dist/daemon.js",
  "dist/lease.cjs",
  "dist/names.cjs",
  "dist/ui",
  "packaging",
  "scripts/release",
  "scripts/release.mjs",
];

/** A directory with the tarball and its SHA256SUMS. */
export async function testRelease(): Promise<{ readonly directory: string; readonly tarball: string }> {
  const { directory, file } = await made("tarball");
  return { directory, tarball: file };
}

/** A directory with the .deb and its SHA256SUMS. SKEP_PACKAGE names a finished .deb to test instead. */
export async function testDeb(): Promise<{ readonly directory: string; readonly deb: string }> {
  const given = process.env["SKEP_PACKAGE"];
  if (given) return { directory: resolve(given, ".."), deb: resolve(given) };
  const { directory, file } = await made("deb");
  return { directory, deb: file };
}

/** A package of an earlier release, made by that release's own script. It gets Node 24, and the restic of today's package. */
export async function releasedPackage(commit: string, kind: "deb" | "tarball"): Promise<string> {
  const checkout = resolve(releasedProgram(commit).at(-1) ?? "", "../..");
  const directory = join(checkout, "release", kind);
  if (!existsSync(join(directory, "SHA256SUMS"))) {
    const home = join(checkout, "today/usr/lib/skep");
    await run(["dpkg-deb", "--extract", (await testDeb()).deb, join(checkout, "today")]);
    copyFileSync(join(home, "RESTIC-LICENSE"), join(home, "bin/LICENSE"));
    const { arch } = JSON.parse(readFileSync(join(home, "release.json"), "utf8"));
    const programs = [`--node-${arch}`, programPath("node-24"), `--restic-${arch}`, join(home, "bin")];
    await pack(checkout, kind, directory, programs);
  }
  return packageIn(directory);
}

async function made(kind: string): Promise<{ readonly directory: string; readonly file: string }> {
  const digest = createHash("sha256");
  for (const path of inputs.flatMap(filesOf)) digest.update(readFileSync(path));
  const directory = join(useBuildDirectory(cache, digest.digest("hex").slice(0, 16)), kind);
  if (!existsSync(join(directory, "SHA256SUMS"))) await pack(".", kind, directory);
  return { directory, file: packageIn(directory) };
}

/** The files inside are those of a plain `npm run release`, with less compression. */
async function pack(checkout: string, kind: string, directory: string, extra: readonly string[] = []): Promise<void> {
  const flags = ["--quick", "--only", kind, "--out", directory, ...extra];
  await buildOnce(join(directory, "SHA256SUMS"), [process.execPath, join(checkout, "scripts/release.mjs"), ...flags]);
}

function packageIn(directory: string): string {
  return join(directory, readdirSync(directory).find((name) => name.startsWith("skep")) ?? "");
}

function filesOf(path: string): readonly string[] {
  return statSync(path).isFile() ? [path] : readdirSync(path).flatMap((name) => filesOf(join(path, name)));
}
