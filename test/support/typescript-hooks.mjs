// Module hooks that let Node import TypeScript. esbuild compiles each file once, and .cache keeps the result.
import { createHash, randomUUID } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { transformSync, version } from "esbuild";

const src = new URL("../../src/", import.meta.url).href;
const cache = fileURLToPath(new URL("../../.cache/compiled", import.meta.url));
mkdirSync(cache, { recursive: true });

/** TypeScript imports `a.ts` as `a.js`. Synchronous hooks also see `require`, which loads only JavaScript. */
export function resolve(specifier, context, next) {
  if ([...context.conditions].includes("require")) return next(specifier, context);
  if (!specifier.startsWith(".") || !isTypeScript(context.parentURL)) return next(specifier, context);
  return { url: new URL(specifier.replace(/\.js$/, ".ts"), context.parentURL).href, shortCircuit: true };
}

export function load(url, context, next) {
  if (!isTypeScript(url)) return next(url, context);
  const code = compiled(fileURLToPath(url));
  const source = url.startsWith(src) ? code.replaceAll(/\bimport\("\.[^"]+"\)/g, "trackImport($&)") : code;
  return { format: "module", source, shortCircuit: true };
}

function isTypeScript(url = "") {
  return /\.ts(\?|$)/.test(url);
}

function compiled(path) {
  const source = readFileSync(path, "utf8");
  const options = { loader: "ts", target: "node20", sourcemap: "inline", sourcesContent: false, sourcefile: path };
  const kept = `${cache}/${createHash("sha256")
    .update(JSON.stringify([version, options, source]))
    .digest("hex")}`;
  if (existsSync(kept)) return readFileSync(kept, "utf8");
  const { code } = transformSync(source, options);
  // Another process may read the file at any time, so it appears whole.
  const draft = `${cache}/${randomUUID()}`;
  writeFileSync(draft, code);
  renameSync(draft, kept);
  return code;
}
