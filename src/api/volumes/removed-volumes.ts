// Tells a user that a new service mounts a volume which the swarm has only in its backups.

import { shellQuote } from "../../base/index.js";
import type { ServiceSpec } from "../../gen/skep/v1/specs.js";
import type { View } from "../../manager/control/index.js";
import { dataName, localDataOf } from "../../model/index.js";

/** Call it before the service is stored, because its first task gives the volume a row again. */
export function removedVolumeWarnings(view: View, spec: ServiceSpec): readonly string[] {
  return localDataOf(spec, "", 1)
    .filter(({ id, isOnlyCopy }) => isOnlyCopy && view.table("backup").get(id)?.last && !view.table("volume").get(id))
    .map(
      ({ id }) =>
        `The ${dataName(id)} was removed, so ${spec.annotations?.name} may start empty. 'skep backup restore ${shellQuote(id)}' brings its data back.`,
    );
}
