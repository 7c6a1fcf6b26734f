// Lets a failed deploy put back a single bind-mounted file.
//
// 1. A running container has the inode of `app.conf` mounted. A deploy replaces the file, so `holdInode` first keeps
//    the old inode under a hard link.
// 2. The deploy fails, and the old task survives. `restoreInode` moves that inode back to the path. Otherwise the task
//    would write to a deleted file.

import { link, readdir, rename, unlink } from "node:fs/promises";
import { dirname, join } from "node:path";
import { directoryKey } from "../../../model/index.ts";
import { type Entry, ignoring, isFileContent } from "./entries.ts";
import { onThread } from "./thread.ts";

/** Call it before the file is replaced. `synced`: what the last sync wrote. */
export async function holdInode(path: string, synced: Entry): Promise<void> {
  // A file that a task has edited will not be replaced, so its inode needs no link.
  if ((await describe(path))?.content !== synced.content) return;
  await link(path, heldPath(path, synced.content)).catch(ignoring("EEXIST", "EPERM", "ENOTSUP"));
}

/**
 * Puts back the held inode of the wanted version, unless the present file was edited. Resolves with the entry that the
 * next sync must compare the file with: `wanted` if the inode was put back, and otherwise `synced`.
 */
export async function restoreInode(path: string, synced: Entry, wanted: Entry): Promise<Entry> {
  const held = await describe(heldPath(path, wanted.content));
  if (!held || !isFileContent(held.content) || (await describe(path))?.content !== synced.content) return synced;
  await rename(heldPath(path, wanted.content), path);
  return { ...wanted, stamp: held.content === wanted.content ? held.stamp : undefined };
}

/** Removes the links. Resolves with those that stay, because a task has edited their file. */
export async function releaseInodes(path: string): Promise<readonly string[]> {
  const edited: string[] = [];
  const prefix = prefixOf(path);
  for (const name of (await readdir(dirname(path))).filter((each) => each.startsWith(prefix))) {
    const held = join(dirname(path), name);
    // A link's name ends in the hash of its original content, so an edited file no longer matches its name.
    if (heldPath(path, (await describe(held))?.content ?? "") === held) await unlink(held);
    else edited.push(held);
  }
  return edited;
}

const describe = (path: string) => onThread("describe", path);
const prefixOf = (path: string): string => `.skep-previous-${directoryKey(path)}-`;
const heldPath = (path: string, content: string): string => join(dirname(path), prefixOf(path) + content.slice(-16));
