// Each guide begins with a numbered example and its output, and a test runs every such example.

import { readdirSync, readFileSync } from "node:fs";
import { basename } from "node:path";
import { expect, test } from "vitest";
import { exampleOf, type Step, sectionsOf, stepsOf } from "../support/manual.js";

const read = (path: string): string => readFileSync(path, "utf8");
const guides = readdirSync("docs/guides").flatMap((name) => (name.endsWith(".md") ? basename(name, ".md") : []));
const readers = readdirSync("test", { recursive: true, encoding: "utf8" })
  .filter((path) => path.endsWith(".test.ts"))
  .map((path) => read(`test/${path}`))
  .filter((text) => /docs\/guides\/|exampleOf\(/.test(text));

test("each guide begins with a numbered example that shows output", () => {
  expect(guides.length).toBeGreaterThan(20);
  expect(guides.filter((guide) => !isExample(exampleOf(guide).text))).toEqual([]);
});

test("a test that reads guides names each guide", () => {
  const isNamed = (guide: string) => readers.some((text) => new RegExp(`"${guide}"|guides/${guide}\\.md`).test(text));
  expect(guides.filter((guide) => !isNamed(guide))).toEqual([]);
});

test("a test names each later section that has a numbered example, and every named section exists", () => {
  const sections = new Map(guides.flatMap((guide) => [...sectionsOf(guide)].slice(1)));
  const examples = [...sections].flatMap(([name, text]) => (isExample(text) ? name : []));
  const named = readers.flatMap((text) => text.match(/(?<=")[a-z-]+#[a-z-]+(?=")/g) ?? []);
  expect(examples).not.toEqual([]);
  expect(examples.filter((name) => !named.includes(name))).toEqual([]);
  expect(named.filter((name) => !sections.has(name))).toEqual([]);
});

test("the index links to each guide", () => {
  expect(guides.filter((guide) => !read("docs/README.md").includes(`(guides/${guide}.md)`))).toEqual([]);
});

test("the installation's example is the start of the tutorial, which runs on real hosts", () => {
  const typed = (steps: readonly Step[]) => steps.map(({ command, shown }) => [command, ...shown]);
  const { steps } = exampleOf("install");
  expect(typed(steps)).toEqual(typed(stepsOf(read("docs/learn/tutorial.md")).slice(0, steps.length)));
});

test.each([
  ["1. Look.\n```console\n$ skep top\nAll is well\n```", true],
  ["Look.\n```console\n$ skep top\nAll is well\n```", false],
  ["1. Look.\n```console\n$ skep top\n…\n```", false],
  ["1. Look.\n```sh\nskep top\n```", false],
])("%j is an example: %s", (text, expected) => {
  expect(isExample(text)).toBe(expected);
});

function isExample(text: string): boolean {
  return /^1\. /m.test(text) && stepsOf(text).some(({ shown }) => shown.some((line) => /\w/.test(line)));
}
