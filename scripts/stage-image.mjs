// Prepares dist/image with the files that `docker build .` would send, and the packages that the build needs from this
// checkout's node_modules. So an image can be built on a machine without a registry. Needs a built checkout.
import { cpSync, existsSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join, relative } from "node:path";
import { packageOf } from "./notices.mjs";

const target = "dist/image";
rmSync(target, { recursive: true, force: true });

const sent = readFileSync(".dockerignore", "utf8").match(/(?<=^!).+/gm) ?? [];
for (const path of ["Dockerfile", ...sent]) cpSync(path, join(target, path), { recursive: true });

const bundled = JSON.parse(readFileSync("dist/inputs.json", "utf8")).map(packageOf);
const inScope = (scope) => readdirSync(`node_modules/${scope}`).map((name) => `${scope}/${name}`);
const builders = ["esbuild", ...inScope("@esbuild"), "rolldown", ...inScope("@rolldown"), "napi-macros"];
const addons = ["koffi", ...inScope("@koromix")];
const packages = new Set([...bundled, ...[...builders, ...addons].map((name) => `node_modules/${name}`)]);
const found = [...packages].filter((path) => path !== undefined && existsSync(join(path, "package.json")));
for (const path of found) {
  // A package inside another package is on the list itself.
  const filter = (from) => !relative(path, from).startsWith("node_modules");
  cpSync(path, join(target, path), { recursive: true, filter });
}
console.log(`${target}: ${sent.length} entries of the checkout, ${found.length} packages`);
