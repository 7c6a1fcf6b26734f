// Tells whether a job belongs to the release in effect. Pure.
//
// A deploy sends a job before the services that wait for it, and a rollback leaves it alone. So a job can be *ahead* of
// those services: it has the spec of a release that they never got, or no longer have. For example:
//
// 1. Release 1 has `migrate:1` and `web:1`.
// 2. Release 2 sends `migrate:2`, which fails, so `web:1` stays. The job is ahead.
// 3. Release 3 sends `migrate:3`, which completes, and then `web:3`. The job is in effect.
// 4. Release 4 is a rollback to 1. It restores `web:1`, and `migrate:3` is ahead again.
//
// Whether the services run or are stopped plays no part.

import { isJob, type Service, type StackHistory, type StackRelease } from "../../../docker/index.ts";
import { objectName } from "../read/members.ts";
import type { ProjectState } from "./facts.ts";
import { closureOf } from "./keys.ts";

export type JobFacts = Omit<ProjectState, "declared">;

/**
 * Whether the job's spec belongs to a release that is not in effect. Not for `pre_start` steps, which have other rules.
 */
export function isOutOfEffect(job: Service, state: JobFacts): boolean {
  const { Releases } = state.history;
  const own = releaseThatSent(job, Releases);
  if (own === undefined) return false;
  const waiting = servicesWaitingFor(job, state);
  if (waiting.length > 0) return waiting.every((each) => isAheadOf(each, job, own, state));
  // No service waits for the job, so only the history of releases can tell.
  if (isUndone(own, Releases)) return !isConfirmed(own, Releases);
  if (own.Result !== "failed" && own.Result !== "rolled back") return false;
  // The job's deploy has failed, and the services that wait for it may be new ones, which that deploy never created. So
  // the job is out of effect if an earlier release is still current, or if one succeeded and the job has not completed.
  const earlier = Releases.filter(({ Number }) => Number < own.Number);
  return earlier.some(({ Current, Result }) => Current || (isUnfinished(job, state) && Result === "converged"));
}

/**
 * The long-running services that wait for the job, directly or through other jobs. Jobs are left out of the result:
 * they can be ahead themselves, so they do not show which release is in effect.
 */
function servicesWaitingFor(job: Service, { members, history }: JobFacts): readonly Service[] {
  const dependentsOf = (name: string) =>
    members.filter((each) => !each.Placeholder && awaitedBy(each, history).includes(name));
  const jobs = closureOf([objectName(job)], (name) =>
    dependentsOf(name).flatMap((each) => (isJob(each.Spec) ? objectName(each) : [])),
  );
  return jobs.flatMap(dependentsOf).filter(({ Spec }) => !isJob(Spec));
}

/** Whether the job is ahead of this service. `own`: the release that sent the job. */
function isAheadOf(service: Service, job: Service, own: StackRelease, state: JobFacts): boolean {
  const { Releases, Services } = state.history;
  if (isUnfinished(job, state) && isUnfinishedAhead(job, service, state)) return true;
  // `had` is the number of the release that has the service's present spec, or 0 if none has it.
  const { Release: had = 0, SentBy } = Services.find(({ ID }) => ID === service.ID) ?? {};
  // After a rollback of the stack, a manual change can return the service to the job's release.
  if (SentBy === own.Number) return false;
  // A deploy that finds a service unchanged does not send it, so the service may stay older than its job for good.
  if (isUndone(own, Releases) && (releaseThatSent(service, Releases)?.Number ?? 0) < own.Number)
    return own.Changed.includes(objectName(service)) || !isConfirmed(own, Releases);
  // This also covers `service rollback` and an automatic rollback of the service, which make no release.
  return had > 0 && had < own.Number && own.Result !== "deploying" && attemptsOf(job, state).length > 0;
}

/** Whether a job that has not completed comes from a later release than the service, which has failed or is undone. */
export function isUnfinishedAhead(job: Service, service: Service, state: JobFacts): boolean {
  const { Releases } = state.history;
  const own = releaseThatSent(job, Releases);
  if (own === undefined || (releaseThatSent(service, Releases)?.Number ?? 0) >= own.Number) return false;
  // `create` sends a job without running it, and sends no service that is unchanged.
  const hasFailed = attemptsOf(job, state).length > 0 && own.Result !== "converged" && own.Result !== "deploying";
  return isUndone(own, Releases) || hasFailed;
}

const isUndone = (release: StackRelease, releases: readonly StackRelease[]): boolean =>
  !standingDeploys(releases).includes(release);

/** Whether a later deploy has worked with the release's jobs as they are. */
const isConfirmed = (release: StackRelease, releases: readonly StackRelease[]): boolean =>
  standingDeploys(releases).some(({ Number, Result }) => Number > release.Number && Result === "converged");

/** The deploys that no rollback has undone. Both lists have the newest first. */
function standingDeploys(releases: readonly StackRelease[]): readonly StackRelease[] {
  const standing: StackRelease[] = [];
  let newest = Number.POSITIVE_INFINITY;
  for (const release of releases) {
    if (release.Number > newest) continue;
    if (release.RollbackTo !== undefined) newest = release.RollbackTo;
    // A release without an author is not a deploy. It only records the state that the next deploy found.
    else if (release.Author !== undefined) standing.push(release);
  }
  return standing;
}

/** The deploy that the service's spec comes from, also if a rollback has restored it. `releases`: newest first. */
export function releaseThatSent(service: Service, releases: readonly StackRelease[]): StackRelease | undefined {
  const last = releases.find(({ Author, Changed }) => Author !== undefined && Changed.includes(objectName(service)));
  const target = last?.RollbackTo;
  if (target === undefined) return last;
  return releaseThatSent(
    service,
    releases.filter(({ Number }) => Number <= target),
  );
}

/** Whether it is a job without a schedule that lacks some completions since it was last sent. */
export function isUnfinished(service: Service, state: JobFacts): boolean {
  const { Spec } = service;
  if (!isJob(Spec) || Spec.Labels?.["skep.cron"] !== undefined) return false;
  const attempts = attemptsOf(service, state);
  const nodes = new Set(attempts.map(({ NodeID }) => NodeID));
  const total = Spec.Mode.GlobalJob ? Math.max(1, nodes.size) : (Spec.Mode.ReplicatedJob?.TotalCompletions ?? 1);
  return attempts.filter(({ Status }) => Status.State === "complete").length < total;
}

/** The tasks of the job since it was last sent. */
export function attemptsOf(job: Service, state: JobFacts) {
  const iteration = job.JobStatus?.JobIteration?.Index ?? 0;
  return tasksOf(job, state).filter(({ JobIteration }) => (JobIteration?.Index ?? 0) === iteration);
}

export const tasksOf = ({ ID }: Service, { tasks }: JobFacts) => tasks.filter(({ ServiceID }) => ServiceID === ID);

/** The names of the services that this service waits for. */
export function awaitedBy(service: Service, { Services }: StackHistory): readonly string[] {
  return Services.find(({ ID }) => ID === service.ID)?.After ?? [];
}
