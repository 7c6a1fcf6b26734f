// A placeholder stands for an unchanged file in a staging copy. It has the file's length and attributes, and is one hole.

import { appendFile } from "node:fs/promises";
import { tarEnd, tarHoleOf } from "../../../../model/index.ts";
import { encoding, selectFiles } from "./listing.ts";
import { run } from "./programs.ts";

/**
 * Makes a hole for each file that both listings have, in an empty `copy`. tar does that in a third of the CPU time that
 * Node's threads take, and leaves those to the store.
 */
export function makePlaceholders(
  listings: readonly [string, string],
  copy: string,
  signal: AbortSignal,
): Promise<void> {
  return run(["tar", "-x", "-f", "-", "--touch", "--no-same-owner", "--no-same-permissions"], {
    directories: { copy },
    signal,
    feed: async (write) => {
      await selectFiles("unchanged", listings, signal, (files) =>
        write(Buffer.concat(files.map(({ name, length }) => tarHoleOf(name, length)))),
      );
      await write(tarEnd());
    },
  });
}

/**
 * Adds all other names of the changed files to a listing's list of them. A renamed directory changes only some names of
 * a hard link, and rsync would link those to the placeholder of another name.
 */
export async function addOtherNames(base: string, listing: string, signal: AbortSignal): Promise<void> {
  const inodes = new Set<string>();
  await selectFiles("changed", [base, listing], signal, (files) => {
    for (const { hasOtherNames, inode } of files) if (hasOtherNames) inodes.add(inode);
  });
  await selectFiles("unchanged", [base, listing], signal, (files) => {
    const names = files.filter(({ inode }) => inodes.has(inode)).map(({ name }) => `${name}\0`);
    return names.length > 0 ? appendFile(`${listing}.files`, names.join(""), encoding) : undefined;
  });
}
