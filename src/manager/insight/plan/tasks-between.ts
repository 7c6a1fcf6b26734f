// Compares a service's tasks before a change with those in the draft after it: which stay, come, go or are replaced.

import type { PlannedTasks } from "../../../docker/index.ts";
import { NodeState, type Service, type Task } from "../../../gen/skep/v1/objects.ts";
import { isDirty, isJob, isReady, isTerminal, isWanted, replicasOf, roleOf, stateOf } from "../../../model/index.ts";
import { slotKeyOf, specOf, taskSpecOf, type View } from "../../../store/index.ts";
import { updateSkips } from "../../orchestrator/index.ts";

export interface TaskDiff {
  readonly counts: PlannedTasks;
  /** Tasks for new slots. */
  readonly added: readonly Task[];
  readonly removed: readonly Task[];
  /** One task for each slot whose task is replaced. */
  readonly replaced: readonly Task[];
}

/** `draft`: the rows after the orchestrator has handled the service. */
export function diffTasks(before: View, draft: View, service: Service): TaskDiff {
  const live = [...before.table("task").by("service", service.id)].filter(
    (task) => isWanted(task) && !isTerminal(stateOf(task)),
  );
  const drafted = [...draft.table("task").by("service", service.id)];
  // A global service needs no task on a node that is down.
  const isCounted = ({ slot, nodeId }: Task): boolean =>
    slot > 0 || before.table("node").get(nodeId)?.status?.state !== NodeState.DOWN;
  return isJob(specOf(draft, service))
    ? diffJobTasks(live, drafted)
    : diffSlotTasks(before, draft, service, { live: live.filter(isCounted), drafted: drafted.filter(isCounted) });
}

/** In a job no task is replaced: another execution has tasks of its own. */
function diffJobTasks(live: readonly Task[], drafted: readonly Task[]): TaskDiff {
  const known = new Set(live.map(({ id }) => id));
  const left = new Set(drafted.filter(isWanted).map(({ id }) => id));
  const added = drafted.filter((task) => isWanted(task) && !isTerminal(stateOf(task)) && !known.has(task.id));
  const removed = live.filter(({ id }) => !left.has(id));
  return { added, removed, replaced: [], counts: countsOf(live, { added, removed, replaced: [] }) };
}

function diffSlotTasks(
  before: View,
  draft: View,
  service: Service,
  { live, drafted }: { readonly live: readonly Task[]; readonly drafted: readonly Task[] },
): TaskDiff {
  const replicas = replicasOf(specOf(draft, service));
  const slots = slotsOf(live);
  const added = drafted.filter((task) => !slots.has(slotKeyOf(task)) && isWanted(task) && !isTerminal(stateOf(task)));
  const left = new Set(drafted.filter(isWanted).map(slotKeyOf));
  const removed = [...slots].flatMap(([key, task]) => (left.has(key) ? [] : [task]));
  const isSkipped = updateSkips(before, draft, service);
  const replaced = [...slots].flatMap(([key, task]) =>
    left.has(key) && isReplaced(before, draft, service, task) && !isSkipped(task) ? [task] : [],
  );
  return { added, removed, replaced, counts: countsOf([...slots.values()], { added, removed, replaced }, replicas) };
}

/**
 * One task for each slot: preferably one that is not stranded on a Down node, then the newest revision, then the
 * furthest state.
 */
function slotsOf(tasks: readonly Task[]): ReadonlyMap<string, Task> {
  const slots = new Map<string, Task>();
  for (const task of tasks) {
    const known = slots.get(slotKeyOf(task));
    if (known === undefined || isBetter(task, known)) slots.set(slotKeyOf(task), task);
  }
  return slots;
}

function isBetter(task: Task, known: Task): boolean {
  // An update sees only the replacement of a stranded task.
  if ((roleOf(task) === "stranded") !== (roleOf(known) === "stranded")) return roleOf(known) === "stranded";
  return task.revision > known.revision || (task.revision === known.revision && stateOf(task) > stateOf(known));
}

function isReplaced(before: View, draft: View, service: Service, task: Task): boolean {
  return isDirty({
    task,
    taskSpec: taskSpecOf(before, task),
    revision: service.revision,
    current: specOf(draft, service),
    node: before.table("node").get(task.nodeId),
    network: (id) => before.table("network").get(id),
  });
}

/**
 * `after`: the planned number of tasks, if it is known. A large number of tasks is only counted, since a draft cannot
 * hold them all.
 */
function countsOf(
  live: readonly Task[],
  { added, removed, replaced }: Omit<TaskDiff, "counts">,
  after = live.length + added.length - removed.length,
): PlannedTasks {
  const Removed = Math.max(removed.length, live.length - after);
  const Replaced = Math.min(replaced.length, live.length - Removed);
  return {
    Running: live.filter(isReady).length,
    Before: live.length,
    After: after,
    Added: after - live.length + Removed,
    Removed,
    Replaced,
    Kept: live.length - Removed - Replaced,
  };
}
