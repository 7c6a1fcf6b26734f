// Decides which slots and services a committed change concerns. Only those are queued.
//
// Work comes in three sizes:
//
// - `addSlot`: one slot is supervised again, such as after its task has ended.
// - `addRecount`: the service's own decisions are made again, such as its number of slots and the next step of its
//   update.
// - `addService`: the service and all its slots, such as after a new spec.
//
// Queuing too much only costs time, because a reconcile reads the current rows. Queuing too little leaves a slot stuck
// until something else touches it. So when a rule of the orchestrator begins to read another field, its changes must be
// noticed here.
//
// For example, outside an update, a task that goes from PREPARING to STARTING queues only the slots of its sidecars, if
// it has any. A task that fails also queues its own slot, as does a restarted task that reaches RUNNING. During an
// update, they all also queue a recount, because the update may now go on or pause.

import { millis } from "../../base/index.ts";
import {
  type Cluster,
  type Node,
  NodeState,
  type Service,
  type SuccessorPull,
  type Task,
  TaskState,
} from "../../gen/skep/v1/objects.ts";
import { NodeAvailability } from "../../gen/skep/v1/specs.ts";
import type { Volume } from "../../gen/skep/v1/volume.ts";
import {
  changesDataPolicy,
  deepEqual,
  fallbackRevisionOf,
  hasDiskFault,
  hasLocalMounts,
  isDeferred,
  isGlobal,
  isResponsive,
  isTerminal,
  isUnhealthy,
  isWanted,
  roleOf,
  stateOf,
} from "../../model/index.ts";
import { groupVolumesOf, type RowChange, slotKeyOf, specOf, taskSpecOf, type View } from "../../store/index.ts";
import { queueGroupOfService, queueGroupOfTask, queueGroupOfVolume } from "./groups/changes.ts";
import { hasUpdate } from "./service-context.ts";
import { slotOf } from "./slot-ref.ts";
import type { WorkQueue } from "./work-queue.ts";

export class ChangeFilter {
  readonly #view: View;
  /** Global services and global jobs: every node concerns them. A service never changes its mode. */
  readonly #global = new Set<string>();

  constructor(view: View) {
    this.#view = view;
  }

  /** Queues every service, and the tasks of deleted services. It notes each service before that one is reconciled. */
  *rebuild(queue: () => WorkQueue): Iterable<void> {
    for (const id of this.#global) if (this.#view.table("service").get(id) === undefined) this.#global.delete(id);
    for (const service of this.#view.table("service").all()) {
      this.#index(service);
      queue().addService(service.id);
      yield;
    }
    for (const task of this.#view.table("task").all()) {
      if (task.desiredState < TaskState.REMOVE) queue().addIfDeleted(this.#view, task.serviceId);
      yield;
    }
  }

  enqueue(queue: WorkQueue, changes: readonly RowChange[]): void {
    for (const change of changes) {
      if (change.table === "service") this.#service(queue, change.id, change.row, change.previous);
      else if (change.table === "task") this.#task(queue, change.row, change.previous);
      else if (change.table === "node") this.#node(queue, change.id, change.row, change.previous);
      else if (change.table === "volume") this.#volume(queue, change.row, change.previous);
      else if (change.table === "cluster") this.#cluster(queue, change.row, change.previous);
    }
  }

  /**
   * A step of a volume's move concerns the tasks on its home (the node with its data), and the updates that wait for
   * it.
   */
  #volume(queue: WorkQueue, row: Volume | undefined, previous: Volume | undefined): void {
    // The data has a new node, which the services that must share a node with its user have to follow.
    if (row?.home && row.home !== previous?.home) queueGroupOfVolume(this.#view, queue, row);
    if (!previous?.home) return;
    const isUnchanged =
      row?.home === previous.home && deepEqual(row.move, previous.move) && deepEqual(row.failure, previous.failure);
    if (isUnchanged) return;
    for (const task of this.#view.table("task").by("node", previous.home)) {
      if (!isWanted(task)) continue;
      if (hasLocalMounts(taskSpecOf(this.#view, task)) || groupVolumesOf(this.#view, task).length > 0)
        queue.addSlot(slotOf(task));
    }
    for (const service of this.#view.table("service").all()) if (hasUpdate(service)) queue.addRecount(service.id);
  }

  /** Notes a change of the cluster. The default policy decides whether a task waits for its data's move. */
  #cluster(queue: WorkQueue, row: Cluster | undefined, previous: Cluster | undefined): void {
    if (!changesDataPolicy(previous, row)) return;
    for (const service of this.#view.table("service").all()) {
      if (hasLocalMounts(specOf(this.#view, service))) queue.addService(service.id);
    }
  }

  #service(queue: WorkQueue, id: string, row: Service | undefined, previous: Service | undefined): void {
    queueGroupOfService(this.#view, queue, row, previous);
    if (row === undefined) {
      this.#global.delete(id);
      queue.addIfDeleted(this.#view, id);
      return;
    }
    const service = this.#view.table("service").get(id);
    if (service === undefined) return;
    this.#index(service);
    if (previous !== undefined && isProgressOnly(row, previous)) queue.addRecount(id);
    else queue.addService(id);
  }

  #task(queue: WorkQueue, row: Task | undefined, previous: Task | undefined): void {
    const task = row ?? previous;
    if (task === undefined) return;
    const service = this.#view.table("service").get(task.serviceId);
    if (service === undefined) {
      if (row !== undefined && row.desiredState < TaskState.REMOVE) queue.addIfDeleted(this.#view, task.serviceId);
      return;
    }
    queueGroupOfTask(this.#view, queue, service, task, previous);
    // A start hold keeps a new task from starting until a restore point of its data is taken.
    const hasNewHold = previous !== undefined && task.startHold !== previous.startHold;
    const isCounted =
      hasNewHold || mattersToService(service, row, previous) || advancesHandover(this.#view, row, previous);
    if (isCounted || freesJobSlot(row, previous)) queue.addRecount(service.id);
    if (isCounted || row === undefined || mattersToSlot(this.#view, row, previous)) queue.addSlot(slotOf(task));
  }

  /**
   * A node's new state concerns its slot in each global service. If tasks may not stay there, it concerns the slots of
   * all its tasks. Its return concerns the slots of its *stranded* tasks, those that were cut off while it was down.
   */
  #node(queue: WorkQueue, id: string, row: Node | undefined, previous: Node | undefined): void {
    if (this.#global.size > 0 && concernsGlobal(row, previous)) {
      for (const serviceId of this.#global) {
        queue.addSlot({ serviceId, slot: 0, nodeId: id });
        // The set of nodes to update may have changed: the update may continue without this node, or include it now.
        const service = this.#view.table("service").get(serviceId);
        if (service && hasUpdate(service)) queue.addRecount(serviceId);
      }
    }
    if (isResponsive(row) && !isResponsive(previous)) {
      for (const task of this.#view.table("task").by("node", id))
        if (roleOf(task) === "stranded") queue.addSlot(slotOf(task));
    }
    // The end of a drain, or a new label, may let an old task stay. Its replacement is then one too many.
    if (hasNewSpec(row, previous)) {
      for (const task of this.#view.table("task").by("node", id))
        if (task.serviceId !== "" && isWanted(task) && hasOtherWantedTask(this.#view, task))
          queue.addSlot(slotOf(task));
    }
    if (!changesEviction(row, previous)) return;
    for (const task of this.#view.table("task").by("node", id)) {
      if (task.serviceId === "") continue;
      queue.addSlot(slotOf(task));
      // A task that stopped frees a place, so the job may run another task.
      if (isOfReplicatedJob(task) && !isWanted(task)) queue.addRecount(task.serviceId);
    }
  }

  #index(service: Service): void {
    if (isGlobal(specOf(this.#view, service))) this.#global.add(service.id);
  }
}

function hasNewSpec(row: Node | undefined, previous: Node | undefined): boolean {
  if (row === undefined || previous === undefined) return false;
  return row.spec !== previous.spec && !deepEqual(row.spec, previous.spec);
}

/** The tasks of global services and global jobs have slot 0. */
function isOfReplicatedJob(task: Task): boolean {
  return task.jobIteration !== undefined && task.slot > 0;
}

/** Whether only the update's progress and its message changed. */
function isProgressOnly(row: Service, previous: Service): boolean {
  const now = row.updateStatus;
  const before = previous.updateStatus;
  if (now === undefined || before === undefined || now === before) return false;
  return (
    now.state === before.state &&
    (now.canary === undefined) === (before.canary === undefined) &&
    millis(now.startedAt) === millis(before.startedAt) &&
    row.revision === previous.revision &&
    row.lastGoodRevision === previous.lastGoodRevision &&
    row.specVersion === previous.specVersion &&
    deepEqual(row.jobStatus, previous.jobStatus)
  );
}

/** Whether a change of a task can mean that its service needs another slot, or that its update can continue. */
function mattersToService(service: Service, row: Task | undefined, previous: Task | undefined): boolean {
  if (row === undefined) {
    // A global service needs no other slot for a deleted task: the slot is the node.
    if (previous === undefined || previous.slot === 0) return false;
    return previous.jobIteration === undefined && isWanted(previous);
  }
  // A revision that has not worked yet counts too, because its tasks may still prove it good.
  const isUpdating = hasUpdate(service) || fallbackRevisionOf(service) !== undefined;
  if (previous === undefined) return isUpdating;
  // The service may have changed while the task was stranded on a node that was down.
  if (roleOf(previous) === "stranded" && roleOf(row) === "replica") return true;
  // After a mass failure, the task's replacement is deferred. A service that has lost its last task still gets one.
  if (isDeferred(row) && !isDeferred(previous)) return true;
  return isUpdating && affectsUpdate(row, previous);
}

/** Whether a field has changed from which an update concludes that it has progressed or failed. */
function affectsUpdate(row: Task, previous: Task): boolean {
  const isCanary = roleOf(row) === "canary";
  if (isCanary !== (roleOf(previous) === "canary")) return true;
  if (isCanary && row.status?.err !== previous.status?.err) return true;
  return (
    stateOf(row) !== stateOf(previous) ||
    isUnhealthy(row) !== isUnhealthy(previous) ||
    row.desiredState !== previous.desiredState ||
    row.wait?.stage !== previous.wait?.stage ||
    !deepEqual(row.status?.container?.closedPorts, previous.status?.container?.closedPorts)
  );
}

/** Whether a task of a replicated job ended or was deleted, so that the next one may run. */
function freesJobSlot(row: Task | undefined, previous: Task | undefined): boolean {
  const task = row ?? previous;
  if (task === undefined || !isOfReplicatedJob(task)) return false;
  if (row === undefined) return true;
  return hasJustEnded(row, previous);
}

function hasJustEnded(row: Task, previous: Task | undefined): boolean {
  const hadEnded = previous !== undefined && isTerminal(stateOf(previous));
  return isTerminal(stateOf(row)) && !hadEnded;
}

/**
 * Whether a change of a task can mean that its slot needs work. That is the case if the task ended, is delayed,
 * recovered, or is on a node it must leave.
 */
function mattersToSlot(view: View, row: Task, previous: Task | undefined): boolean {
  const state = stateOf(row);
  const before = previous === undefined ? undefined : stateOf(previous);
  if (isTerminal(state)) return hasJustEnded(row, previous) || isWanted(row);
  if (affectsConflicts(view, row, previous)) return true;
  if (!isWanted(row)) return false;
  if (previous !== undefined && isUnhealthy(row) !== isUnhealthy(previous)) return true;
  if (previous !== undefined && hasPullEnded(row, previous)) return true;
  // A starting task has reported news, such as a closed port.
  if (state === TaskState.STARTING && row.status !== previous?.status && before === state) return true;
  const placedNow = row.nodeId !== "" && previous?.nodeId !== row.nodeId;
  const allocatedNow = before === TaskState.NEW && state !== TaskState.NEW;
  const preparedNow = state === TaskState.READY && before !== state;
  const waitsNow = row.wait?.stage !== previous?.wait?.stage;
  // A delayed task is prepared but not started. Its progress may be what the task that it replaces waits for.
  if (row.desiredState === TaskState.READY) {
    if (previous === undefined) return true;
    const hasAdvanced = placedNow || allocatedNow || preparedNow || waitsNow;
    return hasAdvanced && hasOtherWantedTask(view, row);
  }
  // The task it replaces, or one that was to replace it, may have waited for this. Or its restart delay must be reset
  // later.
  if (state === TaskState.RUNNING && before !== TaskState.RUNNING)
    return row.restart !== undefined || hasOtherWantedTask(view, row);
  // The node was drained or went down just as the scheduler chose it.
  return placedNow && evictsTasks(view.table("node").get(row.nodeId));
}

/** Whether a replacement has come closer to having its image. A later try may get there after the update has ended. */
function advancesHandover(view: View, row: Task | undefined, previous: Task | undefined): boolean {
  if (row === undefined || previous === undefined) return false;
  if (hasPullEnded(row, previous)) return true;
  // Otherwise only a retry counts: a replacement that waits to start, in a slot where an earlier one has failed.
  if (row.desiredState !== TaskState.READY || !row.earlierFailures) return false;
  const isPrepared = stateOf(row) === TaskState.READY && stateOf(previous) !== TaskState.READY;
  const hasAdvanced = isPrepared || row.wait?.stage !== previous.wait?.stage;
  return hasAdvanced && hasOtherWantedTask(view, row);
}

/** Whether the task's node has reported the end of a pull for the task's replacement. */
function hasPullEnded(row: Task, previous: Task): boolean {
  const now = row.status?.container;
  const before = previous.status?.container;
  // A pull that reports no `progress` has ended.
  const endedFor = (pull?: SuccessorPull) => (pull?.progress === undefined ? pull?.successorId : undefined);
  return endedFor(now?.successorPull) !== endedFor(before?.successorPull);
}

/** Whether a task has stopped, lost its node or got it back, while its slot has another wanted task. */
function affectsConflicts(view: View, row: Task, previous: Task | undefined): boolean {
  return previous !== undefined && roleOf(row) !== roleOf(previous) && hasOtherWantedTask(view, row);
}

/** Whether the slot has another wanted task. */
function hasOtherWantedTask(view: View, task: Task): boolean {
  for (const other of view.table("task").by("slot", slotKeyOf(slotOf(task)))) {
    if (other.id !== task.id && isWanted(other)) return true;
  }
  return false;
}

/** Whether tasks may not stay on the node: it is gone, DOWN or drained. */
function evictsTasks(node: Node | undefined): boolean {
  return (
    node === undefined || node.status?.state === NodeState.DOWN || node.spec?.availability === NodeAvailability.DRAIN
  );
}

/** Whether the node has begun to evict its tasks, or now does so for another reason or with another timeout. */
function changesEviction(row: Node | undefined, previous: Node | undefined): boolean {
  if (row === undefined) return true;
  if (!evictsTasks(row)) return false;
  return previous === undefined || !sameEvictionState(row, previous);
}

function sameEvictionState(a: Node, b: Node): boolean {
  return (
    a.status?.state === b.status?.state &&
    a.spec?.availability === b.spec?.availability &&
    millis(a.spec?.drainTimeout) === millis(b.spec?.drainTimeout)
  );
}

/**
 * Whether the node was added or removed, or something changed that affects global tasks: state, availability, or the
 * properties that constraints read.
 */
function concernsGlobal(row: Node | undefined, previous: Node | undefined): boolean {
  if (row === undefined || previous === undefined) return true;
  return (
    row.status?.state !== previous.status?.state ||
    row.status?.addr !== previous.status?.addr ||
    hasDiskFault(row) !== hasDiskFault(previous) ||
    row.role !== previous.role ||
    !deepEqual(row.spec, previous.spec) ||
    !deepEqual(row.description, previous.description)
  );
}
