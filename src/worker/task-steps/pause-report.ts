// Reports a task as unhealthy while somebody keeps its container paused. The engine runs no healthcheck then, so nothing
// else would show the fault. The container stays as it is.

import type { Timer } from "../../base/index.ts";
import { TaskState } from "../../gen/skep/v1/objects.ts";
import { pausedError, probeOf } from "../../model/index.ts";
import type { MakeTaskStep } from "./task-step.ts";

/** The time from detecting a paused container until its task is marked unhealthy. */
const pauseGraceMs = 15_000;

export const pauseReportStep: MakeTaskStep = (task, { clock, quiesced, log }) => {
  // A probe finds a pause by itself.
  const hasProbe = probeOf(task.assignment.spec?.container) !== undefined;
  let timer: Timer | undefined;
  let hasLasted = false;

  const lookLater = (): void => {
    const { mark } = quiesced;
    timer ??= clock.after(pauseGraceMs, () => {
      timer = undefined;
      // A backup pauses containers too. If one has held a volume since `mark`, the grace period starts over.
      hasLasted = !quiesced.hasHeldAny(mark);
      task.container.invalidate();
      task.wake.notify();
    });
  };
  const forget = (): undefined => {
    timer?.cancel();
    timer = undefined;
    hasLasted = false;
  };
  const report = (health: "unhealthy" | undefined): void => {
    const { status } = task;
    const container = status.container && { ...status.container, health };
    const { state, message } = status;
    task.report({ state, message }, { ...status, err: health ? pausedError : "", container });
    // @log The task gets no traffic until `docker unpause`.
    if (health) log.warn("container of a task is paused", { task: task.name });
  };

  return {
    follow() {
      const { status, isWanted, container } = task;
      if (!isWanted || status.state !== TaskState.RUNNING) return forget();
      const { observed } = container;
      // The container is absent, or must be inspected again.
      if ("kind" in observed) return;
      const { state } = observed;
      if (state.kind !== "paused") {
        forget();
        if (status.err === pausedError && state.kind === "running" && state.health !== "unhealthy") report(undefined);
      } else if (status.container?.health === undefined) {
        // A pause that a user has requested through Skep needs no grace period.
        if (hasLasted || task.isPauseRequested) report("unhealthy");
        else if (!hasProbe) lookLater();
      }
    },
    release: forget,
  };
};
