// The authorization rules for a deployer's requests about backups. Whoever may destroy a volume may also list its
// snapshots, read them and restore them. Only an admin deletes them.

import { MountType, ServiceSpec } from "../../gen/skep/v1/specs.ts";
import type { Deployer } from "../../manager/control/index.ts";
import { isBindDirectory, permissionDenied } from "../../model/index.ts";
import type { LeaderCall } from "../call.ts";
import type { DeployerRule } from "./deployer-rules.ts";

export const readsBackups: DeployerRule = { check: (deployer, { id }) => requireBackups(deployer, id) };

/** `volumesOf`: the volumes whose snapshots the request reads. It writes to them, or to the volume in `as`. */
export function restoresBackups(volumesOf: (call: LeaderCall) => readonly string[]): DeployerRule {
  const writtenBy = (call: LeaderCall) => (call.query.get("as") === "" ? volumesOf(call) : [call.query.get("as")]);
  return {
    check(deployer, call) {
      requireBackups(deployer, call.id);
      // Such a restore also writes the files of projects to the hosts.
      if (call.query.flag("ifLost"))
        throw permissionDenied("restoring all lost volumes needs the role admin", "needs-role-admin");
      for (const volume of volumesOf(call)) requireBackups(deployer, volume);
      for (const volume of writtenBy(call)) deployer.requireVolume(volume);
    },
    // The restored volumes are checked as if a service mounted them. A node may have a volume of that name which binds
    // a path of the host, or has another stack's label.
    specs(call) {
      const named = writtenBy(call).filter((name) => !isBindDirectory(name));
      const mounts = named.map((source) => ({ type: MountType.VOLUME, source }));
      return { stored: [], asked: ServiceSpec.fromPartial({ task: { container: { mounts } } }) };
    },
  };
}

/** The backups of a volume that is gone stay those of the stack that wrote it last. */
function requireBackups(deployer: Deployer, id: string): void {
  const { view } = deployer;
  deployer.requireVolume(id);
  const stack = view.table("backup").get(id)?.stack;
  if (stack) deployer.requireStack(`the backup of ${id}`, stack);
  else if (!view.table("volume").get(id))
    throw permissionDenied(`${id} is no volume of a stack, so its backups need the role admin`, "needs-role-admin");
}
