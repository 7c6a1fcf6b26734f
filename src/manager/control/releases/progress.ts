// Decides what comes next for an unfinished release: more steps of its rollback, its result, or more waiting. Pure.
//
// For example, a rollback restores `db`, restores `web`, which depends on `db`, and removes the newer service `cache`:
//
// 1. `nextOfRollback` returns the step for `db`, and then no step while its tasks start.
// 2. Once `db` is running, it returns the step for `web`. If `db` fails, it returns the result `failed` instead.
// 3. The removal of `cache` is marked `isLast`, and is returned only when the other services have converged.
// 4. With no step left, it returns the result `converged`.

import { listSome } from "../../../base/index.ts";
import type { Service } from "../../../gen/skep/v1/objects.ts";
import type { Release, RollbackStep } from "../../../gen/skep/v1/releases.ts";
import { isStopped, type ReleaseResult } from "../../../model/index.ts";
import { isDataStep, ownersOf } from "../../../store/index.ts";
import { isMinor, type Stack } from "./stack.ts";

/** `running`: all tasks run, but not for long yet, or a site is not ready yet. */
export type ServiceProgress = "converged" | "running" | "progressing" | "failed";
export type ServiceEvaluator = (service: Service) => ServiceProgress;

export interface Conclusion {
  readonly result: ReleaseResult;
  readonly error?: string;
}

const namedMax = 5;

/** The result of a release that has nothing more to send. Undefined: a service is still on its way. */
export function conclusionOf(stack: Stack, release: Release, evaluate: ServiceEvaluator): Conclusion | undefined {
  // The services that no longer have the release's spec, replicas aside. If one rolled itself back, the release has
  // failed. If something else changed it, the release is superseded.
  const diverged = release.changed.filter((name) => !isMinor(stack.changesSince(release, name)));
  const other = diverged.find((name) => !stack.services.get(name)?.rolledBack?.isAutomatic);
  if (other !== undefined) return { result: "superseded", error: `${other} was changed in the meantime` };
  // What `compose create` has sent is untested until it starts.
  if (!release.rollbackTo && release.changed.some((name) => awaitsStart(stack, name))) return undefined;
  const evaluated = release.services
    // An orphan is a service that the Compose file does not have. It counts only if this release changed it.
    .filter(({ name, isOrphan }) => !isOrphan || release.changed.includes(name))
    .flatMap(({ name }) => stack.services.get(name) ?? [])
    .map((service) => ({ name: service.name, progress: progressIn(stack, service, evaluate) }));
  // A program may crash until its database is ready, so a failure counts only when the others have settled.
  if (evaluated.some(({ progress }) => progress === "running" || progress === "progressing")) return undefined;
  const failed = evaluated.flatMap(({ name, progress }) =>
    progress === "failed" || diverged.includes(name) ? name : [],
  );
  return failed.length === 0 ? { result: "converged" } : failure(failed);
}

/** Whether a release that has failed, as for a late DNS record or a timeout, works now with all that it was to send. */
export function hasRecovered(stack: Stack, release: Release, evaluate: ServiceEvaluator): boolean {
  // `pending` lists the services that the deploy never got to send.
  if (release.pending.length > 0 || release.origin === undefined || release.changed.length === 0) return false;
  return stack.matches(release) && conclusionOf(stack, release, evaluate)?.result === "converged";
}

/** The steps that may run now, or the rollback's result. */
export function nextOfRollback(
  stack: Stack,
  release: Release,
  steps: readonly RollbackStep[],
  evaluate: ServiceEvaluator,
): readonly RollbackStep[] | Conclusion {
  // `DataRollbacks` carries these out first.
  if (steps.some(isDataStep)) return [];
  const early = steps.filter(({ isLast }) => !isLast);
  if (early.length === 0) {
    const conclusion = conclusionOf(stack, release, evaluate);
    // A service that was broken before the failed deploy must not keep that deploy's new services in the stack.
    const own = { ...release, services: release.services.filter(({ name }) => release.changed.includes(name)) };
    const decisive = release.isRequested ? conclusion : conclusion && conclusionOf(stack, own, evaluate);
    // Only `isLast` steps remain. They run once the services have converged: all of them in a user's own rollback
    // (`isRequested`), and only the changed ones in an automatic one. An empty list means to keep waiting.
    return decisive?.result === "converged" && steps.length > 0 ? steps : (conclusion ?? []);
  }
  // Only the services that the rollback changes hold others back.
  const progressOf = (name: string): ServiceProgress | "pending" => {
    if (early.some((step) => step.kind === "service" && step.name === name)) return "pending";
    const service = release.changed.includes(name) ? stack.services.get(name) : undefined;
    return service ? progressIn(stack, service, evaluate) : "converged";
  };
  const awaited = new Map([...new Set(early.flatMap(({ after }) => after))].map((name) => [name, progressOf(name)]));
  const runs = (name: string): boolean => awaited.get(name) === "converged" || awaited.get(name) === "running";
  const due = early.filter(({ after }) => after.every(runs));
  if (due.length > 0 || [...awaited.values()].includes("progressing")) return due;
  const failed = [...awaited.keys()].filter((name) => awaited.get(name) === "failed");
  // Without a failure, the steps wait for each other in a circle.
  return failed.length > 0 ? failure(failed) : early;
}

/** A sidecar cannot run while its owner is stopped, so it counts as a stopped service does. */
function progressIn(stack: Stack, service: Service, evaluate: ServiceEvaluator): ServiceProgress {
  return hasStoppedOwner(stack, service) ? "converged" : evaluate(service);
}

function awaitsStart(stack: Stack, name: string): boolean {
  const service = stack.services.get(name);
  return service !== undefined && (isStopped(service) || hasStoppedOwner(stack, service));
}

function hasStoppedOwner(stack: Stack, service: Service): boolean {
  return ownersOf(stack.view, stack.specOf(service)).some(isStopped);
}

function failure(names: readonly string[]): Conclusion {
  return { result: "failed", error: `${listSome(names, namedMax)} did not converge` };
}
