// Restarts a crashed container on its own node while no leader is reachable, and later reports only a count of its
// failures. With a leader, the exit is reported instead. A reported exit frees the task's slot and addresses, so no
// local restart may follow it.

import { TaskState, type TaskStatus } from "../../gen/skep/v1/objects.ts";
import { publicError } from "../../model/index.ts";
import { localRestartOf } from "../tasks/local-restart.ts";
import type { LocalTask } from "../tasks/local-task.ts";
import type { MakeTaskStep } from "./task-step.ts";

export const localRestartStep: MakeTaskStep = (task, { contact, log }) => {
  if (!contact) return undefined;
  let isDue = false;
  return {
    async restartsAfter(end) {
      const restart = localRestartOf(task.assignment, end, task.sinceStartMs);
      if (!restart) return false;
      isDue = true;
      try {
        if (await contact.isReachable(restart.delayMs, task.waits)) return false;
      } finally {
        isDue = false;
      }
      // @log The node cannot reach a leader, so it restarts the container by itself.
      log.warn("restarting task without a manager", { task: task.name, end: end.err || end.message });
      if (end.state === TaskState.FAILED) countFailure(task, end);
      task.countRestart(restart.record);
      return true;
    },
    whyNotRunning: () => (isDue ? "restarting soon" : undefined),
  };
};

function countFailure(task: LocalTask, { timestamp: lastAt, err }: TaskStatus): void {
  const { status } = task;
  if (status.container === undefined) return;
  const { count = 0, firstAt = lastAt } = status.container.localRestarts ?? {};
  const localRestarts = { count: count + 1, firstAt, lastAt, error: publicError(err) };
  const { state, message } = status;
  task.report({ state, message }, { ...status, container: { ...status.container, localRestarts } });
}
