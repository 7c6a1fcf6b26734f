// Builds the rebalancer's model of the swarm, as it will be after the moves under way, and finds the next task to move.
// It writes nothing.

import type { Service } from "../../gen/skep/v1/objects.ts";
import { isJob, isOnNode } from "../../model/index.ts";
import {
  Balance,
  buildNodeSetInSteps,
  groupOfService,
  type NodeSet,
  type RebalanceStep,
  type Subject,
} from "../../scheduler/index.ts";
import { isGrouped, memberTasksOf, slotKey, specOf, type View } from "../../store/index.ts";
import { isUpdating } from "../orchestrator/index.ts";
import { oldTaskOf } from "./step.ts";
import { otherMembersOf, replaceableTasks } from "./subjects.ts";

export interface Survey {
  readonly nodes: NodeSet;
  readonly balance: Balance;
  /** Whether some service has a task too many or too few for the time of its update. */
  readonly hasUpdates: boolean;
}

export function* survey(view: View, nowMs: number): Generator<void, Survey> {
  const nodes = yield* buildNodeSetInSteps(view, nowMs);
  const jobIds: string[] = [];
  let hasUpdates = false;
  for (const service of view.table("service").all()) {
    if (isJob(specOf(view, service))) jobIds.push(service.id);
    hasUpdates ||=
      isUpdating(service) || (service.rebalance?.move !== undefined && isGrouped(view, specOf(view, service)));
    anticipateStep(view, nodes, service);
    yield;
  }
  return { nodes, balance: new Balance(nodes, jobIds, nowMs), hasUpdates };
}

/**
 * What the search needs to know of one service: the tasks that may move, the tasks of its group that would move with
 * each (`followers`), and the nodes that may take them.
 */
export function subjectOf(view: View, { nodes }: Survey, service: Service, isTarget: Subject["isTarget"]): Subject {
  const tasks = replaceableTasks(view, service);
  const replaceable = new Set(tasks.map(({ id }) => id));
  const others = otherMembersOf(view, service);
  const followersOf = (slot: number) =>
    others.flatMap((member) => memberTasksOf(view, member, slot).map(({ id }) => id));
  const followers = new Map(others.length === 0 ? [] : tasks.map(({ id, slot }) => [id, followersOf(slot)]));
  const hasRoom: Subject["isTarget"] = (info) => !info.node.status?.diskPressure && isTarget(info);
  return { group: groupOfService(view, service, nodes), replaceable, followers, isTarget: hasRoom };
}

/** Counts a task that is being moved on its target node only. The old task still reserves its resources. */
function anticipateStep(view: View, nodes: NodeSet, { id, rebalance }: Service): void {
  if (rebalance?.move === undefined) return;
  const { taskId, slot, toNodeId } = rebalance.move;
  const tasks = [...view.table("task").by("slot", slotKey(id, slot, ""))];
  const task = tasks.find((each) => each.id === taskId);
  const to = nodes.get(toNodeId);
  const oldId = oldTaskOf(rebalance.move, tasks)?.id ?? "";
  const from = nodes.nodeOfTask(oldId);
  const old = from?.occupants.get(oldId);
  if (to === undefined || from === undefined || old === undefined) return;
  nodes.occupy(from, { ...old, isActive: false });
  if (task === undefined || !isOnNode(task))
    nodes.occupy(to, { ...old, taskId: taskId || `after ${oldId}`, generic: [], isActive: true });
}

/**
 * The next step that may begin. Each service is spread before any task is replaced for the load of the nodes, because
 * that evens out the load as well. Undefined: there is no step, or it has to wait for the service's step under way.
 */
export function* nextStep(
  { balance }: Survey,
  subjects: readonly Subject[],
  { mayBegin, evensLoad }: { readonly mayBegin: (subject: Subject) => boolean; readonly evensLoad: boolean },
): Generator<void, RebalanceStep | undefined> {
  let isWaiting = false;
  for (const subject of subjects) {
    const step = yield* balance.nextOfService(subject);
    if (step !== undefined && mayBegin(subject)) return step;
    isWaiting ||= step !== undefined;
    yield;
  }
  const step = isWaiting || !evensLoad ? undefined : yield* balance.nextForLoad(byService(subjects));
  return step && mayBegin(step.subject) ? step : undefined;
}

/** All steps in their order, up to `max`. Afterwards the survey shows their result. */
export function* allSteps(
  { balance }: Survey,
  subjects: readonly Subject[],
  max: number,
): Generator<void, RebalanceStep[]> {
  const steps: RebalanceStep[] = [];
  function* take(search: () => Generator<void, RebalanceStep | undefined>): Generator<void, void> {
    while (steps.length < max) {
      const step = yield* search();
      yield;
      if (step === undefined) return;
      balance.apply(step);
      steps.push(step);
    }
  }
  const all = byService(subjects);
  // Repeat until a round finds no step. The load is evened out only in a round in which no service needs spreading.
  for (let before = -1; before < steps.length;) {
    before = steps.length;
    for (const subject of subjects) yield* take(() => balance.nextOfService(subject));
    if (before === steps.length) yield* take(() => balance.nextForLoad(all));
  }
  return steps;
}

function byService(subjects: readonly Subject[]): ReadonlyMap<string, Subject> {
  return new Map(subjects.map((subject) => [subject.group.serviceId, subject]));
}
