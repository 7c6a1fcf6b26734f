// Deletes the volumes of a removed stack, on all nodes.

import { type NodeVolumesReport, type StackVolumesRequest } from "../../../docker/index.ts";
import { type Client } from "../../client.ts";
import { stackPath } from "../../releases/path.ts";

/**
 * `only`: the named volumes that the Compose file declares as the stack's own. Undefined: all that have the stack's
 * label, which a volume keeps for life. The stack's anonymous volumes are deleted in both cases.
 */
export async function pruneVolumes(
  stack: string,
  only: readonly string[] | undefined,
  client: Client,
): Promise<NodeVolumesReport[]> {
  if (only === undefined) return client.post<NodeVolumesReport[]>(stackPath(stack, "volumes/prune"));
  const body: StackVolumesRequest = { Names: only };
  return client.post<NodeVolumesReport[]>(stackPath(stack, "volumes/remove"), { body });
}
