// Gets conda-forge's restic for a release, in the version that the tests run, and keeps it in .cache.
import { spawnSync } from "node:child_process";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { programs } from "../programs.mjs";
import { architectures } from "./node.mjs";
import { root } from "./tree.mjs";

const fetchMs = 300_000;

/** Returns a directory with `restic` and its `LICENSE`. If that fails, it prints why and returns undefined. */
export function fetchRestic(arch) {
  const wanted = programs.restic.conda;
  const directory = join(root, ".cache/packed", `${wanted.replace("=", "-")}-${arch}`);
  if (existsSync(directory)) return directory;
  mkdirSync(dirname(directory), { recursive: true });
  const work = mkdtempSync(`${directory}.making-`);
  try {
    const prefix = join(work, "prefix");
    const source = ["--override-channels", "--channel", "conda-forge", "--platform", architectures[arch].condaName];
    const args = ["create", "--yes", "--quiet", "--prefix", prefix, ...source, wanted];
    const { status, error } = spawnSync("micromamba", args, {
      stdio: ["ignore", "ignore", "inherit"],
      timeout: fetchMs,
    });
    if (status !== 0) {
      const why = error?.code === "ENOENT" ? "is not installed" : `did not get ${wanted} for ${arch}`;
      console.error(`release: micromamba ${why}`);
      return undefined;
    }
    cpSync(join(prefix, "bin/restic"), join(work, "files/restic"), { dereference: true });
    writeFileSync(join(work, "files/LICENSE"), licencesIn(prefix));
    // Another run may have fetched it meanwhile.
    if (!existsSync(directory)) renameSync(join(work, "files"), directory);
    return directory;
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}

/** The licences of restic and of the Go modules in it, as one text. */
function licencesIn(prefix) {
  const records = join(prefix, "conda-meta");
  const record = readdirSync(records).find((name) => name.startsWith("restic-"));
  const directory = join(
    JSON.parse(readFileSync(join(records, record), "utf8")).extracted_package_dir,
    "info/licenses",
  );
  return readdirSync(directory, { recursive: true, encoding: "utf8" })
    .filter((name) => /(^|\/)(LICEN[CS]E|COPYING|NOTICE)[^/]*$/i.test(name) && statSync(join(directory, name)).isFile())
    .sort()
    .map((name) => `${name}\n\n${readFileSync(join(directory, name), "utf8")}`)
    .join(`\n${"-".repeat(80)}\n`);
}
