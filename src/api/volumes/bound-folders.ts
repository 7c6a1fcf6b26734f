// Tells a user that a volume which binds a folder of the host stays on its node, unless the nodes share that folder.

import type { ServiceSpec } from "../../gen/skep/v1/specs.js";
import { localDataOf } from "../../model/index.js";
import type { LeaderCall } from "../call.js";

/** @limit Volumes: a node's time to look at the folder that a new service's volume binds */
const lookTimeoutMs = 3_000;

/** `before`: the service's earlier spec. Its volumes were named then. */
export async function boundFolderWarnings(
  call: LeaderCall,
  spec: ServiceSpec,
  before?: ServiceSpec,
): Promise<readonly string[]> {
  const known = new Set(before ? localDataOf(before, "", 1).map(({ id }) => id) : []);
  const bound = localDataOf(spec, "", 1).flatMap(({ id, folder, isOnlyCopy }) =>
    isOnlyCopy && folder !== undefined && folder !== id && !known.has(id) ? [{ id, folder }] : [],
  );
  if (bound.length === 0) return [];
  const query = { names: bound.map(({ folder }) => folder), withinMs: lookTimeoutMs };
  const copies = ((await call.shared.modules.node.leading()?.volumes?.list(query)) ?? []).flatMap(
    ({ copies }) => copies ?? [],
  );
  return bound
    .filter(({ folder }) => !copies.some(({ name, isShared }) => name === folder && isShared))
    .map(
      ({ id, folder }) =>
        `The volume ${id} binds ${folder}, which is on no network file system. It stays on the node of its first task: Skep cannot move it, and the task waits while that node is down.`,
    );
}
