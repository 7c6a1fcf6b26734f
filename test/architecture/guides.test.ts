// Each guide begins with a numbered example and its output, which a test runs, and is short enough to finish.

import { readdirSync, readFileSync } from "node:fs";
import { basename } from "node:path";
import { expect, test } from "vitest";
import { exampleOf, type Step, sectionsOf, stepsOf } from "../support/manual.ts";

const read = (path: string): string => readFileSync(path, "utf8");
const guides = readdirSync("docs/guides").flatMap((name) => (name.endsWith(".md") ? basename(name, ".md") : []));
const pages = [
  ...readdirSync("docs/learn").map((name) => `docs/learn/${name}`),
  ...guides.map((guide) => `docs/guides/${guide}.md`),
];
const readers = readdirSync("test", { recursive: true, encoding: "utf8" })
  // The tests of the test runner name guides only in their sample sources.
  .filter((path) => path.endsWith(".test.ts") && !path.startsWith("scripts/"))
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

test("a guide has no second example", () => {
  const later = guides.flatMap((guide) => [...sectionsOf(guide)].slice(1));
  expect(later.flatMap(([name, text]) => (isExample(text) ? name : []))).toEqual([]);
});

test("every section that a test names exists", () => {
  const sections = guides.flatMap((guide) => [...sectionsOf(guide).keys()]);
  const named = readers.flatMap((text) => text.match(/(?<=")[a-z-]+#[a-z-]+(?=")/g) ?? []);
  expect(named).not.toEqual([]);
  expect(named.filter((name) => !sections.includes(name))).toEqual([]);
});

test("a tutorial or guide has at most 1,500 words, and all of them 30,000", () => {
  expect(pages.filter((page) => wordsIn(read(page)) > 1_500)).toEqual([]);
  expect(wordsIn(pages.map(read).join(""))).toBeLessThanOrEqual(30_000);
});

test("the whole manual has at most 110,000 words", () => {
  const all = readdirSync("docs", { recursive: true, encoding: "utf8" }).filter((path) => path.endsWith(".md"));
  expect(all.length).toBeGreaterThan(pages.length);
  expect(wordsIn(all.map((path) => read(`docs/${path}`)).join(""))).toBeLessThanOrEqual(110_000);
});

test("no cell of a guide's tables has more than 35 words", () => {
  const cells = pages.flatMap((page) => read(page).match(/(?<=\| ).+?(?= \|)/g) ?? []);
  expect(cells.length).toBeGreaterThan(100);
  expect(cells.filter((cell) => wordsIn(cell) > 35)).toEqual([]);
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

/** Counts like `wc -w`, so code and the bars of tables count too. */
function wordsIn(text: string): number {
  return text.match(/\S+/g)?.length ?? 0;
}
