// Tells the client of a `service run` how far its task is.

import type { RunStatus } from "../../docker/index.ts";
import { type Service, TaskState } from "../../gen/skep/v1/objects.ts";
import { awaitsClientMessage, isOwnExitError, isTerminal, isWanted, stateOf } from "../../model/index.ts";
import type { View } from "../../store/index.ts";
import { convergenceOf } from "./convergence.ts";
import { waitCauseOf } from "./explain/waits.ts";

export function runStatusOf(view: View, job: Service, nowMs: number): RunStatus {
  const tasks = [...view.table("task").by("service", job.id)];
  const task = tasks.find(isWanted) ?? tasks[0];
  if (task?.status === undefined) return { State: "waiting" };
  const state = stateOf(task);
  const { err, message, container } = task.status;
  // The command has exited by itself, with any exit code.
  if (state === TaskState.COMPLETE || isOwnExitError(err)) {
    // The paths at which the command wrote to an anonymous volume that is not retained, so those writes are lost.
    const Discarded = [
      ...new Set(
        container?.unnamed?.volumes.flatMap(({ path, name, isWritten }) =>
          isWritten && view.table("volume").get(name)?.home !== task.nodeId ? path : [],
        ),
      ),
    ];
    return { State: "exited", ExitCode: container?.exitCode ?? 0, ...(Discarded.length > 0 && { Discarded }) };
  }
  if (isTerminal(state)) return { State: "failed", Message: err || task.stopReason || "its task was stopped" };
  if (state === TaskState.RUNNING) return { State: "running" };
  if (state === TaskState.STARTING && message === awaitsClientMessage) return { State: "ready" };
  const { Reason } = convergenceOf(view, job, nowMs);
  const isBlocked = Reason === "unschedulable" || Reason === "data-unavailable";
  return { State: isBlocked ? "blocked" : "waiting", Message: waitCauseOf(view, task).reason };
}
