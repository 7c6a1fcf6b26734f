// Tells which release a stack, its services and their tasks run.

import type { Service } from "../../../gen/skep/v1/objects.ts";
import type { Release } from "../../../gen/skep/v1/releases.ts";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import { isWanted, stackOf } from "../../../model/index.ts";
import { releasesOf, specOf, taskSpecOf, type View } from "../../../store/index.ts";
import { isTaskRunning, isUpToDate } from "../services/status.ts";
import { isMinor, memberOf, Stack } from "./stack.ts";

/**
 * A release is the numbered record of one deploy. This returns the one whose specs the services have, or else the
 * newest that was not rolled back.
 */
export function currentRelease(stack: Stack): Release | undefined {
  const matching = goodFirst(stack, stack.recent).filter((release) => stack.matches(release));
  // Two releases may differ only in their replicas.
  const distance = (release: Release): number =>
    release.services.filter((each) => !stack.runsOnce(each) && stack.changesSince(release, each.name).length > 0)
      .length;
  return (
    matching.sort((a, b) => distance(a) - distance(b))[0] ??
    stack.releases.find(({ result }) => result !== "rolled back")
  );
}

/** The number of the release with the service's spec, and the running tasks by their release. 0 is no release. */
export function releasesRunBy(stack: Stack, service: Service) {
  const { view } = stack;
  const numberOf = (spec: ServiceSpec): number =>
    goodFirst(stack, stack.releases).find((release) => {
      const released = stack.specIn(release, service.name);
      // Minor means that at most the number of replicas differs.
      return released && isMinor(stack.changesBetween(released, spec));
    })?.number ?? 0;
  const wanted = numberOf(stack.specOf(service));
  const tasks = [...view.table("task").by("service", service.id)].filter(
    (task) => isWanted(task) && isTaskRunning(view, task),
  );
  const running = Map.groupBy(tasks, (task) => (isUpToDate(view, task) ? wanted : numberOf(taskSpecOf(view, task))));
  return { wanted, running };
}

/**
 * Whether the job belongs to the release that its stack runs, and to that of each service that waits for it. A rollback
 * leaves a job alone, so its spec may be the very migration that the user has undone, which no message may suggest running.
 */
export function isJobInEffect(view: View, job: Service): boolean {
  const name = stackOf(specOf(view, job)) ?? "";
  // No recorded deploy has the job, so no rollback can have undone it.
  if (!releasesOf(view, name).some((release) => memberOf(release, job.name))) return true;
  const stack = new Stack(view, name);
  // The releases that the services which depend on this job (`after`) are running.
  const ofWaiting = (stack.releases[0]?.services ?? []).flatMap(({ name, after }) => {
    const service = after.includes(job.name) ? stack.services.get(name) : undefined;
    return (service && stack.release(releasesRunBy(stack, service).wanted)) ?? [];
  });
  // A rollback is a release too, so this follows it to the deploy that it returned to.
  const deployOf = (release: Release | undefined): Release | undefined =>
    release?.rollbackTo ? deployOf(stack.release(release.rollbackTo)) : release;
  return [currentRelease(stack), ...ofWaiting].every(
    (each) => stack.changesSince(deployOf(each), job.name).length === 0,
  );
}

/** Puts the last release that converged first. A service that a failed release left unchanged counts as running it. */
function goodFirst({ lastGood }: Stack, releases: readonly Release[]): readonly Release[] {
  return lastGood ? [lastGood, ...releases] : releases;
}
