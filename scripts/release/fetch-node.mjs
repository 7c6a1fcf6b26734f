// Downloads the newest build of the packed LTS release from nodejs.org, and keeps it in .cache.
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { architectures, ltsMajor } from "./node.mjs";
import { root } from "./tree.mjs";

const cache = join(root, ".cache/packed");
const fetchSeconds = 600;

/** Returns the unpacked directory. NODEJS_ORG_MIRROR names another server, as for nvm. */
export function fetchNode(arch) {
  const source = `${process.env.NODEJS_ORG_MIRROR || "https://nodejs.org/dist"}/latest-v${ltsMajor}.x`;
  const line = new RegExp(`^([\\da-f]{64})  (node-v[\\d.]+-linux-${architectures[arch].nodeName})\\.tar\\.gz$`, "m");
  const [, sum, name] = line.exec(download(`${source}/SHASUMS256.txt`)) ?? [];
  if (name === undefined) throw new Error(`${source} has no Node for ${arch}`);
  const directory = join(cache, name);
  if (existsSync(directory)) return directory;
  mkdirSync(cache, { recursive: true });
  const work = mkdtempSync(`${directory}.making-`);
  try {
    const file = join(work, "node.tar.gz");
    download(`${source}/${name}.tar.gz`, "--output", file);
    if (createHash("sha256").update(readFileSync(file)).digest("hex") !== sum) {
      throw new Error(`${name}.tar.gz does not match its checksum`);
    }
    const parts = ["bin/node", "LICENSE", "include/node/node_version.h"].map((path) => `${name}/${path}`);
    execFileSync("tar", ["-xzf", "node.tar.gz", "--no-same-owner", ...parts], { cwd: work });
    // Another run may have fetched it meanwhile.
    if (!existsSync(directory)) renameSync(join(work, name), directory);
    return directory;
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}

/** curl follows the machine's settings for a proxy, unlike Node's own client. */
function download(url, ...flags) {
  const always = ["--fail", "--silent", "--show-error", "--location", "--max-time", String(fetchSeconds)];
  try {
    return execFileSync("curl", [...always, ...flags, url], { encoding: "utf8", stdio: "pipe" });
  } catch (error) {
    const why = error.code === "ENOENT" ? "the program curl is missing" : error.stderr.trim();
    throw new Error(`cannot download ${url}: ${why}`, { cause: error });
  }
}
