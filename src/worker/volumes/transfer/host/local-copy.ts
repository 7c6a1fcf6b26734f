// Brings a staging copy up to date with a volume on the same node. cp carries the content, because it is cheaper than
// rsync and clones files where the file system can. rsync does the rest: folders, links, removals and hard links.

import { constants, copyFile, rm, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { isKind } from "../../../../base/index.js";
import { type Folders, inside } from "./jail.js";
import type { Changes, NameList } from "./listing.js";
import { type Command, run } from "./programs.js";
import { exitCodes, preserveFlags } from "./rsync.js";

export interface LocalPass {
  readonly folders: Required<Folders>;
  /** The name of the pass's listing among the notes. */
  readonly listing: string;
  readonly signal: AbortSignal;
}

const cp = ["cp", "--archive", "--reflink=auto"] as const;

/** Whether cp can clone the files of `source` into `folder`. Tries it with a file of its own. */
export async function canClone(source: string, folder: string): Promise<boolean> {
  const [original, clone] = [join(folder, "original"), join(folder, "clone")];
  try {
    await writeFile(original, "x");
    await copyFile(original, clone, constants.COPYFILE_FICLONE_FORCE);
    return (await stat(source)).dev === (await stat(folder)).dev;
  } catch {
    return false;
  } finally {
    for (const path of [original, clone]) await rm(path, { force: true });
  }
}

export async function copyAll(pass: LocalPass): Promise<void> {
  if (!(await succeeds([...cp, ".", inside.copy], pass))) await rsync(["--recursive", "--delete"], pass);
}

export async function copyChanges({ files, others, hasHardLinks }: Changes, pass: LocalPass): Promise<void> {
  const path = (list: NameList): string => `${inside.notes}/${pass.listing}.${list}`;
  const named = (list: NameList): string[] => ["--from0", `--files-from=${path(list)}`, "--ignore-missing-args"];
  if (hasHardLinks) {
    await rsync([...named("files"), "--ignore-times"], pass);
    return rsync(["--recursive", "--delete"], pass);
  }
  const withoutContent = ["--dirs", "--max-size=1"];
  // The folders come first, so that cp finds a real folder wherever the volume has one.
  if (others > 0) await rsync([...named("others"), ...withoutContent, "--delete"], pass);
  if (files === 0) return;
  const each = [...cp, "--parents", "--remove-destination", "--target-directory", inside.copy];
  // cp fails on a file that has vanished, or that took a folder's name.
  if (!(await succeeds(["xargs", "--null", "--arg-file", path("files"), ...each], pass))) {
    await rsync([...named("files"), "--ignore-times"], pass);
  }
  // cp has changed the times of the files' folders.
  await rsync([...named("parents"), ...withoutContent], pass);
}

function succeeds(command: Command, pass: LocalPass): Promise<boolean> {
  return run(command, pass).then(
    () => true,
    (error: unknown) => {
      if (pass.signal.aborted || isKind(error, "ResourceExhausted")) throw error;
      return false;
    },
  );
}

function rsync(options: readonly string[], pass: LocalPass): Promise<void> {
  const flags = [...preserveFlags, "--sparse", "--force", "--modify-window=-1", ...options];
  return run(["rsync", ...flags, "./", `${inside.copy}/`], { ...pass, tolerated: exitCodes.vanished });
}
