// npm runs this after `npm ci`, before it packs, and for a package that is installed from a git repository.
// `npm install --global git+…` puts no packages into its clone. It then leaves a link to the clone where the package
// belongs, and removes the clone (npm/cli#6984). So this installs the packages, and puts a directory in place of that
// link.
import { spawnSync } from "node:child_process";
import { existsSync, lstatSync, mkdirSync, realpathSync, rmSync } from "node:fs";
import process from "node:process";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("..", import.meta.url));
const { npm_config_global: isGlobal, npm_config_global_prefix: prefix, npm_execpath: npm } = process.env;
const isClone = root.includes("/_cacache/tmp/");

// Unlike `os` in package.json, this does not fail `npm ci` in a project that merely depends on Skep.
if (process.platform === "win32") {
  process.stderr.write("Skep does not run on Windows itself. Install it in WSL.\n");
  if (isGlobal === "true" || !isClone) process.exit(1);
}

if (isClone && isGlobal === "true" && npm !== undefined) {
  if (!existsSync(`${root}node_modules/esbuild`)) run(npm, "ci", "--include=dev", "--no-audit", "--no-fund");
  replaceLink(`${prefix}/lib/node_modules/skep`);
}
await import("./build.mjs");

function run(...args) {
  const env = { ...process.env, npm_config_global: "false" };
  const { status } = spawnSync(process.execPath, args, { cwd: root, env, stdio: "inherit" });
  if (status !== 0) process.exit(status ?? 1);
}

function replaceLink(path) {
  if (lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() !== true) return;
  if (existsSync(path) && realpathSync(path) !== realpathSync(root)) return;
  rmSync(path);
  mkdirSync(path);
}
