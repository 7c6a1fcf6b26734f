// A deployer may delete its stack's data, but not the ways back to earlier data. Those stay for an admin to delete.

import { type SwarmVolumeCopy } from "../../docker/index.ts";
import { isAnonymousCopy, parseCopyName } from "../../model/index.ts";
import { isDeployer } from "../access/permits.ts";
import type { LeaderCall } from "../call.ts";

type Copy = Pick<SwarmVolumeCopy, "Name" | "Labels">;

/** Why the caller may not remove this volume or copy. Undefined: it may. */
export function keptForAdmin({ rights, control }: LeaderCall, copy: Copy): string | undefined {
  if (!isDeployer(rights)) return undefined;
  const remedy = "only an admin can delete it";
  const { Name: name } = copy;
  if (isSetAside(copy)) return `the set-aside copy ${name} was kept: ${remedy}`;
  // A pool deletes the restore points with the volume.
  return control.view.table("volume").get(name)?.pool && `${name} was kept, because it has restore points: ${remedy}`;
}

/**
 * Whether this is a *set-aside copy*: earlier data that was kept under another name, as by a restore. An anonymous
 * volume has such a name too, but holds current data.
 */
export function isSetAside({ Name, Labels }: Copy): boolean {
  return parseCopyName(Name)?.kind === "aside" && !isAnonymousCopy(Name, Labels);
}
