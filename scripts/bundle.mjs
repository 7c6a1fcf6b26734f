// Builds a bundle for bin/code-cache.js: an archive of chunks. Each `import()` starts a chunk that loads on demand.
import { createHash } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { build } from "rolldown";
import { packArchive } from "../bin/archive.js";

/** Builds dist/NAME.js from src/NAME/index.ts, with source maps in dist/maps. Returns the files that the build read. */
export async function buildBundle(name, { root, define, alias = {}, external = [] }) {
  const maps = join(root, "dist/maps", `${name}.js`);
  const inputs = [];
  const { output } = await build({
    cwd: root,
    input: `src/${name}/index.ts`,
    platform: "node",
    external,
    // protobufjs would get a second build of `long`.
    resolve: { alias: { ...alias, long: join(root, "node_modules/long/umd/index.js") } },
    // `long` would compile WebAssembly at each start, for divisions that Skep never makes. It also works without.
    transform: { target: "node20", define: { ...define, WebAssembly: "undefined" } },
    plugins: [{ name: "inputs", moduleParsed: ({ id }) => void inputs.push(relative(root, id)) }],
    checks: { pluginTimings: false },
    // A warning can mean a missing package, or an `import()` of code that loads at the start anyway.
    onLog: (level, log, handle) => handle(level === "warn" ? "error" : level, log),
    write: false,
    output: {
      dir: maps,
      format: "cjs",
      dynamicImportInCjs: false,
      externalLiveBindings: false,
      // A process keeps its source in memory, so chunks are compact. They keep their names for stack traces and profiles.
      minify: { mangle: false, compress: { target: "node20", keepNames: { class: true, function: true } } },
      sourcemap: "hidden",
      postBanner: '(function (exports, require, __dirname) { "use strict";',
      postFooter: "})",
    },
  });
  mkdirSync(maps, { recursive: true });
  const digest = createHash("sha256");
  const parts = [];
  for (const { fileName, code, map } of output.filter(({ type }) => type === "chunk")) {
    if (map) writeFileSync(join(maps, `${fileName}.map`), map.toString());
    digest.update(code);
    parts.push([`./${fileName}`, Buffer.from(inAscii(code))]);
  }
  writeFileSync(join(root, "dist", `${name}.js`), packArchive(digest.digest("hex"), parts));
  return inputs;
}

/** With any other character, V8 would keep the whole source in two bytes per character. */
function inAscii(code) {
  return code.replace(/[\u0080-\uffff]/g, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`);
}
