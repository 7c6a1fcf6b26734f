// The planner of `start` and `restart`, for `skep compose` and `skep stack`. It sends no spec from a file, so the
// services come back as the release in effect has left them. Pure.

import { isJob, modelOf, type Service } from "../../../docker/index.ts";
import { manualStopError, writtenDataOf } from "../../../model/index.ts";
import { objectName } from "../read/members.ts";
import type { StartRequest } from "../request.ts";
import type { ProjectState } from "./facts.ts";
import { isUnfinished } from "./job-releases.ts";
import { chooseMembers, closureOf, keyOf, type Outline } from "./keys.ts";
import type { DeployedChange, Findings } from "./operations.ts";
import { precededBy } from "./preceded.ts";
import { missingServices, pausedWarnings, sidecarsWithoutOwner } from "./start-obstacles.ts";
import { hasFinished, isRepeatable } from "./started.ts";
import { type JobVerdicts, judgeJobs } from "./unfinished-jobs.ts";
import { startWaves } from "./waves.ts";

export interface StartPlan extends Findings {
  readonly name: string;
  /** The services with a container that a user has stopped with `docker stop`, which `start` resumes. */
  readonly held: readonly Service[];
  readonly operations: readonly StartOperation[];
  /**
   * The stopped services that the file no longer has, but that write the same data as one that it has. Each starts last
   * and alone, so that the leader can refuse it if it is just the former name of a renamed service.
   */
  readonly orphans: readonly StartOperation[];
  /** The names of the services that wait for a `pre_start` step, and of those steps. */
  readonly gated: readonly string[];
  /** Why services stay without a container. The command fails with these after it has started the others. */
  readonly failures: readonly string[];
}

/** With the action `keep`, a stopped service is just started. `update` restarts the service, or runs it again. */
export type StartOperation = DeployedChange & { readonly present: Service };

export function planStart(project: Outline, request: StartRequest, state: ProjectState): StartPlan {
  const isCompose = request.command === "compose";
  const asked = isCompose ? chooseOfProject(project, request, state) : chooseOfStack(state);
  const jobs = judgeJobs(asked, request, state);
  const ownerless = sidecarsWithoutOwner(asked, state);
  // Starting a completed job only clears its stopped state and runs nothing, so it need not be skipped.
  const isCompletedJob = (each: Service) => isJob(each.Spec) && !isUnfinished(each, state);
  const isLeft = (each: Service) =>
    (jobs.skipped.has(objectName(each)) && !isCompletedJob(each)) || ownerless.has(objectName(each));
  // The services that a `pre_start` step blocks, and all that wait for them. Those that are stopped stay stopped.
  const stuck = closureOf([...jobs.blocked.keys()], (name) =>
    state.history.Services.flatMap(({ Name, After }) => (After?.includes(name) ? Name : [])),
  );
  const chosen = asked.filter((each) => !isLeft(each) && !(each.Stopped && stuck.includes(objectName(each))));
  const orphans = isCompose && request.targets.length === 0 ? orphansWithData(chosen, state) : [];
  const others = chosen.filter((each) => !orphans.includes(each));
  const operationsOf = (services: readonly Service[]) =>
    (isCompose ? byDependencies : byWaves)(services, request, state, jobs);
  const isHeld = ({ ID }: Service) =>
    state.tasks.some(({ ServiceID, Status }) => ServiceID === ID && Status.Err === manualStopError);
  return {
    name: project.name,
    held: isCompose && request.verb === "start" ? chosen.filter(isHeld) : [],
    operations: operationsOf(others),
    orphans: orphans.flatMap((each) => operationsOf([each])),
    gated: asked.flatMap((each) =>
      jobs.due.has(objectName(each)) ? [objectName(each), precededBy(each.Spec) ?? ""] : [],
    ),
    failures: [...jobs.blocked.values(), ...ownerless.values()],
    warnings: [
      // The commands of a stack repeat no completed job anyway.
      ...asked.flatMap((each) =>
        isCompose || !isCompletedJob(each) ? (jobs.skipped.get(objectName(each)) ?? []) : [],
      ),
      ...[...missingServices(project, request, state)].flatMap(([name, text]) => (jobs.blocked.has(name) ? [] : text)),
      ...(request.verb === "start" ? pausedWarnings(chosen, project.name, state) : []),
    ],
    refusals: refusalsOf(project, request, asked, state),
  };
}

function chooseOfProject(project: Outline, request: StartRequest, { members, declared }: ProjectState) {
  const { verb, targets, noDeps } = request;
  const dependents = (key: string) =>
    [...declared].flatMap(([other, { restartsWith }]) => (restartsWith.includes(key) ? other : []));
  // `start` also covers a service's dependencies. `restart` covers the dependents that have `restart: true`.
  const next = verb === "start" ? (key: string) => declared.get(key)?.dependencies : dependents;
  const keys = noDeps ? targets : closureOf(targets, next);
  // Without the file, a job runs again only if it is named. Scripts rely on that, as a seed may not be repeatable.
  const isServer = (key: string) => members.some(({ Spec }) => keyOf(Spec) === key && !isJob(Spec));
  const known = keys.filter((key) => project.services !== undefined || targets.includes(key) || isServer(key));
  // Without the file, a dependent that a user has stopped stays stopped.
  const staysStopped = ({ Stopped, Spec }: Service) =>
    verb === "restart" && Stopped && !project.services && targets.length > 0 && !targets.includes(keyOf(Spec));
  return chooseMembers(project, members, known).filter((each) => !each.Placeholder && !staysStopped(each));
}

function chooseOfStack({ members, history }: ProjectState): readonly Service[] {
  return history.Services.flatMap(({ ID }) => members.find((each) => each.ID === ID) ?? []);
}

function refusalsOf(
  { name }: Outline,
  { command, verb, targets }: StartRequest,
  asked: readonly Service[],
  { members }: ProjectState,
): readonly string[] {
  if (command === "stack") return members.length === 0 ? [`nothing found in stack: ${name}`] : [];
  // A placeholder has only ever hosted a one-off task, so it has no container to start.
  const idle = targets.find((key) => members.some((each) => each.Placeholder && keyOf(each.Spec) === key));
  if (verb === "restart" || (asked.length > 0 && idle === undefined)) return [];
  const subject = idle === undefined ? `project "${name}"` : `service "${idle}"`;
  return [`${subject} has no container to start: use 'skep compose -p ${name} up -d'`];
}

function orphansWithData(chosen: readonly Service[], { members, declared }: ProjectState): readonly Service[] {
  const names = new Set([...declared.values()].map(({ name }) => name));
  const isDeclared = (each: Service): boolean => names.has(objectName(each));
  const dataOf = ({ Spec }: Service) => writtenDataOf(modelOf(Spec)).map(({ id }) => id);
  const used = new Set(members.filter(isDeclared).flatMap(dataOf));
  const orphans = chosen.filter(
    (each) => each.Stopped && !isDeclared(each) && !isJob(each.Spec) && dataOf(each).some((id) => used.has(id)),
  );
  // If all chosen services are orphans, there is nothing to start before them, so they start in the usual way.
  return orphans.length < chosen.length ? orphans : [];
}

/** As in Compose, a service waits for its own dependencies, and one that has finished runs again. */
function byDependencies(
  chosen: readonly Service[],
  { verb }: StartRequest,
  { history, declared, convergences }: ProjectState,
  { due, skipped }: JobVerdicts,
): readonly StartOperation[] {
  return chosen.map((present) => {
    const { After = [] } = history.Services.find(({ ID }) => ID === present.ID) ?? {};
    const awaits = declared.get(keyOf(present.Spec))?.awaits ?? [];
    const dependencies = chosen
      .filter((other) => After.includes(objectName(other)))
      .map((other) => gateOf(other, isJob(other.Spec) || awaits.includes(keyOf(other.Spec)), true));
    const reruns =
      due.get(objectName(present)) === "again" ||
      hasFinished(present, convergences.get(present.ID)) ||
      (verb === "restart" && isRepeatable(present) && !present.Stopped);
    return operationOf(present, reruns && !skipped.has(objectName(present)), dependencies);
  });
}

/**
 * For a stack. Its services start in groups (*waves*) by their dependencies, and each wave waits for the one before it.
 * A start continues past a failure, unless a `pre_start` step of the service has failed. A restart does not, and it
 * leaves out jobs and the services that have run to their end.
 */
function byWaves(
  chosen: readonly Service[],
  { verb }: StartRequest,
  { history }: ProjectState,
  { due }: JobVerdicts,
): readonly StartOperation[] {
  const isRestart = verb === "restart";
  const released = history.Services.flatMap((each) => {
    const service = chosen.find(({ ID }) => ID === each.ID);
    return service ? { ...each, service } : [];
  });
  const waves = startWaves(released)
    .map((wave) => wave.filter(({ RunsOnce, service }) => !isRestart || !(RunsOnce || isJob(service.Spec))))
    .filter((wave) => wave.length > 0);
  return waves.flatMap((wave, at) =>
    wave.map(({ Name, After = [], service }) => {
      const steps = chosen.filter((each) => due.has(objectName(each)) && After.includes(objectName(each)));
      const earlier = (waves[at - 1] ?? []).map((each) => each.service).filter((each) => !steps.includes(each));
      const dependencies = [
        ...earlier.map((each) => gateOf(each, true, isRestart)),
        ...steps.map((each) => gateOf(each, true, true)),
      ];
      return operationOf(service, isRestart || due.get(Name) === "again", dependencies);
    }),
  );
}

/** A dependency on `other`, as in `depends_on`. `isRequired`: if `other` fails, the dependent does not start. */
function gateOf(other: Service, isAwaited: boolean, isRequired: boolean): StartOperation["dependencies"][number] {
  const condition = isAwaited ? "service_healthy" : "service_started";
  return { service: objectName(other), condition, isRequired, restarts: false };
}

function operationOf(present: Service, reruns: boolean, dependencies: StartOperation["dependencies"]): StartOperation {
  const action = reruns ? "update" : "keep";
  return { name: objectName(present), action, present, spec: present.Spec, dependencies, after: [] };
}
