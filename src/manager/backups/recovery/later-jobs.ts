// Finds the migrations whose changes a restore undoes. A deploy does not repeat a job that has completed. Pure.

import { millis } from "../../../base/index.ts";
import { type Service, TaskState } from "../../../gen/skep/v1/objects.ts";
import { localDataOf, statusAtMs } from "../../../model/index.ts";
import { derived, possibleUsersOf, specOf, type View } from "../../../store/index.ts";
import { isJobInEffect } from "../../control/index.ts";

const jobsOf = derived((view) => [...view.table("service").all()].filter(({ jobStatus }) => jobStatus));

export function laterJobWarnings(view: View, volume: string, snapshotMs: number): readonly string[] {
  const users = possibleUsersOf(view, volume).filter((service) =>
    localDataOf(specOf(view, service), service.id, 1).some(({ id }) => id === volume),
  );
  // A migration usually reaches the database over a network, and mounts no volume.
  const networks = new Set(
    users.flatMap((user) => specOf(view, user).task?.networks.map(({ target }) => target) ?? []),
  );
  return jobsOf(view).flatMap((service) => {
    const { name, schedule } = service;
    if (schedule || lastRunMs(view, service) <= snapshotMs) return [];
    const isNear =
      users.includes(service) || specOf(view, service).task?.networks.some(({ target }) => networks.has(target));
    const remedy = `If it is a database migration, run it again with 'skep service update --force ${name}'`;
    return isNear && isJobInEffect(view, service)
      ? `the job ${name} ran after this snapshot, and a deploy will not run it again. ${remedy}`
      : [];
  });
}

/** A job's task may start long after the job was deployed, and always starts after its own restore point. */
function lastRunMs(view: View, { id, jobStatus }: Service): number {
  const completed = [...view.table("task").by("service", id)].filter(
    ({ status }) => status?.state === TaskState.COMPLETE,
  );
  return completed.reduce((latest, task) => Math.max(latest, statusAtMs(task)), millis(jobStatus?.lastExecution));
}
