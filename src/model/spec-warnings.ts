// Warnings about a valid spec with labels that have no effect, or whose updates can do harm.
// A create, an update and their plans show them.

import { type ServiceSpec, UpdateOrder } from "../gen/skep/v1/specs.js";
import { canaryWarning } from "./canary.js";
import { isBindFolder, localDataOf } from "./data.js";
import { labelWarnings } from "./labels/index.js";
import { effectiveUpdateConfig, isJob } from "./policy.js";
import { traefikWarning } from "./traefik.js";

export function specWarnings(spec: ServiceSpec): readonly string[] {
  return [...labelWarnings(spec), traefikWarning(spec), twoWritersWarning(spec), canaryWarning(spec)].filter(
    (warning) => warning !== undefined,
  );
}

/** Under start-first, the new task starts on the volume's home while the old task still runs there. */
function twoWritersWarning(spec: ServiceSpec): string | undefined {
  if (isJob(spec) || ![false, true].some((back) => effectiveUpdateConfig(spec, back).order === UpdateOrder.START_FIRST))
    return undefined;
  const volume = localDataOf(spec, "", 1).find(({ id, isOnlyCopy }) => isOnlyCopy && !isBindFolder(id));
  if (volume === undefined) return undefined;
  return `With the order start-first, two tasks of ${spec.annotations?.name} write to the volume ${volume.id} at the same time. Use stop-first for a database.`;
}
