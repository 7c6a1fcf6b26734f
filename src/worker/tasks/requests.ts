// Handles requests about the containers of single tasks. The handlers of the leader's requests never reject.

import { messageOf } from "../../base/index.ts";
import type { Engine } from "../../engine/index.ts";
import type {
  ContainersAnswer,
  ContainersRequest,
  LayersAnswer,
  LayersRequest,
  SignalAnswer,
  SignalRequest,
} from "../../gen/skep/v1/dispatcher.ts";
import { stackLabel } from "../../model/index.ts";
import { hasTaskName, ownLabels, taskFromLabels, taskIdOf } from "../container/names.ts";
import { hold, holdAndStop, releaseHold } from "../task-steps/manual-stop.ts";
import type { LocalTask } from "./local-task.ts";

export interface TaskRequestModules {
  readonly engine: Engine;
  readonly findTask?: (taskId: string) => LocalTask | undefined;
}

const pathsShownMax = 3;
/** Files that nobody expects to last, as in /tmp or /var/log. The engine and Skep add the last two themselves. */
const disposable =
  /^(\/var)?\/(tmp|run|cache|log|lock)(\/|$)|\/(__pycache__|\.cache)(\/|$)|\.pid$|\/docker-init$|^\/\.skep-socket/;

export async function signalTasks(
  { number, taskIds, action, signal: name, timeoutSeconds }: SignalRequest,
  { engine, findTask }: TaskRequestModules,
  signal: AbortSignal,
): Promise<SignalAnswer> {
  const act = async (task: LocalTask): Promise<void> => {
    // A *hold* keeps a container that a user has stopped from being restarted. Without it, the task starts it again.
    if (action === "start") return releaseHold(task);
    const { id = "", state } = (await engine.inspect(task.name, signal)) ?? {};
    if (state?.kind !== "running" && state?.kind !== "paused") return;
    if (action === "stop") return holdAndStop(task, state.startedAt, { signal: name, timeoutSeconds });
    if (action === "kill") return task.container.kill(name, signal);
    if (action === "unpause") await engine.unpause(id, signal);
    else if (state.kind === "running") await engine.pause(id, signal);
    task.isPauseRequested = action === "pause";
    task.container.invalidate();
    task.wake.notify();
  };
  const results = await Promise.allSettled(taskIds.flatMap((id) => findTask?.(id) ?? []).map(act));
  return { number, errors: results.flatMap((each) => (each.status === "rejected" ? messageOf(each.reason) : [])) };
}

/** Keeps a Compose container stopped after a user's stop, or lets it start again. Returns whether that has changed. */
export async function setHold(
  containerId: string,
  isHeld: boolean,
  { engine, findTask }: TaskRequestModules,
  signal: AbortSignal,
): Promise<boolean> {
  const container = await engine.inspect(containerId, signal);
  const task = container && findTask?.(taskIdOf(container));
  if (!task?.isWanted) return false;
  const before = task.memo.heldStart;
  if (!isHeld) releaseHold(task);
  else if (container && "startedAt" in container.state) hold(task, container.state.startedAt);
  return task.memo.heldStart !== before;
}

/** Lists the services of a stack that have a container on this node. */
export async function listContainers(
  { number, stack, nodeId, clusterId }: ContainersRequest,
  { engine }: TaskRequestModules,
  signal: AbortSignal,
): Promise<ContainersAnswer> {
  const all = await engine.list({ [stackLabel]: stack, ...ownLabels({ nodeId, clusterId }) }, signal).catch(() => []);
  const ids = all.filter(hasTaskName).map(({ labels }) => taskFromLabels(labels).serviceId);
  return { number, serviceIds: [...new Set(ids)] };
}

/** Lists the files that each task has written to its container's writable layer, which a new container would lose. */
export async function listLayers(
  { number, taskIds }: LayersRequest,
  { engine, findTask }: TaskRequestModules,
  signal: AbortSignal,
): Promise<LayersAnswer> {
  const layerOf = async ({ id: taskId, name }: LocalTask) => {
    const written = (await engine.writtenFiles?.(name, signal).catch(() => undefined)) ?? [];
    const paths = written.filter((path) => !disposable.test(path)).sort();
    return paths.length === 0 ? [] : { taskId, count: paths.length, paths: paths.slice(0, pathsShownMax) };
  };
  return { number, layers: (await Promise.all(taskIds.flatMap((id) => findTask?.(id) ?? []).map(layerOf))).flat() };
}
