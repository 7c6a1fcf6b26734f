// Describes the swarm as it will be after the moves under way, and finds the next move there. It writes nothing.

import type { Service } from "../../gen/skep/v1/objects.js";
import { isJob, isOnNode } from "../../model/index.js";
import {
  Balance,
  buildNodeSetInSteps,
  groupOfService,
  type Move,
  type NodeSet,
  type Subject,
} from "../../scheduler/index.js";
import { slotKey, specOf, type View } from "../../store/index.js";
import { isUpdating } from "../orchestrator/index.js";
import { oldTaskOf } from "./move.js";
import { movableTasks } from "./subjects.js";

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
    hasUpdates ||= isUpdating(service);
    anticipateMove(view, nodes, service);
    yield;
  }
  return { nodes, balance: new Balance(nodes, jobIds, nowMs), hasUpdates };
}

export function subjectOf(view: View, { nodes }: Survey, service: Service, isTarget: Subject["isTarget"]): Subject {
  const movable = new Set(movableTasks(view, service).map(({ id }) => id));
  return { group: groupOfService(view, service, nodes), movable, isTarget };
}

/** Counts the moving slot on its target alone. The old task keeps its resources. */
function anticipateMove(view: View, nodes: NodeSet, { id, rebalance }: Service): void {
  if (rebalance?.move === undefined) return;
  const { taskId, slot, toNodeId } = rebalance.move;
  const tasks = [...view.table("task").by("slot", slotKey(id, slot, ""))];
  const [task, to] = [tasks.find((each) => each.id === taskId), nodes.get(toNodeId)];
  const oldId = oldTaskOf(rebalance.move, tasks)?.id ?? "";
  const from = nodes.nodeOfTask(oldId);
  const old = from?.occupants.get(oldId);
  if (to === undefined || from === undefined || old === undefined) return;
  nodes.occupy(from, { ...old, isActive: false });
  if (task === undefined || !isOnNode(task))
    nodes.occupy(to, { ...old, taskId: taskId || `after ${oldId}`, generic: [], isActive: true });
}

/**
 * The next move that may begin. Each service is spread before any task moves for the load of the nodes, because that
 * evens out the load as well. Undefined: there is no move, or it has to wait for the service's move under way.
 */
export function* nextMove(
  { balance }: Survey,
  subjects: readonly Subject[],
  { mayBegin, evensLoad }: { readonly mayBegin: (subject: Subject) => boolean; readonly evensLoad: boolean },
): Generator<void, Move | undefined> {
  let isWaiting = false;
  for (const subject of subjects) {
    const move = yield* balance.nextOfService(subject);
    if (move !== undefined && mayBegin(subject)) return move;
    isWaiting ||= move !== undefined;
    yield;
  }
  const move = isWaiting || !evensLoad ? undefined : yield* balance.nextForLoad(byService(subjects));
  return move && mayBegin(move.subject) ? move : undefined;
}

/** All moves in their order, up to `max`. Afterwards the survey shows their result. */
export function* allMoves({ balance }: Survey, subjects: readonly Subject[], max: number): Generator<void, Move[]> {
  const moves: Move[] = [];
  function* take(search: () => Generator<void, Move | undefined>): Generator<void, void> {
    while (moves.length < max) {
      const move = yield* search();
      yield;
      if (move === undefined) return;
      balance.apply(move);
      moves.push(move);
    }
  }
  const all = byService(subjects);
  for (let before = -1; before < moves.length; ) {
    before = moves.length;
    for (const subject of subjects) yield* take(() => balance.nextOfService(subject));
    if (before === moves.length) yield* take(() => balance.nextForLoad(all));
  }
  return moves;
}

function byService(subjects: readonly Subject[]): ReadonlyMap<string, Subject> {
  return new Map(subjects.map((subject) => [subject.group.serviceId, subject]));
}
