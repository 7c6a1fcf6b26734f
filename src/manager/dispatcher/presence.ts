// The state machine for one node's liveness on the leader. From its heartbeats and its session, it derives whether the
// node is READY or DOWN. Pure.

import { millis, truncate, type WallTime } from "../../base/index.ts";
import type { EngineHealth } from "../../gen/skep/v1/dispatcher.ts";
import { type DiskFault, NodeState, type NodeStatus, type ResumingTasks } from "../../gen/skep/v1/objects.ts";
import { deepEqual, slackMsOf } from "../../model/index.ts";
import { tooOldText } from "../../store/index.ts";

/** A daemon that announced a restart may be away for this long. */
export const restartGraceMs = 30_000;
/** An engine may be silent for this long before its node is DOWN. */
export const engineGraceMs = 15_000;

/** Docker's text for a node that fell silent. */
export const heartbeatFailure = "heartbeat failure";
const leftMessage = "node is shutting down or leaving the swarm";
const shutdownMessage = "host is shutting down";
const faultLengthMax = 1_000;
/** Tasks of a rebooted node that get traffic again one by one; any more wait for each other. */
const resumingTasksMax = 1_000;

/** All times are monotonic milliseconds of this leader. */
export type Presence =
  /** The node has a session, or had one that broke: heartbeats are expected. */
  | {
      readonly kind: "present";
      readonly lastBeatMs: number;
      readonly dueMs: number;
      readonly hasExtendedGrace: boolean;
      readonly engine: EngineOutage | undefined;
    }
  /** The node was READY when this leader began, and has not come yet. */
  | {
      readonly kind: "expected";
      readonly lastBeatMs: number;
      readonly dueMs: number;
      readonly hasExtendedGrace: boolean;
    }
  | {
      readonly kind: "restarting";
      readonly diskFault?: DiskFault | undefined;
      readonly dueMs: number;
      readonly message: string;
      readonly limitMs: number;
    }
  /** The node keeps asking for a session, but its release is too old. */
  | { readonly kind: "refused"; readonly dueMs: number }
  /** `isSilent`: the node fell silent without notice. `hasLeft`: it said that it shuts down or leaves. */
  | {
      readonly kind: "lost";
      readonly lastBeatMs: number;
      readonly message: string;
      readonly isSilent: boolean;
      readonly hasLeft?: true;
      readonly isTooOld?: true;
      /** The node fell silent together with most others. */
      readonly isMassFailure?: true;
    };

export interface EngineOutage {
  readonly downAtMs: number;
  readonly error: string;
}

/** The status that a node should have. */
export interface NodeCondition {
  readonly state: NodeState;
  readonly message: string;
  readonly suspended: boolean;
  readonly diskFault?: DiskFault | undefined;
  readonly hasLeft?: true;
  readonly isMassFailure?: true;
  readonly isRestarting?: true;
  readonly isShuttingDown?: true;
  readonly hasInterruptedTasks?: true | undefined;
  readonly resuming?: ResumingTasks | undefined;
  readonly isTooOld?: true;
}

/** any → present. */
export function present(nowMs: number, graceMs: number, engine: EngineOutage | undefined): Presence {
  return { kind: "present", lastBeatMs: nowMs, dueMs: nowMs + graceMs, hasExtendedGrace: false, engine };
}

/** READY under an earlier leader → expected. The node gets extra time to find the new leader. */
export function expected(nowMs: number, graceMs: number): Presence {
  return { kind: "expected", lastBeatMs: nowMs, dueMs: nowMs + graceMs, hasExtendedGrace: false };
}

/** present → restarting, because the daemon announced it. */
export function restartAnnounced(nowMs: number, wallMs: number, periodMs: number): Presence {
  const limitMs = restartGraceMs + slackMsOf(periodMs);
  const message = `daemon restarting since ${new Date(wallMs).toISOString()}`;
  return { kind: "restarting", dueMs: nowMs + limitMs, message, limitMs };
}

/** The same, if it was announced to an earlier leader; `status` is what that leader stored. */
export function restartingFromStatus(
  status: NodeStatus,
  now: { ms: number; wallMs: number },
  graceMs: number,
  periodMs: number,
): Presence {
  const limitMs = restartGraceMs + slackMsOf(periodMs);
  const leftMs = millis(status.since) + limitMs - now.wallMs;
  // The node gets the rest of its time, but at least `graceMs` to find the new leader, and never more than the limit.
  const dueMs = now.ms + Math.min(limitMs, Math.max(graceMs, leftMs));
  return {
    kind: "restarting",
    dueMs,
    message: status.message,
    limitMs,
    diskFault: status.diskFault,
  };
}

/** any → refused, with the time of a restart for its upgrade. A node that was not READY is lost instead. */
export function refused(nowMs: number, isReady: boolean): Presence {
  const presence = { kind: "refused", dueMs: nowMs + restartGraceMs } as const;
  return isReady ? presence : lost(presence);
}

/** present → lost: the machine goes down or the node leaves. */
export function left(nowMs: number): Presence {
  return { kind: "lost", lastBeatMs: nowMs, message: leftMessage, isSilent: false, hasLeft: true };
}

/** any → lost, because the node was silent for too long. */
export function lost(presence: Presence): Presence {
  switch (presence.kind) {
    case "present":
    case "expected":
      return {
        kind: "lost",
        lastBeatMs: presence.lastBeatMs,
        message: heartbeatFailure,
        isSilent: true,
        ...(presence.hasExtendedGrace && { isMassFailure: true }),
      };
    case "restarting": {
      const message = `daemon did not come back within ${Math.round(presence.limitMs / 1000)} s of its restart`;
      return { kind: "lost", lastBeatMs: presence.dueMs, message, isSilent: false };
    }
    case "refused":
      return { kind: "lost", lastBeatMs: presence.dueMs, message: tooOldText, isSilent: false, isTooOld: true };
    case "lost":
      return presence;
    default:
      return presence satisfies never;
  }
}

/** The engine's silence that an agent reported, on this leader's clock; undefined if the engine answers. */
export function engineOutage(
  health: EngineHealth | undefined,
  nowMs: number,
  periodMs: number,
): EngineOutage | undefined {
  if (health?.silentFor === undefined) return undefined;
  const silentMs = Math.max(0, millis(health.silentFor));
  return { downAtMs: nowMs + Math.max(0, engineGraceMs + slackMsOf(periodMs) - silentMs), error: health.error };
}

/** The status that the node should have now; undefined if nothing new is known. */
export function conditionOf(presence: Presence, nowMs: number): NodeCondition | undefined {
  switch (presence.kind) {
    case "present":
      return presence.engine ? engineCondition(presence.engine, nowMs) : ready("");
    case "expected":
      return undefined;
    case "restarting":
      return {
        ...ready(presence.message),
        suspended: true,
        isRestarting: true,
        ...(presence.diskFault && { diskFault: presence.diskFault }),
      };
    case "refused":
      return { ...ready(tooOldText), suspended: true, isTooOld: true };
    case "lost":
      return {
        state: NodeState.DOWN,
        message: presence.message,
        suspended: false,
        ...(presence.isTooOld && { isTooOld: true }),
        ...(presence.hasLeft && { hasLeft: true }),
        ...(presence.isMassFailure && { isMassFailure: true }),
      };
    default:
      return presence satisfies never;
  }
}

function engineCondition({ downAtMs, error }: EngineOutage, nowMs: number): NodeCondition {
  const message = `engine is not responding: ${error}`;
  if (nowMs >= downAtMs) return { state: NodeState.DOWN, message, suspended: false };
  return { ...ready(message), suspended: true };
}

/** Adds what a connected node has said about the end of its containers. */
export function withTasksEnding(condition: NodeCondition, health: EngineHealth | undefined): NodeCondition {
  if (condition.state !== NodeState.READY) return condition;
  if (health?.isShuttingDown) return { ...ready(shutdownMessage), suspended: true, isShuttingDown: true };
  const taskIds = health?.resuming?.taskIds ?? [];
  // A list that is too long for the node's row makes all its tasks count as interrupted.
  const isInterrupted = health?.hasInterruptedTasks || taskIds.length > resumingTasksMax;
  return {
    ...condition,
    ...(isInterrupted && { hasInterruptedTasks: true }),
    ...(taskIds.length > 0 && { resuming: { taskIds: taskIds.slice(0, resumingTasksMax) } }),
  };
}

/** Adds a disk's fault to a condition. A node that cannot use a disk keeps its tasks, and gets no new tasks. */
export function withDiskFault(condition: NodeCondition, fault: string | undefined): NodeCondition {
  // The message that an earlier leader stored for a restart may already name the fault.
  if (!fault || condition.state !== NodeState.READY || condition.diskFault) return condition;
  const diskFault = { message: truncate(fault, faultLengthMax), isOnlyReason: !condition.suspended };
  const text = `disk unusable: ${diskFault.message}`;
  const message = condition.suspended ? `${condition.message}; ${text}` : text;
  return { ...condition, message, suspended: true, diskFault };
}

function ready(message: string): NodeCondition {
  return { state: NodeState.READY, message, suspended: false };
}

/**
 * The status with the condition applied; the same object if nothing changed. `since`: when state or message changed
 * last.
 */
export function withCondition(status: NodeStatus | undefined, condition: NodeCondition, now: WallTime): NodeStatus {
  const { state, message, suspended, diskFault, hasInterruptedTasks, resuming } = condition;
  if (status?.state === state && status.message === message && status.suspended === suspended) {
    const isSame =
      deepEqual(status.diskFault, diskFault) &&
      status.hasInterruptedTasks === hasInterruptedTasks &&
      deepEqual(status.resuming, resuming);
    return isSame ? status : { ...status, diskFault, hasInterruptedTasks, resuming };
  }
  return {
    ...condition,
    addr: status?.addr ?? "",
    since: now,
    ...(status?.duplicate && { duplicate: status.duplicate }),
    ...(status?.clockSkew && { clockSkew: status.clockSkew }),
    ...(status?.diskPressure && { diskPressure: status.diskPressure }),
  };
}
