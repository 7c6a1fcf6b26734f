// Whether a task is ready and, while it starts, how long it may take. Updates, moves, restores and problems share this.
//
// A database migration at startup can be silent for minutes, so silence never shortens the timeout. Only evidence of a
// wrong setting does.

import { millis } from "../../base/index.ts";
import { type ClosedPorts, type Task, TaskState } from "../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { isOnLoopback, parseSockets } from "../sites/closed-routes.ts";
import { writtenDataOf } from "../volumes/uses.ts";
import { servesUnhealthy } from "./probe.ts";
import { isStartingText } from "./starting.ts";
import { isTerminal, isUnhealthy, stateOf } from "./task.ts";

/** @limit Services: timeout for a started task to become healthy, plus its health check's start period */
const healthTimeoutMs = 10 * 60_000;
/** The timeout for a task to open its routed port, plus its health check's start period. */
const portTimeoutMs = 5 * 60_000;
/** The timeout if the update changed the routed port, and the task listens on another port. */
const changedPortTimeoutMs = 90_000;
/**
 * The timeout while no other task serves the site, or if the port is open only on loopback or for TLS. The proxy holds
 * requests while a site is down, and the old release must be back before they time out.
 */
const shortTimeoutMs = 20_000;
/** The time without CPU use, disk I/O or connections, after which a starting task counts as idle. */
export const idleAfterMs = 90_000;

/** `pending`: the task has not reached STARTING. */
export type Readiness = { readonly kind: "pending" | "ready" | "unhealthy" | "ended" } | Starting;

export interface Starting {
  readonly kind: "starting";
  /** The routed ports that the task has not opened. Absent: it waits for something else, usually its health check. */
  readonly closed?: ClosedPorts;
  /** Why those ports will stay closed. */
  readonly evidence?: "loopback" | "tls-only" | "changed-port";
  /** Counted from the time of the task's status. */
  readonly timeoutMs: number;
  /** The old version may not be able to read half-migrated data, so after the timeout the user decides. */
  readonly mayBeMigrating: boolean;
  /** The task writes no volume, and is not connected to a server, so it reaches no data at this moment. */
  readonly reachesNoData?: boolean;
}

interface ReadinessFacts {
  readonly spec: ServiceSpec;
  /** The routed ports of the service's last good revision. */
  readonly provenPorts: readonly number[];
  readonly isSiteDown: boolean;
}

export function evaluateReadiness(task: Task, { spec, provenPorts, isSiteDown }: ReadinessFacts): Readiness {
  const state = stateOf(task);
  if (isTerminal(state)) return { kind: "ended" };
  // With `skep.unhealthy=serve`, a failing health check does not end the task, so its retries may be shorter than a
  // slow start. Such a task still counts as starting.
  const isSlowStart = state === TaskState.STARTING && isUnhealthy(task) && servesUnhealthy(spec.task?.container);
  if (isUnhealthy(task) && !isSlowStart) return { kind: "unhealthy" };
  if (state !== TaskState.STARTING) return { kind: state === TaskState.RUNNING ? "ready" : "pending" };
  const startPeriodMs = millis(spec.task?.container?.healthcheck?.startPeriod);
  // `health` is set if the task's probes cannot run, so it would never become ready.
  const mayGetReady = isSlowStart || !task.status?.container?.health;
  const isStateful = writtenDataOf(spec).length > 0;
  const closed = spec.sites && task.status?.container?.closedPorts;
  if (closed === undefined) {
    // A container that waits for another writer or for a backup has another message.
    const mayBeMigrating = isStateful && mayGetReady && isStartingText(task.status?.message);
    return { kind: "starting", timeoutMs: startPeriodMs + healthTimeoutMs, mayBeMigrating };
  }
  const evidence = evidenceOf(closed, provenPorts);
  if (evidence !== undefined) {
    const waitMs = evidence === "changed-port" && !isSiteDown ? changedPortTimeoutMs : shortTimeoutMs;
    return { kind: "starting", closed, evidence, timeoutMs: startPeriodMs + waitMs, mayBeMigrating: false };
  }
  const timeoutMs = startPeriodMs + portTimeoutMs;
  // A task without a volume may be migrating a separate database.
  const mayBeMigrating = mayGetReady && !isIdleBy(closed, timeoutMs);
  const reachesNoData = !isStateful && !closed.activity?.serverPorts.length;
  return { kind: "starting", closed, timeoutMs, mayBeMigrating, reachesNoData };
}

function evidenceOf(closed: ClosedPorts, provenPorts: readonly number[]): Starting["evidence"] {
  // Some entrypoints run a temporary server on loopback while they migrate.
  if (closed.activity?.isBusy) return undefined;
  if (closed.isTlsOnly) return "tls-only";
  if (isOnLoopback(closed)) return "loopback";
  const isProven = (socket: string): boolean => provenPorts.some((port) => socket === `${port}/tcp`);
  // The last good revision did open these ports, so the task is probably only slow.
  if (parseSockets(closed.ports).named.every(isProven)) return undefined;
  // The update has changed the routed port. That is a mistake if the task still listens on the old one. Any other open
  // port may be a side port, such as SSH, so it counts only if the task is not connected to a server either.
  const isUnconnected = closed.activity?.serverPorts.length === 0;
  return closed.listening.some((socket) => isProven(socket) || isUnconnected) ? "changed-port" : undefined;
}

/**
 * Whether the task counted as idle before its timeout. If it fell idle only later, the decision stays with the user.
 */
function isIdleBy({ activity }: ClosedPorts, timeoutMs: number): boolean {
  return activity?.idleFromSeconds !== undefined && activity.idleFromSeconds * 1000 + idleAfterMs <= timeoutMs;
}
