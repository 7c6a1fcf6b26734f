// Decides what `service update` writes: a new revision, the old one again, or nothing new.

import { millis, parseImage, rpcError, SwarmError, type WallTime, wallTime } from "../../../base/index.ts";
import { type Service, UpdateState, type UpdateStatus } from "../../../gen/skep/v1/objects.ts";
import { type ServiceSpec, UpdateOrder } from "../../../gen/skep/v1/specs.ts";
import {
  acceptFindings,
  checkServiceLimits,
  deepEqual,
  effectiveUpdateConfig,
  hasDerivedReplicas,
  isJob,
  isUpdating,
  keepingStoredReplicas,
  keepsContainers,
  newUpdateStatus,
  notesAfterUpdate,
  replacesAllTasks,
  validateHealthTest,
  withCanariesRolledBack,
  withoutStop,
  withPin,
} from "../../../model/index.ts";
import {
  autoscaledReplicasAfterRollback,
  heldSpecOf,
  revisionOf,
  specOf,
  type Transaction,
} from "../../../store/index.ts";
import { deployerOf } from "../access/confinement/guard.ts";
import { withTaskSocket } from "../access/task-socket.ts";
import { checkReplacementsCanStart } from "../cluster/replaced-swarm.ts";
import { checkRollbackImage, withStoredImage } from "../images.ts";
import { withJobState } from "../jobs.ts";
import { checkFixedAddresses, checkNetworksExist, withNetworkIds } from "../networks/networks.ts";
import { withStrictPorts } from "../networks/strict-ports.ts";
import { withStoredOrder } from "../payloads/order.ts";
import { checkSecretsNotRevoked } from "../payloads/revocations.ts";
import { checkPayloadsExist, checkRollbackPayloads } from "../payloads/users.ts";
import { checkPreviewSpec } from "../previews/rules.ts";
import { recordSpec } from "../projects/services.ts";
import { withManualScale } from "../releases/manual.ts";
import { staysOnRollback } from "../releases/unsent.ts";
import { checkVersion } from "../requests/version.ts";
import { checkTaskCapacity } from "../services/capacity.ts";
import { type StopOptions } from "../services/stop-options.ts";
import { withPairing } from "../services/unpairing.ts";
import { recordRoutes, type SpecSource } from "../sites/protection.ts";
import { checkEndpoint, withCheckedEndpoint } from "../sites/sites.ts";
import { recordDirectories } from "../volumes/mounted-directories.ts";
import { keepUnnamedVolumes } from "../volumes/unnamed.ts";
import { type DataValidation, validateMountedData } from "../volumes/validation.ts";
import { withRollout } from "./canaries.ts";
import { withLastGood, withRunningUpdate } from "./last-good.ts";
import { previousSpecOf, putRevision } from "./revisions.ts";
import { rollbackTarget, withSafeFallbacks } from "./rollback-secrets.ts";

export interface UpdateOptions {
  /** Whether to go back to the spec before this one. Then the spec in the request does not count. */
  readonly rollback: boolean;
  /** The spec whose registry credentials are used if the new one brings none. */
  readonly registryAuthFrom: "spec" | "previous-spec";
  /** True: stored credentials stay only with their registry. A deployer could read them at a registry of its own. */
  readonly bindsAuthToRegistry?: boolean;
  /** The version of the store at which the stack's deploy began. Absent: the update is not part of a deploy. */
  readonly deploySince?: number | undefined;
  readonly source?: SpecSource | undefined;
  /** Whether the replicas come from the Compose file of a deploy that has the stack's lock. */
  readonly hasFileReplicas?: boolean;
  /** Whether the same transaction stops the service, so that no task starts. */
  readonly isStopped?: boolean;
  /** Whether a forced update only restarts the tasks, so that a Compose project keeps its containers. */
  readonly isRestart?: boolean;
  readonly stop?: StopOptions | undefined;
  /** The time of the request. */
  readonly nowMs: number;
  readonly data?: DataValidation | undefined;
}

export function updateService(
  tx: Transaction,
  id: string,
  version: number,
  requested: ServiceSpec,
  options: UpdateOptions,
): void {
  const service = tx.table("service").get(id);
  if (service === undefined) throw new SwarmError("NotFound", `service ${id} not found`);
  // The spec as clients see it, with the labels of the access rules that are in force.
  const current = heldSpecOf(tx, service);
  if (service.oneOffOf)
    throw new SwarmError(
      "FailedPrecondition",
      `service ${service.name} belongs to a 'service run', and cannot be updated`,
    );
  checkImmutableFields(current, requested);
  checkVersion(service, version);
  if (options.rollback) return rollBack(tx, withOverlap(tx, service, options.data), wallTime(options.nowMs));
  const isDeploy = options.hasFileReplicas === true;
  // An automatic deploy keeps a manual scale, and a scale may detach a sidecar from the source of its `volumes_from`.
  const { spec: scaled, scaledFrom } = withManualScale(tx, service, current, requested, isDeploy);
  const asked = withPairing(tx, scaled, current, isDeploy);
  checkServiceLimits(asked, current);
  deployerOf(tx)?.requireAsked(asked, current);
  checkPreviewSpec(tx, asked, current);
  checkTaskCapacity(tx, asked, current);
  checkPayloadsExist(tx, asked, current);
  checkSecretsNotRevoked(tx, asked, current);
  acceptFindings(validateMountedData(tx, asked, current));
  validateHealthTest(asked, current);
  const resolved = withNetworkIds(tx, withStoredImage(tx, withStoredOrder(asked, current), current));
  const completed = withRegistryAuth(tx, service, resolved, options);
  const spec = withCheckedEndpoint(tx, id, completed, options.nowMs, current);
  checkFixedAddresses(tx, id, spec, current);
  // A deploy sends each service once. If this one has changed since the deploy began, this update is not part of it.
  const deploySince = service.specVersion > (options.deploySince ?? 0) ? undefined : options.deploySince;
  recordRoutes(tx, { serviceId: id, before: current, after: spec, deploySince, source: options.source });
  recordDirectories(tx, { before: current, after: spec, searched: options.data?.searched }, options.nowMs);
  // Docker's `stack deploy` consists of updates, and a deploy starts a stopped stack.
  const started = withoutStop(
    withOverlap(tx, service, replacesAllTasks(current, spec) ? options.data : undefined),
    current,
    options.nowMs,
  );
  putSpec(
    tx,
    withJobState(tx, { ...started, scaledFrom, isPlaceholder: undefined }, spec, options.nowMs),
    current,
    spec,
    undefined,
    { isRestart: options.isRestart === true, isRequested: true },
  );
  recordSpec(tx, { before: service.isPlaceholder ? undefined : current, after: spec }, options.nowMs);
}

/**
 * Lets the update of this transaction start new tasks before the old ones stop, if the check of its data has found that
 * the tasks only read their directories.
 */
export function withOverlap(tx: Transaction, service: Service, data: DataValidation | undefined): Service {
  return { ...service, onlyReadVersion: data?.mayOverlap ? tx.version + 1 : undefined };
}

function checkImmutableFields(current: ServiceSpec, asked: ServiceSpec): void {
  if (current.mode?.$case !== asked.mode?.$case) {
    throw rpcError("Unimplemented", "service mode change is not allowed");
  }
  if (current.annotations?.name !== asked.annotations?.name) {
    throw rpcError("Unimplemented", "renaming services is not supported");
  }
}

/**
 * Stores a new spec. An equal spec makes no new revision, so history and rollback stay as they were. It is still an
 * update, so a paused update continues. A job has no earlier spec to go back to.
 */
export function putSpec(
  tx: Transaction,
  service: Service,
  current: ServiceSpec,
  asked: ServiceSpec,
  updateStatus?: UpdateStatus,
  { hasCanaries = true, isRestart = false, isRequested = false } = {},
): void {
  const stored = revisionOf(tx, service.id, service.revision).spec;
  // Fill in the stored fields that no client sends. An autoscaled service keeps its stored number of replicas.
  const whole = withTaskSocket(keepingStoredReplicas(withPin(asked, stored), stored), stored);
  const spec = isRequested ? withStrictPorts(tx, whole, stored, isRestart) : whole;
  checkReplacementsCanStart(tx, service, spec);
  const autoscaledReplicas = hasDerivedReplicas(spec) ? service.autoscaledReplicas : undefined;
  const restarts = restartsAfter(service, stored, spec, isRestart);
  const touched = { ...service, ...restarts, specVersion: tx.version + 1, updateStatus, autoscaledReplicas };
  // Stores the row, after deciding on canaries, letting a running update continue, and replacing revoked secrets in the
  // revisions that a failure would return to.
  const put = (row: Service): void => {
    const rolling = withRunningUpdate(tx, service, hasCanaries ? withRollout(tx, service, row) : row);
    tx.put("service", withSafeFallbacks(tx, rolling, stored));
  };
  keepUnnamedVolumes(tx, service.id, spec);
  if (deepEqual(stored, spec)) return put(touched);
  const revision = service.lastRevision + 1;
  putRevision(tx, service.id, revision, spec);
  const previous = isJob(spec) ? {} : { previousRevision: service.revision };
  const notes = notesAfterUpdate(service, current, spec);
  const revised = { ...touched, ...previous, notes, revision, lastRevision: revision, rolledBack: undefined };
  put(withLastGood(tx, service, revised));
}

/**
 * The range of `ForceUpdate` values that only restarts have gone through. Tasks within it may reuse each other's
 * containers. Any other change of the value clears the range, because other clients may set it to anything.
 */
function restartsAfter(
  { restartedFrom, restartedTo }: Service,
  before: ServiceSpec,
  after: ServiceSpec,
  isRestart: boolean,
): Pick<Service, "restartedFrom" | "restartedTo"> {
  const count = before.task?.forceUpdate ?? 0;
  const next = after.task?.forceUpdate ?? 0;
  if (next === count) return { restartedFrom, restartedTo };
  // A file that asks for start-first wants no downtime, which takes a second container.
  const { order, isDefaultOrder } = effectiveUpdateConfig(after, false);
  return isRestart && keepsContainers(after) && (isDefaultOrder || order !== UpdateOrder.START_FIRST)
    ? { restartedFrom: Math.min(count, restartedFrom ?? count), restartedTo: Math.max(next, restartedTo ?? next) }
    : { restartedFrom: undefined, restartedTo: undefined };
}

function rollBack(tx: Transaction, service: Service, now: WallTime): void {
  // The user's deploy has just failed before it changed this service, so there is nothing to undo yet.
  if (staysOnRollback(tx, service, tx.author, millis(now))) {
    // The new `specVersion` makes the next rollback go to the previous spec. The status stays while an update runs, or
    // after a user's rollback, because that may be what blocks the stack's automatic deploys.
    const updateStatus = isUpdating(service) || service.rolledBack?.user ? service.updateStatus : undefined;
    return tx.put("service", { ...service, specVersion: tx.version + 1, updateStatus });
  }
  const { previousRevision } = service;
  if (previousRevision === undefined) {
    throw rpcError("FailedPrecondition", `service ${service.id} does not have a previous spec`);
  }
  returnToRevision(tx, service, previousRevision, now);
}

export function returnToRevision(tx: Transaction, given: Service, asked: number, now: WallTime): void {
  const { service, revision } = rollbackTarget(tx, given, asked);
  const { spec } = revisionOf(tx, service.id, revision);
  deployerOf(tx)?.requireSpec(spec, specOf(tx, service));
  checkReplacementsCanStart(tx, service, spec);
  checkRollbackPayloads(tx, spec);
  checkRollbackImage(tx, spec, specOf(tx, service));
  checkNetworksExist(tx, spec);
  acceptFindings(validateMountedData(tx, spec, specOf(tx, service)));
  checkEndpoint(tx, service.id, spec);
  recordDirectories(tx, { before: specOf(tx, service), after: spec }, millis(now));
  keepUnnamedVolumes(tx, service.id, spec);
  const returned = withLastGood(tx, service, {
    ...service,
    specVersion: tx.version + 1,
    revision,
    previousRevision: service.revision,
    notes: notesAfterUpdate(service, specOf(tx, service), spec),
    updateStatus: rollbackStarted(now),
    rolledBack: { isAutomatic: false, user: tx.author ?? "" },
    autoscaledReplicas: autoscaledReplicasAfterRollback(tx, service, spec),
  });
  const row = service.updateStatus?.canary ? withCanariesRolledBack(returned, millis(now)) : returned;
  tx.put("service", withSafeFallbacks(tx, row));
  recordSpec(tx, { before: specOf(tx, service), after: spec, isRollback: true }, millis(now));
}

/** The status of a rollback that a user asked for. */
export function rollbackStarted(now: WallTime): UpdateStatus {
  return newUpdateStatus(UpdateState.ROLLBACK_STARTED, now, "manually requested rollback");
}

/** Keeps the stored credentials in an update without any. Clients never see them, so they cannot resend them. */
function withRegistryAuth(
  tx: Transaction,
  service: Service,
  spec: ServiceSpec,
  { registryAuthFrom, bindsAuthToRegistry }: UpdateOptions,
): ServiceSpec {
  const { task } = spec;
  if (task?.container === undefined || task.container.registryAuth !== "") return spec;
  const authSource = registryAuthFrom === "spec" ? specOf(tx, service) : previousSpecOf(tx, service);
  if (authSource === undefined) throw new SwarmError("Unknown", "service does not have a previous spec");
  const { registryAuth = "", image = "" } = authSource.task?.container ?? {};
  if (bindsAuthToRegistry && parseImage(image)?.domain !== parseImage(task.container.image)?.domain) return spec;
  return { ...spec, task: { ...task, container: { ...task.container, registryAuth } } };
}
