// Chooses the Docker Engine for tests: the installed one, or one that scripts/engines.sh fetched.

import { existsSync, realpathSync } from "node:fs";
import { basename, join, resolve } from "node:path";

export interface EngineChoice {
  /** The environment of `dockerd`. The PATH begins with the engine's own programs. */
  readonly env: Readonly<Record<string, string>>;
  /** Further flags of `dockerd`. */
  readonly flags: readonly string[];
}

/** From this version on, the tests turn on the containerd image store, as new installations of Engine 29 do. */
const containerdStoreFrom = 28;

/**
 * `version` is "newest", "installed" or a major version such as "26". The suffix "-classic" keeps the image store of
 * older engines. `SKEP_ENGINE` sets the default for a whole run.
 */
export function chooseEngine(version = process.env["SKEP_ENGINE"] || "newest"): EngineChoice {
  const [name = "", store] = version.split("-");
  if (name === "installed") return { env: {}, flags: [] };
  const root = resolve(".cache/engines", name);
  if (!existsSync(join(root, "usr/sbin/dockerd")))
    throw new Error(`${root} is missing. Run 'scripts/engines.sh ${name}', or set SKEP_ENGINE=installed`);
  const major = basename(realpathSync(root));
  return {
    env: { PATH: [join(root, "usr/sbin"), join(root, "usr/bin"), process.env["PATH"] ?? ""].join(":") },
    flags:
      Number(major) >= containerdStoreFrom && store !== "classic" ? ["--feature", "containerd-snapshotter=true"] : [],
  };
}
