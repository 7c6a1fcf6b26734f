// The rights of a task that has a socket with a role. They come from a manager's store, never from the task's node.

import { SwarmError } from "../../base/index.ts";
import type { Rights } from "../../gen/skep/v1/access.ts";
import { specOf, taskSpecOf, type View } from "../../manager/control/index.ts";
import { isOnNode, isWanted, socketRights, viewerRights } from "../../model/index.ts";
import type { Caller } from "../caller.ts";

export type TaskCaller = Caller & { readonly kind: "task" };

export function taskRights({ taskId, via }: TaskCaller, view: View | undefined): Rights {
  // A worker has no store (`view`). It answers only reads of its own engine, and relays all other requests. `via` names
  // the manager that has forwarded a request, and such a request is never accepted without a store.
  if (view === undefined && via === undefined) return viewerRights;
  const task = view?.table("task").get(taskId);
  const service = task && view?.table("service").get(task.serviceId);
  if (!view || !task || !service || !isWanted(task) || !isOnNode(task))
    throw new SwarmError(
      "Unauthenticated",
      "this task is no longer supposed to be running, so its socket has no permissions",
    );
  const socket = taskSpecOf(view, task).task?.socket;
  if (socket === undefined)
    throw new SwarmError(
      "Unauthenticated",
      "this task has no role for API access: its service needs the label skep.socket",
    );
  // The rights come from the task's own spec, but shrink if the service's current spec gives less.
  return socketRights(socket, specOf(view, service));
}
