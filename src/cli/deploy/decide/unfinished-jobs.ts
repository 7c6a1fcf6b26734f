// Decides what a start does about a migration that has not completed: a `pre_start` step, or a job that a service waits
// for. A deploy sends the job first, and a rollback leaves it alone. So the job may belong to a release that its service
// never got, or no longer has. Pure.

import { imageOf, isJob, type Service, type StackHistory, type StackRelease } from "../../../docker/index.js";
import { objectName } from "../read/members.js";
import type { StartRequest } from "../request.js";
import type { ProjectState } from "./facts.js";
import { keyOf } from "./keys.js";
import { precededBy } from "./preceded.js";

/** Each map is by the name of a service. */
export interface JobVerdicts {
  /** The steps that must complete before their services start. `again`: the last attempt has failed. */
  readonly due: ReadonlyMap<string, "first" | "again">;
  /** The jobs that stay as they are, some with a warning. */
  readonly skipped: ReadonlyMap<string, string | undefined>;
  /** The services that cannot start, each with the reason. */
  readonly blocked: ReadonlyMap<string, string>;
}

type Facts = Omit<ProjectState, "declared">;

/** `asked`: the services that the command would start. */
export function judgeJobs(
  asked: readonly Service[],
  { verb, targets }: Pick<StartRequest, "verb" | "targets">,
  state: Facts,
): JobVerdicts {
  const due = new Map<string, "first" | "again">();
  const skipped = new Map<string, string | undefined>();
  const blocked = new Map<string, string>();
  for (const job of asked.filter((each) => isUnfinished(each, state) && !targets.includes(keyOf(each.Spec)))) {
    const name = objectName(job);
    const ownerName = precededBy(job.Spec);
    const owner = state.members.find((each) => objectName(each) === ownerName && !each.Placeholder);
    const warning = `${name} is skipped, because it belongs to a release that is not in effect`;
    if (ownerName === undefined) {
      const waiting = state.members.filter((each) => awaitedBy(each, state.history).includes(name));
      const delays = waiting.some((each) => asked.includes(each) && (each.Stopped || verb === "restart"));
      if (delays && waiting.every((each) => isAhead(job, each, state))) skipped.set(name, warning);
    } else if (owner === undefined) {
      skipped.set(name, undefined);
      if (!blocked.has(ownerName)) blocked.set(ownerName, neverStarted(ownerName, `${name} has not completed`));
    } else if (isOfOtherRelease(job, owner, state)) {
      skipped.set(name, owner.Stopped ? warning : undefined);
      if (owner.Stopped && !hasRun(owner, state) && awaitedBy(owner, state.history).includes(name))
        blocked.set(ownerName, neverStarted(ownerName, `${name} is from a deploy that did not complete`));
    } else if (attemptsOf(job, state).length === 0) due.set(name, "first");
    else if (!owner.Stopped || hasStartedSinceSent(owner, state)) skipped.set(name, undefined);
    else due.set(name, job.Stopped || state.convergences.get(job.ID)?.Outcome === "failed" ? "again" : "first");
  }
  return { due, skipped, blocked };
}

function isUnfinished(service: Service, state: Facts): boolean {
  const { Spec } = service;
  if (!isJob(Spec) || Spec.Labels?.["skep.cron"] !== undefined) return false;
  const attempts = attemptsOf(service, state);
  const nodes = new Set(attempts.map(({ NodeID }) => NodeID));
  const total = Spec.Mode.GlobalJob ? Math.max(1, nodes.size) : (Spec.Mode.ReplicatedJob?.TotalCompletions ?? 1);
  return attempts.filter(({ Status }) => Status.State === "complete").length < total;
}

const neverStarted = (service: string, cause: string): string =>
  `${service} has no container, because its pre_start step ${cause}: fix the step, and deploy again`;

/** Whether the service was sent without this step, or before it. */
function isOfOtherRelease(step: Service, owner: Service, state: Facts): boolean {
  const { history } = state;
  const sent = releaseThatSent(owner, history.Releases);
  if (sent && !awaitedBy(owner, history).includes(objectName(step))) return true;
  // `up --no-deps SIDECAR` and `--no-recreate` update a service, and leave its failed step behind.
  const isLeftBehind = attemptsOf(step, state).some(({ CreatedAt }) => sent && isBefore(CreatedAt, sent.CreatedAt));
  return isLeftBehind || isAhead(step, owner, state);
}

/** Whether the job comes from a later release than the service, and that release has failed or was rolled back. */
function isAhead(job: Service, service: Service, state: Facts): boolean {
  const { Releases } = state.history;
  const own = releaseThatSent(job, Releases);
  if (own === undefined || (releaseThatSent(service, Releases)?.Number ?? 0) >= own.Number) return false;
  const isUndone = Releases.some(({ Number, RollbackTo = Number }) => RollbackTo < own.Number && own.Number < Number);
  // `create` sends a job without running it, and sends no service that is unchanged.
  return isUndone || (attemptsOf(job, state).length > 0 && own.Result !== "converged" && own.Result !== "deploying");
}

/** The deploy that the service's spec comes from, also if a rollback has restored it. `releases`: newest first. */
function releaseThatSent(service: Service, releases: readonly StackRelease[]): StackRelease | undefined {
  const last = releases.find(({ Author, Changed }) => Author !== undefined && Changed.includes(objectName(service)));
  const target = last?.RollbackTo;
  if (target === undefined) return last;
  return releaseThatSent(
    service,
    releases.filter(({ Number }) => Number <= target),
  );
}

/** Whether the service has got past its steps with its present image. A rollback needs no steps. */
function hasRun(service: Service, state: Facts): boolean {
  const last = state.history.Releases.find(({ Changed }) => Changed.includes(objectName(service)));
  if (last?.RollbackTo !== undefined || service.Spec.Mode.Replicated?.Replicas === 0) return true;
  return tasksOf(service, state).some(({ Spec }) => Spec.ContainerSpec?.Image === imageOf(service.Spec));
}

function hasStartedSinceSent(service: Service, state: Facts): boolean {
  const sent = releaseThatSent(service, state.history.Releases);
  return tasksOf(service, state).some(({ CreatedAt }) => !sent || !isBefore(CreatedAt, sent.CreatedAt));
}

/** The tasks of the job since it was last sent. */
function attemptsOf(job: Service, state: Facts) {
  const iteration = job.JobStatus?.JobIteration?.Index ?? 0;
  return tasksOf(job, state).filter(({ JobIteration }) => (JobIteration?.Index ?? 0) === iteration);
}

const tasksOf = ({ ID }: Service, { tasks }: Facts) => tasks.filter(({ ServiceID }) => ServiceID === ID);
const isBefore = (a: string, b: string): boolean => Date.parse(a) < Date.parse(b);

function awaitedBy(service: Service, { Services }: StackHistory): readonly string[] {
  return Services.find(({ ID }) => ID === service.ID)?.After ?? [];
}
