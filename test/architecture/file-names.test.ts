import { readdirSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";

const isKebabCase = (path: string) => /^[a-z0-9./-]+$/.test(path);

test.each(["src", "test", "bench", "scripts"])("the code files in %s have kebab-case names", (directory) => {
  const root = fileURLToPath(new URL(`../../${directory}`, import.meta.url));
  const paths = readdirSync(root, { recursive: true, encoding: "utf8" })
    .filter((path) => /\.(tsx?|m?js|sh|css)$/.test(path))
    .filter((path) => !path.startsWith("gen/"));
  expect(paths.length).toBeGreaterThan(10);
  expect(paths.filter((path) => !isKebabCase(path))).toEqual([]);
});
