// The scheduler's view of the cluster: the nodes with the tasks on them, and the tasks that wait. Committed changes
// keep it up to date. A change only names a row: the scheduler then reads that row as it is now.

import { invariant } from "../base/index.js";
import { type Task, TaskState } from "../gen/skep/v1/objects.js";
import { hasLocalMounts, isOnNode, isTerminal, isWanted, stateOf, statusAtMs } from "../model/index.js";
import { type RowChange, revisionId, taskSpecOf, type View } from "../store/index.js";
import { failureLastsMs } from "./decide/failures.js";
import { activeFilters } from "./decide/filters.js";
import type { Needs } from "./decide/needs.js";
import type { NodeInfo } from "./decide/node-info.js";
import { NodeSet } from "./decide/node-set.js";
import type { Group } from "./decide/place.js";
import { Homebound } from "./homes/homebound.js";
import { needsIn, nodesInFullNetworks } from "./networks.js";
import { Pending } from "./pending.js";
import { Preassigned } from "./preassigned.js";
import { isSchedulable, isStale } from "./write.js";

export class ClusterState {
  nodes = new NodeSet();
  pending = new Pending();
  /** Tasks whose node was chosen when they were made. */
  readonly preassigned = new Preassigned();
  /** Waiting tasks with local mounts. They join `pending` or `preassigned` only if their data leaves the choice open. */
  readonly homebound = new Homebound();
  /** Tasks that were never placed and that nobody wants any more. */
  readonly stale = new Set<string>();
  /** Nodes that may now take tasks they refused before. */
  readonly freed = new Set<NodeInfo>();
  /** Whether a node changed since: the reasons shown for waiting tasks may be out of date. */
  reasonsAreStale = false;
  /** Tasks whose placement is being written and not committed yet. */
  readonly inFlight = new Set<string>();
  readonly #view: View;
  readonly #onStarted: (taskId: string) => void;
  /** What tasks ask, by service and revision. */
  readonly #asks = new Map<string, Asks>();
  readonly #kinds = new Map<string, Asks>();
  /** During a rebuild: tasks whose failure was counted already, since a rebuild may meet a task twice. */
  #failed: Set<string> | undefined;

  /** `onStarted` is called for each task with local mounts that has started. */
  constructor(view: View, onStarted: (taskId: string) => void = () => undefined) {
    this.#view = view;
    this.#onStarted = onStarted;
  }

  /**
   * Forgets everything and reads every row, one a step. Changes that come meanwhile are noted as always. The tables'
   * iterators allow that: they pass every row that is there throughout.
   */
  *rebuild(nowMs: number): Generator<void, void> {
    this.nodes = new NodeSet();
    this.pending = new Pending();
    this.preassigned.clear();
    this.homebound.clear();
    this.stale.clear();
    this.freed.clear();
    this.#asks.clear();
    this.#failed = new Set();
    for (const node of this.#view.table("node").all()) {
      this.nodes.put(node);
      yield;
    }
    for (const task of this.#view.table("task").all()) {
      this.#see(task.id, task);
      if (hasFailed(task) && statusAtMs(task) + failureLastsMs(task.restart?.backoffMs ?? 0) > nowMs) this.#fail(task);
      yield;
    }
    this.#failed = undefined;
  }

  note(changes: readonly RowChange[]): void {
    for (const change of changes) {
      if (change.table === "node") this.#noteNode(change.id);
      else if (change.table === "task") this.#noteTask(change.id, change.row, change.previous);
      else if (change.table === "revision" && change.row === undefined) this.#forget(change.id);
      else if (change.table === "volume") this.homebound.wake(change.id);
      else if (change.table === "service" && change.row?.revision !== change.previous?.revision)
        this.homebound.wake(change.id);
      else if (change.table === "cluster") this.homebound.wakeAll();
    }
  }

  /** The write of a placement has ended, with success or without: from now on the stored row counts. */
  landed(taskId: string): void {
    this.inFlight.delete(taskId);
    this.#see(taskId);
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

  groupOf(task: Task): Group {
    const { needs, filters } = this.#asksOf(task);
    return { serviceId: task.serviceId, key: revisionId(task.serviceId, task.revision), needs, filters };
  }

  #noteNode(id: string): void {
    this.reasonsAreStale = true;
    this.homebound.wakeNode(id);
    const row = this.#view.table("node").get(id);
    if (row === undefined) return this.nodes.delete(id);
    const isKnown = this.nodes.get(id) !== undefined;
    const info = this.nodes.put(row);
    this.freed.add(info);
    if (!isKnown) for (const task of this.#view.table("task").by("node", id)) this.#see(task.id);
  }

  /** The nodes that the task should go to if they take it; undefined: it has no such preference. */
  preferredNodes(taskId: string): ReadonlySet<NodeInfo> | undefined {
    const nodeIds = nodesInFullNetworks(this.#view, taskId);
    return nodeIds && new Set([...nodeIds].flatMap((id) => this.nodes.get(id) ?? []));
  }

  #noteTask(id: string, row: Task | undefined, previous: Task | undefined): void {
    if (row !== undefined && previous !== undefined && hasFailed(row) && !isTerminal(stateOf(previous)))
      this.#fail(row);
    this.#see(id);
  }

  /** Updates what is known of one task from its row. */
  #see(taskId: string, task = this.#view.table("task").get(taskId)): void {
    if (this.inFlight.has(taskId)) return;
    this.#place(taskId, task);
    if (task !== undefined && isSchedulable(task)) this.#wait(task);
    else this.#forgetWait(taskId);
    if (task !== undefined && isStale(task)) this.stale.add(taskId);
    else this.stale.delete(taskId);
    if (task !== undefined && hasStarted(task) && this.#asksOf(task).hasLocalMounts) this.#onStarted(taskId);
  }

  #place(taskId: string, task: Task | undefined): void {
    const before = this.nodes.placeOf(taskId);
    const info = task !== undefined && isOnNode(task) ? this.nodes.get(task.nodeId) : undefined;
    const known = before?.occupants.get(taskId);
    if (task !== undefined && info !== undefined) {
      const isActive = isWanted(task);
      if (before === info && known?.isActive === isActive) return;
      const { serviceId, assignedGeneric: generic } = task;
      this.nodes.occupy(info, { taskId, serviceId, needs: this.#asksOf(task).needs, generic, isActive });
      if (before === info) this.freed.add(info);
    } else if (before !== undefined) {
      this.nodes.vacate(taskId);
      this.freed.add(before);
    }
  }

  #wait(task: Task): void {
    if (this.#asksOf(task).hasLocalMounts) this.homebound.add(task.id);
    else this.enqueue(task);
  }

  #forgetWait(taskId: string): void {
    this.dequeue(taskId);
    this.homebound.delete(taskId);
  }

  #fail(task: Task): void {
    if (this.#failed?.has(task.id)) return;
    this.#failed?.add(task.id);
    const key = revisionId(task.serviceId, task.revision);
    this.nodes.fail(task.nodeId, key, statusAtMs(task), task.restart?.backoffMs);
  }

  #forget(revision: string): void {
    this.nodes.failures.forget(revision);
    this.#asks.delete(revision);
  }

  /** The needs of a task's revision. A revision never changes, so they are worked out once; equal needs are shared. */
  #asksOf(task: Task): Asks {
    const key = revisionId(task.serviceId, task.revision);
    const known = this.#asks.get(key);
    if (known !== undefined) return known;
    const spec = taskSpecOf(this.#view, task);
    const asks = this.#shared(needsIn(this.#view, spec, task.networkIds), hasLocalMounts(spec));
    this.#asks.set(key, asks);
    invariant(this.#asks.size <= revisionsMax, "revisions that are gone are forgotten", { revisions: this.#asks.size });
    return asks;
  }

  #shared(needs: Needs, hasLocalMounts: boolean): Asks {
    const key = `${hasLocalMounts} ${needs.maxReplicas} ${needs.classKey}`;
    const known = this.#kinds.get(key);
    if (known !== undefined) return known;
    if (this.#kinds.size >= kindsMax) this.#kinds.clear();
    const asks = { needs, filters: activeFilters(needs), hasLocalMounts };
    this.#kinds.set(key, asks);
    return asks;
  }
}

/** What tasks ask, and the filters that have something to check for it. */
type Asks = Pick<Group, "needs" | "filters"> & { readonly hasLocalMounts: boolean };

/** The maximum number of kinds of needs that services share. */
const kindsMax = 10_000;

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
