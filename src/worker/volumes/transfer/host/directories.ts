// The bind-mounted directories of this host, for moves, backups and restores.

import { chmod, mkdir, readFile, readlink, realpath, rename, rm, rmdir, stat } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { SwarmError } from "../../../../base/index.ts";
import { isWithin } from "../../../../model/index.ts";
import { mountsBelow } from "../../file-systems.ts";
import type { HostDirectories } from "../directories.ts";
import { absent, flush } from "./notes.ts";

export const hostDirectories: HostDirectories = {
  async resolve(path) {
    const real = await realpath(path).catch(absent);
    if (real !== undefined) return real;
    const parent = await hostDirectories.resolve(dirname(path));
    // A symlink dangles once its directory has moved to another node.
    const target = await readlink(path).catch(() => undefined);
    if (target === undefined) return join(parent, basename(path));
    const linked = resolve(parent, target);
    return (
      (await realpath(dirname(linked)).then((above) => join(above, basename(linked)), absent)) ??
      join(parent, basename(path))
    );
  },

  async exists(path) {
    const found = await stat(path).catch(absent);
    if (found?.isDirectory() === false) throw new SwarmError("FailedPrecondition", `${path} is not a directory`);
    return found !== undefined;
  },

  async requireReplaceable(path) {
    const mounts = mountsBelow(await readFile("/proc/self/mountinfo", "utf8"), "/");
    const mount = mounts.find(({ point }) => isWithin(point, path));
    if (mount === undefined) return;
    const remedy = `restore it under another name with --as, and copy the files`;
    const text = `directory ${path} cannot be set aside, because ${mount.point} is a mount point: ${remedy}`;
    throw new SwarmError("FailedPrecondition", text);
  },

  async make(path, isPrivate = false) {
    if (await hostDirectories.exists(path)) return;
    await hostDirectories.make(dirname(path));
    await mkdir(path, { mode: 0o700 });
    // The engine gives a missing directory this mode, and the daemon's umask would narrow it.
    if (!isPrivate) await chmod(path, 0o755);
  },

  async rename(from, to) {
    await rename(from, to);
    await flush(dirname(to));
  },

  async removeStaging(path) {
    await rm(join(path, "committed"), { force: true });
    for (const directory of [join(path, "_data"), path]) await rmdir(directory).catch(absent);
  },
};
