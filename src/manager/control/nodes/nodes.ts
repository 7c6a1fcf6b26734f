// Changes nodes, and removes them for good.

import { rpcError, SwarmError, wallTime } from "../../../base/index.ts";
import { type Node, NodeState } from "../../../gen/skep/v1/objects.ts";
import { NodeAvailability, NodeRole, type NodeSpec } from "../../../gen/skep/v1/specs.ts";
import { type Volume } from "../../../gen/skep/v1/volume.ts";
import {
  checkEarlyWarningsLabel,
  checkRoomToRemove,
  isOnNode,
  nodeName,
  onlyCopiesRefusal,
  orphanedStatus,
  withRemovedNode,
  zoneLabel,
} from "../../../model/index.ts";
import {
  bury,
  levelTooLowError,
  nodeLevel,
  nodeTombstone,
  onlyCopiesOn,
  saveRevocation,
  type Transaction,
  type View,
} from "../../../store/index.ts";
import { findNode } from "../requests/find.ts";
import { checkVersion } from "../requests/version.ts";
import type { PartModules } from "../requests/write.ts";
import { checkProxyLabel } from "../sites/sites.ts";
import { adoptDirectories } from "../volumes/adoption.ts";
import { demotionError, type HandOverUsage, handOverUsage } from "./demotion.ts";
import type { ManagerStatuses } from "./manager-statuses.ts";

/** The maximum number of tasks orphaned in one transaction: far fewer than an entry holds. */
const orphansMax = 500;

interface NodesModules extends PartModules {
  readonly handOver?: HandOverUsage;
}

export class Nodes {
  readonly #modules: NodesModules;
  readonly #managerStatuses: ManagerStatuses;

  constructor(modules: NodesModules, managerStatuses: ManagerStatuses) {
    this.#modules = modules;
    this.#managerStatuses = managerStatuses;
  }

  /**
   * Changes name, labels, availability or role; `node promote` and `node demote` change the role. `version`: the one
   * the caller saw. `adopted`: bind-mounted directories that Skep starts to track, so that the drain moves them.
   */
  async update(
    requestId: string,
    input: string,
    version: number,
    spec: NodeSpec,
    adopted: readonly Volume[] = [],
  ): Promise<void> {
    const { store, handOver } = this.#modules;
    const found = findNode(store, input);
    const { id } = found;
    if (spec.desiredRole === NodeRole.WORKER) await handOverUsage(found, store, this.#managerStatuses, handOver);
    await this.#modules.writes.once(requestId, (tx) => {
      const node = tx.table("node").get(id);
      if (node === undefined) throw new SwarmError("NotFound", `node ${id} not found`);
      this.#checkRoleChange(tx, node, spec.desiredRole);
      checkVersion(node, version);
      checkProxyLabel(spec, node.spec);
      checkEarlyWarningsLabel(spec, node.spec);
      checkZoneLabel(spec, node.spec);
      tx.put("node", this.#withSpec(node, spec, tx.version + 1));
      adoptDirectories(tx, adopted);
      return "";
    });
  }

  /** The rows as `update` would leave them. It fails with the same errors. Nothing is written. */
  dryRun(input: string, spec: NodeSpec, base?: View): { readonly draft: Transaction; readonly node: Node } {
    return this.#modules.store.dryRun((draft) => {
      const before = findNode(draft, input);
      this.#checkRoleChange(draft, before, spec.desiredRole);
      checkProxyLabel(spec, before.spec);
      checkEarlyWarningsLabel(spec, before.spec);
      checkZoneLabel(spec, before.spec);
      const node = this.#withSpec(before, spec, draft.version + 1);
      draft.put("node", node);
      return { draft, node };
    }, base);
  }

  /**
   * Removes a node: from now on its certificate is refused, and its tasks are orphaned. This takes several
   * transactions, because a node may have more tasks than one can hold. The node's row goes last, so a removal that was
   * cut short can be repeated.
   */
  async remove(requestId: string, input: string, force: boolean): Promise<void> {
    // After a finished removal a repeated request would find no such node (C3).
    if (this.#modules.store.table("request").get(requestId) !== undefined) return;
    const { id } = findNode(this.#modules.store, input);
    checkRoomToRemove(this.#modules.store.cluster, this.#modules.clock.now());
    while (await this.#modules.writes.step((tx) => this.#orphanBatch(tx, id, force))) {
      // Each pass orphans up to `orphansMax` tasks of this node. It ends: while the node is down it gets no new ones.
    }
    await this.#modules.writes.once(requestId, (tx) => {
      const node = findNode(tx, id);
      this.#checkRemovable(tx, node, force);
      this.#orphan(tx, runningTasks(tx, id));
      tx.delete("node", id);
      this.#rememberRemoved(tx, node);
      // Requests a backup of the swarm's state, so that a restore does not admit the node again.
      saveRevocation(tx);
      return "";
    });
  }

  /** Docker's clients send none of Skep's own fields. Then the stored values are kept. */
  #withSpec(node: Node, asked: NodeSpec, specVersion: number): Node {
    const drainTimeout = asked.drainTimeout ?? node.spec?.drainTimeout;
    const allow = asked.allow ?? node.spec?.allow;
    const isDrained = asked.availability === NodeAvailability.DRAIN;
    const movesDirectories = (isDrained && (asked.movesDirectories ?? node.spec?.movesDirectories)) || undefined;
    const spec = { ...asked, drainTimeout, movesDirectories, allow: allow?.kinds.length ? allow : undefined };
    const { drainingSince: before, ...rest } = node;
    const changed = { ...rest, spec, specVersion };
    if (!isDrained) return changed;
    return { ...changed, drainingSince: before ?? wallTime(this.#modules.clock.now()) };
  }

  #checkRoleChange(tx: Transaction, node: Node, role: NodeRole): void {
    const before = node.spec?.desiredRole ?? NodeRole.WORKER;
    if (before === role) return;
    const error = role === NodeRole.MANAGER ? promotionError(node, tx) : demotionError(node, tx, this.#managerStatuses);
    if (error) throw error;
  }

  #checkRemovable(tx: Transaction, node: Node, force: boolean): void {
    if (node.spec?.desiredRole === NodeRole.MANAGER && this.#managerStatuses.all().has(node.id)) {
      throw rpcError(
        "FailedPrecondition",
        `node ${node.id} is a cluster manager and is a member of the raft cluster. It must be demoted to worker before removal`,
      );
    }
    if (node.status?.state === NodeState.READY && !force) {
      throw rpcError("FailedPrecondition", `node ${node.id} is not down and can't be removed`);
    }
    const data = force ? [] : onlyCopiesOn(tx, node.id);
    if (data.length > 0) throw rpcError("FailedPrecondition", onlyCopiesRefusal(`node ${nodeName(node)}`, data));
  }

  /** Returns whether tasks are left for another transaction. */
  #orphanBatch(tx: Transaction, nodeId: string, force: boolean): boolean {
    const node = tx.table("node").get(nodeId);
    if (node === undefined) return false;
    this.#checkRemovable(tx, node, force);
    const tasks = runningTasks(tx, nodeId);
    if (tasks.length <= orphansMax) return false;
    this.#orphan(tx, tasks.slice(0, orphansMax));
    return true;
  }

  #orphan(tx: Transaction, taskIds: readonly string[]): void {
    const now = wallTime(this.#modules.clock.now());
    const message = "Task belonged to a node that has been deleted";
    for (const id of taskIds) tx.setStatus(id, orphanedStatus(tx.table("task").get(id), now, message));
  }

  #rememberRemoved(tx: Transaction, node: Node): void {
    // The tombstone keeps the node's name for the log commands.
    bury(tx, nodeTombstone(node));
    if (tx.cluster) tx.put("cluster", withRemovedNode(tx.cluster, node, this.#modules.clock.now()));
  }
}

/**
 * Ids of the node's tasks that have not ended. Tasks that only wait for this node go when the service is checked next.
 */
function runningTasks(tx: Transaction, nodeId: string): readonly string[] {
  return [...tx.table("task").by("node", nodeId)].filter(isOnNode).map((task) => task.id);
}

/** The refusal of a node that is too old. A node that never announced its format level is checked when it joins. */
function promotionError(node: Node, { cluster }: Transaction): SwarmError | undefined {
  const level = nodeLevel(node);
  return level === 0 ? undefined : levelTooLowError(cluster, level, `node ${node.description?.hostname || node.id}`);
}

/** Limits the name of a zone, because it is sent to other nodes with each of the node's addresses. */
function checkZoneLabel(spec: NodeSpec, stored: NodeSpec | undefined): void {
  const value = spec.annotations?.labels[zoneLabel];
  if (value === undefined || value === stored?.annotations?.labels[zoneLabel] || /^[\w.-]{1,63}$/.test(value)) return;
  throw rpcError(
    "InvalidArgument",
    `the node label ${zoneLabel} must be 1 to 63 letters, digits, dots, dashes or underscores`,
  );
}
