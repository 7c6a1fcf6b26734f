// Spaces out the failing pulls of one service on one node. Docker Hub counts a pull once it has sent the manifest, and
// allows an address 100 of them in six hours. With these delays, a service takes at most 18.

import { isKind, messageOf, SwarmError } from "../../base/index.ts";
import { registryFaultOf } from "../../model/index.ts";

const backoffFirstMs = 10_000;
/** The backoff after failed pulls, with `--pull-backoff on`. */
const backoffMaxMs = 30 * 60_000;

/** The delay after this many failures in a row. The first one is repeated at once. */
export function pullBackoffMs(failures: number): number {
  return failures < 2 ? 0 : Math.min(backoffMaxMs, backoffFirstMs * 3 ** (failures - 2));
}

/** Whether the failure has used a pull, or met the limit. `hasManifest`: the engine has reported progress. */
export function countsAgainstLimit(image: string, error: Error, hasManifest: boolean): boolean {
  const lacksPlatform = isKind(error, "FailedPrecondition");
  return hasManifest || lacksPlatform || registryFaultOf(image, error.message) === "limit";
}

/** The error of a task that did not ask the registry. */
export function duringBackoff(error: Error): SwarmError {
  const text = "the node tries again within 30 minutes, or at the next deploy";
  return new SwarmError(error instanceof SwarmError ? error.kind : "Unknown", `${messageOf(error)} (${text})`);
}
