// Unpacks the tar archive of project files.

import { chmod, lstat } from "node:fs/promises";
import { join } from "node:path";
import { entriesInArchive } from "../../../model/index.ts";
import { ignoring } from "./entries.ts";
import { type NewCopy, safeModeOf } from "./new-copy.ts";
import type { Write } from "./operations.ts";

type Archive = AsyncIterable<Uint8Array>;

export function unpack(archive: Archive, copy: NewCopy): Promise<void> {
  return extract(archive, copy, (writes) => copy.write(writes));
}

/** Gives a copy of the archive its original modes. */
export function restoreModes(archive: Archive, copy: NewCopy): Promise<void> {
  return extract(archive, copy, async (writes) => {
    for (const { name, mode } of writes) {
      const path = join(copy.directory, name);
      if ((await lstat(path).catch(ignoring("ENOENT")))?.isSymbolicLink() === false) await chmod(path, mode);
    }
  });
}

/** Validates the entries, and applies them after each chunk of the archive. */
async function extract(archive: Archive, copy: NewCopy, apply: (writes: Write[]) => Promise<void>): Promise<void> {
  for await (const parts of entriesInArchive(archive)) {
    const writes = parts.map(({ file, bytes, isFirst, isLast }): Write => {
      const { type, size, target } = file;
      const name = type === "directory" ? file.name.replace(/\/$/, "") : file.name;
      const mode = safeModeOf(type, file.mode);
      if (isFirst) copy.validate({ name, type, size });
      if (type === "file") return { name, mode, type, bytes, isFirst, isLast };
      return type === "symlink" ? { name, mode, type, target } : { name, mode, type: "directory" };
    });
    await apply(writes);
  }
}
