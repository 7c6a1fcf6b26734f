// Store lookups and updates that the two canary loops share: watcher.ts, and answer-watcher.ts for sites. Pure.

import type { Service, Task } from "../../gen/skep/v1/objects.ts";
import { canaryTraffic, isRunning, isWanted, roleOf, statusAtMs } from "../../model/index.ts";
import { specOf, type View } from "../../store/index.ts";
import { decided, type TrafficObservation } from "./decide.ts";

/** Whether all *canaries* (the first tasks of an update) run, and their traffic decides whether the update goes on. */
export function isWatched(view: View, service: Service | undefined): service is Service {
  const status = service?.updateStatus;
  if (service === undefined || !status?.canary || status.isPausedByUser || status.cause !== undefined) return false;
  const { wanted, running } = status.canary;
  return wanted > 0 && running === wanted && canaryTraffic.of(specOf(view, service)) !== "optional";
}

/**
 * Returns the service's row with the decision that follows from the observed traffic. Undefined: there is nothing to
 * write, or the canaries have changed since the count, at which `youngest` was the newest of them.
 */
export function changed(
  view: View,
  youngest: Task,
  observation: TrafficObservation,
  nowMs: number,
): Service | undefined {
  const service = view.table("service").get(youngest.serviceId);
  if (!isWatched(view, service)) return undefined;
  const canaries = servingTasks(view, service.id).filter((task) => roleOf(task) === "canary");
  const areSound =
    canaries.length === service.updateStatus?.canary?.wanted && canaries.every((each) => !each.status?.err);
  if (!areSound || youngestCanary(canaries)?.id !== youngest.id) return undefined;
  const next = decided(service, specOf(view, service), observation, nowMs);
  return next === service ? undefined : next;
}

export function servingTasks(view: View, serviceId: string): readonly Task[] {
  return [...view.table("task").by("service", serviceId)].filter((task) => isWanted(task) && isRunning(task));
}

export function youngestCanary(tasks: readonly Task[]): Task | undefined {
  const canaries = tasks.filter((task) => roleOf(task) === "canary");
  return canaries.sort((a, b) => statusAtMs(b) - statusAtMs(a) || (a.id < b.id ? -1 : 1))[0];
}
