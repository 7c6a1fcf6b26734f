// Builds dist/: cli.js, daemon.js with its native addons, names.cjs, lease.cjs, the files of `skep ui`, and the licence notices.
// Usage: npm run build. npm also runs it as `prepare`: after `npm ci`, and for a package from a git repository.
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { copyAddons } from "./addons.mjs";
import { notInstalled } from "./installed.mjs";
import { noticesOf } from "./notices.mjs";

// `npm ci --omit=dev` in a checkout that is already built must not fail.
const isInstall = ["ci", "install"].includes(process.env.npm_command ?? "");
const { build } = await import("esbuild").catch(notInstalled(isInstall ? 0 : 1));
const { buildBundle } = await import("./bundle.mjs");

const root = fileURLToPath(new URL("..", import.meta.url));
const manifest = JSON.parse(readFileSync(`${root}package.json`, "utf8"));

const define = { SKEP_VERSION: JSON.stringify(manifest.version) };

rmSync(`${root}dist`, { recursive: true, force: true });

const cli = await buildBundle("cli", {
  root,
  entry: "src/cli/main.ts",
  define,
  // The build of `yaml` for Node is CommonJS, which keeps unused code. Its other build has the same code as ES modules.
  alias: { yaml: `${root}node_modules/yaml/browser/index.js` },
});

// The files that `skep ui` serves.
const ui = await build({
  absWorkingDir: root,
  bundle: true,
  legalComments: "eof",
  logLevel: "warning",
  metafile: true,
  define,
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

const daemon = await buildBundle("daemon", {
  root,
  entry: "src/daemon/index.ts",
  define,
  alias: { koffi: `${root}scripts/koffi-addon.mjs` },
  // grpc-js loads this package only for channelz and ORCA, which Skep does not use.
  external: ["@grpc/proto-loader"],
  // The parser needs several times the size of a chunk, and glibc does not return that memory to the system.
  layers: [
    "node_modules/@grpc",
    "node_modules",
    "src/gen",
    "src/model",
    "src/scheduler",
    "src/api/routes",
    "src/worker/network",
    "src/worker",
    "src",
  ],
  // A manager's code is compiled eagerly, for which the parser needs twenty times the size.
  lateLayers: [
    "src/raft",
    "src/scheduler",
    "src/manager/orchestrator",
    "src/manager/dispatcher",
    "src/manager/volumes",
    "src/manager/backups",
    "src/manager/insight",
  ],
});

// The name server and the guard of the leases are processes of their own, and load nothing of the daemon.
const helpers = await build({
  absWorkingDir: root,
  bundle: true,
  logLevel: "warning",
  metafile: true,
  platform: "node",
  target: "node26",
  entryPoints: { names: "src/worker/network/host/name-server/main.ts", lease: "src/worker/volumes/lease/host/main.ts" },
  outdir: "dist",
  outExtension: { ".js": ".cjs" },
});

const native = copyAddons(root);

const inputs = [...cli, ...daemon, ...[ui, helpers].flatMap(({ metafile }) => Object.keys(metafile.inputs))];
writeFileSync(`${root}dist/THIRD-PARTY-NOTICES.txt`, noticesOf(root, inputs, native));
// stage-image.mjs finds the packages that a build needs in this list.
writeFileSync(`${root}dist/inputs.json`, JSON.stringify(inputs));
