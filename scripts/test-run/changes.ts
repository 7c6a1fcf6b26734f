// Finds the files that have changed, and the tests that import them.
// `vitest --changed` does the same, but it needs ten times as long as esbuild to follow the imports.

import { execFileSync } from "node:child_process";
import { build } from "esbuild";

/** The files that differ from the checkout's common ancestor with `commit`, whether they are committed or not. */
export function changedFiles(commit: string): readonly string[] {
  return [
    ...git("diff", "--name-only", "--no-renames", "--merge-base", commit, "--"),
    ...git("ls-files", "--others", "--exclude-standard"),
  ];
}

/** Returns a function that lists the tests that are among some files, or import one of them. */
export async function importersAmong(tests: readonly string[]) {
  const { metafile } = await build({
    stdin: { contents: tests.map((path) => `import "./${path}";`).join("\n"), resolveDir: "." },
    bundle: true,
    platform: "node",
    format: "esm",
    packages: "external",
    metafile: true,
    write: false,
    logLevel: "error",
  });
  const importers = new Map<string, Set<string>>();
  for (const [importer, { imports }] of Object.entries(metafile.inputs)) {
    for (const { path } of imports) importers.set(path, (importers.get(path) ?? new Set<string>()).add(importer));
  }
  return (...paths: readonly string[]): readonly string[] => {
    const affected = new Set(paths);
    // The loop also visits the files that it adds.
    for (const path of affected) for (const importer of importers.get(path) ?? []) affected.add(importer);
    return tests.filter((path) => affected.has(path));
  };
}

function git(command: string, ...args: readonly string[]): readonly string[] {
  const output = execFileSync("git", [command, "-z", ...args], { encoding: "utf8", stdio: "pipe", maxBuffer: 1 << 26 });
  return output.split("\0").filter((path) => path !== "");
}
