// bin/skep.js reports an uncaught error without the bundle's source, and sets Node's defaults.

import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";

const { packArchive } = createRequire(import.meta.url)("../../bin/archive.js") as {
  packArchive: (chunks: [string, string][]) => string;
};

function run(main: string, env = {}) {
  const directory = mkdtempSync(join(tmpdir(), "skep-uncaught-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  cpSync("bin", join(directory, "bin"), { recursive: true });
  mkdirSync(join(directory, "dist"));
  const chunk = `exports.main = async () => { ${main} };`;
  writeFileSync(join(directory, "dist/cli.js"), packArchive([["./index.js", chunk]]));
  const { status, stderr } = spawnSync(process.execPath, [join(directory, "bin/skep.js")], { encoding: "utf8", env });
  return { status, stderr };
}

const fails = 'throw new Error("no space left");';

test("an uncaught error prints its message, and its stack only with SKEP_DEBUG", () => {
  expect(run(fails)).toEqual({ status: 1, stderr: "no space left\n" });
  expect(run(fails, { SKEP_DEBUG: "1" }).stderr).toMatch(/^Error: no space left\n +at /);
});

test("a program with a handler of its own keeps its exit code", () => {
  expect(run(`process.on("uncaughtException", () => process.exit(70)); ${fails}`)).toEqual({ status: 70, stderr: "" });
});

test("a connection gets 2 s for each address of a name", () => {
  const main = 'console.error(require("node:net").getDefaultAutoSelectFamilyAttemptTimeout());';
  expect(run(main)).toEqual({ status: 0, stderr: "2000\n" });
});

test("a deferred built-in module has all its exports", () => {
  const main = 'console.error(typeof { ...require("node:crypto") }.createHash, typeof require("node:https").request);';
  expect(run(main)).toEqual({ status: 0, stderr: "function function\n" });
});
