// Chooses the Docker Engine for tests: the installed one, one that scripts/engines.sh fetched, or any other by its path.

import { execFileSync } from "node:child_process";
import { existsSync, realpathSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";

export interface EngineChoice {
  /** The environment of `dockerd`. The PATH begins with the engine's own programs. */
  readonly env: Readonly<Record<string, string>>;
  /** Further flags of `dockerd`. */
  readonly flags: readonly string[];
}

/** From this version on, the tests turn on the containerd image store, as new installations of Engine 29 do. */
const containerdStoreFrom = 28;

/**
 * `version` is "newest", "installed", a major version such as "26", or the path of a `dockerd`. The suffix "-classic"
 * keeps the image store of older engines. `SKEP_ENGINE` sets the default for a whole run.
 */
export function chooseEngine(version = process.env["SKEP_ENGINE"] || "newest"): EngineChoice {
  const name = version.replace(/-classic$/, "");
  if (name === "installed") return { env: {}, flags: [] };
  const { directories, major } = name.includes("/") ? engineAt(resolve(name)) : downloadedEngine(name);
  return {
    env: { PATH: [...directories, process.env["PATH"] ?? ""].join(":") },
    flags: major >= containerdStoreFrom ? ["--feature", `containerd-snapshotter=${name === version}`] : [],
  };
}

function downloadedEngine(name: string) {
  const root = resolve(".cache/engines", name);
  if (!existsSync(join(root, "usr/sbin/dockerd")))
    throw new Error(`${root} is missing. Run 'scripts/engines.sh ${name}', or set SKEP_ENGINE=installed`);
  return { directories: [join(root, "usr/sbin"), join(root, "usr/bin")], major: Number(basename(realpathSync(root))) };
}

/** The engine also uses the containerd and runc in its directory, as in Docker's static archives. */
function engineAt(path: string) {
  if (basename(path) !== "dockerd" || !existsSync(path))
    throw new Error(`SKEP_ENGINE: ${path} must be an existing program named dockerd`);
  const version = execFileSync(path, ["--version"], { encoding: "utf8" });
  // A build from source may have no version number.
  return { directories: [dirname(path)], major: Number(/version v?(\d+)\./.exec(version)?.[1] ?? Infinity) };
}
