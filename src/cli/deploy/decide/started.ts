// When a service counts as started, and when as finished. Pure.

import { type Convergence, isJob, type Service } from "../../../docker/index.ts";
import { healthFaultIn, isExitError, manualStopError } from "../../../model/index.ts";
import { isDeployed } from "../../progress/status.ts";
import { isStep } from "./keys.ts";

/**
 * Whether `up -d` may return. As in Compose, a container that has started may be unhealthy, or have exited. A site is
 * awaited in full, because its update may still be rolled back.
 */
export function hasStarted(convergence: Convergence): boolean {
  const { State, Sites, Update, Tasks, Total, Error } = convergence;
  if (isDeployed(convergence)) return true;
  if (hasStoppedContainer(convergence)) return false;
  if (Sites || Update?.Canary || Update?.State?.startsWith("rollback")) return false;
  // `verifying`: all tasks run, and are only being monitored. A single container that has exited has started too.
  if (State === "verifying" || (Total === 1 && isExitError(Error))) return true;
  return Total > 0 && Tasks.length === Total && Tasks.every(hasContainerStarted);
}

/** A task is shown as starting both before its container starts, and while it is not healthy. */
function hasContainerStarted({ State, HasProcess, Message }: Convergence["Tasks"][number]): boolean {
  if (State === "starting") return HasProcess === true || healthFaultIn(Message) !== undefined;
  return State === "running" || State === "complete";
}

/** Whether a node keeps a container stopped after `docker stop`, although its service is not stopped. */
export function hasStoppedContainer(convergence: Convergence | undefined): boolean {
  return convergence?.Tasks.some(({ Message }) => Message === manualStopError) ?? false;
}

/** Whether Compose would find an exited container, which `up` and `start` run again. */
export function hasFinished(service: Service, convergence: Convergence | undefined): boolean {
  if (!isRepeatable(service)) return false;
  if (!isJob(service.Spec)) return convergence?.Outcome !== undefined;
  return convergence?.State === "converged" || convergence?.State === "failed";
}

/** Cron jobs and `pre_start` steps have their own rules for when they run. */
export function isRepeatable({ Spec }: Service): boolean {
  return !isJob(Spec) || (Spec.Labels?.["skep.cron"] === undefined && !isStep(Spec));
}
