// Runs a TypeScript entry of this repository on plain Node: esbuild bundles it first, without its packages.
//   node scripts/run.mjs bench/swarm.ts [argument…]
//   node scripts/run.mjs bench [swarm [argument…]]       by its name in a directory; without a name it lists the
//   entries
// The entry runs in this process, so that every signal reaches it.
import { existsSync, mkdirSync, readdirSync } from "node:fs";
import { basename, resolve } from "node:path";
import process from "node:process";
import { pathToFileURL } from "node:url";
import { notInstalled } from "./installed.mjs";

const { build, stop } = await import("esbuild").catch(notInstalled());

const { entry, args } = asked(process.argv.slice(2));
const outfile = resolve("dist/run", `${basename(entry, ".ts")}.mjs`);
mkdirSync("dist/run", { recursive: true });
await build({
  entryPoints: [entry],
  outfile,
  bundle: true,
  platform: "node",
  format: "esm",
  target: "node20",
  packages: "external",
  sourcemap: true,
  logLevel: "warning",
});
await stop();

// No daemon of a benchmark or a demo has a default ACME authority, so none can reach a public one.
process.env.SKEP_ACME_DIRECTORY = "";
process.argv = [process.execPath, outfile, ...args];
process.setSourceMapsEnabled(true);
await import(pathToFileURL(outfile).href);

function asked([path = "", ...rest]) {
  if (path.endsWith(".ts") && existsSync(path)) return { entry: path, args: rest };
  if (!existsSync(path) || path.endsWith(".ts")) fail(`no such program: '${path}'`);
  const [name, ...args] = rest;
  const names = readdirSync(path)
    .filter((file) => file.endsWith(".ts"))
    .map((file) => basename(file, ".ts"));
  if (!names.includes(name))
    fail(`${name === undefined ? "name a program" : `no program '${name}'`} in ${path}: ${names.join(", ")}`);
  return { entry: `${path}/${name}.ts`, args };
}

function fail(message) {
  console.error(message);
  process.exit(2);
}
