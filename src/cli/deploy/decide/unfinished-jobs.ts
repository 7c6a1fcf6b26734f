// Decides whether `start` and `restart` run a database migration, which is a `pre_start` step or a job. Pure.
//
// For example, `web` has the step `migrate`:
//
// 1. `compose create` has sent both. The step has never run, so it is `due`, and `start` runs it before `web`.
// 2. Later, a deploy sends a new step, which fails, so `web` keeps its old spec.
// 3. After a `stop`, `start` brings back that old `web`. The step belongs to a release that is not in effect, so it is
//    `skipped` with a warning.
//
// A job that the command names always runs.

import { imageOf, type Service } from "../../../docker/index.ts";
import { objectName } from "../read/members.ts";
import type { StartRequest } from "../request.ts";
import {
  attemptsOf,
  awaitedBy,
  isOutOfEffect,
  isUnfinished,
  isUnfinishedAhead,
  type JobFacts,
  releaseThatSent,
  tasksOf,
} from "./job-releases.ts";
import { keyOf } from "./keys.ts";
import { precededBy } from "./preceded.ts";

/** Each map is by the name of a service. */
export interface JobVerdicts {
  /** The steps that must complete before their services start. `again`: the last attempt has failed. */
  readonly due: ReadonlyMap<string, "first" | "again">;
  /** The jobs that stay as they are, some with a warning. */
  readonly skipped: ReadonlyMap<string, string | undefined>;
  /** The services that cannot start, each with the reason. */
  readonly blocked: ReadonlyMap<string, string>;
}

/** `asked`: the services that the command would start. */
export function judgeJobs(
  asked: readonly Service[],
  { targets }: Pick<StartRequest, "verb" | "targets">,
  state: JobFacts,
): JobVerdicts {
  const due = new Map<string, "first" | "again">();
  const skipped = new Map<string, string | undefined>();
  const blocked = new Map<string, string>();
  const runsOnce = ({ ID }: Service) => state.history.Services.some((each) => each.ID === ID && each.RunsOnce);
  for (const job of asked.filter((each) => runsOnce(each) && !targets.includes(keyOf(each.Spec)))) {
    const name = objectName(job);
    // The owner is the service that a `pre_start` step precedes. An ordinary job has none.
    const ownerName = precededBy(job.Spec);
    if (ownerName !== undefined && !isUnfinished(job, state)) continue;
    const owner = state.members.find((each) => objectName(each) === ownerName && !each.Placeholder);
    const warning = `${name} is skipped, because it belongs to a release that is not in effect`;
    if (ownerName === undefined) {
      if (isOutOfEffect(job, state)) skipped.set(name, warning);
    } else if (owner === undefined) {
      skipped.set(name, undefined);
      // The step's deploy never got as far as creating its service.
      if (!blocked.has(ownerName)) blocked.set(ownerName, neverStarted(ownerName, `${name} has not completed`));
    } else if (isOfOtherRelease(job, owner, state)) {
      skipped.set(name, owner.Stopped ? warning : undefined);
      if (owner.Stopped && !hasRun(owner, state) && awaitedBy(owner, state.history).includes(name))
        blocked.set(ownerName, neverStarted(ownerName, `${name} is from a deploy that did not complete`));
    } else if (attemptsOf(job, state).length === 0) due.set(name, "first");
    // The step was tried, but has not completed. It is due only if its service is stopped, and has yet to start with
    // its present spec.
    else if (!owner.Stopped || hasStartedSinceSent(owner, state)) skipped.set(name, undefined);
    else due.set(name, job.Stopped || state.convergences.get(job.ID)?.Outcome === "failed" ? "again" : "first");
  }
  return { due, skipped, blocked };
}

const neverStarted = (service: string, cause: string): string =>
  `${service} has no container, because its pre_start step ${cause}: fix the step, and deploy again`;

/** Whether the service was sent without this step, or before it. */
function isOfOtherRelease(step: Service, owner: Service, state: JobFacts): boolean {
  const { history } = state;
  const sent = releaseThatSent(owner, history.Releases);
  if (sent && !awaitedBy(owner, history).includes(objectName(step))) return true;
  // `up --no-deps SIDECAR` and `--no-recreate` update a service, and leave its failed step behind.
  const isLeftBehind = attemptsOf(step, state).some(({ CreatedAt }) => sent && isBefore(CreatedAt, sent.CreatedAt));
  return isLeftBehind || isUnfinishedAhead(step, owner, state);
}

/** Whether the service has got past its steps with its present image. A rollback needs no steps. */
function hasRun(service: Service, state: JobFacts): boolean {
  const last = state.history.Releases.find(({ Changed }) => Changed.includes(objectName(service)));
  if (last?.RollbackTo !== undefined || service.Spec.Mode.Replicated?.Replicas === 0) return true;
  return tasksOf(service, state).some(({ Spec }) => Spec.ContainerSpec?.Image === imageOf(service.Spec));
}

function hasStartedSinceSent(service: Service, state: JobFacts): boolean {
  const sent = releaseThatSent(service, state.history.Releases);
  return tasksOf(service, state).some(({ CreatedAt }) => !sent || !isBefore(CreatedAt, sent.CreatedAt));
}

const isBefore = (a: string, b: string): boolean => Date.parse(a) < Date.parse(b);
