// Makes a request of this manager's API from a request that another node relayed for one of its tasks.

import { childController, onAbort, SwarmError } from "../../base/index.ts";
import type { Rights } from "../../gen/skep/v1/access.ts";
import type { View } from "../../manager/control/index.ts";
import { deepEqual } from "../../model/index.ts";
import { type TaskCaller, taskRights } from "../access/task-rights.ts";
import type { ApiRequest, ForwardedRequest } from "../http.ts";
import type { ApiModules } from "../modules.ts";
import { unavailable } from "../texts.ts";
import { routeHeaders } from "./worker.ts";

/** An open stream ends within this time after its task lost the right to it. */
const recheckMs = 1_000;
/** A manager with an older state leaves a task that it does not know to the other managers. */
const currentForMs = 5_000;

type Modules = Pick<ApiModules, "node" | "clock">;

export interface RelayedRequest {
  /** From the node's certificate. */
  readonly nodeId: string;
  /** The node claims this id. */
  readonly taskId: string;
  readonly request: ForwardedRequest;
}

/** Stands for a task of another node. No task has this id, so the request is refused like that of an ended task. */
const noTask = "";

/** Throws Unavailable if this manager cannot authorize the task yet, so that the node asks another manager. */
export function relayedRequest({ nodeId, taskId, request }: RelayedRequest, modules: Modules): ApiRequest {
  const view = viewOf(modules);
  if (view?.cluster === undefined) throw unavailable("this manager does not have the swarm's state yet");
  const task = view.table("task").get(taskId);
  if (task === undefined && (modules.node.stateAgeMs() ?? 0) > currentForMs)
    throw unavailable("this manager's state may be older than the task");
  const service = task?.nodeId === nodeId ? view.table("service").get(task.serviceId) : undefined;
  const caller: TaskCaller =
    task && service
      ? { kind: "task", taskId, name: `${service.name}.${task.slot || nodeId}.${taskId}`, via: nodeId }
      : { kind: "task", taskId: noTask, name: `unknown to node ${nodeId}`, via: nodeId };
  const signal = untilRightsChange(caller, request.closed(), modules);
  // A node must not get the stored response of another caller's write.
  const id = `${taskId}/${request.id.slice(0, 64)}`;
  return { ...request, id, caller, headers: routeHeaders(request), closed: () => signal };
}

/** Aborts with `closed`, and when the task's rights differ from its present rights. */
export function untilRightsChange(caller: TaskCaller, closed: AbortSignal, modules: Modules): AbortSignal {
  const ended = childController(closed);
  const before = rightsOrNone(caller, modules);
  const check = (): void => {
    if (deepEqual(rightsOrNone(caller, modules), before)) timer = modules.clock.after(recheckMs, check);
    else ended.abort(new SwarmError("Unauthenticated", "the permissions of this task have changed"));
  };
  let timer = modules.clock.after(recheckMs, check);
  onAbort(ended.signal, () => timer.cancel());
  return ended.signal;
}

function rightsOrNone(caller: TaskCaller, modules: Modules): Rights | undefined {
  try {
    return taskRights(caller, viewOf(modules));
  } catch (error) {
    if (error instanceof SwarmError) return undefined;
    throw error;
  }
}

function viewOf({ node }: Modules): View | undefined {
  return (node.control() ?? node.localControl())?.view;
}
