// Copies the native addons into dist/, so that the package needs no other packages, no install script and no compiler.
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { cpSync, existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";

/** A CLI on any machine can install Skep on hosts of these platforms. */
const hostPlatforms = ["linux-x64", "linux-arm64"];
const fetchSeconds = 120;

/** Returns the directories of the packages that the addons belong to. */
export function copyAddons(root) {
  // classic-level looks in these directories beside daemon.js. `build` exists only if npm had to compile it.
  for (const name of ["build/Release", "prebuilds"]) {
    const from = join(root, "node_modules/classic-level", name);
    if (existsSync(from)) cpSync(from, join(root, "dist", name), { recursive: true, filter: isForHosts });
  }
  for (const platform of new Set([...hostPlatforms, `linux-${process.arch}`])) {
    const name = `@koromix/koffi-${platform}`;
    if (hostPlatforms.includes(platform)) fetchIfMissing(root, name);
    const from = join(root, "node_modules", name);
    for (const path of existsSync(from) ? readdirSync(from, { recursive: true }) : []) {
      if (!path.endsWith(".node")) continue;
      // In a directory of its own, because classic-level would take any addon beside its own for itself.
      const to = join(
        root,
        "dist/prebuilds",
        platform,
        "koffi",
        path.startsWith("musl") ? "koffi.musl.node" : "koffi.node",
      );
      cpSync(join(from, path), to);
    }
  }
  return ["node_modules/classic-level", "node_modules/koffi"];
}

function isForHosts(path) {
  return !/\/prebuilds\/(android|win32)/.test(path) && !/\/Release\/(obj|\.deps)/.test(path);
}

/** npm installs only the package for this machine's platform. This adds another, as the lock file pins it. */
function fetchIfMissing(root, name) {
  const directory = join(root, "node_modules", name);
  const { version, integrity } = readJson(join(root, "package-lock.json")).packages[`node_modules/${name}`];
  if (existsSync(directory) && readJson(join(directory, "package.json")).version === version) return;
  mkdirSync(join(directory, ".."), { recursive: true });
  const work = mkdtempSync(`${directory}.making-`);
  try {
    // An outer `npm pack --dry-run` passes its flags on through the environment.
    const flags = ["--loglevel=error", "--prefer-offline", "--dry-run=false", `--pack-destination=${work}`];
    const options = { cwd: root, stdio: ["ignore", "ignore", "inherit"], timeout: fetchSeconds * 1000 };
    execFileSync("npm", ["pack", ...flags, `${name}@${version}`], options);
    const [file] = readdirSync(work);
    const found = createHash("sha512").update(readFileSync(join(work, file)));
    if (`sha512-${found.digest("base64")}` !== integrity) throw new Error(`${file} does not match package-lock.json`);
    execFileSync("tar", ["-xzf", file, "--no-same-owner"], { cwd: work });
    rmSync(directory, { recursive: true, force: true });
    renameSync(join(work, "package"), directory);
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}

function readJson(path) {
  return JSON.parse(readFileSync(path, "utf8"));
}
