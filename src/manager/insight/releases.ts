// Tells the leader whether each service of a release has converged, by the same criteria as a deploy: first its tasks,
// and then its sites.

import { type Convergence, type SiteRoute, stallLimitMs } from "../../docker/index.ts";
import type { Control, ServiceEvaluator, ServiceProgress } from "../control/index.ts";
import { SiteEvaluator } from "./sites/sites.ts";
import { convergenceWithWarnings } from "./volumes/anonymous.ts";

/** A site may still report the errors of the release before. */
const siteFaultWaitMs = 30_000;

/** `isBeforeDeploy`: an update counts as converged once `service update` has said so, although it may not be complete. */
export function releaseEvaluator(control: Control, nowMs: number, { isBeforeDeploy = false } = {}): ServiceEvaluator {
  const sites = new SiteEvaluator(control.view, control.proxies(), nowMs);
  return (service) => {
    const convergence = convergenceWithWarnings(control.view, service, nowMs);
    const State = isBeforeDeploy && hasPassedMonitor(convergence) ? "converged" : convergence.State;
    return progressOf({ ...convergence, State }, sites.routesOf(service));
  };
}

/** Whether the new tasks have run for the whole monitor period without a failure, but the update is still open. */
function hasPassedMonitor({ State, MonitorLeftMs, Update }: Convergence): boolean {
  return State === "verifying" && MonitorLeftMs === 0 && Update?.State === "updating" && !Update.Failed;
}

function progressOf({ State, CrashLoop, IdleMs }: Convergence, routes: readonly SiteRoute[]): ServiceProgress {
  if (State === "failed" || State === "stalled" || CrashLoop) return "failed";
  if (State !== "converged") return State === "verifying" ? "running" : "progressing";
  // The routes that do not work. A conflict does not count: another service of the stack still serves the route, and a
  // rollback removes that service last.
  const faulty = routes.filter(
    ({ State, Fault }) =>
      State !== "ready" && State !== "stopped" && Fault?.Kind !== "unconfirmed" && Fault?.Kind !== "conflict",
  );
  if (faulty.length === 0) return "converged";
  // After an election all routes wait for the nodes' reports, however long their tasks have run.
  if (faulty.every(({ Fault }) => Fault?.Kind === "wait")) return "running";
  // The release fails once the service has been idle for too long. Routes that are only pending get more time.
  return IdleMs < (faulty.every(({ State }) => State === "pending") ? stallLimitMs : siteFaultWaitMs)
    ? "running"
    : "failed";
}
