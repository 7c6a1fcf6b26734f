// The wanted tasks of a service that do not run yet, grouped by the reason.

import { millis } from "../../../base/index.ts";
import type { ExplainedWait, WaitStage } from "../../../docker/index.ts";
import { type Node, type Service, type Task, TaskState } from "../../../gen/skep/v1/objects.ts";
import {
  isActive,
  isDeferred,
  nodeName,
  predecessorWait,
  stateOf,
  stateText,
  waitReasonOf,
} from "../../../model/index.ts";
import { firstFilterFailure, nodeInfoOf, placementRequestOfTask } from "../../../scheduler/index.ts";
import { ingressOf, networkLackingNodeAddress, predecessorOf, taskSpecOf, type View } from "../../../store/index.ts";
import { isRollingBack } from "../../orchestrator/index.ts";
import { deferredReason, replaceNowHint } from "../mass-failure.ts";
import { bySlot, hostname, slotName, timeText } from "../names.ts";
import { dataHelp, dataWaitIn, isUnfit } from "../volumes/help.ts";
import { placementHints } from "./help.ts";
import { type EvaluatedNode, evaluateNodes, explainNode, rejectionsByFilter } from "./nodes.ts";

/** The maximum number of reasons listed, and the most tasks named for each. */
export const waitsMax = 50;
export const namesMax = 20;
/** Reasons for which nodes are checked. Few revisions of a service wait at the same time. */
export const examinedMax = 3;

export interface Waits {
  readonly waits: readonly ExplainedWait[];
  /** Tasks whose reasons are not listed. */
  readonly leftOut: number;
  readonly hints: readonly string[];
  /** What a user has to do for start-first tasks whose node has no capacity for them beside the old ones. */
  readonly blocked: string | undefined;
}

interface Cause {
  readonly stage: WaitStage;
  readonly reason: string;
  readonly untilMs: number | undefined;
  readonly sinceMs: number;
}

interface Group extends Cause {
  readonly tasks: readonly Task[];
}

export function waitsOf(view: View, service: Service, tasks: readonly Task[], nowMs: number): Waits {
  const groups = groupByCause(
    view,
    tasks.filter((task) => isActive(task) && stateOf(task) < TaskState.RUNNING),
  );
  const hints: string[] = [];
  let blocked: string | undefined;
  let examined = 0;
  const waits = groups.slice(0, waitsMax).map((group) => {
    const base = explainGroup(view, service, group);
    // Set if the tasks wait for a volume. Its home is the node that has its data.
    const data = group.stage === "scheduler" && group.tasks[0] ? dataWaitIn(view, group.tasks[0], nowMs) : undefined;
    if (data !== undefined) hints.push(...dataHelp(view, data, nowMs));
    // Other nodes do not matter to a task that waits for its home. The home itself is checked only if it is unfit for
    // the task.
    const home = data && view.table("node").get(view.table("volume").get(data.volume)?.home ?? "");
    if (data !== undefined && (home === undefined || !isUnfit(data))) return { ...base, DataCause: data.cause };
    if (group.stage !== "scheduler" || examined >= examinedMax) return base;
    examined += 1;
    const { wait, help } = withNodes(view, service, group, data ? { ...base, DataCause: data.cause } : base, home);
    const blocker = startFirstDeadlockHint(view, service, group);
    blocked ??= blocker;
    hints.push(...(blocker === undefined ? help : [blocker]));
    return wait;
  });
  const leftOut = groups.slice(waitsMax).reduce((sum, group) => sum + group.tasks.length, 0);
  const deferred = tasks.filter(isDeferred).sort(bySlot);
  if (deferred[0] === undefined) return { waits, leftOut, hints, blocked };
  return {
    waits: [deferredWait(view, service, deferred), ...waits],
    leftOut,
    hints: [...hints, replaceNowHint(hostname(view, deferred[0].nodeId))],
    blocked,
  };
}

/**
 * The wait of the replacements that are deferred because most nodes fell silent at once. They have no rows yet, so one
 * wait stands for all of them.
 */
function deferredWait(view: View, service: Service, tasks: readonly Task[]): ExplainedWait {
  const sinceMs = tasks.reduce((first, { outage }) => Math.min(first, millis(outage?.startedAt)), Infinity);
  const group = { stage: "restart", reason: deferredReason, untilMs: undefined, sinceMs, tasks } as const;
  const { Node: _, ...wait } = explainGroup(view, service, group);
  return { ...wait, State: "new" };
}

function groupByCause(view: View, tasks: readonly Task[]): readonly Group[] {
  const groups = new Map<string, Cause & { sinceMs: number; readonly tasks: Task[] }>();
  for (const task of tasks.toSorted(bySlot)) {
    const cause = waitCauseOf(view, task);
    // The task's revision decides which nodes can take it.
    const key = JSON.stringify([cause.stage, cause.reason, stateOf(task), task.nodeId, task.revision]);
    const known = groups.get(key);
    if (known === undefined) groups.set(key, { ...cause, tasks: [task] });
    else {
      known.tasks.push(task);
      known.sinceMs = Math.min(known.sinceMs, cause.sinceMs);
    }
  }
  return [...groups.values()].sort((a, b) => b.tasks.length - a.tasks.length || a.sinceMs - b.sinceMs);
}

/**
 * Finds what a task waits for. A NEW task waits for the allocator, and a PENDING one for the scheduler. A task with a
 * node waits for that node, its restart delay, or the task it replaces.
 */
export function waitCauseOf(view: View, task: Task): Cause {
  const state = stateOf(task);
  const reachedMs = millis(task.status?.appliedAt ?? task.status?.timestamp ?? task.meta?.createdAt);
  if (state >= TaskState.ASSIGNED) {
    const node = view.table("node").get(task.nodeId);
    return {
      ...waitReasonOf(
        task,
        node,
        predecessorOf(view, task),
        networkLackingNodeAddress(view, task),
        view.table("service").get(task.serviceId),
      ),
      sinceMs: reachedMs,
    };
  }
  const delay = predecessorWait(task, predecessorOf(view, task));
  if (delay !== undefined) return { ...delay, sinceMs: reachedMs };
  const stage = state === TaskState.NEW ? "allocator" : "scheduler";
  const reason = task.wait?.reason || `the ${stage} has not processed it yet`;
  return { stage, reason, untilMs: undefined, sinceMs: task.wait?.since ? millis(task.wait.since) : reachedMs };
}

/**
 * Finds a start-first update that cannot continue. The new task would fit only on the old task's node, and only without
 * the old one. But the old one stays until the new one runs.
 */
function startFirstDeadlockHint(view: View, service: Service, { tasks }: Group): string | undefined {
  const [task] = tasks;
  if (task === undefined) return undefined;
  const old = predecessorOf(view, task);
  if (old?.node === undefined || !isActive(old.task) || stateOf(old.task) !== TaskState.RUNNING) return undefined;
  const info = nodeInfoOf(view, old.node);
  info.remove(old.task.id);
  if (firstFilterFailure(placementRequestOfTask(view, task), info) !== undefined) return undefined;
  const flag = isRollingBack(service) ? "--rollback-order" : "--update-order";
  const name = slotName(view, service.name, old.task);
  return `'skep service update ${flag} stop-first ${service.name}', because ${name} on ${nodeName(old.node)} holds resources that its replacement needs`;
}

function explainGroup(view: View, service: Service, { stage, reason, untilMs, sinceMs, tasks }: Group): ExplainedWait {
  const [first] = tasks;
  return {
    Stage: stage,
    State: stateText(first === undefined ? TaskState.NEW : stateOf(first)) as ExplainedWait["State"],
    Reason: reason,
    Since: timeText(sinceMs),
    ...(untilMs === undefined ? {} : { Until: timeText(untilMs) }),
    Tasks: tasks.slice(0, namesMax).map((task) => slotName(view, service.name, task)),
    TaskCount: tasks.length,
    ...(first === undefined || first.nodeId === "" ? {} : { Node: hostname(view, first.nodeId) }),
  };
}

function withNodes(
  view: View,
  service: Service,
  { tasks }: Group,
  wait: ExplainedWait,
  home: Node | undefined,
): { readonly wait: ExplainedWait; readonly help: readonly string[] } {
  const [task] = tasks;
  if (task === undefined) return { wait, help: [] };
  const request = placementRequestOfTask(view, task);
  const own = home ?? view.table("node").get(task.nodeId);
  const { nodes, leftOut } = evaluateNodes(view, request, own === undefined ? view.table("node").all() : [own]);
  const constraints = taskSpecOf(view, task).task?.placement?.constraints ?? [];
  return {
    wait: {
      ...wait,
      Nodes: nodes.map((node) => explainNode(view, node)),
      NodesLeftOut: leftOut,
      Refused: rejectionsByFilter(nodes),
    },
    help: [
      ...placementHints(view, request, { serviceName: service.name, constraints }, nodes),
      ...meshHelp(view, task, nodes),
    ],
  };
}

/** Explains the mesh's need. A user who only published a port may not know that the task needs an overlay network. */
function meshHelp(view: View, { networkIds }: Task, nodes: readonly EvaluatedNode[]): readonly string[] {
  const isOnlyInMesh = networkIds.length === 1 && networkIds[0] === ingressOf(view)?.id;
  const isRefused = nodes.some(({ checks }) => checks.some(({ filter, failure }) => filter === "network" && failure));
  return isOnlyInMesh && isRefused ? ["publish with mode=host, because the routing mesh needs overlay networks"] : [];
}
