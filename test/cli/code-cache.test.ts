// bin/code-cache.js runs the bundle as it is now, whatever happened to the cache.

import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";

const { packArchive } = createRequire(import.meta.url)("../../bin/archive.js") as {
  packArchive: (key: string, parts: [string, Buffer][]) => Buffer;
};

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

/** Writes a bundle whose text comes from a chunk that loads on demand. */
function write(text: string, { digest = "a", seconds = 1, path = bundle } = {}): void {
  const chunk = (value: string) => Buffer.from(`(function (exports, require) { exports.text = () => ${value}; })`);
  const archive = packArchive(digest, [
    ["./index.js", chunk('require("./later.js").text()')],
    ["./later.js", chunk(`"${text}"`)],
  ]);
  fs.writeFileSync(path, archive);
  fs.utimesSync(path, seconds, seconds);
}

function run({ mode = "eager", before = "", meanwhile = "" } = {}): string {
  const load = `const { text } = require(process.argv[1]).loadBundle(process.argv[2], "${mode}")`;
  const args = ["-p", `${before}; ${load}; ${meanwhile}; text()`, resolve("bin/code-cache.js"), bundle];
  return execFileSync(process.execPath, args, { encoding: "utf8", env: {}, cwd: folder, stdio: "pipe" }).trim();
}

/** Changes the source but not its key, so the output shows whether the cached code ran. */
function prepare(mode = "eager"): void {
  run({ mode, before: "process.umask(0o077)" });
  write("source");
}

test.each(["eager", "lazy"])("the second %s start runs the cache, which all users can read", (mode) => {
  prepare(mode);
  expect(run({ mode })).toBe("cached");
  expect(fs.statSync(cache).mode & 0o777).toBe(0o644);
});

test.each([
  ["belongs to another build", () => write("source", { digest: "b" })],
  ["is older than an edit", () => write("source", { seconds: 2 })],
  ["is truncated", () => fs.truncateSync(cache, 200)],
  ["is empty", () => fs.truncateSync(cache, 0)],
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

test("a process keeps loading its own release after an upgrade replaced the bundle", () => {
  write("newest", { digest: "b", path: join(folder, "next") });
  expect(run({ meanwhile: 'fs.renameSync("next", "bundle.js")' })).toBe("cached");
  expect(run()).toBe("newest");
});

test("a process mixes no releases when the bundle is overwritten in place", () => {
  write("newest", { digest: "b", path: join(folder, "next") });
  expect(() => run({ meanwhile: 'fs.copyFileSync("next", "bundle.js")' })).toThrow(`${bundle} was overwritten`);
});

test.each([0, 20, 150])("a bundle that ends after %d bytes is refused", (bytes) => {
  fs.truncateSync(bundle, bytes);
  expect(run).toThrow(`${bundle} is damaged: install Skep again`);
});
