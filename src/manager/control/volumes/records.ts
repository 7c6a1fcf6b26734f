// Updates the rows of volumes for `volume forget` and `volume dismiss`, and after a user has removed copies.

import { SwarmError } from "../../../base/index.ts";
import { NodeState } from "../../../gen/skep/v1/objects.ts";
import { HomeCopyState, type ReplicaCopies, type Volume } from "../../../gen/skep/v1/volume.ts";
import {
  type Conversion,
  copiesOf,
  copyTransitions,
  deepEqual,
  isBindDirectory,
  isCopyLost,
  isTerminal,
  parseCopyName,
  type RemovedCopy,
  replicaNodesOf,
  replicaTransitions,
  staleNodesOf,
  stateOf,
} from "../../../model/index.ts";
import { dataUserOf, nameKey, type Transaction, type View } from "../../../store/index.ts";
import { deployerOf } from "../access/confinement/guard.ts";
import type { Writes } from "../requests/write.ts";
import { type Converted, finishConversion } from "./conversion.ts";
import { nodesWriting, volumeUsers } from "./users.ts";

/** Far fewer rows than fit in a Raft entry. */
const rowsPerWrite = 500;

export interface ForgetOptions {
  /** Also while the home is Ready. */
  readonly force: boolean;
  /** The id of the home that the user saw. Empty: any. */
  readonly home: string;
}

export class VolumeRecords {
  readonly #writes: Writes;

  constructor(modules: { readonly writes: Writes }) {
    this.#writes = modules.writes;
  }

  /**
   * Lets the next task start empty, by clearing the volume's *home*, the node that is recorded as having its data. That
   * node's copy stays, and is listed as stale.
   */
  async forget(requestId: string, name: string, options: ForgetOptions): Promise<void> {
    await this.#writes.once(requestId, (tx) => {
      const row = requireForgettable(tx, name, options);
      if (row.home === "") return name;
      const change = { by: "forget", to: "", restoredMs: 0, isInstalled: false } as const;
      tx.put("volume", { ...copyTransitions.homeChanged(row, tx.table("node"), change), failure: undefined });
      return name;
    });
  }

  /**
   * Accepts that a task started without the data, a copy that replaced the home's, and the failure of a move that a
   * user asked for. Another failure stays, because it lets the tasks run on a home that they must leave.
   * It also forgets the anonymous volumes of removed services, and the diverged copies that no replica writes any more.
   * A converted directory gets its home back. An admin also accepts that a deployer has turned the backups off.
   */
  async dismiss(requestId: string, name: string): Promise<void> {
    await this.#writes.once(requestId, (tx) => {
      const row = tx.table("volume").get(name);
      const replicas = tx.table("replicaCopies").get(name);
      const backup = tx.table("backup").get(name);
      if (backup?.isStoppedByDeployer && !deployerOf(tx))
        tx.put("backup", { ...backup, isStoppedByDeployer: undefined });
      if (replicas) putReplicaCopies(tx, replicaTransitions.dismissed(replicas));
      // A volume of which each replica has its own copy may have no home, and so no row in `volume`.
      if (row === undefined && replicas) return name;
      if (row === undefined) throw new SwarmError("NotFound", `volume ${name} has no home`);
      // The row is that of a bind-mounted directory whose data was copied to a named volume. The conversion has listed
      // the directory's former home as the first node with a stale copy.
      if (row.convertedTo !== undefined) {
        const back = copyTransitions.homeChanged(row, tx.table("node"), {
          by: "choice",
          to: staleNodesOf(row)[0] ?? "",
        });
        tx.put("volume", { ...back, hostname: row.hostname, convertedTo: undefined });
        return name;
      }
      const failure = row.failure?.isRequested ? undefined : row.failure;
      const isReplaced = row.copy?.state === HomeCopyState.REPLACED;
      // A mark identifies the home's copy. Clearing it accepts whichever copy the node has under that name.
      const copy = isReplaced ? { state: HomeCopyState.PRESENT, mark: "" } : row.copy;
      const anonymous = row.anonymous.filter(
        ({ service }) => [...tx.table("service").by("name", nameKey(service))].length > 0,
      );
      const next = { ...copyTransitions.dismissed(row, nodesWritingTo(tx, name)), failure, copy, anonymous };
      if (!deepEqual(next, row)) tx.put("volume", next);
      else if (isCopyLost(row))
        throw new SwarmError("FailedPrecondition", `volume ${name} is missing: restore it, or forget it`);
      else if (failure) {
        const text = `volume ${name} still has to move off its node: fix the cause of the failure, or undo the drain or constraint`;
        throw new SwarmError("FailedPrecondition", text);
      }
      return name;
    });
  }

  convert(requestId: string, conversion: Conversion): Promise<Converted> {
    return this.#writes.step((tx) => finishConversion(tx, conversion), requestId);
  }

  /** Takes copies out of their rows. */
  async dropCopies(copies: readonly RemovedCopy[]): Promise<void> {
    for (let at = 0; at < copies.length; at += rowsPerWrite) {
      await this.#writes.step((tx) => {
        const users = volumeUsers(tx);
        for (const copy of copies.slice(at, at + rowsPerWrite)) dropCopy(tx, copy, users);
      });
    }
  }
}

/** The volume's row, unless its data may not be forgotten now. */
export function requireForgettable(view: View, name: string, { force, home }: ForgetOptions): Volume {
  const row = view.table("volume").get(name);
  if (row === undefined) throw new SwarmError("NotFound", `volume ${name} has no home, so there is nothing to forget`);
  if (row.home === "") return row;
  const refuse = (text: string) => new SwarmError("FailedPrecondition", `volume ${name} ${text}`);
  if (row.move) throw refuse("is moving: wait for the move to finish");
  if (home !== "" && home !== row.home)
    throw refuse("has moved to another node in the meantime: inspect it and try again");
  const node = view.table("node").get(row.home);
  if (node?.status?.state !== NodeState.READY || isCopyLost(row) || force) return row;
  throw refuse(
    `is on ${node.description?.hostname || node.id}, which is Ready: use 'skep volume move' to move the data to another node, or --force to abandon it`,
  );
}

function nodesWritingTo(view: View, name: string): readonly string[] {
  return (volumeUsers(view).get(name) ?? []).flatMap(({ service }) => nodesWriting(view, service.id, name));
}

function putReplicaCopies(tx: Transaction, row: ReplicaCopies): void {
  if (!replicaNodesOf(row).some((id) => tx.table("node").get(id))) tx.delete("replicaCopies", row.id);
  else if (!deepEqual(row, tx.table("replicaCopies").get(row.id))) tx.put("replicaCopies", row);
}

/** A row is deleted with its last copy. It stays while a stale copy remains, so that no task takes that for the data. */
function dropCopy(tx: Transaction, copy: RemovedCopy, users: ReadonlyMap<string, unknown>): void {
  const nodes = tx.table("node");
  const replicas = tx.table("replicaCopies").get(copy.name);
  if (replicas) putReplicaCopies(tx, replicaTransitions.copyRemoved(replicas, copy.nodeId));
  const parsed = parseCopyName(copy.name);
  // A set-aside copy, which a move or a restore has renamed, is listed in the row of its original volume.
  const owner = parsed?.kind === "aside" ? tx.table("volume").get(parsed.volume) : undefined;
  const row = tx.table("volume").get(copy.name) ?? owner;
  if (row === undefined) return;
  const isMounted = users.has(row.id);
  // A service that came meanwhile may have made the volume again.
  if (row.home === copy.nodeId && row.id === copy.name && (isMounted || row.move)) return;
  const removed = copyTransitions.copyRemoved(row, nodes, copy);
  const suspects = mayStillBeWritten(tx, copy) ? [copy.nodeId] : [];
  const next = copyTransitions.copyFound(removed, nodes, suspects, { state: "unexamined" });
  const hasDiverged = copiesOf(next).some(({ nodeId, causes }) => causes.length > 0 && nodes.get(nodeId));
  if (next.home === "" && staleNodesOf(next).length === 0 && !hasDiverged && !isMounted) tx.delete("volume", row.id);
  else if (!deepEqual(next, row)) tx.put("volume", next);
}

/** A removed directory stays on its node. If that node is only cut off, its task goes on writing there. */
function mayStillBeWritten(view: View, { name, nodeId }: RemovedCopy): boolean {
  if (!isBindDirectory(name)) return false;
  const tasks = [...view.table("task").by("node", nodeId)].filter((task) => !isTerminal(stateOf(task)));
  return tasks.some((task) => dataUserOf(view, task).data.some(({ id, isWritten }) => id === name && isWritten));
}
