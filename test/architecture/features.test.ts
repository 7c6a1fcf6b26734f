// Each feature has one name in every layer, and the architecture page has the table of them.

import { existsSync, readdirSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";

const section = /^## Features\n(.*?)^## /ms.exec(readFileSync("docs/internals/architecture.md", "utf8"))?.[1] ?? "";
const [[, ...features] = [], , ...rows] = section
  .split("\n")
  .filter((line) => line.startsWith("|"))
  .map((line) => line.replaceAll(/[` ]/g, "").split("|").slice(1, -1));
const layers = rows.map(([layer = ""]) => layer);

/** These files share only a word with a feature. */
const namesakes = ["docker/host-access.ts", "store/job-queue.ts"];

test("the table names a feature in exactly the layers that have its folder or file", () => {
  const cell = (layer: string, feature: string) =>
    ["", ".ts"].some((end) => existsSync(`src/${layer}/${feature}${end}`)) ? feature : "";
  expect(Math.min(features.length, layers.length)).toBeGreaterThanOrEqual(8);
  expect(rows).toEqual(layers.map((layer) => [layer, ...features.map((feature) => cell(layer, feature))]));
});

test("no layer has a feature under a second name", () => {
  const paths = layers.flatMap((layer) => readdirSync(`src/${layer}`).map((name) => `${layer}/${name}`));
  expect(paths.filter(isSecondName).sort()).toEqual(namesakes);
});

test.each(["model/site.ts", "manager/scheduled-backups", "store/job-runs.ts", "docker/access-file.ts"])(
  "%s would be a second name",
  (path) => expect(isSecondName(path)).toBe(true),
);

function isSecondName(path: string): boolean {
  const name = path.replace(/^.*\/|\.ts$/g, "");
  const isFeature = (word: string) => features.includes(word) || features.includes(`${word}s`);
  return !features.includes(name) && name.split("-").some(isFeature);
}
