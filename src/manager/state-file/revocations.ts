// Keeps a restore from bringing back what was revoked after the backup.
//
// - A swarm backs up its state after each revocation, so the later states in its target show what was revoked: a
//   credential or some of its rights, a node, or the value of a secret.
// - No target can show that it has got every revocation. So the remaining credentials wait for an admin to resume them.
//
// For example, Monday's state has the credentials ana, ben and ci, and the secret x. In Tuesday's, ben is gone, ci has
// lost a stack, and x was rotated. A restore of Monday's state has Tuesday's x, and suspends ana and the narrower ci.

import { wallTime } from "../../base/index.ts";
import type { Credential } from "../../gen/skep/v1/access.ts";
import { hasLostRights, isOnNode, orphanedStatus, withRemovedNode } from "../../model/index.ts";
import { bury, newestLevel, nodeTombstone, type View, type Writer } from "../../store/index.ts";
import { type RotatedSecret, repeatRotation, rotatedSecretsOf } from "../control/index.ts";
import { raiseLevel } from "../members/index.ts";

/** Opens a state that was saved after the restored one. Undefined: it cannot be read. */
export type LaterState = () => Promise<View | undefined>;

export interface Revocations {
  /** What is left of the saved credentials, by their IDs. */
  readonly credentials: ReadonlyMap<string, Credential>;
  readonly removedNodeIds: ReadonlySet<string>;
  /** Oldest first. */
  readonly secrets: readonly RotatedSecret[];
}

/** @param later oldest first */
export async function revocationsSince(saved: View, later: readonly LaterState[]): Promise<Revocations> {
  let left = [...saved.table("credential").all()];
  const removedNodeIds = new Set<string>();
  const secrets: RotatedSecret[] = [];
  for (const open of later) {
    const state = await open();
    if (state?.cluster === undefined || state.cluster.id !== saved.cluster?.id) continue;
    left = left.flatMap((each) => narrowed(each, state.table("credential").get(each.id)) ?? []);
    for (const { nodeId } of state.cluster.removedNodes) removedNodeIds.add(nodeId);
    secrets.push(...rotatedSecretsOf(state));
  }
  return { credentials: new Map(left.map((each) => [each.id, each])), removedNodeIds, secrets };
}

/** Returns the saved credential, with its later rights if it has lost any. Undefined: it was removed later. */
function narrowed(saved: Credential, later: Credential | undefined): Credential | undefined {
  if (later === undefined) return undefined;
  const hasLost = saved.rights && later.rights && hasLostRights(saved.rights, later.rights);
  return hasLost ? { ...saved, rights: later.rights } : saved;
}

interface Restorer {
  /** This node stays, because the restoring host has taken its place. */
  readonly nodeId: string;
  readonly nowMs: number;
}

export async function applyRevocations(
  view: View,
  writer: Writer,
  { credentials, removedNodeIds, secrets }: Revocations,
  { nodeId, nowMs }: Restorer,
): Promise<void> {
  // The format level is raised, so that an older version of Skep refuses this data instead of ignoring the suspensions
  // and rotations. A restored swarm has only this manager, so no other manager can be too old for it.
  if (credentials.size + secrets.length > 0) await writer.update((tx) => raiseLevel(tx, newestLevel));
  for (const { id } of [...view.table("credential").all()]) {
    const row = credentials.get(id);
    await writer.update((tx) =>
      row ? tx.put("credential", { ...row, isSuspended: true }) : tx.delete("credential", id),
    );
  }
  for (const id of removedNodeIds) if (id !== nodeId) await removeNode(view, writer, id, nowMs);
  for (const secret of secrets) await repeatRotation(view, writer, secret);
}

async function removeNode(view: View, writer: Writer, id: string, nowMs: number): Promise<void> {
  const node = view.table("node").get(id);
  if (node === undefined) return;
  for (const task of [...view.table("task").by("node", id)].filter(isOnNode))
    await writer.update((tx) => tx.setStatus(task.id, orphanedStatus(task, wallTime(nowMs), "the swarm was restored")));
  await writer.update((tx) => {
    if (tx.cluster) tx.put("cluster", withRemovedNode(tx.cluster, node, nowMs));
    bury(tx, nodeTombstone(node));
    tx.delete("node", id);
  });
}
