// Keeps a task from leaving its writes in a checkout unnoticed. A data directory of a checkout had files before Skep
// mounted it, so a clone on another node would pass for the same data.
//
// - A directory counts as written on a node if a task had it there, and a file has changed since it was first mounted.
// - A written directory gets a permanent home.
// - Any other written copy is listed like a replica's, so a plan and a problem name it when the task runs elsewhere.

import type { Clock } from "../../../base/index.ts";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import { ReplicaCopies } from "../../../gen/skep/v1/volume.ts";
import {
  dataPolicyOf,
  hasOneSlot,
  isUserHome,
  lastChangeMs,
  type NodeCopies,
  type NodeVolumes,
  replicaNodesOf,
  replicaTransitions,
} from "../../../model/index.ts";
import type { MountedPath, PathUse, Transaction, View } from "../../../store/index.ts";
import { holdersOf } from "./adoption.ts";
import { searchTimeoutMs } from "./facts.ts";
import { mountedSinceMs } from "./mounted-directories.ts";

/** Whether the directory is written, by the id of each node that was to search it. Undefined: it did not respond. */
export type Writes = ReadonlyMap<string, boolean | undefined>;

/**
 * The mounts that write a project's data directory, if every writer has one replica and must not start without its
 * earlier writes. Otherwise empty.
 */
export function soleWritersOf(view: View, { path, role, isInProject, writers }: MountedPath): readonly PathUse[] {
  if (role !== "data" || !isInProject || isUserHome(path)) return [];
  // Under `skep.data=prefer`, a home would do harm: it lets the task start elsewhere without its data, whereas a task
  // without a home waits for a node that has the directory.
  if (writers.some(({ spec }) => !hasOneSlot(spec) || mayLeaveData(view, spec))) return [];
  return writers.filter(({ mount }) => mount.source === path);
}

const mayLeaveData = (view: View, spec: ServiceSpec): boolean => dataPolicyOf(spec, view.cluster) === "prefer";

/** The ids of the nodes that have files in the directory, on their own disks. */
export function localHoldersOf(id: string, responses: readonly NodeCopies[]): readonly string[] {
  return holdersOf(id, responses).flatMap(({ node, copy }) => (copy.isFile || copy.isShared ? [] : node.id));
}

/** The ids of the nodes on which these writers have run, apart from those whose copies are listed already. */
export function unlistedNodesOf(view: View, id: string, writers: readonly PathUse[]): readonly string[] {
  const row = view.table("replicaCopies").get(id);
  const tasks = writers.flatMap(({ service }) => [...view.table("task").by("service", service.id)]);
  const nodeIds = tasks.flatMap(({ nodeId, status }) => (status?.container?.containerId ? nodeId : []));
  return [...nodeIds, view.table("volume").get(id)?.home ?? ""].filter(
    (each) => !row || !replicaNodesOf(row).includes(each),
  );
}

/** `searches`: the ids of the nodes to ask, by directory. A search that times out counts as a write. */
export async function searchWrites(
  view: View,
  searches: ReadonlyMap<string, readonly string[]>,
  { volumes, clock }: { readonly volumes: Pick<NodeVolumes, "list">; readonly clock: Clock },
): Promise<ReadonlyMap<string, Writes>> {
  const writes = new Map([...searches.keys()].map((id) => [id, new Map<string, boolean | undefined>()]));
  const searchOn = async (nodeId: string): Promise<void> => {
    const names = [...searches].flatMap(([id, nodeIds]) => (nodeIds.includes(nodeId) ? id : []));
    const askedMs = clock.now();
    const [answer] = await volumes.list({ names, nodeIds: [nodeId], measure: true, withinMs: searchTimeoutMs });
    for (const id of names) {
      // A copy that holds only the project files that a deploy synced (`laid`), all unchanged, has no writes.
      const isWritten = answer?.copies?.some(
        (copy) =>
          copy.name === id &&
          !copy.laid?.isUnchanged &&
          lastChangeMs(copy, askedMs, clock.now()) >= (mountedSinceMs(view, id) ?? 0),
      );
      writes.get(id)?.set(nodeId, isWritten);
    }
  };
  await Promise.all([...new Set([...searches.values()].flat())].map(searchOn));
  return writes;
}

export function listWrittenCopies(tx: Transaction, id: string, nodeIds: readonly string[]): void {
  const stored = tx.table("replicaCopies").get(id);
  const next = nodeIds.reduce(replicaTransitions.copyFound, stored ?? ReplicaCopies.fromPartial({ id }));
  if (nodeIds.length > 0 && next !== stored) tx.put("replicaCopies", next);
}
