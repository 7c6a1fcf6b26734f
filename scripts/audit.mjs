// Fails if the registry has an advisory for a library in the built files. All packages are devDependencies, so
// `npm audit --omit=dev` sees none of them, and a plain `npm audit` also fails for tools that no user gets.
//   npm run audit [-- --registry URL]
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import process from "node:process";
import { packageOf } from "./notices.mjs";

const bundled = new Set(JSON.parse(readFileSync("dist/inputs.json", "utf8")).flatMap((path) => packageOf(path) ?? []));
if (bundled.size === 0) fail("dist/inputs.json names no library");

const run = spawnSync("npm", ["audit", "--json", "--include=dev", ...process.argv.slice(2)], {
  encoding: "utf8",
  maxBuffer: 64 << 20,
});
const { vulnerabilities, message } = JSON.parse(run.stdout || "{}");
if (vulnerabilities === undefined) fail(`the registry gave no advisories: ${message ?? run.stderr}`);

// An entry of `via` that is only a name points to the advisory of another package.
const found = Object.values(vulnerabilities)
  .filter(({ nodes }) => nodes.some((directory) => bundled.has(directory)))
  .flatMap(({ via }) => via.filter((advisory) => typeof advisory === "object"));
for (const { name, severity, title, url } of found) console.error(`${name}: ${severity}: ${title} (${url})`);
if (found.length > 0) fail("update these libraries before a release");
console.log(`audit: no advisory for the ${bundled.size} bundled libraries`);

function fail(text) {
  console.error(`audit: ${text}`);
  process.exit(1);
}
