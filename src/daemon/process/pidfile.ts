import { chmod, rm, writeFile } from "node:fs/promises";

/** Writes the process id. The lock of the data directory keeps out a second daemon, so an old file can be replaced. */
export async function writePidfile(path: string, pid: number): Promise<() => Promise<void>> {
  await writeFile(path, `${pid}\n`);
  // By default all files of this process are private, but everybody may read this one.
  await chmod(path, 0o644);
  return () => rm(path, { force: true });
}
