// The scheduler's view of the cluster: the nodes with the tasks on them, and the tasks that wait. Committed changes
// keep it up to date. A change only names a row: the scheduler then reads that row as it is now.
//
// `#syncTask` is the one place that files a task. It can run any number of times, in any order of changes:
//
// - A task on a node occupies that node's resources until it has ended (SC2).
// - A task that waits goes to `pending`, or to `preassigned` if it was created with a node. If its node depends on
//   data, an earlier container or a group, it goes to `localDataQueue` first.
// - A task that was told to shut down while still PENDING goes to `stale`, for the scheduler to shut down.
// - A task in `inFlight` is left alone, because its row is older than the scheduler's own decision.
//
// For example, the scheduler places a task on h1, and the write fails. The decision has already reserved h1's
// resources, so no other task got them meanwhile. `finishWrite` reads the row, which still has no node. It releases the
// resources, lists h1 in `freed`, and queues the task again.

import { invariant } from "../base/index.ts";
import { type Service, type Task, TaskState } from "../gen/skep/v1/objects.ts";
import {
  hasLocalMounts,
  hasStaging,
  isGivingWay,
  isOnNode,
  isTerminal,
  isWanted,
  stateOf,
  statusAtMs,
} from "../model/index.ts";
import {
  groupMembersOf,
  isGrouped,
  type RowChange,
  revisionId,
  servingTaskBeside,
  slotKeyOf,
  specOf,
  taskSpecOf,
  type View,
} from "../store/index.ts";
import { homesOf } from "./affinity/census.ts";
import { RuleIndex } from "./affinity/rule-index.ts";
import { failureTtlMs } from "./decide/failures.ts";
import { activeFilters } from "./decide/filters.ts";
import type { Needs } from "./decide/needs.ts";
import type { NodeInfo } from "./decide/node-info.ts";
import { NodeSet } from "./decide/node-set.ts";
import type { Group } from "./decide/place.ts";
import { tasksKey } from "./groups/placement.ts";
import { mayFollowUnnamed } from "./homes/history.ts";
import { LocalDataQueue } from "./homes/local-data-queue.ts";
import { Reservations } from "./homes/reservations.ts";
import { needsWithNetworks, nodesInFullNetworks } from "./networks.ts";
import { Pending } from "./pending.ts";
import { Preassigned } from "./preassigned.ts";
import { isSchedulable, isStale } from "./write.ts";

export class ClusterState {
  nodes = new NodeSet();
  pending = new Pending();
  /** Tasks whose node was chosen when they were made. */
  readonly preassigned = new Preassigned();
  /** Waiting tasks with local mounts. They join `pending` or `preassigned` only if their data leaves the choice open. */
  readonly localDataQueue = new LocalDataQueue();
  /** Tasks that were never placed and that nobody wants any more. */
  readonly stale = new Set<string>();
  /** Nodes that may now take tasks they refused before. */
  readonly freed = new Set<NodeInfo>();
  /** Whether a node changed since: the reasons shown for waiting tasks may be out of date. */
  reasonsAreStale = false;
  /** Tasks whose placement is being written and not committed yet. */
  readonly inFlight = new Set<string>();
  /**
   * Capacity that is kept free for slots whose data ties them to a node. It counts against the nodes only after
   * `reservations.sync`, which a dry run never calls, so a dry run sees what the tasks really take.
   */
  reservations: Reservations;
  readonly #view: View;
  #rules: RuleIndex;
  readonly #onStarted: (taskId: string) => void;
  /** What tasks ask, by service and revision. */
  readonly #requirements = new Map<string, Requirements>();
  /** The services whose tasks may have to run with others. */
  readonly #grouped = new Set<string>();
  /** The same requirements by their content, so that revisions with equal needs share one object. */
  readonly #interned = new Map<string, Requirements>();
  /** During a rebuild: tasks whose failure was counted already, since a rebuild may meet a task twice. */
  #failed: Set<string> | undefined;

  /** `onStarted` is called for each task with local mounts that has started. */
  constructor(view: View, onStarted: (taskId: string) => void = () => undefined) {
    this.#view = view;
    this.#rules = new RuleIndex(view);
    this.#onStarted = onStarted;
    this.reservations = this.#newReservations();
  }

  /**
   * Forgets everything and reads every row, one a step. Changes that come meanwhile are noted as always. The tables'
   * iterators allow that: they pass every row that is there throughout.
   */
  *rebuild(nowMs: number): Generator<void, void> {
    this.nodes = new NodeSet((serviceId) => homesOf(this.#view, serviceId), this.#view);
    this.#rules = new RuleIndex(this.#view);
    this.pending = new Pending();
    this.reservations = this.#newReservations();
    this.preassigned.clear();
    this.localDataQueue.clear();
    this.stale.clear();
    this.freed.clear();
    this.#requirements.clear();
    this.#grouped.clear();
    this.#failed = new Set();
    for (const node of this.#view.table("node").all()) {
      this.nodes.put(node);
      yield;
    }
    for (const { id } of this.#view.table("service").all()) {
      this.#noteRules(id);
      if (!this.#grouped.has(id)) this.#noteGroup(id);
      yield;
    }
    for (const task of this.#view.table("task").all()) {
      this.#syncTask(task.id, task);
      if (hasFailed(task) && statusAtMs(task) + failureTtlMs(task.restart?.backoffMs ?? 0) > nowMs)
        this.#recordFailure(task);
      yield;
    }
    this.#failed = undefined;
  }

  note(changes: readonly RowChange[]): void {
    for (const change of changes) {
      if (change.table === "node") this.#noteNode(change.id);
      else if (change.table === "task") this.#noteTask(change.id, change.row, change.previous);
      else if (change.table === "revision" && change.row === undefined) this.#forgetRevision(change.id);
      else if (change.table === "volume") this.#noteVolume(change.id, change.row?.home !== change.previous?.home);
      else if (change.table === "service" && change.row?.revision !== change.previous?.revision)
        this.#noteService(change.id, change.row, change.previous);
      else if (change.table === "cluster") this.localDataQueue.wakeAll();
    }
  }

  /** Lets the stored row count again, after the write of a placement has ended with success or without. */
  finishWrite(taskId: string): void {
    this.inFlight.delete(taskId);
    this.#syncTask(taskId);
  }

  /** Lets the task wait for any node that fits, or for the confirmation of its own. */
  enqueue(task: Task): void {
    const make = (): Group => this.groupOf(task);
    if (task.nodeId === "") this.pending.add(task, revisionId(task.serviceId, task.revision), make);
    else this.preassigned.add(task.id, task.nodeId, make);
  }

  dequeue(taskId: string): void {
    this.pending.delete(taskId);
    this.preassigned.delete(taskId);
  }

  /** What the task shares with the other pending tasks of its revision. This is not a group of services. */
  groupOf(task: Task): Group {
    const plain = this.#requirementsOf(task);
    const needs = this.#rules.apply(plain.needs, task.serviceId, this.nodes.census);
    const filters = needs === plain.needs ? plain.filters : activeFilters(needs);
    return { serviceId: task.serviceId, key: revisionId(task.serviceId, task.revision), needs, filters };
  }

  /** Tries the waiting tasks again whose rules name a service that has got or lost a task. */
  wakeAffected(): void {
    const { changed } = this.nodes.census;
    if (changed.size === 0) return;
    const affected = new Set([...changed].flatMap((id) => this.#rules.concernedBy(id)));
    changed.clear();
    for (const id of affected) this.localDataQueue.wake(id);
    this.preassigned.wakeServices(affected);
    for (const groups of [...this.pending.blocked()]) {
      // Groups with rules share a set only with groups of the same service.
      const [sample] = groups;
      if (sample?.needs.affinity && affected.has(sample.serviceId))
        for (const group of [...groups]) this.pending.wake(group);
    }
  }

  #newReservations(): Reservations {
    // A reservation may precede the task's networks, so it must not fill the cache of its revision.
    const needsOf = (task: Task): Needs =>
      this.#intern(needsWithNetworks(this.#view, taskSpecOf(this.#view, task), []), true).needs;
    return new Reservations({ view: this.#view, nodes: this.nodes, needsOf, onFreed: (info) => this.freed.add(info) });
  }

  #noteVolume(id: string, hasNewHome: boolean): void {
    this.reservations.noteVolume(id);
    this.localDataQueue.wake(id);
    if (hasNewHome) this.nodes.census.forgetAll();
  }

  #noteService(id: string, row: Service | undefined, previous: Service | undefined): void {
    this.localDataQueue.wake(id);
    this.nodes.census.forget(id);
    for (const member of this.#noteGroup(id)) this.#regroup(member);
    this.#noteRules(id, row && previous ? undefined : (row ?? previous)?.name);
  }

  /** Gives waiting tasks the rules that hold now. `name`: present if the service was created or removed. */
  #noteRules(id: string, name?: string): void {
    const before = this.#rules.concernedBy(id, name);
    if (!this.#rules.sync(id) && name === undefined) return;
    for (const serviceId of new Set([...before, ...this.#rules.concernedBy(id, name)])) this.#regroup(serviceId);
  }

  /** Requeues the service's waiting tasks, because their groups hold requirements that have changed. */
  #regroup(serviceId: string): void {
    const waiting = [...this.#view.table("task").by("service", serviceId)].filter(
      (task) => isSchedulable(task) && !this.inFlight.has(task.id),
    );
    for (const task of waiting) {
      this.#removeWaiting(task.id);
      // The group may still hold a task whose deletion comes later in this batch, and would keep its old rules.
      this.pending.deleteGroup(revisionId(serviceId, task.revision));
    }
    for (const task of waiting) this.#syncTask(task.id, task);
  }

  #noteNode(id: string): void {
    this.reasonsAreStale = true;
    this.localDataQueue.wakeNode(id);
    const row = this.#view.table("node").get(id);
    if (row === undefined) return this.nodes.delete(id);
    const isKnown = this.nodes.get(id) !== undefined;
    const info = this.nodes.put(row);
    this.freed.add(info);
    if (!isKnown) for (const task of this.#view.table("task").by("node", id)) this.#syncTask(task.id);
  }

  /**
   * The nodes to try first if one of the task's overlay networks has no free address: those that already have their own
   * address in it. Undefined: no network is full.
   */
  preferredNodes(taskId: string): ReadonlySet<NodeInfo> | undefined {
    const nodeIds = nodesInFullNetworks(this.#view, taskId);
    return nodeIds && new Set([...nodeIds].flatMap((id) => this.nodes.get(id) ?? []));
  }

  #noteTask(id: string, row: Task | undefined, previous: Task | undefined): void {
    if (row !== undefined && previous !== undefined && hasFailed(row) && !isTerminal(stateOf(previous)))
      this.#recordFailure(row);
    if (row === undefined && previous !== undefined) this.reservations.noteRemoved(previous);
    this.#syncTask(id);
    const { serviceId = "" } = row ?? previous ?? {};
    const hasNewState = row?.status?.state !== previous?.status?.state || row?.desiredState !== previous?.desiredState;
    if (hasNewState && this.#grouped.has(serviceId)) this.localDataQueue.wake(tasksKey(serviceId));
    // In a stop-first update, the old task *gives way*: it stops once its replacement, whose desired state is READY, is
    // prepared. So a change of the replacement changes how the old task counts, although its own row is unchanged.
    const delayed = [row, previous].find((task) => task?.desiredState === TaskState.READY);
    const old = delayed && servingTaskBeside(this.#view, delayed);
    if (old) this.#syncPlacement(old.id, old);
  }

  /** Updates what is known of one task from its row. */
  #syncTask(taskId: string, task = this.#view.table("task").get(taskId)): void {
    if (this.inFlight.has(taskId)) return;
    this.#syncPlacement(taskId, task);
    if (task !== undefined && isSchedulable(task)) this.#addWaiting(task);
    else this.#removeWaiting(taskId);
    if (task !== undefined && isStale(task)) this.stale.add(taskId);
    else this.stale.delete(taskId);
    if (task === undefined) return;
    if (!isWanted(task)) this.reservations.noteRemoved(task);
    else if (hasLocalMounts(taskSpecOf(this.#view, task))) this.reservations.noteSlot(task);
    if (hasStarted(task) && this.#hasData(task)) this.#onStarted(taskId);
  }

  /**
   * Makes the task occupy the node that its row names, or none. A node that may have gained capacity is listed in
   * `freed`.
   */
  #syncPlacement(taskId: string, task: Task | undefined): void {
    const before = this.nodes.nodeOfTask(taskId);
    const info = task !== undefined && isOnNode(task) ? this.nodes.get(task.nodeId) : undefined;
    const known = before?.occupants.get(taskId);
    if (task !== undefined && info !== undefined) {
      const isActive = isWanted(task);
      const givesWay = isGivingWay(task, this.#view.table("task").by("slot", slotKeyOf(task)));
      if (before === info && known?.isActive === isActive && (known.isGivingWay ?? false) === givesWay) return;
      const { serviceId, assignedGeneric: generic } = task;
      const { needs } = this.#requirementsOf(task);
      this.nodes.occupy(info, { taskId, serviceId, needs, generic, isActive, isGivingWay: givesWay });
      if (before === info) this.freed.add(info);
    } else if (before !== undefined) {
      this.nodes.vacate(taskId);
      this.freed.add(before);
    }
  }

  /** Reads the spec again, because a cached revision gains a mount when its service retains an anonymous volume. */
  #hasData(task: Task): boolean {
    return this.#requirementsOf(task).hasLocalMounts || hasLocalMounts(taskSpecOf(this.#view, task));
  }

  #addWaiting(task: Task): void {
    if (
      // Each of these can tie the task to a node: a local mount, an earlier container that it takes over, another
      // task's anonymous volumes, or a group of services.
      this.#hasData(task) ||
      task.identity?.containerId ||
      mayFollowUnnamed(this.#view, task) ||
      this.#isGrouped(task)
    )
      this.localDataQueue.add(task.id);
    else this.enqueue(task);
  }

  #isGrouped({ ownerTaskId, serviceId }: Task): boolean {
    return ownerTaskId !== undefined || this.#grouped.has(serviceId);
  }

  /** Returns the members of the service's group. A former owner stays listed until its next change, which is harmless. */
  #noteGroup(id: string): readonly string[] {
    const service = this.#view.table("service").get(id);
    this.#grouped.delete(id);
    if (service === undefined || !isGrouped(this.#view, specOf(this.#view, service))) return [];
    const ids = groupMembersOf(this.#view, id).map((member) => member.service.id);
    for (const each of ids) this.#grouped.add(each);
    return ids;
  }

  #removeWaiting(taskId: string): void {
    this.dequeue(taskId);
    this.localDataQueue.delete(taskId);
  }

  #recordFailure(task: Task): void {
    if (this.#failed?.has(task.id)) return;
    this.#failed?.add(task.id);
    const key = revisionId(task.serviceId, task.revision);
    this.nodes.fail(task.nodeId, key, statusAtMs(task), task.restart?.backoffMs);
  }

  #forgetRevision(revision: string): void {
    this.nodes.failures.forget(revision);
    this.#requirements.delete(revision);
  }

  /**
   * The needs of a task's revision. A revision never changes, so they are worked out once; equal needs are shared.
   * The task must be past NEW, because the allocator gives it its networks.
   */
  #requirementsOf(task: Task): Requirements {
    const key = revisionId(task.serviceId, task.revision);
    const known = this.#requirements.get(key);
    if (known !== undefined) return known;
    const spec = taskSpecOf(this.#view, task);
    // A service that is being migrated from Docker may require a node even without mounts, so it takes the same path.
    const hasHomes = hasLocalMounts(spec) || hasStaging(this.#view.table("service").get(task.serviceId));
    const requirements = this.#intern(needsWithNetworks(this.#view, spec, task.networkIds), hasHomes);
    this.#requirements.set(key, requirements);
    invariant(this.#requirements.size <= revisionsMax, "revisions that are gone are forgotten", {
      revisions: this.#requirements.size,
    });
    return requirements;
  }

  #intern(needs: Needs, hasLocalMounts: boolean): Requirements {
    const key = `${hasLocalMounts} ${needs.maxReplicas} ${needs.classKey}`;
    const known = this.#interned.get(key);
    if (known !== undefined) return known;
    if (this.#interned.size >= internedMax) this.#interned.clear();
    const requirements = { needs, filters: activeFilters(needs), hasLocalMounts };
    this.#interned.set(key, requirements);
    return requirements;
  }
}

/** What tasks ask, and the filters that have something to check for it. */
type Requirements = Pick<Group, "needs" | "filters"> & { readonly hasLocalMounts: boolean };

/** The maximum number of kinds of needs that services share. */
const internedMax = 10_000;

/** The maximum number of revisions remembered at once: far more than a cluster has. */
const revisionsMax = 1_000_000;

function hasStarted(task: Task): boolean {
  const state = stateOf(task);
  return state === TaskState.RUNNING || state === TaskState.COMPLETE;
}

function hasFailed(task: Task): boolean {
  const state = stateOf(task);
  return (state === TaskState.FAILED || state === TaskState.REJECTED) && task.nodeId !== "";
}
