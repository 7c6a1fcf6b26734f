// bin/code-cache.js runs the bundle as it is now, whatever happened to the cache.

import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { warmUp } from "../../src/cli/index.js";

let folder: string;
let bundle: string;
let cache: string;

beforeEach(() => {
  folder = fs.mkdtempSync(join(tmpdir(), "skep-code-cache-"));
  bundle = join(folder, "bundle.js");
  cache = `${bundle}.node${Number.parseInt(process.versions.node, 10)}.cache`;
  write("cached");
});
afterEach(() => fs.rmSync(folder, { recursive: true }));

function write(text: string, { digest = "a", seconds = 1 } = {}): void {
  const exported = `{ text() { return "${text}"; }, warmUp() { this.text(); } }`;
  fs.writeFileSync(bundle, `// ${digest.repeat(64)}\n(function (module) { module.exports = ${exported}; })`);
  fs.utimesSync(bundle, seconds, seconds);
}

function run({ mode = "eager", before = "" } = {}): string {
  const script = `${before}; require(process.argv[1]).loadBundle(process.argv[2], "${mode}").text()`;
  const args = ["-p", script, resolve("bin/code-cache.js"), bundle];
  return execFileSync(process.execPath, args, { encoding: "utf8", env: {} }).trim();
}

/** Changes the source but not its key, so the output shows whether the cached code ran. */
function prepare(mode = "eager"): void {
  run({ mode, before: "process.umask(0o077)" });
  write("source");
}

test.each(["eager", "warm"])("the second start runs the %s cache, which all users can read", (mode) => {
  prepare(mode);
  expect(run({ mode })).toBe("cached");
  expect(fs.statSync(cache).mode & 0o777).toBe(0o644);
});

test.each([
  ["belongs to another build", () => write("source", { digest: "b" })],
  ["is older than an edit", () => write("source", { seconds: 2 })],
  ["is truncated", () => fs.truncateSync(cache, 200)],
  ["other users can write", () => fs.chmodSync(cache, 0o666)],
])("a cache that %s is replaced", (_name, change) => {
  prepare();
  change();
  const { ino } = fs.statSync(cache);
  expect(run()).toBe("source");
  expect(fs.statSync(cache).ino).not.toBe(ino);
});

test.runIf(process.geteuid?.() === 0)("the cache of another user is not used", () => {
  prepare();
  fs.chownSync(cache, 1234, 1234);
  expect(run()).toBe("source");
});

test.each([
  ["another version", 'Object.defineProperty(process, "version", { value: "v0" })'],
  ["other V8 flags", 'v8.setFlagsFromString("--expose-gc")'],
])("a Node with %s compiles the source", (_name, before) => {
  prepare();
  expect(run({ before })).toBe("source");
});

test("a cache that cannot be written leaves no file", () => {
  fs.mkdirSync(cache);
  expect(run()).toBe("cached");
  expect(fs.readdirSync(folder)).toHaveLength(2);
});

test("the command that warms the CLI's cache succeeds", async () => {
  expect(await warmUp()).toBe(0);
});
