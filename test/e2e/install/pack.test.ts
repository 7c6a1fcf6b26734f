// Installs Skep as the manual says, outside of the checkout. Checks the package's contents, and runs a service with it.

import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative, resolve } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { Installation, installMs } from "../support/installed.ts";
import { mainJob, version } from "../support/installed-main-job.ts";
import { run } from "../support/process.ts";

const directory = mkdtempSync(join(tmpdir(), "skep-pack-"));
const notLinux = { NODE_OPTIONS: `--require ${resolve("test/e2e/support/not-linux.cjs")}` };

afterAll(() => rmSync(directory, { recursive: true }));

describe("the package that npm pack makes", () => {
  const installation = new Installation(join(directory, "packed"));

  beforeAll(async () => {
    await run(["npm", "pack", "--pack-destination", directory], { timeoutMs: installMs });
    await installation.install("--ignore-scripts", join(directory, `skep-${version}.tgz`));
  }, installMs);

  test("contains the files that a host needs and no development files, and has no dependencies", () => {
    expect(filesBelow(installation.file("")).filter((path) => !/^dist\/(prebuilds|ui)\//.test(path))).toEqual([
      ...[
        "LICENSE",
        "README.md",
        "bin/archive.js",
        "bin/code-cache.js",
        "bin/node-version.js",
        "bin/package.json",
        "bin/skep",
        "bin/skep.js",
        "dist/THIRD-PARTY-NOTICES.txt",
        "dist/cli.js",
        "dist/daemon.js",
        "dist/lease.cjs",
        "dist/names.cjs",
      ],
      ...["package.json", ...readdirSync("packaging").map((name) => `packaging/${name}`)],
    ]);
    const manifest = JSON.parse(readFileSync(installation.file("package.json"), "utf8")) as object;
    expect(Object.keys(manifest)).not.toContain("dependencies");
  });

  test.each([
    ["linux-x64", 62],
    ["linux-arm64", 183],
  ])("has both addons for %s", (platform, machine) => {
    const prebuilds = installation.file(`dist/prebuilds/${platform}`);
    const addons = filesBelow(prebuilds).filter((path) => !path.endsWith(".musl.node"));
    expect(addons).toEqual([expect.stringMatching(/^classic-level/), "koffi/koffi.node"]);
    // An ELF header names its machine at this offset.
    expect(addons.map((path) => readFileSync(join(prebuilds, path)).readUInt16LE(18))).toEqual([machine, machine]);
  });

  test("contains all of dist/ui", () => {
    expect(readdirSync(installation.file("dist/ui"))).toEqual(readdirSync("dist/ui"));
  });

  test("has the licence notice of each package that is bundled", () => {
    const maps = filesBelow(resolve("dist/maps")).map((name) => readFileSync(`dist/maps/${name}`, "utf8"));
    const sources = maps.flatMap((text) => (JSON.parse(text) as { readonly sources: readonly string[] }).sources);
    // One package's own source map points to a hidden directory, which is not a package.
    const files = sources.flatMap((path) => [...path.matchAll(/^.*node_modules\/((?:@[^/]+\/)?\w[^/]*)\//g)]);
    const names = new Set(files.map(([, name = ""]) => name));
    expect(names.size).toBeGreaterThan(40);
    const notices = readFileSync(installation.file("dist/THIRD-PARTY-NOTICES.txt"), "utf8");
    const sections = notices.split(/\n={80}\n/).slice(1);
    const noticed = sections.map((section) => /^(\S+) \d/.exec(section)?.[1]);
    expect([...names, "preact", "uplot", "koffi"].filter((name) => !noticed.includes(name))).toEqual([]);
    expect(sections.filter((section) => !/copyright|licen[cs]e/i.test(section.slice(section.indexOf("\n"))))).toEqual(
      [],
    );
    // The compiled part of classic-level contains code of these authors.
    expect(notices).toContain("The LevelDB Authors");
    expect(notices).toMatch(/Copyright 2011,? Google Inc/);
  });

  test("does the main job with a CLI that has nothing of Linux", async () => {
    writeFileSync(join(installation.prefix, "bin/readlink"), "#!/bin/sh\necho illegal option >&2\nexit 1\n", {
      mode: 0o755,
    });
    await mainJob(installation, notLinux);
  });

  test("loads each part of the CLI without Linux, unlike the daemon", async () => {
    const loadsAll = `const [loader, path] = process.argv.slice(1);
      const { places } = JSON.parse(fs.readFileSync(path, "utf8").split("\\n")[0]);
      for (const name in places) require(loader).loadArchive(path, { first: name });`;
    const load = (name: string) =>
      run([process.execPath, "-e", loadsAll, installation.file("bin/archive.js"), installation.file(name)], {
        env: notLinux,
        timeoutMs: installMs,
      });
    await load("dist/cli.js");
    await expect(load("dist/daemon.js")).rejects.toThrow("this needs Linux");
  });
});

function filesBelow(root: string): readonly string[] {
  const entries = readdirSync(root, { recursive: true, withFileTypes: true });
  const files = entries.filter((entry) => entry.isFile());
  return files.map(({ parentPath, name }) => relative(root, join(parentPath, name))).sort();
}
