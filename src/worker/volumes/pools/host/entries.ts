// Sends a file or a directory of a restore point to the leader, or a listing of it.

import { basename, dirname } from "node:path";
import { SwarmError } from "../../../../base/index.ts";
import type { Step } from "../../transfer/files.ts";
import { inside } from "../../transfer/host/jail.ts";
import { type Command, exitError, runOnPipe } from "../../transfer/host/programs.ts";

/**
 * Type, size, mode, user, group, modification time and path, and then a link's target. `parseListing` in
 * manager/backups/recovery/pool-points.ts reads this.
 */
const recordFormat = "%y %s %m %U %G %Ts %P\\0%l\\0";

/** A listing of a missing path is empty. A directory is sent as a tar archive of its content, below its name. */
export async function sendEntry(volume: string, { order: { entry, listingDepth }, signal, pipe }: Step): Promise<void> {
  const path = [
    inside.volume,
    ...Buffer.from(entry?.path ?? [])
      .toString()
      .split("/")
      .filter(Boolean),
  ].join("/");
  if (path.split("/").includes(".."))
    throw new SwarmError("InvalidArgument", "the request specifies no path in the volume");
  // In both scripts, $1 is the path, $2 its directory, and $3 its name.
  const list = `[ ! -e "$1" ] && [ ! -L "$1" ] || exec find "$1" ${listingDepth === "all" ? "" : "-maxdepth 1"} -printf '${recordFormat}'`;
  const read = `if [ -f "$1" ]; then exec cat "$1"; fi
    cd "$2"
    find "./$3" -mindepth 1 -print0 |
      tar -c -f - --format=posix --numeric-owner --hard-dereference --warning=no-file-ignored --no-recursion --null -T -`;
  const command: Command = [
    "sh",
    "-c",
    listingDepth === undefined ? read : list,
    "sh",
    path,
    dirname(path),
    basename(path),
  ];
  const exit = await runOnPipe(command, { directories: { volume }, signal }, pipe);
  if (exit.code !== 0) throw exitError("reading the restore point", exit);
}
