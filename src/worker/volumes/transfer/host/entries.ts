// Puts one file or directory of a backup back into a volume that may be in use.
//
// - Each saved entry gets its saved content, owner, mode, times, ACLs and extended attributes. A file appears at once.
// - Files that the backup lacks stay.
// - A missing directory above the entry returns as it was saved. One that is there stays as it is.
// - Tasks control the volume's links, so rsync writes from within the jail. The checks here only choose a message.

import { lstat, readFile, realpath } from "node:fs/promises";
import { escapeControls, SwarmError } from "../../../../base/index.ts";
import type { EngineVolume } from "../../../../engine/index.ts";
import type { VolumeEntry } from "../../../../gen/skep/v1/transfer.ts";
import { isWithin } from "../../../../model/index.ts";
import { mountsBelow } from "../../file-systems.ts";
import type { VolumeEntries } from "../files.ts";
import { inside } from "./jail.ts";
import { absent } from "./notes.ts";
import { exitError, run, start } from "./programs.ts";
import { freeBytesAt, whileRoomIsLeft } from "./room.ts";
import { preserveFlags } from "./rsync.ts";
import { treePath } from "./staging.ts";

export const hostEntries: VolumeEntries = {
  check: async (volume, entry) => (await firstMissing(volume, entry)) === undefined,

  async putBack(staging, volume, entry, signal) {
    const copy = volume.mountpoint;
    const top = (await firstMissing(volume, entry)) ?? entry.path;
    const flags = ["--recursive", "--no-implied-dirs", "--ignore-times", "--sparse", "--from0", "--files-from=-"];
    const write = async (bounded: AbortSignal): Promise<void> => {
      const { input, output, exit } = start(["rsync", ...preserveFlags, ...flags, "./", `${inside.copy}/`], {
        directories: { volume: treePath(staging), copy },
        signal: bounded,
      });
      output.resume();
      // A name that starts with # would be a comment.
      input.end(Buffer.concat([Buffer.from("./"), top, Buffer.from("\0")]));
      const ended = await exit;
      if (ended.code !== 0) throw exitError("rsync", ended);
    };
    await whileRoomIsLeft(() => freeBytesAt(copy), write, signal);
    await run(["sync", "--file-system", copy], { signal });
  },
};

/** The shortest start of the path that the volume lacks. Undefined: it has the whole path. */
async function firstMissing({ mountpoint }: EngineVolume, entry: VolumeEntry): Promise<Uint8Array | undefined> {
  const root = await realpath(mountpoint);
  await refuseMounts(root, Buffer.from(entry.path).toString());
  const names = Buffer.from(entry.path).toString("latin1").split("/").filter(Boolean);
  for (let count = 1; count <= names.length; count++) {
    const path = Buffer.from(names.slice(0, count).join("/"), "latin1");
    const found = await lstat(Buffer.concat([Buffer.from(`${root}/`), path])).catch(absent);
    if (found === undefined) return path;
    const wasDirectory = count < names.length || entry.isDirectory;
    if (found.isDirectory() === wasDirectory) continue;
    const now = found.isDirectory() ? "directory" : found.isSymbolicLink() ? "symlink" : "file";
    const text = `${path.toString()} is now a ${now}, but was ${wasDirectory ? "a" : "no"} directory in the backup: move it away first`;
    throw new SwarmError("FailedPrecondition", escapeControls(text));
  }
  return undefined;
}

/** The jail has only the volume's own file system, so files would be written underneath another. */
async function refuseMounts(root: string, path: string): Promise<void> {
  const whole = path === "" ? root : `${root}/${path}`;
  const mounts = mountsBelow(await readFile("/proc/self/mountinfo", "utf8"), root);
  const mount = mounts.find(({ point }) => isWithin(point, whole) || isWithin(whole, point));
  if (mount === undefined) return;
  const text = `${mount.point} is a mount point: restore the volume under another name with --as, and copy the files`;
  throw new SwarmError("FailedPrecondition", escapeControls(text));
}
