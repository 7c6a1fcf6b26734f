// Builds dist/: cli.js, daemon.js with its native part, the files of `skep ui`, and the licence notices of all packages.
// Usage: npm run build. npm also runs it as `prepare`: after `npm ci`, and for a package from a git repository.
import { createHash } from "node:crypto";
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
  format: "cjs",
  legalComments: "eof",
  logLevel: "warning",
  sourcemap: false,
  metafile: true,
  define: { SKEP_VERSION: JSON.stringify(manifest.version) },
};

// A process keeps its source in memory, so the bundles are compact. They keep their names for stack traces and profiles.
const forNode = {
  ...shared,
  minifySyntax: true,
  minifyWhitespace: true,
  lineLimit: 500,
  sourcemap: "external",
  supported: { "dynamic-import": false },
};

rmSync(`${root}dist`, { recursive: true, force: true });

const cli = await buildCacheable({
  entryPoints: ["src/cli/index.ts"],
  outfile: "dist/cli.js",
  // The build of `yaml` for Node is CommonJS, which keeps unused code. Its other build has the same code as ES modules.
  alias: { yaml: "./node_modules/yaml/browser/index.js" },
});

// The files that `skep ui` serves.
const ui = await build({
  ...shared,
  platform: "browser",
  target: "es2022",
  format: "esm",
  entryPoints: ["main.tsx", "main.css", "index.html", "icon.svg"].map((name) => `src/cli/ui/web/${name}`),
  loader: { ".html": "copy", ".svg": "copy" },
  tsconfigRaw: { compilerOptions: { jsx: "react-jsx", jsxImportSource: "preact" } },
  outdir: "dist/ui",
  splitting: true,
  minify: true,
});

const daemon = await buildCacheable({
  entryPoints: ["src/daemon/index.ts"],
  outfile: "dist/daemon.js",
  // grpc-js loads this package only for channelz and ORCA, which Skep does not use.
  external: ["@grpc/proto-loader"],
  plugins: [
    {
      name: "x509",
      setup: (it) => it.onResolve({ filter: /\/x509-library\.js$/ }, () => ({ path: "./x509.cjs", external: true })),
    },
  ],
});

const x509 = await build({
  ...forNode,
  entryPoints: ["src/manager/ca/host/x509-library.ts"],
  outfile: "dist/x509.cjs",
});

// The package needs no others, and so no install script. The native part of classic-level looks in these folders beside
// daemon.js. `build` exists only if npm had to compile it.
const native = "node_modules/classic-level";
for (const name of ["build/Release", "prebuilds"]) {
  if (existsSync(`${root}${native}/${name}`))
    cpSync(`${root}${native}/${name}`, `${root}dist/${name}`, { recursive: true, filter: isForHosts });
}

const inputs = [cli, ui, daemon, x509].flatMap(({ metafile }) => Object.keys(metafile.inputs));
writeFileSync(`${root}dist/THIRD-PARTY-NOTICES.txt`, noticesOf(root, inputs, [native]));
// stage-image.mjs finds the packages that a build needs in this list.
writeFileSync(`${root}dist/inputs.json`, JSON.stringify(inputs));

/** Builds the form that bin/code-cache.js loads: a line with a digest, and one function in ASCII. */
async function buildCacheable(options) {
  const result = await build({
    ...forNode,
    ...options,
    banner: { js: '\n(function (module, require, __dirname) { "use strict";' },
    footer: { js: "})" },
  });
  const path = `${root}${options.outfile}`;
  // esbuild escapes strings, but not regular expressions and comments.
  const escaped = (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
  const source = readFileSync(path, "utf8").replace(/[\u0080-\uffff]/g, escaped);
  writeFileSync(path, `// ${createHash("sha256").update(source).digest("hex")}${source}`);
  return result;
}

function isForHosts(path) {
  return !/\/prebuilds\/(android|win32)/.test(path) && !/\/Release\/(obj|\.deps)/.test(path);
}
