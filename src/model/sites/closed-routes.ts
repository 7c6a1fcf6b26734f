// How long an update and a command wait for a task that does not listen on the ports of its routes. What counts is
// whether the task works. A program may open a side port first, and then upgrade its data for minutes.

import { millis } from "../../base/index.js";
import { type ClosedPorts, type Task, TaskState } from "../../gen/skep/v1/objects.js";
import type { ServiceSpec } from "../../gen/skep/v1/specs.js";
import { isStartingText } from "../tasks/starting.js";
import { stateOf } from "../tasks/task.js";
import { writtenDataOf } from "../volumes/uses.js";

/** @limit Sites: seconds that a request waits for a task to accept it */
export const holdSeconds = 90;
/** @limit Sites: seconds before an idle task fails if its routed port is closed */
export const idleSecondsMax = 90;
/**
 * The proxy holds requests while a site is down, and the old release must be back before they time out.
 * @limit Sites: the same while no other task serves the site, or if the port is open only on loopback or for TLS
 */
const shortIdleSeconds = 20;
/** @limit Sites: timeout for a busy task to open its routed port, plus its health check's start period */
const workingWaitMs = 300_000;
/** @limit Sites: timeout for an unscheduled task while no other task serves the site */
export const siteDownWaitMs = 15_000;

type Sockets = Pick<ClosedPorts, "ports" | "listening">;

export interface ClosedRouteWait {
  /** Counted from the task's start. */
  readonly waitMs: number;
  /** Present: the task has done no work for this long, which is too long. */
  readonly idleSeconds?: number;
}

/** Undefined: the task does not wait for a port. */
export function closedRouteWaitOf(task: Task, spec: ServiceSpec, isSiteDown = false): ClosedRouteWait | undefined {
  const closed = task.status?.container?.closedPorts;
  if (closed === undefined || spec.sites === undefined || stateOf(task) !== TaskState.STARTING) return undefined;
  const startPeriodMs = millis(spec.task?.container?.healthcheck?.startPeriod);
  const idleSeconds = isSiteDown || isOnLoopback(closed) || closed.isTlsOnly ? shortIdleSeconds : idleSecondsMax;
  const isIdle = (closed.idleSeconds ?? assumedIdleSeconds(closed, spec)) >= idleSeconds;
  return isIdle
    ? { waitMs: startPeriodMs + idleSeconds * 1000, idleSeconds }
    : { waitMs: startPeriodMs + workingWaitMs };
}

/**
 * Whether the task may be upgrading its data, which the old release could then not read. No deadline stops such a task.
 * Its start ends when it runs, exits, fails its healthcheck, or falls idle behind a closed port.
 */
export function isStartingWithData(task: Task, spec: ServiceSpec, isSiteDown = false): boolean {
  if (stateOf(task) !== TaskState.STARTING || task.status?.container?.health) return false;
  const wait = closedRouteWaitOf(task, spec, isSiteDown);
  // A container that waits for another writer or for a backup has another message.
  const isAtWork = wait ? wait.idleSeconds === undefined : isStartingText(task.status?.message);
  return isAtWork && writtenDataOf(spec).length > 0;
}

/** For an agent of release 0.5 or an engine without counters. The ports are a guess, so they stop no task with data. */
function assumedIdleSeconds(closed: ClosedPorts, spec: ServiceSpec): number {
  if (closed.isStalled) return stalledSeconds;
  return closed.listening.length > 0 && writtenDataOf(spec).length === 0 ? idleSecondsMax : 0;
}

/** The report with the time that the task has been idle. A manager of release 0.5 reads only `isStalled`. @compat 0.5 */
export function withIdleSeconds(closed: ClosedPorts, idleSeconds: number): ClosedPorts {
  const isStalled = idleSeconds >= stalledSeconds && !listensOnWrongPort(closed);
  return { ...closed, idleSeconds, ...(isStalled && { isStalled }) };
}

const stalledSeconds = 30;

/** Whether the server has started. A loopback socket on another port is often that of a helper, which starts first. */
function listensOnWrongPort(closed: ClosedPorts): boolean {
  return isOnLoopback(closed) || closed.listening.some((socket) => !socket.includes(":") && socket.endsWith("/tcp"));
}

/** Says what is wrong with a task whose routed ports speak only TLS. The text follows the task's name. */
export function tlsOnlyText(ports: readonly string[]): string {
  return `accepts only TLS on ${ports.join(", ")}: the proxy terminates TLS, so give skep.http a port with plain HTTP`;
}

/** Says what is wrong with a program that has the right port on the wrong address. The text follows its name. */
export function loopbackText(closed: Sockets): string | undefined {
  const sockets = loopbackSocketsOf(closed);
  return sockets.length > 0 ? `listens only on ${sockets.join(", ")}: make it listen on 0.0.0.0` : undefined;
}

function isOnLoopback(closed: Sockets): boolean {
  return loopbackSocketsOf(closed).length > 0;
}

function loopbackSocketsOf({ ports, listening }: Sockets): readonly string[] {
  return listening.filter((socket) => ports.some((port) => socket.endsWith(`:${port}`)));
}
