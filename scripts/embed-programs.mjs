// Writes each Perl and Lua program in src to a module, so that bundles need no extra files. It checks the Perl with
// `perl -wc`, and test/worker/sites/host/lua.test.ts checks the Lua.
// Usage: node scripts/embed-programs.mjs DIRECTORY. `npm run generate` runs it for src/gen.
import { spawnSync } from "node:child_process";
import { globSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, parse } from "node:path";
import process from "node:process";

for (const path of globSync("src/**/*.{pl,lua}")) {
  const { name, ext } = parse(path);
  if (ext === ".pl") checkPerl(path);
  const directory = join(process.argv[2], ext === ".pl" ? "perl" : "lua");
  mkdirSync(directory, { recursive: true });
  const source = `export const program: string = ${JSON.stringify(readFileSync(path, "utf8"))};`;
  writeFileSync(join(directory, `${name}.ts`), `// Generated from ${path}. DO NOT EDIT.\n${source}\n`);
}

function checkPerl(path) {
  const { stderr, error } = spawnSync("perl", ["-wc", path], { encoding: "utf8", env: { PATH: process.env.PATH } });
  if (stderr !== `${path} syntax OK\n`) throw error ?? new Error(stderr);
}
