// Checks each Perl program in src with `perl -wc`, and writes it to a module, so that bundles need no extra files.
// Usage: node scripts/embed-perl.mjs DIRECTORY. `npm run generate` runs it for src/gen/perl.
import { spawnSync } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import process from "node:process";

const directory = process.argv[2];
mkdirSync(directory, { recursive: true });
for (const name of readdirSync("src", { recursive: true }).filter((each) => each.endsWith(".pl"))) {
  const path = join("src", name);
  const { stderr, error } = spawnSync("perl", ["-wc", path], { encoding: "utf8", env: { PATH: process.env.PATH } });
  if (stderr !== `${path} syntax OK\n`) throw error ?? new Error(stderr);
  const source = `export const program: string = ${JSON.stringify(readFileSync(path, "utf8"))};`;
  writeFileSync(join(directory, `${basename(name, ".pl")}.ts`), `// Generated from ${path}. DO NOT EDIT.\n${source}\n`);
}
