// Runs the tests that import a changed file, except for the tests on real hosts.
//   node scripts/test-changed.mjs [COMMIT]
// `vitest --changed` does the same, but it needs ten times as long as esbuild to follow the imports.
import { execFileSync, spawnSync } from "node:child_process";
import { readdirSync } from "node:fs";
import process from "node:process";
import { build } from "esbuild";

const tests = readdirSync("test", { recursive: true, encoding: "utf8" })
  .filter((path) => path.endsWith(".test.ts") && !path.startsWith("e2e/"))
  .map((path) => `test/${path}`);
const affected = new Set([
  ...git("diff", "--name-only", "--merge-base", process.argv[2] ?? "HEAD"),
  ...git("ls-files", "--others", "--exclude-standard"),
]);
const importers = await importersBelow(tests);
// The loop also visits the files that it adds.
for (const path of affected) for (const importer of importers.get(path) ?? []) affected.add(importer);

const chosen = tests.filter((path) => affected.has(path));
if (chosen.length === 0) console.log("No test imports a changed file.");
else process.exitCode = spawnSync("node_modules/.bin/vitest", ["run", ...chosen], { stdio: "inherit" }).status ?? 1;

/** Maps each file to the files that import it. */
async function importersBelow(entries) {
  const { metafile } = await build({
    stdin: { contents: entries.map((path) => `import "./${path}";`).join("\n"), resolveDir: "." },
    bundle: true,
    platform: "node",
    format: "esm",
    packages: "external",
    metafile: true,
    write: false,
    logLevel: "error",
  });
  const found = new Map();
  for (const [importer, { imports }] of Object.entries(metafile.inputs)) {
    for (const { path } of imports) found.set(path, (found.get(path) ?? new Set()).add(importer));
  }
  return found;
}

function git(...args) {
  return execFileSync("git", args, { encoding: "utf8" }).split("\n");
}
