// Keeps an update from stopping an old task while some of its clients cannot reach the new one. The leader stops the
// old task when the new one reports READY or RUNNING, so this step delays those reports.
//
// For example, the old task runs on h1, the new one starts on h2, and a firewall separates h3 from h2:
//
// 1. h2 probes its peers, and h3 does not respond. The leader confirms that h3 sends connections to the old task.
// 2. The report is withheld, and the task's status names h3. The check repeats every second.
// 3. After 60 s the new task fails, and the old one stays.

import { listSome, sleep } from "../../base/index.ts";
import { TaskState } from "../../gen/skep/v1/objects.ts";
import { cutOffError, startingText } from "../../model/index.ts";
import { isRunning, toFailure } from "../tasks/step.ts";
import { stopOnce } from "../tasks/stop-once.ts";
import type { MakeTaskStep } from "./task-step.ts";

/**
 * The timeout for a new task to become reachable from the nodes that reach the task it replaces. By then the leader
 * knows whether the silent node has lost the predecessor too, or is down.
 */
const waitMaxMs = 60_000;
const retryMs = 1_000;
/** An older result does not count, as when the container was unhealthy in between. */
const freshMs = 2_000;
const namedMax = 3;

export const takeOverStep: MakeTaskStep = (task, { visitors, clock }) => {
  if (!visitors || !task.assignment.takesOver) return undefined;
  let isChecking = false;
  let error: string | undefined;
  let passed: { readonly state: TaskState; readonly atMs: number } | undefined;

  const check = async (state: TaskState): Promise<void> => {
    const from = task.status.state;
    const startMs = clock.monotonic();
    for (let told = ""; ; await sleep(clock, retryMs, task.waits)) {
      // The nodes that send connections to the old task, but cannot reach this node. Undefined: that is not known yet.
      const lost = await visitors.lostBy(task.assignment, task.waits);
      if (task.waits.aborted || task.status.state !== from) return;
      if (lost?.length === 0) break;
      if (lost === undefined) continue;
      const names = listSome(lost, namedMax);
      if (clock.monotonic() - startMs >= waitMaxMs) {
        error = cutOffError(names, visitors.udpPortOf(task.assignment));
        return;
      }
      const reason = `it replaces the old task once ${names} can reach this node`;
      if (told !== reason) task.announce({ message: from === TaskState.STARTING ? startingText(reason) : reason });
      told = reason;
    }
    passed = { state, atMs: clock.monotonic() };
  };

  /** Stops the container first, because the leader may then copy its volumes. */
  const fail = async (err: string, signal: AbortSignal): Promise<void> => {
    // The run repeats a stop that failed.
    if (task.status.state === TaskState.STARTING)
      await stopOnce(task, clock, signal).catch(() => signal.throwIfAborted());
    task.report(toFailure(task.status, err));
  };

  return {
    // Fails the task once the check has timed out.
    follow(signal) {
      const isDue = task.isWanted && task.status.state < TaskState.RUNNING;
      return error !== undefined && isDue ? fail(error, signal) : undefined;
    },
    // Returns true to withhold the report of this state, until a check has passed within the last `freshMs`.
    holdsReport(state) {
      const isDue = state === TaskState.READY || (state === TaskState.RUNNING && isRunning(task.container.observed));
      if (!task.assignment.takesOver || !isDue || !task.isWanted) return false;
      if (passed?.state === state && clock.monotonic() - passed.atMs <= freshMs) return false;
      if (isChecking) return true;
      isChecking = true;
      void check(state)
        .catch((error: unknown) => {
          if (!task.waits.aborted) throw error;
        })
        .finally(() => {
          isChecking = false;
          task.wake.notify();
        });
      return true;
    },
  };
};
