// Tells a user what to do about a lost volume that Skep cannot restore by itself.

import { shellQuote } from "../../../base/index.ts";
import type { LostVolume } from "../../../docker/index.ts";
import type { Volume } from "../../../gen/skep/v1/volume.ts";
import { nodeName } from "../../../model/index.ts";
import type { BackupPlan } from "../../../store/index.ts";
import type { Loss } from "./loss.ts";

/**
 * For a volume that may not be lost. With `open`, the nodes will tell soon. Otherwise `loss.node` has a volume of that
 * name, and only the user knows whether it has the data. `home` is the node that is recorded as having the data.
 */
export function undecidedVolume({ id, home }: Volume, loss: Exclude<Loss, { kind: "lost" }>): LostVolume {
  if (loss.kind === "open") return { Name: id, Message: loss.reason, Steps: ["run this command again later"] };
  const node = nodeName(loss.node);
  const keep =
    loss.node.id === home
      ? `skep volume dismiss ${shellQuote(id)}`
      : `skep volume backup ${shellQuote(id)} --node ${node} -o FILE && skep volume restore ${shellQuote(id)} --node ${node} -i FILE`;
  const Steps = [
    `compare the copies: skep volume inspect ${shellQuote(id)}`,
    `to keep the copy on ${node}: ${keep}`,
    `or to restore the backup: skep backup restore ${shellQuote(id)}`,
  ];
  return { Name: id, Message: loss.reason, Steps };
}

export function dumpedVolume({ id, service }: Volume): LostVolume {
  const Steps = [
    `save the dump: skep backup restore ${shellQuote(id)} > ${shellQuote(id)}.dump`,
    `let the task start with an empty volume: skep volume forget ${shellQuote(id)}`,
    `load the dump with the database's client: skep service exec -i ${service || "SERVICE"} CLIENT < ${shellQuote(id)}.dump`,
    `resume backups from this data: skep backup run ${shellQuote(id)} --accept`,
  ];
  return {
    Name: id,
    Message:
      "its backup is a dump, which only the database can load: give its service the label skep.backup.load, or follow these steps",
    Steps,
  };
}

/** Returns the steps for a volume whose data another replica still has. A backup would bring older data. */
export function replicatedVolume(
  { id }: Volume,
  plans: readonly BackupPlan[],
  lostIds: ReadonlySet<string>,
): LostVolume | undefined {
  // If all replicas have the same data, only the first replica's volume is backed up. `savedAs` names that volume.
  const first = plans.find((plan) => plan.id === id)?.savedAs;
  if (first === undefined) return undefined;
  const other = plans.find(
    (plan) => plan.savedAs === first && plan.row?.home && !plan.row.copy?.isAbsent && !lostIds.has(plan.id),
  );
  if (other === undefined) return undefined;
  const Steps = [
    `if that replica has the data, let this one start empty and copy it: skep volume forget ${shellQuote(id)}`,
    ...(id === first ? [`then resume backups: skep backup run ${shellQuote(id)} --accept`] : []),
    `only if no replica has the data: skep backup restore ${shellQuote(first)}`,
  ];
  return { Name: id, Message: `its replica ${other.id} is not lost, and may be newer than the backup`, Steps };
}

export function unsavedVolume({ id }: Volume, Message: string): LostVolume {
  return {
    Name: id,
    Message,
    Steps: [`if no other copy exists, let the task start with an empty volume: skep volume forget ${shellQuote(id)}`],
  };
}

/** For a volume that could be restored, but has to wait for the volume `blocker`. */
export function heldVolume(Name: string, blocker: string): LostVolume {
  return {
    Name,
    Message: `it must be on the same node as ${blocker}`,
    Steps: [`restore or forget ${blocker}, and run this command again`],
  };
}

export function silentStandbyVolume({ id }: Volume, node: string): LostVolume {
  const Steps = ["run this command again later", `or to restore the backup: skep backup restore ${shellQuote(id)}`];
  return { Name: id, Message: `its standby on ${node} is not responding, and may be newer than the backup`, Steps };
}
