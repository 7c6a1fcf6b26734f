// Finds out whether the swarm is in the middle of an upgrade.

import type { Client } from "../../client.js";
import { hasCode } from "../../errors.js";

/** Whether a manager, or a worker that is up, runs a version before 0.8. @compat 0.7 */
export function hasOlderNodes(client: Client): Promise<boolean> {
  return client.get<{ readonly Level: number }>("/skep/v1/format").then(
    ({ Level }) => Level < 8,
    (error: unknown) => hasCode(error, "unknown-route") || Promise.reject(error),
  );
}
