// Chooses the Docker Engine for tests: the installed one, or one that scripts/engines.sh fetched.

import { existsSync } from "node:fs";
import { join, resolve } from "node:path";

export interface EngineChoice {
  /** The environment of `dockerd`. The PATH begins with the engine's own programs; `runc` is the installed one. */
  readonly env: Readonly<Record<string, string>>;
  /** Further flags of `dockerd`. */
  readonly flags: readonly string[];
}

/** From this version on, the tests turn on the containerd image store, as new installations of Engine 29 do. */
const containerdStoreFrom = 28;

/**
 * `version` is "26", "28", or "28-classic" for the image store of older engines. Empty or absent means the installed
 * engine. `SKEP_ENGINE` chooses it for a whole run.
 */
export function chooseEngine(version = process.env["SKEP_ENGINE"]): EngineChoice {
  if (version === undefined || version === "") return { env: {}, flags: [] };
  const [major = "", store] = version.split("-");
  const root = resolve(".cache/engines", major);
  if (!existsSync(join(root, "usr/sbin/dockerd")))
    throw new Error(`Docker Engine ${major} is not here; run: scripts/engines.sh ${major}`);
  return {
    env: { PATH: [join(root, "usr/sbin"), join(root, "usr/bin"), process.env["PATH"] ?? ""].join(":") },
    flags:
      Number(major) >= containerdStoreFrom && store !== "classic" ? ["--feature", "containerd-snapshotter=true"] : [],
  };
}
