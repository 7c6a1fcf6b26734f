// Keeps one sidecar task beside each task of the sidecar's owner. An owner's task with its sidecars is a *pod*.
//
// For example, `proxy` is a sidecar of `app`, and slot 1 has the tasks A and P:
//
// 1. A start-first update of `app` creates B. Once B has a node, the slot of `proxy` gets a second task, Q, for it.
// 2. The slot now has two pods. `supervise` sees each one separately, so Q does not count as a duplicate of P.
// 3. A is told to stop. P has no live owner any more, and is stopped too.

import { type Task, TaskState } from "../../../gen/skep/v1/objects.ts";
import { activityOf, asReplacement, isLive, isOnNode, isWanted, replicasOf } from "../../../model/index.ts";
import { removeStep, type Step, stopStep, tasksAfter } from "../action.ts";
import { newSlotTask } from "../new-task.ts";
import { revisionFor } from "../replacement/fallback.ts";
import { bySlot, type Slots, slotOfTasks } from "../replicated/slots.ts";
import { freshRecord } from "../restart/policy.ts";
import { type SuperviseResult, supervise } from "../restart/supervise.ts";
import { isUnreachable, type ServiceContext, youngestFirst } from "../service-context.ts";
import type { SlotId } from "../slot-ref.ts";

/** A task that is away from its group checks this often whether it can follow. */
const apartRecheckMs = 5_000;

/** As `supervise`, for a slot of any service. */
export function superviseSlot(context: ServiceContext, slot: SlotId, tasks: readonly Task[]): SuperviseResult {
  const { group, service } = context;
  if (group?.followsOwner && activityOf(service).hasTasks) return superviseSidecars(context, slot, tasks);
  // A member of a group whose task has finished runs again if another member's `volumes_from` needs its container.
  const last = group && !tasks.some(isWanted) ? tasks.toSorted(youngestFirst)[0] : undefined;
  const isEmptySlot = last?.desiredState === TaskState.SHUTDOWN;
  if (isEmptySlot && activityOf(service).startsTasks && group?.isMissed(last))
    return { steps: [[{ kind: "create", task: newSlotTask(context, slot, tasks) }]], requeueAfterMs: undefined };
  const result = supervise(context, tasks);
  if (!group || !tasks.some((task) => group.isApart(task))) return result;
  return { ...result, requeueAfterMs: Math.min(apartRecheckMs, result.requeueAfterMs ?? apartRecheckMs) };
}

/** Takes over the owner's number of replicas, and fills the slots that have no sidecar yet. */
export function* scaleSidecars(context: ServiceContext, { live, dead }: Slots, mayGrow: boolean): Iterable<Step> {
  const { group, service, spec } = context;
  const replicas = group?.ownerSpec && replicasOf(group.ownerSpec);
  const ownReplicas = replicasOf(spec);
  if (replicas !== undefined && ownReplicas !== undefined && replicas !== ownReplicas)
    yield [{ kind: "replicas", serviceId: service.id, replicas }];
  if (!mayGrow) return;
  const known = new Set([...live, ...dead].map(({ slot, nodeId }) => slot || nodeId));
  for (const { ref } of bySlot(group?.ownerTasks() ?? []))
    if (!known.has(ref.slot || ref.nodeId)) yield* superviseSidecars(context, ref, []).steps;
}

function superviseSidecars(context: ServiceContext, slot: SlotId, tasks: readonly Task[]): SuperviseResult {
  const all = context.group?.ownerTasks(slot) ?? [];
  const isPlaced = (task: Task): boolean => isOnNode(task) || Boolean(context.isDryRun);
  const owners = all.filter((task) => isLive(task) && isPlaced(task) && mayRunBeside(context, task));
  // The sidecar's tasks are removed with their owner's slot, as in a scale-down. Otherwise they stay as history.
  const isSlotGone = all.every(({ desiredState }) => desiredState >= TaskState.REMOVE);
  const orphans = tasks.filter(({ ownerTaskId }) => !owners.some(({ id }) => id === ownerTaskId));
  const steps = orphans.map(isSlotGone ? removeStep : stopStep);
  // A task from before the service became a sidecar may run on another node. Its successor waits until it has stopped.
  const earlier = tasksAfter(orphans, steps.flat()).filter((task) => !task.ownerTaskId && isOnNode(task));
  const waits: number[] = [];
  for (const ownerTask of owners) {
    const pod = { ...context, ownerTask };
    const own = tasks.filter(({ ownerTaskId }) => ownerTaskId === ownerTask.id);
    const result = supervise(pod, [...earlier, ...own]);
    steps.push(...result.steps);
    if (result.requeueAfterMs !== undefined) waits.push(result.requeueAfterMs);
    const left = tasksAfter(own, result.steps.flat());
    // A sidecar that has finished for good still fills its slot, and gets no new task.
    const lacksSidecar = !left.some(isWanted) && !slotOfTasks(pod, slot, left);
    if (lacksSidecar && !isUnreachable(context, ownerTask)) steps.push(create(pod, slot, [...earlier, ...left], tasks));
  }
  return {
    steps: steps.filter((step) => step.length > 0),
    requeueAfterMs: waits.length > 0 ? Math.min(...waits) : undefined,
  };
}

/** The constraints of a global sidecar select nodes, as in any global service. */
function mayRunBeside(context: ServiceContext, owner: Task): boolean {
  if (owner.slot > 0) return true;
  const node = context.node(owner.nodeId);
  return node !== undefined && context.fits(node);
}

/** The task replaces the sidecar of the previous pod, so that an update counts its failure. */
function create(pod: ServiceContext, slot: SlotId, own: readonly Task[], all: readonly Task[]): Step {
  const [last] = all.toSorted(youngestFirst);
  const task = { ...newSlotTask(pod, slot, own, last && freshRecord(last.id)), revision: revisionFor(pod, all) };
  return [{ kind: "create", task: last ? asReplacement(task, { of: last.id, cause: "update" }) : task }];
}
