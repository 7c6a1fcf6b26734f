// The facts for the orchestrator's decisions: one service, the specs and nodes of its tasks, and the time.
//
// The rules are pure functions of a `ServiceContext`, and never read the store themselves. A context serves one step of
// a reconcile. Most of its members are functions, so that a fact costs nothing unless a rule asks for it.
//
// Its members use these terms:
//
// - The *old* task is the one being replaced, and its *candidate* is the new task that has not taken over yet.
// - The *last good* revision is the one to which a slot falls back after a failed update.
// - A *visitor* is a node whose tasks or proxy connect to the task.
//
// While canaries wait, a service has two contexts. Say that revision 4 runs, and revision 5 has canaries. The outer
// context pretends that the service is still at 4, so an old task that crashes is restarted with 4, and is not dirty.
// Only the rules for canaries use `context.canary`, which is at 5.

import { millis, type WallTime, wallTime } from "../../base/index.ts";
import {
  type Network,
  type Node,
  NodeState,
  type Service,
  type Task,
  TaskState,
  UpdateState,
} from "../../gen/skep/v1/objects.ts";
import { NodeAvailability, type ServiceSpec } from "../../gen/skep/v1/specs.ts";
import type { Volume } from "../../gen/skep/v1/volume.ts";
import {
  activityOf,
  type Constraint,
  createdAtMs,
  dataPolicyOf,
  deepEqual,
  isBetweenRuns,
  isDirty,
  isJob,
  isOnlyAttempt,
  isOnNode,
  isRunning,
  isServing,
  isUpdating,
  isWanted,
  placementConstraints,
  type Readiness,
  replacedIdOf,
  replacesAllTasks,
  replicasOf,
  roleOf,
  runsEachReplica,
  satisfiesAll,
  singleWriterDataOf,
  stableRevisionOf,
  staleNodesOf,
  stateOf,
  statusAtMs,
  updatesReaders,
  withAutoscaledReplicas,
} from "../../model/index.ts";
import { dataZonesOf } from "../../scheduler/index.ts";
import {
  boundVolumesOf,
  isSingleWriterSlot,
  type PullState,
  pullingNodeFor,
  pullStateOf,
  readinessOf,
  revisionOf,
  rollbackBlocker,
  slotWithHome,
  switchingVolumeOf,
  taskSpecOf,
  usesTreeOfNode,
  type View,
  visitorsCutOffFrom,
  volumesToMove,
} from "../../store/index.ts";
import { type GroupFacts, groupFactsOf } from "./groups/facts.ts";
import { canRun, needsRoomOf } from "./replacement/fit.ts";
import { diskWaits } from "./update/disks.ts";

export { isUpdating };

export interface ServiceContext {
  readonly service: Service;
  /** The service's current spec. While canaries wait, this and `service.revision` are those of the old tasks. */
  readonly spec: ServiceSpec;
  /** While canaries wait: the context with the new spec. */
  readonly canary?: ServiceContext;
  /** Absent: the service runs on its own. */
  readonly group?: GroupFacts | undefined;
  /** While the tasks of one pod of a sidecar are supervised: the task that they run beside. */
  readonly ownerTask?: Task;
  readonly now: WallTime;
  readonly nowMs: number;
  /** No node hears of the changes, so no task waits for a pull. */
  readonly isDryRun: boolean;
  /** Whether an earlier revision could start in the slot: it has its networks, secrets and configs, and its data. */
  canRun(revision: number, slot: number): boolean;
  /** Whether the task runs what the last good revision asks for. */
  isLastGood(task: Task): boolean;
  /** Why the service must not roll back by itself. */
  rollbackBlocker(): string | undefined;
  /** Whether no task of the service runs, also none that is stopping. */
  isDown(): boolean;
  readiness(task: Task, isSiteDown?: boolean): Readiness;
  /**
   * Whether the candidate fits on the old task's node only without that task, and no task is about to free its
   * capacity.
   */
  needsRoomOf(candidate: Task, old: Task): boolean;
  /**
   * Whether a visitor of the old task is known to have no path to the candidate. The candidate's node has checked its
   * paths before it reported, so only a candidate that has waited since needs this.
   */
  losesVisitor(candidate: Task, old: Task): boolean;
  /** The spec a task was made from. */
  specOfTask(task: Task): ServiceSpec;
  node(id: string): Node | undefined;
  nodes(): Iterable<Node>;
  network(id: string): Network | undefined;
  /** Whether a node satisfies the service's current placement constraints. */
  fits(node: Node): boolean;
  /** The volumes that must move before the slot can run as the current spec asks. Its task stays with them. */
  volumesToMove(slot: number): readonly Volume[];
  /** Whether the task stays on its drained node until another one has the files that it reads. */
  awaitsCopy(task: Task): boolean;
  /** The volume for whose move or backup the task must stop now. */
  switchingVolume(task: Task): Volume | undefined;
  /** The task's volumes of which its node has only a stale copy. Under `prefer`, a warning allows that copy. */
  volumesLeftBehind(task: Task): readonly Volume[];
  /** Whether the task's node has an unusable disk, and no other node can take its replacement. */
  readonly waitsForDisk: (task: Task) => boolean;
  /** How far the node of the old task is with the image of a candidate that lacks a node. */
  pullState(old: Task, candidate: Task): PullState;
  /** Whether the task lacks a node, and the node of the task that it replaces still pulls its image. */
  waitsForPull(task: Task): boolean;
  /** The slot on the node that has the data of a volume which all slots name. A scale-down keeps it. */
  keptSlot(): number | undefined;
  /** The zones with the data of the stack's other services. */
  dataZones(): ReadonlySet<string>;
  /** Whether two tasks of the slot would write to its only copy. */
  hasSingleWriter(slot: number): boolean;
  /** Whether the service has other slots, and each of them has one task, which runs. */
  runsOtherSlots(slot: number): boolean;
  /** How much longer to wait for a task that stops, or to watch a wanted task, if the whole wait is `maxMs`. */
  waitLeftMs(task: Task, maxMs: number): number;
  /** The time since a stored time of a task that has not ended. A step of the wall clock does not change it. */
  ageMs(task: Task, atMs: number): number;
  newId(): string;
}

/** The inputs of a reconcile that do not come from the store. */
export interface ReconcileInputs {
  readonly nowMs: number;
  readonly newId: () => string;
  readonly waitLeftMs: (task: Task, maxMs: number) => number;
  /** Absent: the wall clock tells. */
  readonly ageMs?: (task: Task, atMs: number) => number;
  /** Whether the reconcile took so long that it must begin no further work. */
  readonly isLate: () => boolean;
  /** No node hears of the changes, so none will pull an image. */
  readonly isDryRun?: boolean;
  /** A plan of many services reads their groups from a state that its writes do not change, and so only once. */
  readonly groups?: View | undefined;
}

/** The context of one service, from a view of the store. */
export function serviceContextOf(view: View, service: Service, inputs: ReconcileInputs): ServiceContext {
  const context = revisionContext(view, service, (stored) => withAutoscaledReplicas(stored, service), inputs);
  const revision = stableRevisionOf(service);
  if (revision === undefined) return context;
  const stable = revisionContext(view, { ...service, revision }, (stored) => withModeOf(context.spec, stored), inputs);
  return { ...stable, canary: context };
}

/** The last result for each spec of old tasks. The slot caches compare specs by identity. */
const scaledStableSpecs = new WeakMap<ServiceSpec, ServiceSpec>();

/** The spec of the old tasks, with the replicas that the autoscaler has set since. */
function withModeOf({ mode }: ServiceSpec, stable: ServiceSpec): ServiceSpec {
  const last = scaledStableSpecs.get(stable) ?? stable;
  if (deepEqual(last.mode, mode)) return last;
  const scaled = { ...stable, mode };
  scaledStableSpecs.set(stable, scaled);
  return scaled;
}

function revisionContext(
  view: View,
  service: Service,
  scale: (stored: ServiceSpec) => ServiceSpec,
  inputs: ReconcileInputs,
): ServiceContext {
  const stored = revisionOf(view, service.id, service.revision).spec;
  const spec = scale(stored);
  const { nowMs, newId, waitLeftMs, ageMs = (_task, atMs) => Math.max(0, nowMs - atMs) } = inputs;
  const nodes = view.table("node");
  let constraints: readonly Constraint[] | undefined;
  // Each rule for a slot asks again. A context lasts for one step, which changes no node and no revision.
  const knownNodes = new Map<string, Node | undefined>();
  const knownSpecs = new Map([[`${service.id}.${service.revision}`, stored]]);
  const group = groupFactsOf(view, service, spec, inputs.groups ?? view);
  return {
    service,
    spec,
    group,
    now: wallTime(nowMs),
    nowMs,
    isDryRun: inputs.isDryRun === true,
    canRun: (revision, slot) => canRun(view, service, revision, slot),
    isLastGood: (task) =>
      service.lastGoodRevision !== undefined &&
      !replacesAllTasks(taskSpecOf(view, task), revisionOf(view, service.id, service.lastGoodRevision).spec),
    rollbackBlocker: () => rollbackBlocker(view, service),
    isDown: () => {
      for (const task of view.table("task").by("service", service.id)) if (isRunning(task)) return false;
      return true;
    },
    readiness: (task, isSiteDown) => readinessOf(view, task, isSiteDown),
    needsRoomOf: (candidate, old) => needsRoomOf(view, candidate, old),
    losesVisitor: (candidate, old) => visitorsCutOffFrom(view, candidate.nodeId, old).length > 0,
    specOfTask: (task) =>
      knownSpecs.getOrInsertComputed(`${task.serviceId}.${task.revision}`, () => taskSpecOf(view, task)),
    node: (id) => knownNodes.getOrInsertComputed(id, () => nodes.get(id)),
    nodes: () => nodes.all(),
    network: (id) => view.table("network").get(id),
    fits: (node) => {
      constraints ??= placementConstraints(spec);
      return satisfiesAll(node, constraints);
    },
    volumesToMove: (slot) => volumesToMove(inputs.groups ?? view, spec, { serviceId: service.id, slot }),
    awaitsCopy: (task) => isDraining(view.table("node").get(task.nodeId)) && usesTreeOfNode(view, task),
    switchingVolume: (task) => switchingVolumeOf(view, task),
    volumesLeftBehind: (task) => {
      const mayLeave = dataPolicyOf(spec, view.cluster) === "prefer";
      return boundVolumesOf(view, task).filter(
        (row) => staleNodesOf(row).includes(task.nodeId) && !(mayLeave && row.warning),
      );
    },
    waitsForDisk: diskWaits(view, service, spec),
    pullState: (old, candidate) => (inputs.isDryRun ? { kind: "done" } : pullStateOf(view, old, candidate)),
    waitsForPull: (task) => pullingNodeFor(view, task) !== undefined,
    dataZones: () => dataZonesOf(view, service),
    keptSlot: () => slotWithHome(view, service),
    hasSingleWriter: (slot) =>
      (singleWriterDataOf(spec) !== undefined && !updatesReaders(service)) ||
      isSingleWriterSlot(view, service, slot) ||
      group?.hasExclusiveSidecar(slot) === true,
    runsOtherSlots: (slot) => {
      const others = [...view.table("task").by("service", service.id)].filter(
        (task) => isWanted(task) && task.slot !== slot,
      );
      return others.length > 0 && runsEachReplica(others, (replicasOf(spec) ?? 0) - 1);
    },
    waitLeftMs,
    ageMs,
    newId,
  };
}

/** Whether the task differs from the service's current spec. */
export function isTaskDirty(context: ServiceContext, task: Task): boolean {
  if (task.revision === context.service.revision) return false;
  return isDirty({
    task,
    taskSpec: context.specOfTask(task),
    revision: context.service.revision,
    current: context.spec,
    node: task.nodeId === "" ? undefined : context.node(task.nodeId),
    network: (id) => context.network(id),
  });
}

/** Whether the node is unknown or DOWN, so that it cannot be reached. */
export function isLost(node: Node | undefined): boolean {
  return node === undefined || node.status?.state === NodeState.DOWN;
}

export function isDraining(node: Node | undefined): boolean {
  return node?.spec?.availability === NodeAvailability.DRAIN;
}

/** Whether nobody knows what the task does now. */
export function isUnreachable(context: ServiceContext, task: Task): boolean {
  return task.nodeId !== "" && (roleOf(task) === "stranded" || isLost(context.node(task.nodeId)));
}

/** Whether no task may follow this task, because its job runs at most once. */
export function isLastAttempt(context: ServiceContext, task: Task): boolean {
  return task.jobIteration !== undefined && isOnlyAttempt(task, context.specOfTask(task));
}

/**
 * Whether the task may stay on its node. It may not if its group is elsewhere, or if the node is drained, unless its
 * data has yet to move from there. A sidecar always may, because its owner takes it along.
 */
export function mayStay(context: ServiceContext, task: Task): boolean {
  if (task.nodeId === "" || context.group?.followsOwner) return true;
  if (!isDraining(context.node(task.nodeId))) return !context.group?.mustMove(task);
  return context.volumesToMove(task.slot)[0]?.home === task.nodeId;
}

/**
 * Whether the task keeps running on its drained node, because it writes a bind-mounted directory that no other node may
 * have.
 */
export function needsDirectory(context: ServiceContext, task: Task): boolean {
  if (context.group && isServing(task) && !mayStay(context, task) && context.group.holdsDirectory(task)) return true;
  // `filledFolders` are the slot's bind-mounted directories with content. Project files count too, although the node
  // writes them only after the task's placement.
  const hasDirectory = task.filledFolders.length > 0 || context.spec.task?.container?.mounts.some(({ files }) => files);
  if (!hasDirectory || roleOf(task) !== "replica" || stateOf(task) !== TaskState.RUNNING) return false;
  return !mayStay(context, task) && replicasOf(context.spec) !== undefined && context.hasSingleWriter(task.slot);
}

/** Whether the task was told to stop and may still have a container, on a host that can be reached. */
export function isStopping(context: ServiceContext, task: Task): boolean {
  return !isWanted(task) && isOnNode(task) && !isLost(context.node(task.nodeId));
}

/** Whether the task belongs to an earlier execution of its job. */
export function isFromEarlierIteration(context: ServiceContext, task: Task): boolean {
  return isJob(context.spec) && task.jobIteration !== iterationOf(context);
}

/** The current execution of a job, counted from 0. Between the runs of a scheduled job, every task is an earlier one. */
export function iterationOf({ service }: ServiceContext): number {
  return isBetweenRuns(service) ? -1 : (service.jobStatus?.iteration ?? 0);
}

/** The desired state of a task that may start: RUNNING, or COMPLETE for a job. A staged service stays at READY. */
export function targetState({ service, spec, ownerTask }: ServiceContext): TaskState {
  if (!activityOf(service).startsTasks || ownerTask?.desiredState === TaskState.READY) return TaskState.READY;
  return isJob(spec) ? TaskState.COMPLETE : TaskState.RUNNING;
}

/** Whether an update or a rollback was begun and not completed. It may be paused. */
export function hasUpdate(service: Service): boolean {
  const state = service.updateStatus?.state;
  return isUpdating(service) || state === UpdateState.PAUSED || state === UpdateState.ROLLBACK_PAUSED;
}

export function isRollingBack(service: Service): boolean {
  return service.updateStatus?.state === UpdateState.ROLLBACK_STARTED;
}

/**
 * Whether the update under way made the task, and not a restart since. Such a task has the current spec, replaces
 * another one, has no restarts behind it, and is younger than the update.
 */
export function isCreatedByUpdate(context: ServiceContext, task: Task): boolean {
  const { service } = context;
  const restart = task.restart;
  if (context.canary || roleOf(task) === "canary" || !restart || !replacedIdOf(task)) return false;
  // An earlier start or a backoff means that the task is a restart.
  if (restart.starts.length > 0 || restart.backoffMs > 0) return false;
  return createdAtMs(task) >= millis(service.updateStatus?.startedAt) && !isTaskDirty(context, task);
}

/** Sorts by the time of the stored status, oldest first, then by creation, then by id. No two tasks are equal. */
export function byAge(a: Task, b: Task): number {
  return statusAtMs(a) - statusAtMs(b) || createdAtMs(a) - createdAtMs(b) || (a.id < b.id ? -1 : 1);
}

/**
 * Whether `a` was made after `b`. A task is younger than the one it replaces, even if the wall clock was set back in
 * between. Otherwise the time decides, then the id, so that the order is total.
 */
export function isYounger(a: Task, b: Task): boolean {
  if (replacedIdOf(a) === b.id) return true;
  if (replacedIdOf(b) === a.id) return false;
  const byTime = createdAtMs(a) - createdAtMs(b);
  return byTime > 0 || (byTime === 0 && a.id > b.id);
}

export function youngestFirst(a: Task, b: Task): number {
  return isYounger(a, b) ? -1 : 1;
}

/**
 * Milliseconds until a stored point in time. If it is further away than the longest wait, the wall clock was set back.
 * Then the time counts as reached, so that nothing waits for hours.
 */
export function remainingMs(dueMs: number, nowMs: number, longestMs: number): number {
  const remaining = dueMs - nowMs;
  return remaining > 2 * longestMs + clockSkewMs ? 0 : Math.max(0, remaining);
}

/** The most that the clocks of two leaders differ when nothing is wrong. */
const clockSkewMs = 10_000;
