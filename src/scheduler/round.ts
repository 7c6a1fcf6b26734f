// One round of the scheduler: places a bounded number of pending tasks, taking turns between services. A placed task
// counts against its node's capacity at once, before the placement is stored.

import { type Task, WaitStage } from "../gen/skep/v1/objects.ts";
import { createdAtMs, isCopyLost, replacingReason } from "../model/index.ts";
import { dataUserOf, servingTaskBeside, type View } from "../store/index.ts";
import { besideOwnSlot } from "./affinity/slot.ts";
import type { ClusterState } from "./cluster.ts";
import { passesAll } from "./decide/filters.ts";
import { type Group, type Placement, place, placeBesideReplaced, reserveOnNode } from "./decide/place.ts";
import { decidePlacement } from "./groups/placement.ts";
import { type DataLocations } from "./homes/decision.ts";
import { waitDetailsOf } from "./homes/waits.ts";
import type { PendingGroup } from "./pending.ts";
import type { Refused } from "./preassigned.ts";
import type { Reasons, ReasonUpdate } from "./reasons.ts";
import type { Assignment } from "./write.ts";

/** Tasks decided and written at a time. The batch is small enough not to block the loop, and shares one log entry. */
export const roundMax = 500;
/** Tasks that one group may place before the next group has its turn. */
const turnMax = 100;
/** Nodes mostly answer at once, so a task says only after this time that it waits for an answer. */
const askingQuietMs = 1_500;

export class Round {
  readonly assignments: Assignment[] = [];
  /** Groups with tasks that still wait, and the reason. */
  readonly reported: ReasonUpdate[] = [];
  /** Tasks that their given nodes or their homes refuse. */
  readonly refused: Refused[] = [];
  readonly #view: View;
  readonly #cluster: ClusterState;
  readonly #reasons: Reasons;

  constructor(view: View, cluster: ClusterState, reasons: Reasons) {
    this.#view = view;
    this.#cluster = cluster;
    this.#reasons = reasons;
    reasons.forget();
  }

  get isFull(): boolean {
    return this.assignments.length >= roundMax || this.reported.length + this.refused.length >= roundMax;
  }

  confirmPreassigned(): void {
    const { preassigned, nodes } = this.#cluster;
    const { confirmed, refused } = preassigned.decide(nodes, roundMax);
    for (const { placement, group } of confirmed) this.#assign(placement, group);
    this.refused.push(...refused);
  }

  /** Sends a task with local mounts to its data, lets it wait, or queues it with the other tasks of its revision. */
  decideLocalDataTask(task: Task, locations: DataLocations, nowMs: number): void {
    const { nodes, localDataQueue } = this.#cluster;
    const view = this.#view;
    const group = besideOwnSlot(view, this.#cluster.groupOf(task), task);
    const decision = decidePlacement(dataUserOf(view, task), { view, nodes, group, task, locations, nowMs });
    localDataQueue.decided(task.id, decision, nowMs);
    if (decision.kind === "anywhere") return this.#cluster.enqueue(task);
    this.#cluster.dequeue(task.id);
    if (decision.kind === "node") return this.#assign(reserveOnNode(nodes, group, task.id, decision.info), group);
    const { reason, fitsElsewhere } = decision.wait;
    const isReported =
      task.wait?.stage === WaitStage.SCHEDULER &&
      task.wait.reason === reason &&
      task.wait.fitsElsewhere === fitsElsewhere;
    if (!isReported && (decision.wait.cause !== "asking" || this.#isAnswerOverdue(task, decision.wait.volume, nowMs)))
      this.refused.push({ taskId: task.id, reason, details: waitDetailsOf(decision.wait) });
  }

  /** Whether the task should say that it waits for an answer. */
  #isAnswerOverdue(task: Task, volume: string, nowMs: number): boolean {
    // A task without a reason counts from its creation. Any other counts from the question, and then replaces its
    // reason, which may be out of date. But a reason that says that the data is lost stays while its node is asked
    // again.
    if (!task.wait?.reason) return nowMs - createdAtMs(task) >= askingQuietMs;
    const row = this.#view.table("volume").get(volume);
    if (row && isCopyLost(row) && task.wait.reason !== replacingReason) return false;
    return this.#cluster.localDataQueue.askingMs(task.id, nowMs) >= askingQuietMs;
  }

  /**
   * Places a share of a *group*, the pending tasks of one revision. If more are left, their turn comes after the
   * others.
   */
  decide(group: PendingGroup, nowMs: number): void {
    const { pending } = this.#cluster;
    if (this.#placeOnTargets(group) + this.#placeReplacements(group, nowMs) > 0)
      return group.tasks.size > 0 ? pending.wake(group) : undefined;
    const tried = first(group.tasks, Math.min(turnMax, roundMax - this.assignments.length));
    const placements = this.#place(group, tried, nowMs);
    for (const placement of placements) this.#assign(placement, group);
    if (placements.length < tried.length && this.#placeBeside(group) === 0) this.#block(group);
    else if (group.tasks.size > 0) pending.wake(group);
  }

  /** Tries the nodes in `among` first. */
  #place(
    group: Group,
    taskIds: readonly string[],
    nowMs: number,
    among = this.#cluster.preferredNodes(taskIds[0] ?? ""),
  ): readonly Placement[] {
    const { nodes } = this.#cluster;
    const placements = among ? [...place(nodes, { ...group, among }, taskIds, nowMs)] : [];
    if (placements.length < taskIds.length)
      placements.push(...place(nodes, group, taskIds.slice(placements.length), nowMs));
    return placements;
  }

  /**
   * Places the tasks that have a *target*, the node that a rebalance chose. A task that its target refuses is placed
   * like any other, because its old task may have stopped. Returns how many.
   */
  #placeOnTargets(group: PendingGroup): number {
    const { nodes } = this.#cluster;
    const targets = group.targets ?? [];
    group.targets = undefined;
    let placed = 0;
    for (const [taskId, nodeId] of targets) {
      const info = nodes.get(nodeId);
      if (info === undefined || !passesAll(info, this.#groupOfTask(group, taskId))) continue;
      this.#assign(reserveOnNode(nodes, group, taskId, info), group);
      placed += 1;
    }
    return placed;
  }

  /**
   * Places replacements one by one, if their affinity rules must not count the old task, or if they must stay within
   * reach of its *visitors*: the nodes that send it connections. Returns how many.
   */
  #placeReplacements(group: PendingGroup, nowMs: number): number {
    const { nodes } = this.#cluster;
    const hasLostPaths = group.replaces !== undefined && group.needs.joinsOverlay && !nodes.lostPaths.isEmpty;
    if (group.needs.affinity === undefined && !hasLostPaths) return 0;
    let placed = 0;
    for (const [taskId, replacedId] of [...(group.replaces ?? [])]) {
      if (placed >= turnMax) break;
      const own = this.#groupOfTask(group, taskId);
      const oldNode = hasLostPaths ? nodes.get(this.#visitedTask(taskId, replacedId)?.nodeId ?? "") : undefined;
      // The nodes that are reachable from every node that reaches the old one.
      const successors = oldNode?.isReady ? nodes.lostPaths.successorsOf(oldNode) : undefined;
      // A task to which neither case applies is left to the ordinary placement.
      const [placement] = own === group && !successors ? [] : this.#place(own, [taskId], nowMs, successors);
      if (placement === undefined) continue;
      this.#assign(placement, group);
      placed += 1;
    }
    return placed;
  }

  /** The task whose visitors the new task gets. On a retry, `replacedId` is a failed replacement, which had none. */
  #visitedTask(taskId: string, replacedId: string): Task | undefined {
    const [task, replaced] = [taskId, replacedId].map((id) => this.#view.table("task").get(id));
    return (task && servingTaskBeside(this.#view, task)) ?? replaced;
  }

  #groupOfTask(group: Group, taskId: string): Group {
    const task = this.#view.table("task").get(taskId);
    return task === undefined ? group : besideOwnSlot(this.#view, group, task);
  }

  /** Places tasks that only the limit of replicas refuses on the nodes of the tasks they replace. Returns how many. */
  #placeBeside(group: PendingGroup): number {
    if (group.needs.maxReplicas === 0 || group.replaces === undefined) return 0;
    let placed = 0;
    for (const [taskId, replacedId] of [...group.replaces]) {
      if (placed >= turnMax) break;
      const placement = placeBesideReplaced(this.#cluster.nodes, this.#groupOfTask(group, taskId), taskId, replacedId);
      if (placement === undefined) continue;
      this.#assign(placement, group);
      placed += 1;
    }
    return placed;
  }

  #block(group: PendingGroup): void {
    const reported = this.#reasons.updateAfterFailure(group);
    if (reported) this.reported.push(reported);
    this.#cluster.pending.block(group);
  }

  #assign(placement: Placement, { needs }: Pick<PendingGroup, "needs">): void {
    this.assignments.push({ ...placement, needs, inputs: this.#cluster.localDataQueue.take(placement.taskId) });
    this.#cluster.inFlight.add(placement.taskId);
    this.#cluster.pending.delete(placement.taskId);
  }
}

function first(items: Iterable<string>, max: number): readonly string[] {
  const taken: string[] = [];
  for (const item of items) {
    if (taken.length >= max) break;
    taken.push(item);
  }
  return taken;
}
