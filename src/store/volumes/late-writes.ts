// A change warns about the anonymous volumes that it leaves behind. A task may first write to one after that, for
// example when it stops, so the end of the rollout warns about those. Pure.

import type { Service, Task, TaskStatus } from "../../gen/skep/v1/objects.ts";
import { anonymousKeptDays, dataPolicy, isJob, replacesAllTasks } from "../../model/index.ts";
import { nodeNameById, specOf, taskSpecOf } from "../joins.ts";
import type { View } from "../view.ts";
import { unnamedVolumesOf } from "./keeping.ts";
import { keptVolumesOf } from "./kept.ts";

/**
 * Marks the first writes that an old task reports after the change which replaces it: `missedByRevision` gets the
 * number of that change's revision.
 */
export function withLateWrites(view: View, task: Task | undefined, status: TaskStatus): TaskStatus {
  const { container } = status;
  const service = task && container?.unnamed && view.table("service").get(task.serviceId);
  if (!service || !container.unnamed || task.revision === service.revision) return status;
  const revision = replacesAllTasks(taskSpecOf(view, task), specOf(view, service)) ? service.revision : undefined;
  const volumes = container.unnamed.volumes.map((volume) => {
    // A volume that was reported as written before keeps its earlier result, because this is not its first write.
    const known = unnamedVolumesOf(task).find(({ path, isWritten }) => isWritten && path === volume.path);
    return volume.isWritten ? { ...volume, missedByRevision: known ? known.missedByRevision : revision } : volume;
  });
  return { ...status, container: { ...container, unnamed: { volumes } } };
}

export function lateWriteWarnings(view: View, service: Service): readonly string[] {
  const spec = specOf(view, service);
  if (isJob(spec) || dataPolicy.of(spec) === "prefer") return [];
  const tasks = [...view.table("task").by("service", service.id)];
  const warnings = new Map<string, string>();
  for (const task of tasks) {
    for (const { path, name, missedByRevision } of unnamedVolumesOf(task)) {
      if (missedByRevision !== service.revision) continue;
      const isMounted = tasks.some(
        (next) =>
          next !== task &&
          next.revision === service.revision &&
          unnamedVolumesOf(next).some((each) => each.name === name),
      );
      // Nothing is lost if a new task mounts the same volume, or Skep retains a volume at that path.
      if (isMounted || keptVolumesOf(view, spec).some(({ keptAt }) => keptAt.path === path)) continue;
      const place = task.status?.container?.anonymousVolumes?.paths.includes(path)
        ? `for ${anonymousKeptDays} days, as a set-aside copy in 'skep volume ls'`
        : `in the volume ${name}`;
      warnings.set(
        path,
        `${service.name} lacks the files that its previous task wrote at ${path} during the update. They stay on ${nodeNameById(view, task.nodeId)} ${place}. To keep such files, mount a named volume there`,
      );
    }
  }
  return [...warnings.values()];
}
