// Tracks the copies of a volume that several replicas write on different nodes. Such a volume has no single home, so
// the table `replicaCopies` lists its copies, and a prune spares those with writes of their own. Pure.
//
// For example, a stack starts `web` with two replicas and the volume `uploads`:
//
// 1. They run on h1 and h2, and each node creates the volume. `updateReplicaCopies` lists both copies as in use.
// 2. h2 is drained. Its copy stays in the list, as one whose replica has left.
// 3. The volume later gets a home. Its row takes over the list, and the row in `replicaCopies` is deleted.

import type { Task } from "../../gen/skep/v1/objects.ts";
import { ReplicaCopies, type Volume } from "../../gen/skep/v1/volume.ts";
import {
  deepEqual,
  hasChosenPrefer,
  hasLocalMounts,
  isBindDirectory,
  isGlobal,
  isJob,
  isOnNode,
  isUserHome,
  isWanted,
  localDataOf,
  type ReplicaUse,
  replicaNodesOf,
  replicaTransitions,
  sharedDataOf,
  stackOf,
  withPlainSlashes,
  withReplicaCopies,
} from "../../model/index.ts";
import {
  dataUserOf,
  hasProvisionalHome,
  isProjectPath,
  specOf,
  type Transaction,
  taskSpecOf,
  type View,
} from "../../store/index.ts";

/** The data that has a row of replicas' copies, or gets one because of this task. */
export function followedIdsOf(view: View, task: Task): readonly string[] {
  if (task.nodeId === "" || task.serviceId === "" || !hasLocalMounts(taskSpecOf(view, task))) return [];
  const { data } = dataUserOf(view, task);
  return data.flatMap(({ id }) => (view.table("replicaCopies").get(id) || startsCopies(view, task, id) ? id : []));
}

/** Writes the row of the data's copies as `change` and the tasks leave it. Once the data has a home, its row takes over. */
export function updateReplicaCopies(tx: Transaction, id: string, change = (row: ReplicaCopies) => row): void {
  const nodes = tx.table("node");
  const stored = tx.table("replicaCopies").get(id);
  const homed = lastingRowOf(tx, id);
  const { use, writers } = useOf(tx, id);
  const reasons = writers.flatMap((task) => startsCopies(tx, task, id) ?? []);
  if (stored === undefined && reasons.length === 0) return;
  const row = stored ?? firstCopiesOf(tx, id, reasons.includes("checkout"));
  const next = replicaTransitions.useChanged(change(row), nodes, use);
  // Data is a *cache* if all its services are global or have the policy `prefer`. Its copies need no protection.
  if (homed && !use.isCache) {
    const merged = withReplicaCopies(homed, nodes, next);
    if (!deepEqual(merged, homed)) tx.put("volume", merged);
  }
  // In a *checkout*, a project's directory that already had files (`mountedAt`), the copy of the last replica may have
  // no writes. checkout-writes.ts lists it again once it has some.
  const isUnproven = (nodeId: string) => next.mountedAt && reasons.length === 0 && use.writing.includes(nodeId);
  if (homed || replicaNodesOf(next).every(isUnproven)) tx.delete("replicaCopies", id);
  else if (!deepEqual(next, stored)) tx.put("replicaCopies", next);
}

/**
 * Says why the copies of the data are listed, if the task is one of several replicas that write it on their nodes' own
 * disks. `new`: all files are the replicas'. `checkout`: the project's directory already had files. Any other directory
 * with files may belong to the host, like `/var/log`, and a volume that binds one loses nothing in a prune.
 */
function startsCopies(view: View, task: Task, id: string): "new" | "checkout" | undefined {
  const { spec } = dataUserOf(view, task);
  const data = sharedDataOf(spec, task.serviceId).find((each) => each.id === id);
  if (!data || data.isOnlyCopy || lastingRowOf(view, id) || hasChosenPrefer(spec, view.cluster)) return undefined;
  if (!isBindDirectory(id)) return data.directory === undefined ? "new" : undefined;
  // `localFolders` are the directories that the task writes on its node's own disk. `filledFolders` had content there
  // when the task was placed.
  if (!task.localFolders.includes(id)) return undefined;
  if (data.directory !== undefined && !task.filledFolders.includes(id)) return "new";
  const isCheckout = isProjectPath(view, stackOf(spec) ?? "", id) && !isUserHome(id);
  return isCheckout ? "checkout" : undefined;
}

/** Without a record of the first mount, every file counts as a write. */
function firstCopiesOf(view: View, id: string, isCheckout: boolean): ReplicaCopies {
  const mountedAt = isCheckout ? view.table("mountedFolder").get(withPlainSlashes(id))?.since : undefined;
  return ReplicaCopies.fromPartial({ id, mountedAt });
}

/** A provisional home ends when a second node gets the directory, so its row cannot list the copies. */
function lastingRowOf(view: View, id: string): Volume | undefined {
  const row = view.table("volume").get(id);
  return row && !hasProvisionalHome(row) ? row : undefined;
}

/** Which nodes write the data, and whether any service needs its copies. Jobs do not count, because they end. */
function useOf(view: View, id: string): { use: ReplicaUse & { isCache: boolean }; writers: readonly Task[] } {
  const users = [...view.table("service").all()].flatMap((service) => {
    const spec = specOf(view, service);
    const isUser = hasLocalMounts(spec) && localDataOf(spec, service.id, 1).some((data) => data.id === id);
    return isUser && !isJob(spec) && !service.oneOffOf ? { service, spec } : [];
  });
  const writes = (task: Task): boolean =>
    isWanted(task) && isOnNode(task) && dataUserOf(view, task).data.some((data) => data.id === id && data.isWritten);
  const writers = users.flatMap(({ service }) => [...view.table("task").by("service", service.id)].filter(writes));
  const nodesOf = (tasks: readonly Task[]) => [...new Set(tasks.map(({ nodeId }) => nodeId))];
  const isNeeded = users.some(({ spec }) => !isGlobal(spec) && !hasChosenPrefer(spec, view.cluster));
  const replicas = nodesOf(writers.filter(({ slot }) => slot > 0));
  return { use: { writing: nodesOf(writers), replicas, isNeeded, isCache: users.length > 0 && !isNeeded }, writers };
}
