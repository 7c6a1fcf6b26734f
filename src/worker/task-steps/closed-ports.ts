// Reports the published ports on which a running task does not listen. It looks again until the task listens on all.

import { sleep } from "../../base/index.ts";
import { TaskState } from "../../gen/skep/v1/objects.ts";
import { deepEqual } from "../../model/index.ts";
import { closedPorts, targetPorts } from "../listeners/sockets.ts";
import type { MakeTaskStep } from "./task-step.ts";

/** Most programs listen by then, and a deploy still waits. */
const firstLookMs = 2_000;
/** The time between two looks is a quarter of the time so far, within these bounds. */
const pauseMs = { min: 1_000, max: 30_000 };

export const closedPortsStep: MakeTaskStep = (task, { readSockets, clock }) => {
  const published = task.assignment.endpoint?.ports ?? [];
  if (!readSockets || targetPorts(published).length === 0) return undefined;
  const runningPid = (): number => (task.status.state === TaskState.RUNNING ? (task.status.container?.pid ?? 0) : 0);
  let watchedPid = 0;

  const watch = async (pid: number): Promise<void> => {
    const startMs = clock.monotonic();
    for (let waitMs = firstLookMs; ;) {
      await sleep(clock, waitMs, task.waits);
      const lists = await readSockets(pid);
      const { status } = task;
      const hasProcessEnded = task.waits.aborted || runningPid() !== pid;
      if (hasProcessEnded || !lists || !status.container) return;
      const closed = closedPorts(published, lists);
      const next = { ...status, container: { ...status.container, closedPorts: closed } };
      if (!deepEqual(closed, status.container.closedPorts))
        task.report({ state: next.state, message: next.message }, next);
      if (closed === undefined) return;
      waitMs = Math.min(pauseMs.max, Math.max(pauseMs.min, Math.round((clock.monotonic() - startMs) / 4)));
    }
  };

  return {
    follow() {
      const pid = runningPid();
      if (pid === 0 || pid === watchedPid) return undefined;
      watchedPid = pid;
      watch(pid).catch((error: unknown) => {
        if (!task.waits.aborted) throw error;
      });
      return undefined;
    },
  };
};
