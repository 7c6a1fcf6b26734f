// Asks Git which files of a path belong to the project. All others may be the data of this machine.

import { realpathSync, statSync } from "node:fs";
import { basename, dirname } from "node:path";
import type { World } from "../world.js";

/** Names below the path; "" is the path itself. */
export interface Tracked {
  readonly names: readonly string[];
  /** Neither tracked nor ignored. */
  readonly untracked: readonly string[];
}

/** @limit Stacks: timeout for git to list the files of one mount */
const gitMaxMs = 30_000;

/** Undefined: Git is missing, or the path lies in no checkout that it accepts. */
export async function trackedFiles(path: string, world: World): Promise<Tracked | undefined> {
  const real = realpathSync(path);
  const listIn = async (folder: string, name: string): Promise<Tracked | undefined> => {
    const list = async (...flags: readonly string[]): Promise<readonly string[] | undefined> => {
      const git = ["git", "--no-optional-locks", "--literal-pathspecs", "-c", "core.fsmonitor=false", "-C", folder];
      const command = [...git, "ls-files", "-z", ...flags, "--", name || "."];
      const result = await world.runProgram(undefined, command, { timeoutMs: gitMaxMs }).catch(() => undefined);
      if (result?.code !== 0) return undefined;
      return (result.stdout.match(/[^\0]+/g) ?? []).map((each) => each.slice(name.length).replace(/^\.?\//, ""));
    };
    const names = await list("--recurse-submodules");
    const untracked = names && (await list("--others", "--exclude-standard"));
    return names && { names, untracked: untracked ?? [] };
  };
  // A container of this machine may have closed its folder to this user.
  return (statSync(real).isDirectory() ? await listIn(real, "") : undefined) ?? listIn(dirname(real), basename(real));
}
