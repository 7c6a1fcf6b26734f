// bin/archive.js loads the chunks of one release, whatever happens to the file meanwhile.

import * as fs from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";

const { packArchive, loadArchive } = createRequire(import.meta.url)("../../bin/archive.js") as {
  packArchive: (chunks: [string, string][]) => string;
  loadArchive: (path: string) => { text(): string };
};

let directory: string;
let path: string;

beforeEach(() => {
  directory = fs.mkdtempSync(join(tmpdir(), "skep-archive-"));
  path = join(directory, "daemon.js");
  fs.writeFileSync(path, release("old →"));
});
afterEach(() => fs.rmSync(directory, { recursive: true }));

/** An archive whose text comes from a chunk that loads on demand. */
function release(text: string): string {
  return packArchive([
    ["./index.js", 'exports.text = () => require("./later.js").text; // µ'],
    ["./later.js", `exports.text = "${text}";`],
  ]);
}

test("loading writes nothing into the installation", () => {
  expect(loadArchive(path).text()).toBe("old →");
  expect(fs.readdirSync(directory)).toEqual(["daemon.js"]);
});

test("a process keeps loading its own release after an upgrade replaced the file", () => {
  const running = loadArchive(path);
  fs.rmSync(path);
  fs.writeFileSync(path, release("new →"));
  expect(running.text()).toBe("old →");
  expect(loadArchive(path).text()).toBe("new →");
});

test("a process mixes no releases when the file is overwritten in place", () => {
  const running = loadArchive(path);
  fs.writeFileSync(path, release("new →"));
  expect(() => running.text()).toThrow(`${path} was overwritten`);
});

test.each([0, 20, 180])("an archive that ends after %d bytes is refused", (bytes) => {
  fs.truncateSync(path, bytes);
  expect(() => loadArchive(path)).toThrow(`${path} is damaged: install Skep again`);
});
