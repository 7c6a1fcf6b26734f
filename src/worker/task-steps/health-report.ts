// Reports the health of a task that keeps running while it is unhealthy, or whose probes cannot run. The task's state
// cannot express that, because states only move forward.

import { TaskState } from "../../gen/skep/v1/objects.ts";
import {
  type HealthFault,
  healthPrefixes,
  keepsUnhealthy,
  pausedError,
  probeOf,
  servesUnhealthy,
} from "../../model/index.ts";
import type { LocalTask } from "../tasks/local-task.ts";
import type { MakeTaskStep } from "./task-step.ts";

export const healthReportStep: MakeTaskStep = (task, { log }) => {
  const spec = task.assignment.spec?.container;
  const hasProbe = probeOf(spec) !== undefined;
  if (!hasProbe && !keepsUnhealthy(spec)) return undefined;
  return {
    follow() {
      // Such a service's tasks get connections before they are healthy, as long as none of them is.
      if (servesUnhealthy(spec)) reportProcess(task);
      if (!spec?.healthcheck?.test.length && !hasProbe) reportImageCheck(task);
      const { status, isWanted, probed } = task;
      const isActive = status.state >= TaskState.STARTING && status.state <= TaskState.RUNNING;
      if (!isWanted || !isActive || !status.container) return;
      // Until its first probe, this daemon knows no more than the status says.
      const health = hasProbe && !probed ? "same" : faultOf(task);
      if (health === "same") return;
      const err = health ? `${healthPrefixes[health]}${probed?.reason ?? "the health check is failing"}` : "";
      const hasSameReason = health === undefined || err === status.err;
      if (health === status.container.health && hasSameReason) return;
      const { state, message } = status;
      task.report({ state, message }, { ...status, err, container: { ...status.container, health } });
      // @log A task is unhealthy but kept running, or its node cannot probe it.
      if (health) log.warn("task is not known to be healthy", { task: task.name, error: err });
      else log.info("task is healthy again", { task: task.name });
    },
  };
};

/** Such a task is usable before it is healthy, so its PID tells clients that the container has started. */
function reportProcess(task: LocalTask): void {
  const { status } = task;
  const { observed } = task.container;
  // `observed` has a `kind` only if the container is absent, or must be inspected again.
  if (status.state !== TaskState.STARTING || status.container?.pid !== 0 || "kind" in observed) return;
  const { state } = observed;
  if (state.kind !== "running") return;
  const awaitsFirstCheck = state.health === "starting" || state.health === "unchecked";
  if (state.pid > 0 && awaitsFirstCheck)
    task.report(
      { state: status.state, message: status.message },
      // A kept container had no ID when the task began to start it.
      { ...status, container: { ...status.container, containerId: observed.id, pid: state.pid } },
    );
}

/** Only the engine knows whether the image has a health check, and `compose ps` shows the result of one. */
function reportImageCheck(task: LocalTask): void {
  const { status } = task;
  const { observed } = task.container;
  if (!status.container || status.container.hasImageCheck || status.state > TaskState.RUNNING) return;
  if ("kind" in observed || observed.state.kind !== "running" || observed.state.health === "none") return;
  task.report(
    { state: status.state, message: status.message },
    { ...status, container: { ...status.container, hasImageCheck: true } },
  );
}

/**
 * The health to report: a fault, undefined for none, or "same" to keep the last report. An unhealthy task stays so
 * until a check passes, also while it is paused or starts again.
 */
function faultOf({
  container: { observed },
  status,
  probed,
  keepsUnhealthy,
}: LocalTask): HealthFault | "same" | undefined {
  if ("kind" in observed) return "same";
  if (observed.state.kind !== "running" && observed.state.kind !== "paused") return "same";
  if (observed.state.kind === "paused" && status.err === pausedError) return "same";
  const { health } = observed.state;
  if (health === "unhealthy") return keepsUnhealthy ? "unhealthy" : "same";
  if (status.container?.health === "unhealthy" && health !== "healthy") return "same";
  return probed?.isUnknown ? "unknown" : undefined;
}
