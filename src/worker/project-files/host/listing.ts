// Lists a checkout on this node, so that a deploy can tell which files its copy would take from the tasks.

import { opendir } from "node:fs/promises";
import { join } from "node:path";

/** Half of what a node may send in one response. */
const namesBytesMax = 512 * 1024;
const entriesMax = 10_000;

/** The shallowest files come first, so a truncated list loses dependencies before it loses keys. */
export async function listFiles(root: string): Promise<string[]> {
  const directories = [""];
  const names: string[] = [];
  let bytes = 0;
  for (const directory of directories)
    for await (const entry of await opendir(join(root, directory))) {
      if (bytes > namesBytesMax || names.length + directories.length > entriesMax) return names;
      if (entry.name === ".git") continue;
      const name = join(directory, entry.name);
      bytes += Buffer.byteLength(name);
      if (entry.isDirectory()) directories.push(name);
      else if (entry.isFile() || entry.isSymbolicLink()) names.push(name);
    }
  return names;
}
