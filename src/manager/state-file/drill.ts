// Turns a restored state into a *drill*, before any loop or worker sees it. A drill is a rehearsal of a recovery: it
// runs no schedule, calls no webhook, orders no certificate and makes no backup.

import { TaskState } from "../../gen/skep/v1/objects.ts";
import { endRun, isScheduled, isWanted, runIn, scheduleSettingsOf } from "../../model/index.ts";
import { newestLevel, type Store, specOf, type Writer } from "../../store/index.ts";
import { raiseLevel } from "../members/index.ts";

/** Marks the swarm, and ends the runs that were under way during the backup. Their tasks would start again. */
export async function beginDrill(store: Store, writer: Writer, nowMs: number): Promise<void> {
  // Raise the store's format, so that an older Skep, which would ignore the mark, refuses this data. That is safe,
  // because this is the only manager.
  await writer.update((tx) => raiseLevel(tx, newestLevel));
  await writer.update((tx) => tx.cluster && tx.put("cluster", { ...tx.cluster, isDrill: true }));
  for (const job of [...store.table("service").all()].filter(isScheduled)) {
    const settings = scheduleSettingsOf(specOf(store, job));
    if (settings === undefined || runIn(job, "running") === undefined) continue;
    const ended = endRun(job, { state: "replaced", message: "the swarm is a recovery drill" }, { settings, nowMs });
    await writer.update((tx) => tx.put("service", ended));
    for (const task of [...store.table("task").by("service", job.id)].filter(isWanted))
      await writer.update((tx) => tx.put("task", { ...task, desiredState: TaskState.SHUTDOWN }));
  }
}
