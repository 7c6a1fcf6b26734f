// Checks that no replacement trades a task that a node reaches for one that it does not. A cut counts if it began before
// the candidate's container was started or, under stop-first, created. Nobody can prevent the harm of a later cut.

import { NodeState, type Task, TaskState } from "../../../../src/gen/skep/v1/objects.ts";
import { NodeAvailability } from "../../../../src/gen/skep/v1/specs.ts";
import { hasLostPath, isReady, isServing, isWanted, stateOf } from "../../../../src/model/index.ts";
import { type RowChange, slotKeyOf, type View } from "../../../../src/store/index.ts";
import { isCanary } from "../../../support/tasks.ts";
import type { SimContainer } from "../containers.ts";
import type { SimHost } from "../host.ts";
import { addressOf } from "../network.ts";

interface Handover {
  readonly oldId: string;
  /** The nodes that have used the old task since the candidate got its node, with the cuts between them and that node. */
  readonly visitors: Map<string, readonly object[]>;
}

export class VisitorsCheck {
  /** By the candidate's id. */
  readonly #handovers = new Map<string, Handover>();
  #hosts: readonly SimHost[] = [];

  /** `view` includes `changes`. */
  written(changes: readonly RowChange[], view: View): readonly string[] {
    const tasks = changes.flatMap((change) => (change.table === "task" ? change : []));
    for (const { row, previous } of tasks) if (row?.nodeId && !previous?.nodeId) this.#begin(row, view);
    const wrong: string[] = [];
    for (const [id, { oldId, visitors }] of this.#handovers) {
      const [candidate, old] = [id, oldId].map((each) => view.table("task").get(each));
      if (old) for (const nodeId of visitors.keys()) if (!visits(nodeId, old, candidate, view)) visitors.delete(nodeId);
      if (candidate && old && isWanted(candidate) && isServing(old) && isReady(old)) continue;
      this.#handovers.delete(id);
      if (!candidate || old?.desiredState !== TaskState.SHUTDOWN || !hasTakenOver(candidate)) continue;
      const wasCanary = tasks.some((change) => change.id === id && isCanary(change.previous));
      for (const [nodeId, cuts] of visitors) {
        const isCut = this.#cutsBetween(nodeId, candidate.nodeId).some((cut) => cuts.includes(cut));
        if (!isCut && !(wasCanary && isKnownAsLost(nodeId, candidate, view))) continue;
        if (this.#cutsBetween(nodeId, old.nodeId).length === 0)
          wrong.push(`${this.#hostOf(nodeId)?.name} reached task ${oldId}, and does not reach its successor ${id}`);
      }
    }
    return wrong;
  }

  /** Notes the cuts, for each candidate whose node has yet to look at them. */
  check(containers: readonly SimContainer[], hosts: readonly SimHost[], view: View | undefined): void {
    this.#hosts = hosts;
    for (const [id, { visitors }] of this.#handovers) {
      const task = view?.table("task").get(id);
      const container = containers.find(({ taskId }) => taskId === id);
      if (!task || container?.hasStarted || (container && task.desiredState === TaskState.READY)) continue;
      for (const nodeId of visitors.keys()) visitors.set(nodeId, this.#cutsBetween(nodeId, task.nodeId));
    }
  }

  #begin(candidate: Task, view: View): void {
    const old = [...view.table("task").by("slot", slotKeyOf(candidate))].find(isServing);
    if (old === undefined || old.nodeId === candidate.nodeId || old.networkIds.length === 0) return;
    this.#handovers.set(candidate.id, {
      oldId: old.id,
      visitors: new Map(this.#hosts.map(({ nodeId }) => [nodeId, []])),
    });
  }

  #cutsBetween(...nodeIds: readonly [string, string]): readonly object[] {
    const [a, b] = nodeIds.map((id) => this.#hostOf(id));
    if (!a || !b || a === b) return [];
    return [...a.kernel.dropsFrom(addressOf(b.name)), ...b.kernel.dropsFrom(addressOf(a.name))];
  }

  #hostOf(nodeId: string): SimHost | undefined {
    return this.#hosts.find((host) => host.nodeId === nodeId);
  }
}

function hasTakenOver(task: Task): boolean {
  return isWanted(task) && !isCanary(task) && stateOf(task) === task.desiredState;
}

function isKnownAsLost(nodeId: string, task: Task, view: View): boolean {
  const [a, b] = [nodeId, task.nodeId].map((id) => view.table("node").get(id));
  return a !== undefined && b !== undefined && hasLostPath(a, b);
}

/** Whether the node serves the old task's ports, or runs another slot in a network of both tasks. */
function visits(nodeId: string, old: Task, candidate: Task | undefined, view: View): boolean {
  const node = view.table("node").get(nodeId);
  if (node?.status?.state !== NodeState.READY || node.spec?.availability === NodeAvailability.DRAIN) return false;
  if (isKnownAsLost(nodeId, old, view)) return false;
  const others = [...view.table("task").by("node", nodeId)].filter(
    (task) => isServing(task) && slotKeyOf(task) !== slotKeyOf(old),
  );
  return [...view.table("address").by("owner", nodeId)].some(
    ({ networkId, endedAt }) =>
      !endedAt &&
      [old, candidate].every((task) => task?.networkIds.includes(networkId)) &&
      (view.table("network").get(networkId)?.spec?.ingress ||
        others.some(({ networkIds }) => networkIds.includes(networkId))),
  );
}
