// Copies a bind-mounted directory into a new volume on the same node. The directory stays as it is, so its tasks return
// to it after any failure.

import { newId, SwarmError } from "../../../base/index.ts";
import { type Conversion, firstRowOf } from "../../../model/index.ts";
import type { ProgressReporter } from "./events.ts";
import type { RestoreModules } from "./restore.ts";
import { requireWholeBackup } from "./whole-volume.ts";

/** `commit` gives the services the volume. */
export async function convertDirectory<T>(
  conversion: Conversion,
  commit: () => Promise<T>,
  { signal, progress }: ProgressReporter,
  modules: RestoreModules,
): Promise<T> {
  const { store, copier, moves, random, log, signal: leadership } = modules;
  const { directory, volume, nodeId, labels } = conversion;
  const order = { volume, directory, moveId: newId(random), from: nodeId, to: nodeId, isSnapshot: true };
  const copy = (step: "copying" | "stopping"): Promise<void> =>
    copier.copy(
      { ...order, isFinal: step === "stopping" },
      ({ doneBytes, totalBytes }) => progress(step, doneBytes, totalBytes),
      signal,
    );
  const finish = async (home: string): Promise<T> => {
    if (home !== nodeId)
      throw new SwarmError("Aborted", `directory ${directory} changed its home node during the copy`);
    await copy("stopping");
    await copier.install(nodeId, { volume, moveId: order.moveId, labels }, leadership);
    return commit();
  };
  requireWholeBackup(store, directory);
  try {
    await copy("copying");
    // The second pass brings what the tasks wrote during the first, so they stop for a shorter time.
    await copy("copying");
    progress("stopping");
    const result = await withHome(conversion, () => moves.quiesce(directory, finish, signal), modules);
    log.info("folder converted to a volume", { folder: directory, volume });
    return result;
  } finally {
    for (const each of [volume, directory]) await copier.discard({ ...order, volume: each }, leadership);
  }
}

/**
 * Records the node as the directory's *home* if it has none, because only that record can keep its tasks stopped. A
 * failure deletes the record again.
 */
async function withHome<T>(
  { directory, nodeId }: Conversion,
  work: () => Promise<T>,
  { writer }: RestoreModules,
): Promise<T> {
  const isLent = await writer.update((tx) => {
    if (tx.table("volume").get(directory)) return false;
    tx.put("volume", firstRowOf(tx.table("node"), nodeId, { id: directory }));
    return true;
  });
  return work().catch(async (error: unknown) => {
    if (isLent)
      await writer.update((tx) => {
        if (tx.table("volume").get(directory)?.home) tx.delete("volume", directory);
      });
    throw error;
  });
}
