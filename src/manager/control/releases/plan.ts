// Decides the steps that return a stack to a release, and names what they do not undo. Pure.

import { SwarmError, truncate } from "../../../base/index.ts";
import { type Service, type Task, UpdateState } from "../../../gen/skep/v1/objects.ts";
import { type Release, type ReleasedService, RollbackStep } from "../../../gen/skep/v1/releases.ts";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import {
  type ChangeFinding,
  dataRollbackText,
  isActive,
  type PayloadKind,
  payloadUses,
  proxyPorts,
  type Risk,
  replacesAllTasks,
  replicasOf,
  routeKey,
  sharesNetwork,
  sidecarLabel,
  siteClaimsOf,
  writtenDataOf,
} from "../../../model/index.ts";
import { revisionId, type StoredPoint, specOf, type View } from "../../../store/index.ts";
import { keptPayloadWarning, withoutRevoked } from "../payloads/revocations.ts";
import { servicesUsing } from "../payloads/users.ts";
import { versionsOf } from "../payloads/versions.ts";
import { isTaskRunning } from "../services/status.ts";
import type { NodeFacts } from "../volumes/facts.ts";
import { validateDataChange } from "../volumes/validation.ts";
import { databaseOf, mayHaveWritten } from "./data.ts";
import { isAutomaticRun } from "./manual.ts";
import { planData, pointsAfter } from "./points.ts";
import { restoredSpec } from "./specs.ts";
import { memberOf, releaseChanges, type Stack } from "./stack.ts";
import { type Undo, undoOf } from "./undo.ts";

export interface RollbackOptions {
  /** Undefined: the last release that worked. An automatic rollback ignores it. */
  readonly to: number | undefined;
  /** The services that stay, with or without the stack's prefix. */
  readonly except: readonly string[];
  /** The refusals that the user overrides. */
  readonly allowed: readonly Risk[];
  /** A failed deploy asks, and no user has seen the plan. */
  readonly isAutomatic: boolean;
  /** The data returns too, from the restore points. */
  readonly restoresData?: boolean;
}

export interface RollbackPlan {
  readonly target: Release;
  readonly steps: readonly PlannedStep[];
  /** What the steps for volumes restore. */
  readonly points: readonly StoredPoint[];
  readonly warnings: readonly string[];
  /** The caller refuses the rollback if one of them says so. */
  readonly findings: readonly ChangeFinding[];
}

/** `spec`: what an update or a creation gives the service. */
type PlannedStep = RollbackStep & { readonly changes: readonly string[]; readonly spec?: ServiceSpec };
type Part = Partial<Pick<RollbackPlan, "steps" | "warnings">>;

interface Inputs extends RollbackOptions {
  readonly stack: Stack;
  readonly target: Release;
  readonly facts: NodeFacts;
  readonly nowMs: number;
  /** The services of the target release, by each HTTP route (host and path) that they serve. */
  readonly claims: ReadonlyMap<string, readonly { readonly name: string }[]>;
}

export function planRollback(stack: Stack, options: RollbackOptions, facts: NodeFacts, nowMs: number): RollbackPlan {
  // An automatic rollback undoes only what the failed deploy changed. `undo` has those services, and the state before.
  const undo = options.isAutomatic ? undoOf(stack) : undefined;
  if (options.isAutomatic && undo === undefined)
    throw new SwarmError(
      "FailedPrecondition",
      `nothing was rolled back, because this is the first deploy of ${stack.name}`,
    );
  const target = undo?.target ?? findTarget(stack, options.to);
  const routes = target.services.flatMap((each) =>
    siteClaimsOf(stack.specOf(each)).map((claim) => ({ name: each.name, route: routeKey(claim) })),
  );
  const inputs = { ...options, stack, target, facts, nowMs, claims: Map.groupBy(routes, ({ route }) => route) };
  const except = options.except.map((name) => fullName(inputs, name));
  const isIncluded = ({ name }: { name: string }): boolean => !except.includes(name);
  const added = [...stack.services.values()].filter(({ name }) => !memberOf(target, name));
  const returning = target.services.filter(
    ({ name }) => added.length > 0 && stack.changesSince(target, name).length > 0,
  );
  // The ports, data and capacity that the returning services need. An added service that holds one is removed early.
  const needed = new Set(returning.flatMap((each) => needsOf(stack.specOf(each), stack.services.has(each.name))));
  const { points = [], ...data } = options.restoresData ? planData(stack, target, except) : {};
  const parts: readonly Part[] = [
    { ...data, steps: points.map(dataStep) },
    ...added.filter(isIncluded).map((service) => planRemoval(stack, service, needed)),
    ...target.services.filter(isIncluded).map((member) =>
      // An automatic rollback leaves the spec of a service alone if the failed deploy's change is not to be undone.
      undo?.undone.has(member.name) === false ? planUnsent(stack, member, undo) : planReturn(inputs, member),
    ),
  ];
  const steps = new Map(
    parts.flatMap(({ steps = [] }) => steps).map((step) => [`${step.action} ${step.id} ${step.name}`, step]),
  );
  const warnings = [
    ...(target.result === "converged" ? [] : [`Release ${target.number} did not converge when it was deployed.`]),
    ...(undo?.overtaken.map((name) => `${name} is not rolled back, because it was changed during the deploy.`) ?? []),
    ...migrationWarnings(inputs),
    ...new Set(parts.flatMap(({ warnings = [] }) => warnings)),
  ];
  const findings = validateSteps(inputs, [...steps.values()]);
  return {
    target,
    points,
    warnings,
    findings,
    steps: [...steps.values()].sort((a, b) => Number(a.isLast) - Number(b.isLast)),
  };
}

function findTarget(stack: Stack, to: number | undefined): Release {
  const target = to === undefined ? stack.rollbackTarget : stack.release(to);
  if (target) return target;
  if (stack.releases.length === 0)
    throw new SwarmError("NotFound", `stack ${stack.name} has no releases: 'skep stack deploy' records them`);
  const kept = `available releases: ${stack.releases
    .map(({ number }) => number)
    .reverse()
    .join(", ")}`;
  throw to === undefined
    ? new SwarmError("FailedPrecondition", `stack ${stack.name} has no earlier release that converged; ${kept}`)
    : new SwarmError("NotFound", `no release ${to} of stack ${stack.name} is stored; ${kept}`);
}

function fullName({ stack, target }: Inputs, given: string): string {
  const name = [given, `${stack.name}_${given}`].find((each) => stack.services.has(each) || memberOf(target, each));
  if (name !== undefined) return name;
  throw new SwarmError(
    "InvalidArgument",
    `Except: stack ${stack.name} has no service ${JSON.stringify(truncate(given, 100))}`,
  );
}

/** An added service goes last, because the new tasks may need it until they are replaced. */
function planRemoval(stack: Stack, service: Service, needed: ReadonlySet<Holding>): Part {
  const { name, id } = service;
  if (stack.runsOnce(service) && [...stack.view.table("task").by("service", id)].some(isWorking))
    return { warnings: [`${name} is not removed, because it has not finished yet.`] };
  const isLast = !holdingsOf(stack.specOf(service)).some((each) => needed.has(each));
  return { steps: [step({ action: "remove", name, id, isLast })] };
}

const isWorking = (task: Task): boolean => isActive(task) && !task.restart?.backoffMs;

/**
 * Something that a service occupies: a published port, the ID of a volume or directory that it writes, or a marker.
 * "some room" stands for reserved CPU or memory, and "for sites" and "for a service" for the two uses of the proxy's
 * ports. A service that holds what a returning service needs is in its way, as when the deploy renamed a service.
 */
type Holding = string | number;

function holdingsOf(spec: ServiceSpec): readonly Holding[] {
  const { memoryBytes, nanoCpus } = spec.task?.resources?.reservations ?? {};
  return [...portsAndDataOf(spec, "for sites", "for a service"), ...(memoryBytes || nanoCpus ? ["some room"] : [])];
}

function needsOf(spec: ServiceSpec, exists: boolean): readonly Holding[] {
  return [...portsAndDataOf(spec, "for a service", "for sites"), ...(exists ? [] : ["some room"])];
}

/**
 * Sites share the proxy's ports with each other, but not with a service that publishes one of them. `needsOf` passes
 * the two markers in the opposite order to `holdingsOf`, so that each use conflicts only with the other.
 */
function portsAndDataOf(spec: ServiceSpec, ifSites: string, ifPublished: string): readonly Holding[] {
  const ports = spec.endpoint?.ports.flatMap(({ publishedPort }) => publishedPort || []) ?? [];
  const ofProxy = spec.sites ? [ifSites] : proxyPorts.flatMap((port) => (ports.includes(port) ? ifPublished : []));
  return [...ports, ...ofProxy, ...writtenDataOf(spec).map(({ id }) => id)];
}

/** Counts the running tasks of the services that go before a service can return, as after a new name. */
export function runningInPlaceOf(view: View, removals: readonly string[]): (returning: ServiceSpec) => number {
  const going = removals
    .flatMap((id) => view.table("service").get(id) ?? [])
    .map((service) => ({
      name: service.name,
      holdings: holdingsOf(specOf(view, service)),
      running: [...view.table("task").by("service", service.id)].filter((task) => isTaskRunning(view, task)).length,
    }));
  return (returning) => {
    const needed = new Set(needsOf(returning, false));
    return going
      .filter(({ name, holdings }) => name === returning.annotations?.name || holdings.some((each) => needed.has(each)))
      .reduce((sum, { running }) => sum + running, 0);
  };
}

/** Plans the steps that give one service (a `member` of the target release) its spec from that release. */
function planReturn(inputs: Inputs, member: ReleasedService): Part {
  const { stack } = inputs;
  const { name, after } = member;
  const service = stack.services.get(name);
  if (stack.runsOnce(member)) {
    // A job is never rolled back. That needs a warning only if it has since been removed, or is no longer such a job.
    const isOther = service === undefined || !stack.runsOnce(service);
    return { warnings: isOther ? [`${name} is not rolled back, because that would run the job again.`] : [] };
  }
  const released = stack.specOf(member);
  const present = service && stack.specOf(service);
  const keepsReplicas = present !== undefined && wasScaled(stack, name, present);
  const spec = withoutRevoked(stack.view, restoredSpec(stack.view, released, present, keepsReplicas));
  const fields = { name, after, keepsReplicas, id: revisionId(member.serviceId, member.revision) };
  const { steps = [], warnings = [] } = planPayloads(stack, released, spec);
  if (!service || !present) return { warnings, steps: [...steps, step({ ...fields, action: "create", spec })] };
  const changes = releaseChanges(present, spec);
  const state = service.updateStatus?.state;
  // A paused update needs a step even if the spec is already right, because some tasks may still run another one.
  if (changes.length === 0 && state !== UpdateState.PAUSED && state !== UpdateState.ROLLBACK_PAUSED)
    return { steps, warnings };
  const data = inputs.isAutomatic ? dataAtRisk(inputs, service, spec) : undefined;
  // Set for a sidecar that would stop sharing its owner's network. Only a user's own rollback may do that.
  const leaves =
    sharesNetwork(present) && !sharesNetwork(spec) && `leave the network of ${sidecarLabel.of(present)?.owner}`;
  if (data !== undefined || (leaves && inputs.isAutomatic)) {
    const command = `skep stack rollback --to ${inputs.target.number} ${stack.name}`;
    const reason = leaves ? `it would ${leaves}` : `its new task may have written to ${data}`;
    const text = `${name} is not rolled back, because ${reason}. '${command}' rolls it back too.`;
    return { warnings: [text] };
  }
  // An update cannot change the mode, such as replicated to global, so that takes a removal and a creation.
  const own =
    present.mode?.$case === spec.mode?.$case
      ? [step({ ...fields, action: "update", spec, after: [...after, ...routeTakers(inputs, name, present)] }, changes)]
      : [step({ action: "remove", name, id: service.id, after }), step({ ...fields, action: "create", spec })];
  return {
    steps: [...steps, ...own],
    warnings: [...warnings, ...tagWarnings(name, present, spec), ...(leaves ? [`${name} will ${leaves}.`] : [])],
  };
}

/** For a service whose spec stays: restores only the secrets and configs that the failed deploy has rotated. */
function planUnsent(stack: Stack, member: ReleasedService, { since }: Undo): Part {
  const { view } = stack;
  const present = stack.specOf(member);
  const { steps = [] } = planPayloads(
    stack,
    present,
    withoutRevoked(view, restoredSpec(view, present, present, false)),
  );
  const isRotated = ({ kind, name }: PlannedStep): boolean =>
    (versionsOf(view, kind as PayloadKind, name)[0]?.meta?.version ?? 0) > since;
  return { steps: stack.runsOnce(member) ? [] : steps.filter(isRotated) };
}

/** Warns if a release has only the tag of its image, and a later deploy has used that tag again. */
function tagWarnings(name: string, present: ServiceSpec, restored: ServiceSpec): readonly string[] {
  const [tagged] = present.task?.container?.image.split("@") ?? [];
  return tagged !== undefined && tagged === restored.task?.container?.image
    ? [
        `${name} was deployed without a digest, so it gets the image that ${tagged} points to now. That may be the newer image.`,
      ]
    : [];
}

/** The services that get a route of this service back. It keeps serving until they run. */
function routeTakers({ claims }: Inputs, name: string, present: ServiceSpec): readonly string[] {
  const takers = siteClaimsOf(present).flatMap((claim) => claims.get(routeKey(claim)) ?? []);
  return [...new Set(takers.map((each) => each.name))].filter((other) => other !== name);
}

/** Whether a user chose the number of replicas. A rollback under load must not take them away, but it ends a stop. */
function wasScaled(stack: Stack, name: string, present: ServiceSpec): boolean {
  const counts = stack.recent.flatMap((release) => stack.specIn(release, name) ?? []).map(replicasOf);
  // `scaledFrom` records a manual scale. A number that no recent release has is a manual scale too.
  const isKept = stack.services.get(name)?.scaledFrom !== undefined;
  // A user's own rollback starts a service that was scaled to 0. That of a failed push must not.
  if (replicasOf(present) === 0) return isKept && isAutomaticRun(stack.view, stack.name);
  return isKept || (replicasOf(present) !== undefined && !counts.includes(replicasOf(present)));
}

/**
 * Makes the release's versions of its secrets and configs the current versions, so that the next deploy compares its
 * files with them.
 */
function planPayloads({ view, services }: Stack, released: ServiceSpec, spec: ServiceSpec): Part {
  const uses = payloadUses(spec.task?.container);
  const steps = uses.flatMap(({ kind, name, id }) => {
    const versions = versionsOf(view, kind, name);
    if (versions[0]?.id === id) return [];
    const others = servicesUsing(view, kind, versions).filter((each) => !services.has(each.name));
    return step(
      { action: "restore", kind, name, id },
      others.map((each) => `also for service ${each.name}`),
    );
  });
  const warnings = payloadUses(released.task?.container)
    .filter(({ id }) => !uses.some((each) => each.id === id))
    .map(({ kind, name }) => keptPayloadWarning(kind, name));
  return { steps, warnings };
}

/** The data for which an automatic rollback leaves a service alone: that of a database, or data that it would lose. */
function dataAtRisk(inputs: Inputs, service: Service, spec: ServiceSpec): string | undefined {
  const { stack, facts, nowMs } = inputs;
  const present = stack.specOf(service);
  if (!replacesAllTasks(present, spec) || !mayHaveWritten(stack, service, nowMs)) return undefined;
  const found = validateDataChange(
    stack.view,
    { cause: "rollback", before: [present], after: [spec], staying: [] },
    facts,
  );
  return found.find(({ risk }) => risk)?.data ?? databaseOf(stack, present, facts);
}

/** Checks what the steps would do to the stack's data, by comparing its specs before and after all of them. */
function validateSteps(
  { stack, target, facts, isAutomatic, nowMs }: Inputs,
  steps: readonly PlannedStep[],
): readonly ChangeFinding[] {
  const namesOf = (...actions: readonly string[]) =>
    steps.flatMap(({ action, name }) => (actions.includes(action) ? name : []));
  const changed = new Set(namesOf("update", "remove"));
  const specsOf = (isChanged: boolean) =>
    [...stack.services.values()]
      .filter(({ name }) => changed.has(name) === isChanged)
      .map((each) => stack.specOf(each));
  const after = namesOf("update", "create").flatMap((name) => stack.specIn(target, name) ?? []);
  const change = {
    cause: "rollback",
    release: target.number,
    before: specsOf(true),
    after,
    staying: specsOf(false),
  } as const;
  return validateDataChange(stack.view, change, facts).flatMap((finding): ChangeFinding | readonly [] => {
    const { service: name, data } = finding;
    const writer = stack.services.get(finding.formerService ?? "");
    if (writer === undefined) return finding;
    // The service failed at its start, so its writes must not block the rollback. A risk becomes a mere warning.
    if (!mayHaveWritten(stack, writer, nowMs)) return finding.risk ? { ...finding, remedies: undefined } : [];
    // An automatic rollback is refused if it puts written data at risk, or hands a database's files to another service.
    if (!isAutomatic || (!finding.risk && databaseOf(stack, stack.specOf(writer), facts) === undefined)) return finding;
    const text = `${writer.name} may have written to ${data}, which ${name} would ${finding.risk ? "not get" : "get back"}, so nothing was rolled back`;
    return {
      service: name,
      text,
      remedies: ["deploy a release that works", `see 'skep stack rollback --plan ${stack.name}'`],
    };
  });
}

function dataStep({ volume, release }: StoredPoint): PlannedStep {
  return step({ action: "restore", kind: "volume", name: volume, id: release.id }, [
    `as before release ${release.number}`,
  ]);
}

function migrationWarnings({ stack, target, restoresData, isAutomatic }: Inputs): readonly string[] {
  const points = pointsAfter(stack, target);
  // A restore of the data undoes the jobs of the release with the earliest restore point, and of all later ones.
  const savedAt = restoresData ? Math.min(...points.map(({ release }) => release.number)) : Infinity;
  const later = stack.releases.filter(({ number }) => number > target.number && number < savedAt);
  const ran = later.flatMap((release) => release.changed.flatMap((name) => memberOf(release, name) ?? []));
  const changed = [...stack.services.values()].filter(({ name }) => stack.changesSince(target, name).length > 0);
  const names = new Set(
    [...ran, ...(restoresData ? [] : changed)].filter((each) => stack.runsOnce(each)).map(({ name }) => name),
  );
  // A failed deploy names the command itself, after its rollback.
  const isOffered = !restoresData && !isAutomatic && points.length > 0 && points.every(({ error }) => !error);
  return [
    ...[...names].map(
      (name) => `${name} has run since release ${target.number}. If it migrated data, the rollback does not undo that.`,
    ),
    ...(isOffered ? [dataRollbackText(stack.name, target.number)] : []),
  ];
}

function step(fields: Partial<PlannedStep>, changes: readonly string[] = []): PlannedStep {
  return { ...RollbackStep.fromPartial({ kind: "service" }), ...fields, changes };
}
