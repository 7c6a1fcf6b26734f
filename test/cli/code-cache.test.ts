// bin/code-cache.js reuses the CLI's bytecode, but only from a file that no other user can have written.

import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";

let home: string;
let directory: string;

beforeEach(() => {
  home = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), "skep-bytecode-")));
  directory = join(home, ".cache/skep/bytecode");
});
afterEach(() => fs.rmSync(home, { recursive: true }));

/** Runs a chunk that returns `word`. V8 compares only the length of the source, so a cache hit returns an earlier word. */
function run(
  word: string,
  { digest = "a", chunk = "index.js", flags = [] as string[], before = "", HOME = home } = {},
): string {
  const script = `${before};
    const compile = require(process.argv[1]).cachingCompiler("${digest}");
    compile('return "${word}"', [], { filename: "/cli.js/${chunk}" })()`;
  const args = [...flags, "--print", script, resolve("bin/code-cache.js")];
  return execFileSync(process.execPath, args, { env: { HOME }, cwd: home, encoding: "utf8" }).trim();
}

const cacheFile = (): string => join(directory, fs.readdirSync(directory).join());

test("a later command runs the cached bytecode, and does not write it again", () => {
  run("old");
  const { ino } = fs.statSync(cacheFile());
  expect(run("new")).toBe("old");
  expect(fs.statSync(cacheFile()).ino).toBe(ino);
});

test("a command adds its chunks to the cache, and keeps those of other commands", () => {
  run("one");
  run("two", { chunk: "other.js" });
  expect([run("any"), run("any", { chunk: "other.js" })]).toEqual(["one", "two"]);
});

test("a damaged chunk does not get a valid checksum when another command rewrites the cache", () => {
  run("old");
  fs.writeFileSync(cacheFile(), fs.readFileSync(cacheFile(), "latin1").replace("old", "odd"), "latin1");
  run("two", { chunk: "other.js" });
  expect(run("new")).toBe("new");
});

test.each([
  ["Skep", { digest: "b" }],
  ["Node", { before: 'Object.defineProperty(process, "version", { value: "v99.0.0" })' }],
  ["V8 flag", { flags: ["--no-lazy"] }],
])("another %s gets its own cache", (_, other) => {
  run("old");
  expect([run("new", other), run("any", other), run("any")]).toEqual(["new", "new", "old"]);
});

test.each([
  ["empty", () => ""],
  ["truncated", (text: string) => text.slice(0, -9)],
  ["not a cache", (text: string) => "\xff".repeat(text.length)],
  ["altered", (text: string) => text.replace("old", "odd")],
])("a cache that is %s is replaced", (_, damage) => {
  run("old");
  fs.writeFileSync(cacheFile(), damage(fs.readFileSync(cacheFile(), "latin1")), "latin1");
  expect([run("new"), run("any")]).toEqual(["new", "new"]);
});

test.each([
  ["the file", cacheFile],
  ["its directory", () => directory],
  ["the home directory", () => home],
])("the cache is ignored if others can write %s", (_, path) => {
  run("old");
  fs.chmodSync(path(), 0o770);
  expect(run("new")).toBe("new");
});

test("the cache is ignored behind a symbolic link", () => {
  run("old");
  fs.renameSync(directory, join(home, "elsewhere"));
  fs.symlinkSync(join(home, "elsewhere"), directory);
  expect(run("new")).toBe("new");
});

test("root neither reads nor writes a cache in another user's home directory", () => {
  run("old");
  if (process.geteuid?.() === 0) fs.chownSync(home, 1000, 1000);
  const asRoot = { before: "process.geteuid = () => 0" };
  expect(run("new", asRoot)).toBe("new");
  fs.rmSync(join(home, ".cache"), { recursive: true });
  run("new", asRoot);
  expect(fs.readdirSync(home)).toEqual([]);
});

test("a user without a home directory gets no cache", () => {
  expect([run("old", { HOME: "" }), run("new", { HOME: join(home, "missing") })]).toEqual(["old", "new"]);
  expect(fs.readdirSync(home)).toEqual([]);
});

test.each([".git", "compose.yaml"])("a home directory with %s is a project, and gets no cache", (name) => {
  fs.writeFileSync(join(home, name), "");
  run("old");
  expect(fs.readdirSync(home)).toEqual([name]);
});

test("only the newest eight files are kept", () => {
  fs.mkdirSync(directory, { recursive: true });
  for (let second = 1; second <= 9; second++) {
    fs.writeFileSync(join(directory, `${second}`), "");
    fs.utimesSync(join(directory, `${second}`), second, second);
  }
  run("old");
  expect(fs.readdirSync(directory).sort().join()).toMatch(/^3,4,5,6,7,8,9,a-v/);
});
