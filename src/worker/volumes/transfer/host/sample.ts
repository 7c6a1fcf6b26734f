// Compares a sample of restored files with the live files that have not changed since the backup. restic's hashes only
// prove that it returns what it read, so they would not reveal that it had read a placeholder's zeros.

import { randomInt } from "node:crypto";
import { constants } from "node:fs";
import { open, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { inside } from "./jail.ts";
import { type Entry, encoding, entriesOf, recordFormat } from "./listing.ts";
import { run } from "./programs.ts";

/** Random files that a restore test compares with the live volume, plus as many that start with zeros. */
const sampleFilesMax = 100;
/** Mebibytes at the start of each sampled file that a restore test compares. */
const comparedMebibytes = 16;
const zeros = Buffer.alloc(4_096);

/** Picks files of the listing at random. Restored files that start with zeros are suspects, and get their own quota. */
export async function pickSample(listing: string, restored: string, signal: AbortSignal): Promise<readonly Entry[]> {
  const suspects = new Reservoir();
  const others = new Reservoir();
  for await (const entries of entriesOf(listing, signal))
    for (const entry of entries.filter(({ length }) => length > 0))
      ((await startsWithZeros(restored, entry)) ? suspects : others).offer(entry);
  return [...suspects.entries, ...others.entries];
}

/**
 * Prints the live record of each file whose two copies differ. The record is read after the content, so it reveals a
 * concurrent write. A task may have replaced the file with a pipe or a link, or deleted it.
 */
const printDiffering = `
sum() {
  { { dd if="$1" iflag=nonblock,nofollow,fullblock bs=1M count=${comparedMebibytes} 2>/dev/null || echo unreadable >&3; } | sha256sum; } 3>&1
}
for name; do
  live=$(sum "$name") && restored=$(sum "${inside.copy}/$name") || exit
  case $live in *unreadable* | "$restored") continue ;; esac
  find "$name" -maxdepth 0 -printf '${recordFormat}' 2>/dev/null || :
done`;

/** Returns the names of the sampled files that differ although the live file still has its listed inode and ctime. */
export async function differingFiles(
  sample: readonly Entry[],
  directories: { readonly volume: string; readonly copy: string; readonly notes: string },
  signal: AbortSignal,
): Promise<readonly string[]> {
  await writeFile(join(directories.notes, "sample"), sample.map(({ name }) => `${name}\0`).join(""), encoding);
  const names = ["--null", "--no-run-if-empty", `--arg-file=${inside.notes}/sample`];
  let output = "";
  await run(["xargs", ...names, "sh", "-c", printDiffering, "sh"], { directories, signal }, (chunk) => {
    output += chunk.toString(encoding);
  });
  const records = new Set(output.split("\0"));
  return sample.filter(({ record }) => records.has(record)).map(({ name }) => Buffer.from(name, encoding).toString());
}

/** Needs no jail: no task can reach the restored tree, and a listed path passes through no link. */
async function startsWithZeros(root: string, { name }: Entry): Promise<boolean> {
  const path = Buffer.concat([Buffer.from(`${root}/`), Buffer.from(name, encoding)]);
  const file = await open(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK).catch(
    () => undefined,
  );
  // The path may be too long outside the jail, so the comparison decides.
  if (file === undefined) return true;
  try {
    const { buffer, bytesRead } = await file.read({ buffer: Buffer.alloc(zeros.length) });
    return bytesRead > 0 && buffer.equals(zeros);
  } finally {
    await file.close();
  }
}

/** Keeps a uniform sample of a stream in bounded memory. */
class Reservoir {
  readonly entries: Entry[] = [];
  #offered = 0;

  offer(entry: Entry): void {
    const at = this.#offered < sampleFilesMax ? this.#offered : randomInt(this.#offered + 1);
    if (at < sampleFilesMax) this.entries[at] = entry;
    this.#offered += 1;
  }
}
