// Builds dist/: cli.js with its chunks, daemon.js with its native part, and the licence notices of their packages.
// Usage: npm run build. npm also runs it as `prepare`: after `npm ci`, and for a package from a git repository.
import { cpSync, existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { notInstalled } from "./installed.mjs";
import { noticesOf } from "./notices.mjs";

// `npm ci --omit=dev` in a checkout that is already built must not fail.
const isInstall = ["ci", "install"].includes(process.env.npm_command ?? "");
const { build } = await import("esbuild").catch(notInstalled(isInstall ? 0 : 1));

const root = fileURLToPath(new URL("..", import.meta.url));
const manifest = JSON.parse(readFileSync(`${root}package.json`, "utf8"));

const shared = {
  absWorkingDir: root,
  bundle: true,
  platform: "node",
  target: "node20",
  format: "esm",
  legalComments: "eof",
  logLevel: "warning",
  sourcemap: false,
  metafile: true,
  define: { SKEP_VERSION: JSON.stringify(manifest.version) },
};

rmSync(`${root}dist`, { recursive: true, force: true });

// Code behind an `import()` goes into dist/cli/, so that the other commands do not load it.
const cli = await build({
  ...shared,
  entryPoints: { cli: "src/cli/index.ts" },
  outdir: "dist",
  splitting: true,
  chunkNames: "cli/[name]-[hash]",
  // The build of `yaml` for Node is CommonJS and needs `require`. Its other build has the same code as ES modules.
  alias: { yaml: "./node_modules/yaml/browser/index.js" },
  minifySyntax: true,
});

// The files that `skep ui` serves.
const ui = await build({
  ...shared,
  platform: "browser",
  target: "es2022",
  entryPoints: ["main.tsx", "main.css", "index.html", "icon.svg"].map((name) => `src/cli/ui/web/${name}`),
  loader: { ".html": "copy", ".svg": "copy" },
  tsconfigRaw: { compilerOptions: { jsx: "react-jsx", jsxImportSource: "preact" } },
  outdir: "dist/ui",
  splitting: true,
  minify: true,
});

// One file for the daemon: Node spends most of a start finding, reading and scanning the many small files of its
// packages. The bundled CommonJS code needs `require` and `__dirname`, which ES modules do not have.
const daemon = await build({
  ...shared,
  entryPoints: ["src/daemon/index.ts"],
  outfile: "dist/daemon.js",
  banner: {
    js:
      'import { createRequire as skepCreateRequire } from "node:module"; const require = skepCreateRequire(import.meta.url); ' +
      "const __dirname = require('node:path').dirname(require('node:url').fileURLToPath(import.meta.url));",
  },
  sourcemap: true,
  minifySyntax: true,
});

// The package needs no others, and so no install script. The native part of classic-level looks in these folders beside
// daemon.js. `build` exists only if npm had to compile it.
const native = "node_modules/classic-level";
for (const name of ["build/Release", "prebuilds"]) {
  if (existsSync(`${root}${native}/${name}`))
    cpSync(`${root}${native}/${name}`, `${root}dist/${name}`, { recursive: true, filter: isForHosts });
}

const inputs = [cli, ui, daemon].flatMap(({ metafile }) => Object.keys(metafile.inputs));
writeFileSync(`${root}dist/THIRD-PARTY-NOTICES.txt`, noticesOf(root, inputs, [native]));
// stage-image.mjs finds the packages that a build needs in this list.
writeFileSync(`${root}dist/inputs.json`, JSON.stringify(inputs));

function isForHosts(path) {
  return !/\/prebuilds\/(android|win32)/.test(path) && !/\/Release\/(obj|\.deps)/.test(path);
}
