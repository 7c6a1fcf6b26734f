// Decides for one service which of its volumes should begin to move now. Pure.

import { exponentialMs, millis } from "../../../base/index.ts";
import { NodeState, type Service, type Task, TaskState } from "../../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import type { Volume } from "../../../gen/skep/v1/volume.ts";
import { createdAtMs, isGlobal, localDataOf, stateOf } from "../../../model/index.ts";
import { isGrouped, slotsWithData, specOf, type View, volumesToMove } from "../../../store/index.ts";
import { isLive } from "./group.ts";

/** The wait after a failed move doubles from the first time to the last, because a move can restart its tasks. */
const retryFirstMs = 30_000;
/** The backoff before a drain retries a failed move. */
const retryMaxMs = 60 * 60_000;
/** How long the next member of a service waits for the previous member to run again. */
const startWaitMs = 2 * 60_000;
/** Concurrent moves from a draining node. More copies would only share the same disk and link. */
const movesPerNodeMax = 2;

export interface DueMoves {
  /** Whether a volume must leave its *home*, the node that stores it. */
  readonly isWaiting: boolean;
  /** The volumes that may try to move now, one for each slot. A service moves one slot at a time. */
  readonly ready: readonly Volume[];
}

export function dueMoves(view: View, service: Service, nowMs: number): DueMoves {
  const spec = specOf(view, service);
  if (!mayHaveHomes(view, spec, service.id) && !isGrouped(view, spec)) return { isWaiting: false, ready: [] };
  const leaving = new Set<Volume>();
  let isStarting = false;
  for (const task of view.table("task").by("service", service.id)) {
    if (!isLive(task)) continue;
    const [volume] = volumesToMove(view, spec, task);
    if (volume === undefined) isStarting ||= isJustStarting(task, nowMs);
    else leaving.add(volume);
  }
  for (const slot of isGlobal(spec) ? [] : slotsWithData(view, service)) {
    const [volume] = volumesToMove(view, spec, { serviceId: service.id, slot });
    if (volume !== undefined) leaving.add(volume);
  }
  // Nothing moves while another slot is moving or starting, so that the members of a cluster go down one at a time.
  const isBusy = isStarting || [...leaving].some(({ move }) => move !== undefined);
  const ready = isBusy
    ? []
    : [...leaving].filter((each) => mayTry(each, service, nowMs) && hasMoveCapacity(view, each.home));
  return { isWaiting: leaving.size > 0, ready };
}

/** Spares the walk over the tasks of a large service whose replicas each use their node's copy. */
function mayHaveHomes(view: View, spec: ServiceSpec, serviceId: string): boolean {
  return localDataOf(spec, serviceId, 1).some(({ id, isOnlyCopy }) => isOnlyCopy || view.table("volume").get(id));
}

/** Whether the move failed before the service's update began. That update then still deserves an attempt. */
export function isBeforeUpdate({ failure }: Volume, service: Service): boolean {
  return millis(failure?.at) < millis(service.updateStatus?.startedAt);
}

function mayTry(volume: Volume, service: Service, nowMs: number): boolean {
  const { failure } = volume;
  // No backoff applies if no target was found (an empty `to`), if a user asked for that move, or after a new update.
  if (failure === undefined || failure.to === "" || failure.isRequested || isBeforeUpdate(volume, service)) return true;
  // A count of 0 means that the targets were only unfit, and nothing was copied. Another node can be tried at once.
  if (failure.count === 0) return true;
  const waitMs = exponentialMs({ firstMs: retryFirstMs, maxMs: retryMaxMs }, failure.count);
  return Math.abs(nowMs - millis(failure.at)) >= waitMs;
}

function isJustStarting(task: Task, nowMs: number): boolean {
  return stateOf(task) < TaskState.RUNNING && Math.abs(nowMs - createdAtMs(task)) < startWaitMs;
}

function hasMoveCapacity(view: View, home: string): boolean {
  if (view.table("node").get(home)?.status?.state !== NodeState.READY) return false;
  const moves = new Set([...view.table("volume").by("home", home)].flatMap(({ move }) => move?.id ?? []));
  return moves.size < movesPerNodeMax;
}
