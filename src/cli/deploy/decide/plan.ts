// The planner of a deploy: turns the selection, the snapshot and the leader's dry runs into operations. Pure.

import { mountsOf, type Service, type ServiceSpec, withContainer } from "../../../docker/index.ts";
import { lostProtectionPhrase, renewedLabel, sidecarLabel } from "../../../model/index.ts";
import { manualScaleOf } from "../../releases/manual.ts";
import type { Prepared } from "../prepare/prepare.ts";
import type { Answers } from "../prepare/questions.ts";
import { objectName } from "../read/members.ts";
import { type DeployRequest, isCompose, pruneFlagOf } from "../request.ts";
import { withDeferred } from "./deferred.ts";
import type { Trial } from "./draft.ts";
import { type Snapshot } from "./facts.ts";
import { missingImageLines, missingImagesError, newDigestWarnings } from "./images.ts";
import { capacityLossError } from "./losses.ts";
import { withNewMetadata } from "./metadata.ts";
import { type Operation, type ProjectPlan, type ServiceOperation } from "./operations.ts";
import type { Selection } from "./select.ts";
import { withForceUpdate } from "./specs.ts";
import { staleFilesRefusal } from "./stale-files.ts";
import { successionsOf } from "./successions.ts";
import { judgeJobs } from "./unfinished-jobs.ts";

export function planDeploy(
  selection: Selection,
  request: DeployRequest,
  { members, volumes, state }: Pick<Snapshot, "members"> & Partial<Pick<Snapshot, "volumes" | "state">>,
  prepared: Prepared,
  answers: Answers,
): ProjectPlan {
  const { file, orphans } = selection;
  const { resources, trials } = prepared;
  // A placeholder is a service without replicas that only hosts a one-off task, so it does not count as existing.
  const isNew = (name: string): boolean => !members.some((each) => objectName(each) === name && !each.Placeholder);
  // A trial is a service's new spec with its dry run. `present` is the service in the swarm, and a `pre_start` step
  // `precedes` its service. `jobs` says which of the existing jobs must run again, and which are skipped.
  const started = trials.flatMap(({ present, precedes, role }) =>
    present && role === "deploy" && !(precedes && isNew(precedes.service)) ? present : [],
  );
  const jobs = state && judgeJobs(started, { verb: "start", targets: request.targets }, state);
  const services = trials
    .filter(({ name }) => !jobs?.skipped.has(name))
    .map((trial) => {
      // A step follows its service, which `--no-recreate` creates if it does not exist.
      if (!request.flags["no-recreate"] || (trial.precedes && isNew(trial.precedes.service)))
        return withDeferredLabels(trial);
      return withoutRecreation(trial, jobs?.due.get(trial.name) === "again");
    })
    .flatMap((trial) => serviceOperation(trial, request, prepared) ?? [])
    .map((each) => withNewMetadata(each, selection));
  const pruned = request.prunes ? orphans : [];
  const successions = successionsOf(pruned, services);
  // *Orphans* are the stack's services that are no longer in the file. Without pruning they stay, with a warning.
  const staying = request.prunes ? [] : orphans.filter((orphan) => isWorthNaming(orphan, request));
  const renews = request.flags["renew-anon-volumes"];
  const existing = new Set(members.map(objectName));
  const changed = new Set(services.map(({ name }) => name));
  const newVolumes =
    file.unusedVolumes?.filter(({ name }) => !volumes?.Volumes.some(({ Name }) => Name === name)) ?? [];
  const operations: readonly Operation[] = [
    ...recordOperations(file.name, request, trials, answers),
    ...resources.newNetworks.map((network) => ({ ...network, type: "create network", reasons: [] }) as const),
    ...newVolumes.map((volume) => ({ ...volume, type: "create volume", reasons: [] }) as const),
    ...resources.payloads.map((payload) => {
      const reasons = payload.others.map((other) => `also updates the service ${other}`);
      return { ...payload, type: "payload", reasons } as const;
    }),
    ...pruned.map((each) => {
      const succession = successions.get(each.ID);
      const reasons = succession ? [`its routes pass to ${succession.successors.join(", ")}`] : [];
      return { type: "remove service", name: objectName(each), id: each.ID, succession, reasons } as const;
    }),
    ...staying.map((orphan) => {
      const reasons = [`not in the Compose file: use ${pruneFlagOf(request)} to remove it`];
      return { type: "leave service", name: objectName(orphan), reasons } as const;
    }),
    ...(renews
      ? withNewVolumes(services, request)
      : services.map((service) => ({ ...service, reasons: reasonsOf(service) }))),
    ...file.services.flatMap(({ name, dependencies }) => {
      const after = dependencies.flatMap(({ service, isRequired }) => (isRequired ? service : []));
      const reasons = ["the command leaves it alone"];
      return existing.has(name) && !changed.has(name) ? ({ type: "leave service", name, after, reasons } as const) : [];
    }),
  ];
  const refusals = [
    staleFilesRefusal(prepared.stale, request, isNew),
    request.command === "up" ? [...(jobs?.blocked.values() ?? [])][0] : undefined,
    newVolumes[0] &&
      volumes?.Warnings[0] &&
      `cannot create the volume ${newVolumes[0].name}, which may exist on a node that does not respond: ${volumes.Warnings[0]}`,
    request.until === "submitted" ? undefined : missingImagesError(services, !isCompose(request)),
    request.flags.force ? undefined : capacityLossError(services, pruned),
  ].flatMap((text) => text ?? []);
  const deployed = services.filter(({ goal }) => goal !== "one-off");
  const warnings = [
    ...prepared.warnings,
    ...[...(jobs?.skipped.values() ?? [])].flatMap((text) => text ?? []),
    ...(request.command === "up" && refusals.length === 0 ? keptOwnerWarnings(file.name, services) : []),
    ...deployed.flatMap(({ action, plan }) => (action === "keep" ? [] : (plan.Losses ?? []))),
    ...deployed.flatMap((each) => manualScaleOf(each, request.flags.auto !== undefined)?.warning ?? []),
    ...(refusals.length > 0 && !request.isDryRun ? [] : newDigestWarnings(services)),
    // A dry run has these among its refusals and its reasons.
    ...(refusals.length > 0 || request.isDryRun
      ? []
      : [...missingImageLines(services), ...orphanWarning(staying, request)]),
    ...deployed.flatMap(({ plan }) => plan.Warnings.filter((text) => text.startsWith(lostProtectionPhrase))),
  ];
  const takesPoint = request.command !== "run" && !request.flags["no-restore-point"];
  return { name: file.name, operations, warnings, refusals, payloadIds: resources.ids, takesPoint };
}

/**
 * Changes to bookkeeping labels are deferred, so that they cause no update of their own. This adds them if the service
 * changes anyway, in more than its number of replicas.
 */
function withDeferredLabels(trial: Trial): Trial {
  const { action, spec, deferred, precedes, plan } = trial;
  const isChanged = precedes ? action !== "keep" : plan.Changes.some(({ Field }) => !Field.startsWith("Mode"));
  return deferred && (isChanged || action === "replace") ? { ...trial, spec: withDeferred(spec, deferred) } : trial;
}

/** Compose recreates a service whose steps have changed. Scripts rely on a running service being kept. */
function keptOwnerWarnings(stack: string, services: readonly ServiceOperation[]): readonly string[] {
  return services.flatMap(({ name, key, action, plan, present }) => {
    const isKept = action === "keep" || (action === "update" && !plan.Rollout);
    const hasStep = services.some((each) => each.precedes?.service === name && each.action !== "keep");
    return isKept && hasStep && present?.ServiceStatus?.RunningTasks
      ? `${name} keeps running while its pre_start step runs. If it reads the step's result only when it starts, run 'skep compose -p ${stack} restart ${key}' afterwards`
      : [];
  });
}

/** The operation for one service, or undefined if it is left alone after all. */
function serviceOperation(
  trial: Trial,
  { command, flags }: DeployRequest,
  { mounts, takeover, inConflict }: Prepared,
): ServiceOperation | undefined {
  const { name, key, role, action, present, spec, plan } = trial;
  const isScaledByFlag =
    flags.auto === undefined && !trial.precedes && flags.scale?.some((pair) => pair.startsWith(`${key}=`));
  const operation = {
    ...trial,
    type: "service",
    isScaledManually: role === "receive" ? present?.ScaledFrom !== undefined : isScaledByFlag === true,
    mounts: mounts.get(name) ?? [],
    hasConflict: inConflict.includes(name),
    hiddenVariables: takeover.variables.get(name),
  } as const;
  // The service only hosts a one-off task. It keeps its spec if it exists, and is otherwise created as a placeholder.
  if (role === "run") {
    const host = present ? ({ action: "keep" } as const) : { spec: placeholderSpec(trial) };
    return { ...operation, ...host, goal: "one-off", oneOffSpec: spec, after: [], causes: [] };
  }
  // `receive`: the service is not selected, and only takes the ports, sites or aliases of one that is.
  if (role === "receive" && action === "keep") return undefined;
  if (command !== "create")
    return { ...operation, goal: role === "receive" && present?.Stopped ? "stopped" : "running" };
  // The rest is for `compose create`, which leaves a service stopped unless its running tasks can stay.
  const keepsTasks = flags["no-recreate"] || !plan.Rollout;
  if (action !== "update" || !present?.ServiceStatus?.RunningTasks || !keepsTasks)
    return { ...operation, goal: "stopped" };
  // As in Compose, a container that would stay the same keeps running. The service gets its new ports and sites, but
  // keeps its number of replicas.
  const isChanged = plan.Changes.some(({ Field }) => !Field.startsWith("Mode"));
  const isScaledManually = present.ScaledFrom !== undefined;
  return isChanged
    ? { ...operation, spec: { ...spec, Mode: present.Spec.Mode }, isScaledManually, goal: "running" }
    : undefined;
}

/**
 * For `--renew-anon-volumes`. A volume is renewed only while no container uses it, so the services are removed first, in
 * the reverse of their order. A service's first `pre_start` step renews its volumes, or the step's work would be lost.
 */
function withNewVolumes(services: readonly ServiceOperation[], { targets }: DeployRequest): readonly Operation[] {
  const deployed = services.filter(
    ({ role, key }) => role === "deploy" && (targets.length === 0 || targets.includes(key)),
  );
  const reasons = ["it gets new anonymous volumes"];
  const removals = deployed
    .toReversed()
    .flatMap(({ name, present }, wave) =>
      present ? ({ type: "remove service", name, id: present.ID, wave, reasons } as const) : [],
    );
  const creations = services.map((each): Operation => {
    if (!deployed.includes(each)) return { ...each, reasons: reasonsOf(each) };
    const renewsVolumes = deployed.find(({ key }) => key === each.key) === each;
    const spec = each.precedes ? each.spec : { ...each.spec, Labels: { ...each.spec.Labels, [renewedLabel]: "true" } };
    return { ...each, spec, action: "create", present: undefined, renewsVolumes, reasons };
  });
  return [...removals, ...creations];
}

/** For `--no-recreate`, which still scales a service, and runs a finished one again. `retries`: it is a failed step. */
function withoutRecreation(trial: Trial, retries: boolean): Trial {
  const { present, spec } = trial;
  const replicas = present?.Spec.Mode.Replicated?.Replicas;
  if (present === undefined || replicas === 0) return trial;
  const { TaskTemplate } = present.Spec;
  const again = retries ? withForceUpdate(present.Spec) : spec;
  // A new `ForceUpdate` counter replaces the tasks, so only a service without running tasks may get one.
  const { ForceUpdate } = present.ServiceStatus?.RunningTasks === 0 ? again.TaskTemplate : TaskTemplate;
  const Replicas = replicas && (spec.Mode.Replicated?.Replicas ?? replicas);
  return {
    ...trial,
    action: Replicas === replicas && ForceUpdate === TaskTemplate.ForceUpdate ? "keep" : "update",
    spec: {
      ...present.Spec,
      ...(Replicas !== undefined && { Mode: { Replicated: { Replicas } } }),
      TaskTemplate: { ...TaskTemplate, ForceUpdate },
    },
    plan: { ...trial.plan, Changes: trial.plan.Changes.filter(({ Field }) => Field.startsWith("Mode")) },
  };
}

/** A one-off task belongs to a service. Before the first `up`, that service has no replicas and gets no traffic. */
function placeholderSpec({ spec, flagMounts = [] }: Trial): ServiceSpec {
  const labels = Object.entries(spec.Labels ?? {}).filter(
    ([name]) => !/^skep\.(cron|autoscale|http|client-address)/.test(name),
  );
  // A sidecar would get a task for each task of its owner.
  const { [sidecarLabel.name]: _, ...Labels } = spec.TaskTemplate.ContainerSpec?.Labels ?? {};
  const Mounts = mountsOf(spec).filter(({ Target = "" }) => !flagMounts.includes(Target));
  return {
    ...withContainer(spec, { Labels, Mounts }),
    Labels: Object.fromEntries(labels),
    Mode: { Replicated: { Replicas: 0 } },
    EndpointSpec: { ...spec.EndpointSpec, Ports: [] },
  };
}

function reasonsOf({ role, goal, action, precedes, causes }: ServiceOperation): readonly string[] {
  const isKept = action === "keep";
  return [
    precedes && `a pre_start step of ${precedes.service}: it ${isKept ? "does not run again" : "runs first"}`,
    role === "receive" && "it carries the ports, sites or names of a selected service",
    goal === "one-off" && `it ${isKept ? "hosts" : "has no replicas, and only hosts"} the one-off task`,
    goal === "stopped" && !isKept && "it is left stopped",
    ...(isKept ? [] : causes),
  ].flatMap((text) => text || []);
}

/**
 * Saves the user's answers and the newly chosen images in the project's record. A service that the command leaves alone
 * gets such an image at its next `up`.
 */
function recordOperations(
  name: string,
  request: DeployRequest,
  trials: readonly Trial[],
  { sent, accepted }: Answers,
): readonly Operation[] {
  const isFresh = isCompose(request) && (request.flags.build || request.flags.pull === "always");
  const chosen = trials.flatMap(({ role, spec, isChosenAgain, mountedImages = [] }) =>
    (isFresh || isChosenAgain) && role !== "receive" ? [spec, ...mountedImages] : [],
  );
  if (chosen.length + sent.length + accepted.length === 0) return [];
  return [{ type: "record", name, change: { chosen, sent, accepted }, reasons: [] }];
}

/** `run` leaves a service without replicas, where Compose leaves no container to warn about. */
function isWorthNaming({ Spec }: Service, request: DeployRequest): boolean {
  return !isCompose(request) || !(request.ignoresOrphans || Spec.Mode.Replicated?.Replicas === 0);
}

function orphanWarning(orphans: readonly Service[], request: DeployRequest): readonly string[] {
  const [first, ...others] = orphans.map(objectName);
  const likewise = others.length === 0 ? "" : `. The same applies to: ${others.join(", ")}`;
  return first
    ? [`the service ${first} is not in the Compose file: use ${pruneFlagOf(request)} to remove it${likewise}`]
    : [];
}
