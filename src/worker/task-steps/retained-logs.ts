// Has the log of a task's container copied when it has stopped for good, and at the latest before it is removed.

import { millis } from "../../base/index.ts";
import { TaskState } from "../../gen/skep/v1/objects.ts";
import { isTerminal } from "../../model/index.ts";
import type { LocalTask } from "../tasks/local-task.ts";
import { isRunning } from "../tasks/step.ts";
import type { MakeTaskStep } from "./task-step.ts";

/** The time in which the replacement of a failed task decides whether it takes over the container. */
const adoptionMs = 10_000;

export const retainedLogsStep: MakeTaskStep = (task, { retainedLogs, neighbours, clock }) => {
  const { id: taskId, serviceId, slot, spec, logDriver } = task.assignment;
  // The output of a one-off run belongs to its client, and is often a dump or a secret.
  if (!retainedLogs || spec?.isOneOff || (spec?.logDriver ?? logDriver)?.name === "none") return undefined;
  const { copier } = retainedLogs;
  let isQueued = false;
  let watch: Promise<void> | undefined;
  const endedTask = (source: string) => {
    const endedMs = (isTerminal(task.status.state) && millis(task.status.timestamp)) || clock.now();
    return { serviceId, source, taskId, slot, endedMs };
  };
  return {
    follow(signal) {
      const { state, container } = task.status;
      const { observed } = task.container;
      // `fullLogBytes` is the size below which a log has lost no lines to rotation. With 0, any log may have lost some,
      // so the time of its first line is stored while the container runs.
      if ("id" in observed && observed.fullLogBytes === 0 && isRunning(observed))
        watch ??= copier.started(endedTask(observed.id), observed, signal).finally(() => (watch = undefined));
      if (isQueued || !isTerminal(state) || state === TaskState.REJECTED || !container?.containerId) return undefined;
      isQueued = true;
      const dueMs = clock.monotonic() + (state === TaskState.FAILED ? adoptionMs : 0);
      // A later task may reuse (adopt) the container, and then the log is not complete yet.
      const hasAdopted = ({ memo, status }: LocalTask): boolean =>
        memo.adoption?.containerId === container.containerId && !isTerminal(status.state);
      const mayRunAgain = () => clock.monotonic() < dueMs || neighbours.ofService(serviceId).some(hasAdopted);
      copier.ended({ ...endedTask(container.containerId), mayRunAgain });
      return undefined;
    },
    async beforeRemove(signal) {
      const { observed, isFresh } = task.container;
      // A fresh container has never run, so it has no log.
      if ("id" in observed && !isFresh) await copier.beforeRemoval(endedTask(observed.id), signal);
    },
    release(): undefined {
      copier.released(taskId);
    },
  };
};
