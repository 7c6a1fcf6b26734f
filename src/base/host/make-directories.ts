// Makes directories, and reports a full disk as a full disk.

import { mkdir, stat } from "node:fs/promises";
import { dirname } from "node:path";

/**
 * Makes the directory and its missing parents, and returns the first directory that it made. Node's recursive `mkdir`
 * reports ENOENT for a disk that is full or read-only.
 */
export async function makeDirectories(path: string, mode?: number): Promise<string | undefined> {
  try {
    return await makeDirectory(path, mode);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT" || dirname(path) === path) throw error;
  }
  const first = await makeDirectories(dirname(path), mode);
  const own = await makeDirectory(path, mode);
  return first ?? own;
}

async function makeDirectory(path: string, mode: number | undefined): Promise<string | undefined> {
  try {
    await mkdir(path, mode);
    return path;
  } catch (error) {
    if ((await stat(path).catch(() => undefined))?.isDirectory()) return undefined;
    throw error;
  }
}
