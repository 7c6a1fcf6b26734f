// Refuses the backups and restores of a volume whose files are partly in an anonymous volume.

import { plural, SwarmError } from "../../../base/index.ts";
import { TaskState } from "../../../gen/skep/v1/objects.ts";
import { nestedWarning, stateOf } from "../../../model/index.ts";
import { nameKey, nestedVolumes, removedAnonymousMax, type View } from "../../../store/index.ts";

export function requireWholeBackup(view: View, volume: string): void {
  const refusal = (text: string) => new SwarmError("FailedPrecondition", `the backup would be incomplete: ${text}`);
  // For example, a service mounts this volume at `/var/lib`, and its image declares `VOLUME /var/lib/mysql`. The
  // database's files are then in an anonymous volume, and not in this one.
  const nested = nestedVolumes(view).find(({ ids }) => ids.includes(volume));
  if (nested) throw refusal(nestedWarning(nested));
  // The volume's row remembers such mounts, so the refusal outlasts the service's removal.
  const remembered = view.table("volume").get(volume)?.anonymous;
  const [left, ...others] = remembered?.filter(({ service }) => serviceIdOf(view, service) === undefined) ?? [];
  if (left === undefined) return;
  const atLeast = others.length + 1 >= removedAnonymousMax ? "at least " : "";
  const more = others.length > 0 ? ` The same applies to ${atLeast}${plural(others.length, "more path")}.` : "";
  throw refusal(
    `the removed service ${left.service} kept ${left.path} in an anonymous volume, so ${volume} does not contain those files.${more} Back up the set-aside copy that 'skep volume ls' lists. Then 'skep volume dismiss ${volume}' allows this backup.`,
  );
}

/** Refuses a restore whose replaced tasks would lose data, because new tasks get empty anonymous volumes. */
export function requireHarmlessRestore(view: View, volume: string, nodeId: string): void {
  const running = [...view.table("task").by("node", nodeId)].filter((task) => stateOf(task) === TaskState.RUNNING);
  const nested = nestedVolumes(view).find(
    ({ ids, service }) => ids.includes(volume) && running.some((task) => task.serviceId === serviceIdOf(view, service)),
  );
  if (nested) throw new SwarmError("FailedPrecondition", `the restore would replace a task: ${nestedWarning(nested)}`);
}

function serviceIdOf(view: View, name: string): string | undefined {
  const [service] = view.table("service").by("name", nameKey(name));
  return service?.id;
}
