import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { expect, test } from "vitest";

/** The messages of the project's own rules for this text. */
function lint(text: string): string {
  const { linter, plugins } = JSON.parse(readFileSync("biome.json", "utf8")) as { linter: object; plugins: string[] };
  const directory = mkdtempSync(join(tmpdir(), "skep-lint-"));
  try {
    writeFileSync(
      join(directory, "biome.json"),
      JSON.stringify({ linter, plugins: plugins.map((path) => resolve(path)) }),
    );
    writeFileSync(join(directory, "planted.ts"), text);
    const { stdout, stderr } = spawnSync(resolve("node_modules/.bin/biome"), ["lint"], {
      cwd: directory,
      encoding: "utf8",
    });
    return stdout + stderr;
  } finally {
    rmSync(directory, { recursive: true });
  }
}

test("a literal that is spread into another one is found, other spreads are not", () => {
  expect(lint("export const a = { ...{ b: 1 }, c: 2 };\n")).toContain("nobody notices an unknown field");
  const others = lint("export const a = (b: object, c?: number) => ({ ...b, ...(c ? { c } : {}) });\n");
  expect(others).toMatch(/Checked 2 files in .*\. No fixes applied\.\n$/);
});

test.each([
  ["const [a, b] = [x, y];", true],
  ["let [a, b]: [number, number] = [1, 2];", true],
  ["const [a, b] = [x, y] as const;", true],
  ["const [a, b] = [[...x], f(...y)];", true],
  ["for (let [a, b] = [0, 1]; ; ) f(a, b);", true],
  ["const [a, b] = [x, ...y];", false],
  ["const [a, b] = [x, y].map(f);", false],
  ["[a, b] = [b, a];", false],
])("%s must be split into separate declarations: %s", (code, isRejected) => {
  expect(lint(`${code}\n`).includes("Declare each variable separately")).toBe(isRejected);
});
