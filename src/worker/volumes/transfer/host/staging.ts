// A staging copy is the directory `tree` beside its volume's `_data`, with its state next to it. No mount of that
// volume reaches them, and the engine removes them with the volume.

import { opendir, rm, rmdir } from "node:fs/promises";
import { dirname, join } from "node:path";
import { SwarmError } from "../../../../base/index.ts";
import type { EngineVolume } from "../../../../engine/index.ts";
import type { TreeSize } from "../../../../gen/skep/v1/transfer.ts";
import { stagingTreePath } from "../files.ts";
import { absent, readNote, writeNote } from "./notes.ts";
import { run } from "./programs.ts";

/**
 * Marks a complete staging copy. A move, backup or restore fills the copy in one or more *passes*, and this note is
 * written once a pass has been flushed to the disk.
 */
export interface Committed {
  readonly pass: string;
  /** The pass before. A stored note may lack it. */
  readonly base?: string;
  readonly size?: TreeSize | undefined;
}

/**
 * A *sparse* copy is made for an incremental backup: it has placeholders for the files that are unchanged since the
 * last snapshot. `any` accepts such a copy, and `whole` does not.
 */
type Kind = "whole" | "any";

/** A sparse copy has a note of another name, so that its placeholders are never taken for files. */
const noteNames = { whole: "committed", sparse: "committed-hollow", parent: "parent" } as const;

export function treePath(staging: EngineVolume): string {
  return stagingTreePath(staging.mountpoint);
}

/** A directory for a second tree. A restore downloads into it. */
export function sidePath(staging: EngineVolume): string {
  return `${treePath(staging)}.download`;
}

export async function commit(staging: EngineVolume, committed: Committed): Promise<void> {
  await writeNote(notePath(staging, (await sparseParentOf(staging)) ? "sparse" : "whole"), committed);
}

export async function uncommit(staging: EngineVolume): Promise<void> {
  for (const name of ["whole", "sparse"] as const) await rm(notePath(staging, name), { force: true });
}

export async function committedOf(staging: EngineVolume, kind: Kind): Promise<Committed | undefined> {
  return readNote(notePath(staging, kind === "any" && (await sparseParentOf(staging)) ? "sparse" : "whole"));
}

/** Refuses a staging copy that was removed and made again. It would give a valid archive without files. */
export async function requireCommitted(staging: EngineVolume, kind: Kind): Promise<Committed> {
  const committed = await committedOf(staging, kind);
  if (committed === undefined) throw new SwarmError("Aborted", `the staging copy ${staging.name} was removed`);
  return committed;
}

/** The snapshot that has the content of the copy's placeholders. Undefined: the copy has none. */
export function sparseParentOf(staging: EngineVolume): Promise<string | undefined> {
  return readNote(notePath(staging, "parent"));
}

/** Only for an empty copy. */
export function setSparseParent(staging: EngineVolume, parentId: string | undefined): Promise<void> {
  const path = notePath(staging, "parent");
  return parentId === undefined ? rm(path, { force: true }) : writeNote(path, parentId);
}

export async function empty(staging: EngineVolume, signal: AbortSignal): Promise<void> {
  await uncommit(staging);
  for (const path of [treePath(staging), sidePath(staging)]) {
    await emptyDirectory(path, signal);
    await rmdir(path).catch(absent);
  }
  await setSparseParent(staging, undefined);
}

export async function emptyDirectory(copy: string, signal: AbortSignal): Promise<void> {
  // A directory that is empty (true) or missing (undefined) needs no work.
  if ((await isEmpty(copy).catch(absent)) !== false) return;
  await run(["find", ".", "-mindepth", "1", "-delete"], { directories: { copy }, signal });
}

export async function isEmpty(path: string): Promise<boolean> {
  const directory = await opendir(path);
  try {
    return (await directory.read()) === null;
  } finally {
    await directory.close();
  }
}

function notePath(staging: EngineVolume, name: keyof typeof noteNames): string {
  return join(dirname(staging.mountpoint), noteNames[name]);
}
