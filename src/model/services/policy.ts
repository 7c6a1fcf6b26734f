// The restart and update settings of a service, with Docker's defaults filled in.

import { millis, type WallTime } from "../../base/index.ts";
import { type Service, UpdateState, type UpdateStatus } from "../../gen/skep/v1/objects.ts";
import {
  PublishMode,
  RestartCondition,
  type RestartPolicy,
  type ServiceSpec,
  type UpdateConfig,
  UpdateFailureAction,
  UpdateOrder,
} from "../../gen/skep/v1/specs.ts";
import { sidecarLabel } from "../labels/groups.ts";
import { singleWriterDataOf } from "../volumes/uses.ts";

export const defaultRestartDelayMs = 5_000;
export const defaultMonitorMs = 5_000;

/** A restart policy without missing values. */
export interface EffectiveRestart {
  readonly condition: RestartCondition;
  readonly delayMs: number;
  /** 0: without limit. */
  readonly maxAttempts: number;
  /** 0: attempts are counted forever. */
  readonly windowMs: number;
}

/** Fills in the defaults. Without a policy a task is always restarted, 5 s after it ended. */
export function effectiveRestartPolicy(policy: RestartPolicy | undefined): EffectiveRestart {
  return {
    condition: policy?.condition ?? RestartCondition.ANY,
    delayMs: policy?.delay === undefined ? defaultRestartDelayMs : millis(policy.delay),
    maxAttempts: policy?.maxAttempts ?? 0,
    windowMs: millis(policy?.window),
  };
}

/** The policy for a service's tasks. In jobs `any` means `on-failure`, because a completed task is done. */
export function serviceRestartPolicy(spec: ServiceSpec): EffectiveRestart {
  const policy = effectiveRestartPolicy(spec.task?.restart);
  const condition = isJob(spec) && policy.condition === RestartCondition.ANY ? RestartCondition.ON_FAILURE : undefined;
  return condition === undefined ? policy : { ...policy, condition };
}

/** Update settings without missing values. */
export interface EffectiveUpdate {
  /** 0: all slots at once. */
  readonly parallelism: number;
  readonly delayMs: number;
  readonly monitorMs: number;
  readonly maxFailureRatio: number;
  readonly failureAction: UpdateFailureAction;
  readonly order: UpdateOrder;
  /** Skep chose the order. A start-first slot then turns stop-first if no node has capacity for both tasks. */
  readonly isDefaultOrder: boolean;
  readonly isDefaultAction: boolean;
}

/**
 * The settings of an update or, while rolling back, those of a rollback. By default, a service with a *site* (a route
 * in the built-in proxy) uses start-first and rolls back on failure, and a rollback uses the order of updates. A
 * service with data that only one task may write is replaced stop-first, whatever the spec says, unless its tasks have
 * only read that data (`onlyReads`, see `updatesReaders`).
 */
export function effectiveUpdateConfig(spec: ServiceSpec, rollingBack: boolean, onlyReads = false): EffectiveUpdate {
  const config = rollingBack ? spec.rollback : spec.update;
  const action = config?.isFailureActionUnset ? undefined : config?.failureAction;
  // Two tasks of a sidecar would compete for the ports of one network namespace.
  const order = sidecarLabel.of(spec) ? UpdateOrder.STOP_FIRST : (askedOrder(config) ?? defaultOrder(spec));
  return {
    parallelism: config?.parallelism ?? 1,
    delayMs: millis(config?.delay),
    monitorMs: config?.monitor === undefined ? defaultMonitorMs : millis(config.monitor),
    maxFailureRatio: config?.maxFailureRatio ?? 0,
    failureAction: action ?? (spec.sites && !rollingBack ? UpdateFailureAction.ROLLBACK : UpdateFailureAction.PAUSE),
    order: onlyReads || singleWriterDataOf(spec) === undefined ? order : UpdateOrder.STOP_FIRST,
    isDefaultOrder: askedOrder(config) === undefined,
    isDefaultAction: action === undefined,
  };
}

/** Whether the running update replaces tasks that had not written to their directories, so that it may start first. */
export function updatesReaders({ onlyReadVersion, specVersion, updateStatus }: Service): boolean {
  const state = updateStatus?.state ?? UpdateState.UPDATING;
  return onlyReadVersion === specVersion && (state === UpdateState.UPDATING || state === UpdateState.ROLLBACK_STARTED);
}

function askedOrder(config: UpdateConfig | undefined): UpdateOrder | undefined {
  return config?.isOrderUnset ? undefined : config?.order;
}

function defaultOrder(spec: ServiceSpec): UpdateOrder {
  if (fixedHostPortOf(spec) !== undefined) return UpdateOrder.STOP_FIRST;
  return askedOrder(spec.update) ?? (spec.sites ? UpdateOrder.START_FIRST : UpdateOrder.STOP_FIRST);
}

/** A port that a task binds on its host, so that no second task fits there. */
export function fixedHostPortOf({ endpoint }: ServiceSpec): number | undefined {
  return endpoint?.ports.find(({ publishMode, publishedPort }) => publishMode === PublishMode.HOST && publishedPort > 0)
    ?.publishedPort;
}

/** The replicas of a replicated service; undefined for the other modes. */
export function replicasOf(spec: ServiceSpec): number | undefined {
  return spec.mode?.$case === "replicated" ? spec.mode.value.replicas : undefined;
}

/** Whether the service's tasks end by themselves, once for each execution. */
export function isJob({ mode }: ServiceSpec): boolean {
  return mode?.$case === "replicatedJob" || mode?.$case === "globalJob";
}

/** Whether the service has one task on each node, so that the node is the slot. */
export function isGlobal({ mode }: ServiceSpec): boolean {
  return mode?.$case === "global" || mode?.$case === "globalJob";
}

/** Whether an update or a rollback is under way, neither paused nor completed. */
export function isUpdating(service: Service): boolean {
  const state = service.updateStatus?.state;
  return state === UpdateState.UPDATING || state === UpdateState.ROLLBACK_STARTED;
}

/** Whether a failure has paused the update or the rollback. Users and canaries pause updates, too. */
export function isPausedByFailure({ updateStatus: status }: Service): boolean {
  const isPaused = status?.state === UpdateState.PAUSED || status?.state === UpdateState.ROLLBACK_PAUSED;
  return isPaused && !status.isPausedByUser && !status.canary;
}

/** The last good revision, while the current revision has not worked yet. */
export function fallbackRevisionOf({ revision, lastGoodRevision }: Service): number | undefined {
  return lastGoodRevision === revision ? undefined : lastGoodRevision;
}

/**
 * Whether a failure of the update would roll it back. If rollback is only the default action, and not the user's
 * choice, it also takes an earlier revision that is known to have worked.
 */
export function rollsBackOnFailure(service: Service, spec: ServiceSpec): boolean {
  const { failureAction, isDefaultAction } = effectiveUpdateConfig(spec, false);
  if (failureAction !== UpdateFailureAction.ROLLBACK || service.previousRevision === undefined) return false;
  if (service.updateStatus?.state === UpdateState.ROLLBACK_STARTED) return false;
  return !isDefaultAction || service.lastGoodRevision !== undefined;
}

/** The status of an update or rollback that begins now. */
export function newUpdateStatus(state: UpdateState, startedAt: WallTime, message: string): UpdateStatus {
  return { state, startedAt, completedAt: undefined, message, total: 0, done: 0, failed: 0 };
}

/** The longest `monitor` time for which `node update --wait` verifies a replacement. */
const drainMonitorMaxMs = 60_000;

/** How long a replacement must run before its slot counts as having left a drained node. */
export function drainMonitorMs(spec: ServiceSpec): number {
  return Math.min(drainMonitorMaxMs, effectiveUpdateConfig(spec, false).monitorMs);
}
