// The resolv.conf files that Skep mounts into tasks. They are on disk, because a container can start again after a reboot.

import { chmod, readdir, rm, writeFile } from "node:fs/promises";
import { resolve } from "node:path";
import { makeFolders } from "../../../base/host/index.js";
import type { WriteResolvConf } from "../dns/shadowing.js";

export function resolvFilesIn(folder: string): WriteResolvConf {
  return async (taskId, text, assigned) => {
    await makeFolders(folder);
    const names = await readdir(folder);
    const kept = assigned();
    for (const name of names) if (!kept.has(name)) await rm(resolve(folder, name), { force: true });
    const path = resolve(folder, taskId);
    await writeFile(path, text);
    await chmod(path, 0o644);
    return path;
  };
}
