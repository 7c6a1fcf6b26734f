// Builds the create or update request for one service of a deploy, and a variant of it for the leader's dry run. Only
// the leader can tell whether two specs differ, and what a change would do. Pure.

import {
  type Convergence,
  isJob,
  type Plan,
  type PlanRequest,
  type Service,
  type ServiceSpec,
  withTemplate,
} from "../../../docker/index.ts";
import { sidecarLabel, unpairedLabel, volumesFrom } from "../../../model/index.ts";
import { manualScaleOf } from "../../releases/manual.ts";
import { objectName } from "../read/members.ts";
import { type DeployRequest, isCompose } from "../request.ts";
import { type Candidate, type Resources } from "./facts.ts";
import { type SiteTrial, siteTrial, withoutTrialSites } from "./site-trial.ts";
import { payloadKey, payloadKeysOf, portKey, withForceUpdate, withPayloadIds } from "./specs.ts";
import { hasFinished, hasStoppedContainer } from "./started.ts";

export interface Draft extends Candidate {
  /** `replace` removes the service first, because an update cannot turn a service into a job or back. */
  readonly action: "create" | "update" | "replace";
  /** The change as the leader can try it now, before the deploy has made its networks and secrets. */
  readonly request: PlanRequest;
  /** The request for a dry run of this service alone, which ignores the other changes of the deploy. */
  readonly alone: PlanRequest;
  /** The labels of the service's HTTP routes for the dry run, and the parts of them that it has to leave out. */
  readonly sites: SiteTrial;
  /** Reasons for an update that the plan's fields do not show. */
  readonly causes: readonly string[];
  /** Services that must give up a port before this service can have it. */
  readonly after: readonly string[];
  /** The service has containers that `docker stop` has stopped. */
  readonly hasStoppedContainers?: boolean;
}

/** A draft with the leader's plan for it. */
export interface Trial extends Omit<Draft, "action" | "sites"> {
  readonly action: Draft["action"] | "keep";
  readonly plan: Plan;
  /** True: the plan does not know the other changes, and one of them may give its unplaced tasks a node. */
  readonly mayFitLater?: boolean;
}

/** What the deploy provides before it changes a service. */
export interface Provided {
  readonly resources: Resources;
  /** The ports that this deploy frees, each with the name of its service. */
  readonly freed: ReadonlyMap<string, string>;
  /** By the name of a service: the paths whose new content a dry run has not sent. */
  readonly unsentFiles: ReadonlyMap<string, readonly string[]>;
}

export interface DraftFacts extends Provided {
  readonly request: DeployRequest;
  /** By service ID. */
  readonly convergences: ReadonlyMap<string, Convergence>;
  /** By name: the trials of the services that come earlier, which include all dependencies. */
  readonly earlier: ReadonlyMap<string, Trial>;
}

const flagCause = "a flag asks for new tasks";
const movedTagCause = "a tag names another image than its containers have";

/** Whether these causes call for new containers in a Compose project, which otherwise reuses the existing ones. */
export const recreates = (causes: readonly string[]): boolean =>
  causes.includes(flagCause) || causes.includes(movedTagCause);

/** With its suffix, the name of a trial has the 63 characters that a name may have. */
const trialNameLength = 57;

export function draftChange(candidate: Candidate, facts: DraftFacts): Draft {
  const { present, name } = candidate;
  // A service that only "receives" is not deployed itself. It takes only keys that are moved to it from another one.
  const isWhole = candidate.role !== "receive";
  const restarts = isWhole ? restartCauses(candidate, facts) : [];
  const spec = restarts.length > 0 ? withForceUpdate(candidate.spec) : candidate.spec;
  // The dry run, or *trial*, comes before any change, so it leaves out what the deploy has yet to provide, such as a
  // new secret. `pending` lists those parts in words.
  const sites = siteTrial(spec, present?.Spec, facts.resources, facts.freed);
  const { trial: dryRun, pending: lacking } = dryRunSpec({ ...spec, Labels: sites.labels }, facts);
  const pending = [...lacking, ...sites.pending];
  // The services that still publish one of this service's ports, and give it up in this deploy.
  const holders = (spec.EndpointSpec?.Ports ?? []).flatMap((port) => facts.freed.get(portKey(port)) ?? []);
  // The leader checks a deployer's rights to the parts that the trial lacks.
  const final = pending.length > 0 ? { FinalSpec: spec } : {};
  const creation = { Spec: dryRun, ...final };
  const draft = { ...candidate, spec, sites, after: [...holders, ...sites.after], request: creation };
  if (present === undefined) {
    const causes = facts.unsentFiles.get(name)?.map((path) => `the deploy sends ${path}`) ?? [];
    return { ...draft, action: "create", causes, alone: creation };
  }
  if (needsReplacement(present.Spec, spec)) {
    // The old service still has the name and the ports.
    const Spec = { ...dryRun, Name: `${name.slice(0, trialNameLength)}-trial`, EndpointSpec: {} };
    return { ...draft, action: "replace", causes: [], alone: { Spec, FinalSpec: spec } };
  }
  // The parts that the trial lacks would replace the tasks, so a forced update makes the plan show that. The exception
  // is a secret that only the proxy reads for a route.
  const isForced = lacking.length > 0 || sites.after.length > 0;
  const request = { Service: present.ID, Spec: isForced ? withForceUpdate(dryRun) : dryRun, ...final };
  // A user has scaled the service manually, and this deploy ends that.
  const isRescaled = manualScaleOf(candidate, facts.request.flags.auto !== undefined)?.isKept === false;
  const own = [
    ...(isRescaled ? ["its replicas follow the file again"] : []),
    ...stateCauses(present, candidate, facts),
    ...pairingCauses(present, spec, facts),
  ];
  return {
    ...draft,
    action: "update",
    request,
    alone: request,
    hasStoppedContainers: isWhole && hasStoppedContainer(facts.convergences.get(present.ID)),
    causes: [...pending, ...restarts, ...(isWhole ? own : [])],
  };
}

/** `answer`: the leader's plan for `draft.alone`. An update that changes nothing is not sent. */
export function withPlan(drafted: Draft, answer: Plan): Trial {
  const { sites, ...draft } = drafted;
  const plan = withoutTrialSites(answer, sites);
  if (draft.action === "create") return { ...draft, plan };
  if (draft.action === "replace") return { ...draft, plan: { ...plan, Name: draft.name } };
  // A forced update is never a change of its own. Its reasons are in `causes`.
  const Changes = plan.Changes.filter(({ Field }) => Field !== "TaskTemplate.ForceUpdate");
  return {
    ...draft,
    action: Changes.length + draft.causes.length === 0 ? "keep" : "update",
    plan: { ...plan, Changes },
  };
}

/** The request for the plan of a service that may be unchanged. */
export function plainUpdateOf({ spec, present }: Candidate, provided: Provided): PlanRequest | undefined {
  if (present === undefined) return undefined;
  const sites = siteTrial(spec, present.Spec, provided.resources, provided.freed);
  const { trial, pending } = dryRunSpec({ ...spec, Labels: sites.labels }, provided);
  return pending.length + sites.pending.length === 0 ? { Service: present.ID, Spec: trial } : undefined;
}

export function freedPorts(candidates: readonly Candidate[], pruned: readonly Service[]): Provided["freed"] {
  const freed = (service: Service, next?: ServiceSpec) => {
    const kept = new Set(next?.EndpointSpec?.Ports?.map(portKey));
    const published = service.Spec.EndpointSpec?.Ports?.map(portKey) ?? [];
    return published.filter((port) => !kept.has(port)).map((port) => [port, objectName(service)] as const);
  };
  return new Map([
    ...pruned.flatMap((service) => freed(service)),
    ...candidates.flatMap(({ present, spec }) => (present ? freed(present, spec) : [])),
  ]);
}

function needsReplacement(present: ServiceSpec, spec: ServiceSpec): boolean {
  // A sidecar takes its owner's mode.
  const isSidecar = spec.TaskTemplate.ContainerSpec?.Labels?.[sidecarLabel.name] !== undefined;
  // `compose run` creates a service without replicas, whatever its mode will be.
  const isUnstarted = present.Mode.Replicated?.Replicas === 0;
  return isJob(present) !== isJob(spec) || ((isSidecar || isUnstarted) && !present.Mode.Global !== !spec.Mode.Global);
}

/**
 * A service that was scaled apart from the sources of its `volumes_from` stays apart while they have no anonymous volume.
 * Only their new tasks show that, so the service is sent again after those have started, and the leader decides.
 */
function pairingCauses(present: Service, { TaskTemplate }: ServiceSpec, { earlier }: DraftFacts): readonly string[] {
  if (present.Spec.Labels?.[unpairedLabel] === undefined) return [];
  return (volumesFrom.parse(TaskTemplate.ContainerSpec?.Labels?.[volumesFrom.name] ?? "") ?? [])
    .filter(({ service }) => earlier.get(service)?.plan.Changes.some(({ Field }) => /\.(Image|Mounts)$/.test(Field)))
    .map(({ service }) => `${service} may get new volumes`);
}

export const rerunCause = "it has finished, and runs again";

/** The reasons to replace the tasks even if the spec is the same. */
function restartCauses({ present, key, dependencies, movedTags }: Candidate, facts: DraftFacts): readonly string[] {
  const causes = dependencies
    .filter(({ service, restarts }) => restarts && facts.earlier.get(service)?.plan.Rollout)
    .map(({ service }) => `${service} gets new tasks`);
  if (present === undefined) return causes;
  const { targets, flags } = facts.request;
  const convergence = facts.convergences.get(present.ID);
  // The command line names the service, or names none and so means all. Any other service is only a dependency.
  const isNamed = targets.length === 0 || targets.includes(key);
  if (flags[isNamed ? "force-recreate" : "always-recreate-deps"]) return [...causes, flagCause];
  if (movedTags?.length) return [...causes, movedTagCause];
  if (isCompose(facts.request) && hasFinished(present, convergence)) return [...causes, rerunCause];
  const hasGivenUp = !isJob(present.Spec) && convergence?.Outcome === "failed";
  return hasGivenUp ? [...causes, "its tasks have failed, and its restart policy starts no more"] : causes;
}

/** The spec without the networks, secrets, configs, files and ports that the deploy must provide first. */
function dryRunSpec(
  spec: ServiceSpec,
  { resources, freed, unsentFiles }: Provided,
): { trial: ServiceSpec; pending: readonly string[] } {
  const networks = spec.TaskTemplate.Networks ?? [];
  const ports = spec.EndpointSpec?.Ports ?? [];
  const isNew = (target: string | undefined): boolean => resources.newNetworks.some(({ name }) => name === target);
  const used = new Set(payloadKeysOf(spec));
  const payloads = resources.payloads.filter(
    ({ kind, name, action }) => action !== "relabel" && used.has(payloadKey(kind, name)),
  );
  const dryRun = withTemplate(withPayloadIds(spec, resources.ids), {
    Networks: networks.filter(({ Target }) => !isNew(Target)),
  });
  return {
    trial: {
      ...dryRun,
      EndpointSpec: { ...spec.EndpointSpec, Ports: ports.filter((port) => !freed.has(portKey(port))) },
    },
    pending: [
      ...networks.filter(({ Target }) => isNew(Target)).map(({ Target }) => `network ${Target} is new`),
      ...payloads.map(
        ({ kind, name, action }) => `${kind} ${name} ${action === "create" ? "is new" : "has new content"}`,
      ),
      ...(unsentFiles.get(spec.Name ?? "") ?? []).map((path) => `${path} has new content, which the deploy sends`),
      ...ports
        .map(portKey)
        .filter((port) => freed.has(port))
        .map((port) => `port ${port} comes from ${freed.get(port)}`),
    ],
  };
}

/**
 * The reasons to update an unchanged service because of its state. Each update runs a job again, so a job that has
 * completed gets no update for a new registry login alone.
 */
function stateCauses(service: Service, { auth }: Candidate, facts: DraftFacts): readonly string[] {
  const { Spec, ServiceStatus, UpdateStatus } = service;
  // A service's *convergence* is the leader's summary of how far its tasks match its spec.
  if (facts.convergences.get(service.ID)?.Undone) return ["a rollback has restored the data from before its last run"];
  if (
    isJob(Spec) &&
    facts.convergences.get(service.ID)?.Reason !== "scheduled" &&
    !(service.Stopped && Spec.Labels?.["skep.cron"])
  ) {
    // A job that is not waiting for its schedule is sent again if it is neither running nor complete.
    const { RunningTasks = 0, DesiredTasks = 0, CompletedTasks = 0 } = ServiceStatus ?? {};
    const total = Spec.Mode.ReplicatedJob?.TotalCompletions ?? Math.max(1, DesiredTasks + CompletedTasks);
    return RunningTasks === 0 && CompletedTasks < total ? ["the job has not completed"] : [];
  }
  if (facts.convergences.get(service.ID)?.Outcome === "completed") return [];
  // An update that waits for the promotion of its canaries, or that a user has paused, stays paused.
  const isDeliberate = UpdateStatus?.Canary !== undefined || UpdateStatus?.PausedByUser;
  if (UpdateStatus?.State?.endsWith("paused") && !isDeliberate) return ["the last update is paused"];
  const isRestarting = !isDeliberate && !isJob(Spec) && facts.convergences.get(service.ID)?.Reason === "restarting";
  if (isRestarting) return ["a task waits for its restart, and the deploy ends its backoff"];
  return auth === undefined ? [] : ["the registry login is sent again"];
}
