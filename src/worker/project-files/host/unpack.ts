// Unpacks the tar archive of sent files.

import { chmod, lstat } from "node:fs/promises";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import tar from "tar-stream";
import { ignoring } from "./entries.js";
import { type NewCopy, safeModeOf } from "./new-copy.js";
import type { Write } from "./operations.js";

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
  const writes: Write[] = [];
  let missingBytes = 0;
  const parser = tar.extract();
  parser.on("entry", ({ type, size = 0, linkname, ...header }, content, next) => {
    const name = type === "directory" ? header.name.replace(/\/$/, "") : header.name;
    const entry = { name, mode: safeModeOf(type, header.mode ?? 0) };
    const add = (bytes: Uint8Array): void => {
      const isFirst = missingBytes === size;
      missingBytes -= bytes.length;
      writes.push({ ...entry, type: "file", bytes, isFirst, isLast: missingBytes === 0 });
    };
    content.on("error", () => {});
    try {
      copy.validate({ name, type, size });
    } catch (error) {
      parser.destroy(error as Error);
      return;
    }
    missingBytes = size;
    if (type === "directory" || type === "symlink") writes.push({ ...entry, type, target: linkname ?? "" } as Write);
    else if (size === 0) add(new Uint8Array());
    content.on("data", add).on("end", next);
  });
  let applied = Promise.resolve();
  let hasEnded = false;
  async function* paced(): Archive {
    for await (const chunk of archive) {
      if (hasEnded) return;
      applied = apply(writes.splice(0));
      await applied;
      yield chunk;
    }
  }
  try {
    await pipeline(paced(), parser);
  } finally {
    // After a failure the caller removes the directory, so no write may still be running.
    hasEnded = true;
    await applied;
  }
  if (missingBytes > 0) throw new Error("the archive is truncated");
  await apply(writes);
}
