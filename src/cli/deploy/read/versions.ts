// Finds out whether the swarm is in the middle of an upgrade.

import type { Client } from "../../client.js";
import { hasCode } from "../../errors.js";

/** Whether a manager, or a worker that is up, reads only formats below this level. @compat 0.8 */
export function hasOlderNodes(client: Client, level = 8): Promise<boolean> {
  return client.get<{ readonly Level: number }>("/skep/v1/format").then(
    ({ Level }) => Level < level,
    (error: unknown) => hasCode(error, "unknown-route") || Promise.reject(error),
  );
}
