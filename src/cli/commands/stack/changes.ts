// Compares a stack with the swarm. The leader tries each service, and then all changes together, so a refusal comes
// before any change.

import { escapeControls } from "../../../base/index.js";
import type { StackService, Takeover } from "../../../compose/index.js";
import {
  type Convergence,
  imageOf,
  isJob,
  type Plan,
  type PlanRequest,
  type Service,
  type ServiceSpec,
  withTemplate,
} from "../../../docker/index.js";
import { sidecarLabel } from "../../../model/index.js";
import type { Client } from "../../client.js";
import type { CommandContext } from "../../command.js";
import { CliError, DaemonError } from "../../errors.js";
import type { FlagValues } from "../../flags/flag.js";
import { allInOrder } from "../../parallel.js";
import { ConvergencePoller } from "../../progress/convergence.js";
import { checkRotations, manualScaleOf } from "../releases/manual.js";
import { whenUnlocked } from "../releases/when-unlocked.js";
import { requireKnownLabels } from "../service/label-flags.js";
import { requireSameDefaults } from "./defaults.js";
import { type changeFlags, resolveImageModes } from "./deploy-flags.js";
import type { ReadStack } from "./files.js";
import { withUsableAddresses } from "./fixed-addresses.js";
import { validateData, withFoldersJoined } from "./folders.js";
import { withUsableGroups } from "./groups.js";
import { Images } from "./image-choice.js";
import { byName, listStackObjects, objectName } from "./members.js";
import type { PlannedMount } from "./mounts/describe.js";
import { ProjectFiles } from "./mounts/project-files.js";
import { withErrorOrigin } from "./origin.js";
import { checkPreviewNetworks } from "./preview-names.js";
import { type ResourceChanges, resourceChanges } from "./resources.js";
import { type Candidate, type ServiceChange } from "./service-change.js";
import { siteTrial, withoutTrialSites } from "./site-trial.js";
import {
  hasClientLabel,
  keepEquivalentValues,
  payloadKey,
  payloadKeysOf,
  portKey,
  wholeSpecPrefix,
  withClearedAddresses,
  withClientLabel,
  withForceUpdate,
  withNetworkNames,
  withPayloadIds,
} from "./specs.js";
import { type KnownPlans, planTogether, planUnchanged } from "./together.js";

/** With its suffix, the name of a trial has the 63 characters that a name may have. */
const trialNameLength = 57;

export interface StackChanges {
  readonly resources: ResourceChanges;
  readonly services: readonly ServiceChange[];
  /** Services of the stack that the file no longer has. */
  readonly orphans: readonly Service[];
  /** Services of the file and of the swarm that this deploy leaves alone. */
  readonly unselected?: readonly StackService[];
  readonly leftBehind: ProjectFiles["leftBehind"];
  readonly takeover: Takeover;
  /** By the name of each service. */
  readonly mounts: ReadonlyMap<string, readonly PlannedMount[]>;
  /** What the deploy does to data. The leader repeats some of them for single services. */
  readonly warnings: readonly string[];
}

type ChangeOptions = FlagValues<typeof changeFlags> & {
  readonly auto?: number | undefined;
  readonly expires?: number | undefined;
  readonly quiet?: boolean | undefined;
  readonly timeoutMs?: number | undefined;
  readonly isPlan?: boolean;
  /** Whether the file has this service, although the deploy does not include it. */
  readonly spares?: (service: Service) => boolean;
  /** Returns a further reason to replace the service's tasks. */
  readonly restartCause?: (service: Service, convergence: Convergence | undefined) => string | undefined;
};

interface StackFacts {
  readonly restartCause: ChangeOptions["restartCause"];
  readonly isAuto: boolean;
  readonly client: Client;
  readonly resources: ResourceChanges;
  /** The ports that this deploy frees, each with the name of its service. */
  readonly freed: ReadonlyMap<string, string>;
  readonly convergences: ReadonlyMap<string, Convergence>;
  readonly earlier: Map<string, ServiceChange>;
  /** By the name of a service: the paths whose new content a plan has not sent. */
  readonly unsentFiles: ReadonlyMap<string, readonly string[]>;
}

/** What the deploy provides before it changes a service. */
type Provided = Pick<StackFacts, "resources" | "freed" | "unsentFiles">;

export async function stackChanges(
  stack: ReadStack,
  flags: ChangeOptions,
  parts: CommandContext,
): Promise<StackChanges> {
  const { "resolve-image": resolve = "always", timeoutMs } = flags;
  if (!resolveImageModes.includes(resolve))
    throw new CliError(`Invalid option ${resolve} for flag --resolve-image: use always, changed or never`);
  const { client } = parts;
  const [members, resources, grouped] = await allInOrder([
    readMembers(stack, client),
    resourceChanges(stack, parts),
    withUsableGroups(stack, parts),
  ]);
  if (flags.expires !== undefined) await checkPreviewNetworks(stack, client);
  const isAuto = flags.auto !== undefined;
  const overwritten = checkRotations(stack.name, resources.payloads, isAuto);
  const images = new Images(stack.name, flags, parts);
  const known = new Map(members.map((service) => [objectName(service), service]));
  const files = new ProjectFiles(
    {
      read: stack,
      members,
      untracked: flags["send-untracked"] ?? [],
      isAuto,
      isPreview: flags.expires !== undefined,
      isPlan: !!flags.isPlan,
      isQuiet: !!flags.quiet,
    },
    parts,
  );
  const withCopies = await files.withCopies(await withUsableAddresses(grouped, members, parts));
  const covered = members.filter((service) => !flags.spares?.(service));
  const prunesAll = flags.prune === true && covered.length === members.length;
  const validate = () => validateData(withCopies, members, prunesAll, parts);
  const { denial, ...validated } = await whenUnlocked(stack.name, validate, timeoutMs, parts.io, "another stack");
  const kept = await files.withSyncedFiles(validated.stack);
  const { warnings, note } = withFoldersJoined(
    validated.warnings.filter((text) => !files.isSynced(validated.newFolders?.get(text))),
    validated,
  );
  if (note !== undefined && !flags.quiet) parts.io.stderr.write(`${escapeControls(note)}\n`);
  const candidates = await Promise.all(kept.services.map((service) => toCandidate(service, known, images)));
  const wanted = new Map(stack.services.map(({ name, spec }) => [name, spec]));
  const changing = covered.filter((service) => flags.prune === true || wanted.has(objectName(service)));
  const provided: Provided = { resources, freed: freedPorts(changing, wanted), unsentFiles: files.unsent };
  await requireKnownLabels(
    client,
    candidates.map(({ spec, present }) => ({ spec, before: present?.Spec })),
  );
  const updates = candidates.flatMap((each) => plainUpdateOf(each, provided) ?? []);
  // The poll comes last, because the steps above may take minutes.
  const [convergences, unchanged] = await allInOrder([
    new ConvergencePoller({ stack: stack.name }, parts).poll(),
    planUnchanged(updates, client),
  ]);
  const { restartCause } = flags;
  const facts: StackFacts = { ...provided, isAuto, client, convergences, restartCause, earlier: new Map() };
  for (const candidate of candidates)
    facts.earlier.set(candidate.name, await planServiceChange(candidate, facts, unchanged));
  if (denial) throw denial;
  const orphans = covered.filter((service) => !wanted.has(objectName(service)));
  const pruned = flags.prune === true ? orphans : [];
  for (const orphan of pruned) await requireRightToRemove(orphan, client);
  const rotated = resources.payloads.flatMap(({ action, name }) => (action === "rotate" ? name : []));
  const { services, dropped = [] } = await planTogether([...facts.earlier.values()], pruned, rotated, client);
  const present = candidates.flatMap(({ present }) =>
    present && !hasClientLabel(present.Spec) ? withNetworkNames(present.Spec, resources.networkNames) : [],
  );
  const takeover = await stack.takeover(present);
  for (const warning of takeover.warnings) parts.io.stderr.write(`WARNING: ${warning}\n`);
  const scaled = candidates.flatMap((each) => manualScaleOf(each, isAuto)?.warning ?? []);
  const losses = services.flatMap(({ action, plan }) => (action === "keep" ? [] : (plan.Losses ?? [])));
  return {
    resources,
    takeover,
    services,
    orphans,
    mounts: files.mounts,
    leftBehind: files.leftBehind,
    warnings: [
      ...(await selinuxWarnings(stack, client)),
      ...warnings,
      ...losses,
      ...dropped,
      ...overwritten,
      ...scaled,
    ],
  };
}

async function readMembers(stack: ReadStack, client: Client): Promise<readonly Service[]> {
  const all = await listStackObjects(stack.name, "services", client, { status: true });
  const members = byName(all).filter(({ OneOffOf }) => !OneOffOf);
  await requireSameDefaults(stack, members, client);
  return members;
}

/** Only the manager's engine is asked. `doctor` reports SELinux on the other nodes. */
async function selinuxWarnings({ selinuxWarnings }: ReadStack, client: Client): Promise<readonly string[]> {
  if (selinuxWarnings.length === 0) return [];
  const info = await client.get<{ readonly SecurityOptions?: readonly string[] }>("/info").catch(() => undefined);
  return info?.SecurityOptions?.includes("name=selinux") ? selinuxWarnings : [];
}

/** Checks the right to remove a service by asking for a plan, which needs the same rights. */
async function requireRightToRemove({ ID }: Service, client: Client): Promise<void> {
  await client.post("/skep/v1/services/plan", { body: { Service: ID } }).catch((error: unknown) => {
    if (!(error instanceof DaemonError) || error.status === 403) throw error;
  });
}

async function toCandidate(
  service: StackService,
  known: ReadonlyMap<string, Service>,
  images: Images,
): Promise<Candidate> {
  const { name, precedes } = service;
  const present = known.get(name);
  // A step gets the digest of its service. A newer one would migrate the data for a release that does not come.
  const owner = precedes?.sharesImage ? known.get(precedes.service) : present;
  const { spec: pinned, ...faults } = service.isPinned
    ? { spec: service.spec }
    : await images.choose(service, present?.Spec, service.currentBuild ?? owner?.Spec);
  const { RunningTasks = 0, DesiredTasks = 0 } = present?.ServiceStatus ?? {};
  const spec = present
    ? keepEquivalentValues(withClearedAddresses(pinned, present.Spec), present.Spec, RunningTasks >= DesiredTasks)
    : pinned;
  // The mark alone is no reason for an update.
  return {
    ...service,
    spec: present && hasClientLabel(present.Spec) ? withClientLabel(spec) : spec,
    present,
    auth: await images.auth(imageOf(spec)),
    ...faults,
  };
}

function freedPorts(
  services: readonly Service[],
  wanted: ReadonlyMap<string, ServiceSpec>,
): ReadonlyMap<string, string> {
  const freed = services.flatMap((service) => {
    const kept = new Set(wanted.get(objectName(service))?.EndpointSpec?.Ports?.map(portKey));
    const published = service.Spec.EndpointSpec?.Ports?.map(portKey) ?? [];
    return published.filter((port) => !kept.has(port)).map((port) => [port, objectName(service)] as const);
  });
  return new Map(freed);
}

/** The request for the plan of a service that may be unchanged. */
function plainUpdateOf({ spec, present }: Candidate, facts: Provided): PlanRequest | undefined {
  if (present === undefined) return undefined;
  const sites = siteTrial(spec, present.Spec, facts.resources, facts.freed);
  const { trial, pending } = dryRunSpec({ ...spec, Labels: sites.labels }, facts);
  return pending.length + sites.pending.length === 0 ? { Service: present.ID, Spec: trial } : undefined;
}

async function planServiceChange(candidate: Candidate, facts: StackFacts, known: KnownPlans): Promise<ServiceChange> {
  const { present } = candidate;
  const restarts = restartCauses(candidate, facts);
  const spec = restarts.length > 0 ? withForceUpdate(candidate.spec) : candidate.spec;
  const sites = siteTrial(spec, present?.Spec, facts.resources, facts.freed);
  const { trial: dryRun, pending: lacking } = dryRunSpec({ ...spec, Labels: sites.labels }, facts);
  const pending = [...lacking, ...sites.pending];
  const holders = (spec.EndpointSpec?.Ports ?? []).flatMap((port) => facts.freed.get(portKey(port)) ?? []);
  const after = [...holders, ...sites.after];
  // The leader checks a deployer's rights to the parts that the trial lacks.
  const final = pending.length > 0 ? { FinalSpec: spec } : {};
  const ask = async (request: object, batch?: KnownPlans): Promise<Plan> => {
    const body = { ...request, ...final };
    const path = `${wholeSpecPrefix}/skep/v1/services/plan`;
    return withoutTrialSites(
      batch?.(body) ?? (await withErrorOrigin(candidate, facts.client.post<Plan>(path, { body }))),
      sites,
    );
  };
  const change = { ...candidate, spec, after, causes: [], request: { Spec: dryRun, ...final } };
  if (present === undefined) {
    const causes = facts.unsentFiles.get(candidate.name)?.map((path) => `the deploy sends ${path}`) ?? [];
    return { ...change, action: "create", causes, plan: await ask({ Spec: dryRun }) };
  }
  // A sidecar takes its owner's mode.
  const isSidecar = spec.TaskTemplate.ContainerSpec?.Labels?.[sidecarLabel.name] !== undefined;
  // `compose run` creates a service without replicas, whatever its mode will be.
  const isUnstarted = present.Spec.Mode.Replicated?.Replicas === 0;
  if (
    isJob(present.Spec) !== isJob(spec) ||
    ((isSidecar || isUnstarted) && !present.Spec.Mode.Global !== !spec.Mode.Global)
  ) {
    await withErrorOrigin(candidate, requireRightToRemove(present, facts.client));
    // The old service still has the name and the ports.
    const Name = `${candidate.name.slice(0, trialNameLength)}-trial`;
    const plan = await ask({ Spec: { ...dryRun, Name, EndpointSpec: {} }, FinalSpec: spec });
    return { ...change, action: "replace", plan: { ...plan, Name: candidate.name } };
  }
  // A forced update stands in for the parts that the trial lacks. A site's own secret replaces no task.
  const isSiteNew = sites.after.length > 0;
  const request = {
    ...final,
    Service: present.ID,
    Spec: lacking.length > 0 || isSiteNew ? withForceUpdate(dryRun) : dryRun,
  };
  const scale = manualScaleOf(candidate, facts.isAuto)?.isKept === false ? ["its replicas follow the file again"] : [];
  const causes = [...pending, ...restarts, ...scale, ...stateCauses(present, candidate, facts)];
  // A spec that is sent again needs its own plan, because the batch omits the refusals that protect data.
  const plan = await ask(request, causes.length === 0 ? known : undefined);
  const Changes = plan.Changes.filter(({ Field }) => Field !== "TaskTemplate.ForceUpdate");
  return {
    ...change,
    action: Changes.length + causes.length === 0 ? "keep" : "update",
    request,
    plan: { ...plan, Changes },
    causes,
  };
}

/** The reasons to replace the tasks even if the spec is the same. */
function restartCauses({ present, dependencies }: Candidate, facts: StackFacts): readonly string[] {
  const causes = dependencies
    .filter(({ service, restarts }) => restarts && facts.earlier.get(service)?.plan.Rollout)
    .map(({ service }) => `${service} gets new tasks`);
  const requested = present && facts.restartCause?.(present, facts.convergences.get(present.ID));
  if (requested) return [...causes, requested];
  const hasGivenUp = present && !isJob(present.Spec) && facts.convergences.get(present.ID)?.Outcome === "failed";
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

/** Each update runs a job again. So a job that has completed gets no update for a new login alone. */
function stateCauses(service: Service, { auth }: Candidate, facts: StackFacts): readonly string[] {
  const { Spec, ServiceStatus, UpdateStatus } = service;
  if (
    isJob(Spec) &&
    facts.convergences.get(service.ID)?.Reason !== "scheduled" &&
    !(service.Stopped && Spec.Labels?.["skep.cron"])
  ) {
    const { RunningTasks = 0, DesiredTasks = 0, CompletedTasks = 0 } = ServiceStatus ?? {};
    const total = Spec.Mode.ReplicatedJob?.TotalCompletions ?? Math.max(1, DesiredTasks + CompletedTasks);
    return RunningTasks === 0 && CompletedTasks < total ? ["the job has not completed"] : [];
  }
  if (facts.convergences.get(service.ID)?.Outcome === "completed") return [];
  const isDeliberate = UpdateStatus?.Canary !== undefined || UpdateStatus?.PausedByUser;
  if (UpdateStatus?.State?.endsWith("paused") && !isDeliberate) return ["the last update is paused"];
  const isRestarting = !isDeliberate && !isJob(Spec) && facts.convergences.get(service.ID)?.Reason === "restarting";
  if (isRestarting) return ["a task waits for its restart, and the deploy ends its backoff"];
  return auth === undefined ? [] : ["the registry login is sent again"];
}
