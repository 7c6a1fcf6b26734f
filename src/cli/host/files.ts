// Reads the files of commands, and writes files that are secret.

import { open, rename, rm, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";

const ownerOnly = 0o600;

export async function openFile(path: string): Promise<AsyncIterable<Uint8Array> & { readonly size: number }> {
  const file = await open(path, "r");
  const stats = await file.stat();
  // A directory can be opened, too, but reading it would fail later with an unclear error.
  if (stats.isDirectory()) {
    await file.close();
    throw Object.assign(new Error("is a directory"), { code: "EISDIR" });
  }
  return Object.assign(file.createReadStream() as AsyncIterable<Uint8Array>, { size: stats.size });
}

export function exists(path: string): Promise<boolean> {
  return stat(path).then(
    () => true,
    (error: NodeJS.ErrnoException) => error.code === "EACCES",
  );
}

/** Writes a temporary file next to the target, syncs it, then renames it. */
export async function writeSecretFile(path: string, chunks: AsyncIterable<Uint8Array>): Promise<number> {
  // The rename would replace a device such as /dev/null, and would fail for a directory only after all the work.
  const present = await stat(path).catch(() => undefined);
  if (present?.isFile() === false) throw new Error(present.isDirectory() ? "is a directory" : "is not a regular file");
  const beside = join(dirname(path), `.${basename(path)}.${process.pid}.part`);
  try {
    const bytesTotal = await writeDurably(beside, chunks);
    await rename(beside, path);
    return bytesTotal;
  } catch (error) {
    await rm(beside, { force: true });
    throw error;
  }
}

export async function createSecretFile(path: string, bytes: Uint8Array): Promise<void> {
  try {
    await writeDurably(path, [bytes]);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).syscall !== "open") await rm(path, { force: true });
    throw error;
  }
}

async function writeDurably(path: string, chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): Promise<number> {
  const file = await open(path, "wx", ownerOnly);
  let bytesTotal = 0;
  try {
    for await (const chunk of chunks) {
      await file.writeFile(chunk);
      bytesTotal += chunk.length;
    }
    await file.sync();
    return bytesTotal;
  } finally {
    await file.close();
  }
}
