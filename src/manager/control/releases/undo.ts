// Finds the state that an automatic rollback returns to: the stack as it is, without the changes of the failed deploy. Pure.
//
// No release need have that state. For example, release 1 has `web:1` and `api:1`. A user scales `web` to 4. Release 2
// sends `web:2`, `api:2` and a new `cache`, and while it waits, a user updates `api` to `api:fix`. When it fails, `web`
// returns to `web:1` with 4 replicas, `cache` is removed, and `api` stays.

import { type Service, UpdateState } from "../../../gen/skep/v1/objects.ts";
import { type Release, ReleasedService, type StackLock } from "../../../gen/skep/v1/releases.ts";
import { isWanted } from "../../../model/index.ts";
import { lastGoodRevisionOf, revisionId } from "../../../store/index.ts";
import { withoutRevoked } from "../payloads/revocations.ts";
import { isTaskRunning, isUpToDate } from "../services/status.ts";
import { isMinor, memberOf, type Stack } from "./stack.ts";

export interface Undo {
  /** The earlier release that is closest to the state, with the services of that state. */
  readonly target: Release;
  /** The services that return to their state before the deploy. */
  readonly undone: ReadonlySet<string>;
  /** The services that somebody has changed after the deploy did. */
  readonly overtaken: readonly string[];
  /** The store's version when the deploy began. */
  readonly since: number;
}

/** Undefined: the deploy is the stack's first. */
export function undoOf(stack: Stack): Undo | undefined {
  const held = stack.view.table("stackLock").get(stack.name);
  // `lock` and `own` are the lock and the release of the failed deploy. A lock that a rollback holds is no deploy's.
  const lock = held?.rollback ? undefined : held;
  const own = stack.release(lock?.release);
  const earlier = stack.releases.filter((each) => each !== own);
  const [previous] = earlier;
  if (previous === undefined) return undefined;
  const overtaken = own?.changed.filter((name) => isOvertaken(stack, own, name)) ?? [];
  const undone = new Set(own?.changed.filter((name) => !overtaken.includes(name)));
  // A service that was removed keeps only the revisions that a release has.
  const kept = lock?.deploy?.replaced.filter(
    ({ serviceId, revision }) => !serviceId || stack.view.table("revision").get(revisionId(serviceId, revision)),
  );
  const replaced = new Map(kept?.map((each) => [each.name, each]));
  const services = [...new Set([...stack.services.keys(), ...undone])].sort().flatMap((name) => {
    const known = memberOf(previous, name);
    const service = stack.services.get(name);
    // An undone service returns to the revision that the deploy replaced, and any other keeps its present one. A lock
    // of format 10 does not say what its deploy has replaced, so the previous release stands in. An empty `serviceId`
    // means that the deploy created the service, which is then left out.
    const { serviceId = "", revision = 0 } =
      (undone.has(name) ? (replaced.get(name) ?? known) : service && revisionIn(service)) ?? {};
    // A service that the previous release lacks counts as an orphan: it exists, but is not in the Compose file.
    return serviceId ? ReleasedService.fromPartial({ isOrphan: true, ...known, name, serviceId, revision }) : [];
  });
  if (services.length === 0) return undefined;
  const closest = [stack.lastGood, ...earlier].find((each) => each && hasSameServices(stack, each, services));
  return {
    target: { ...(closest ?? previous), services },
    undone,
    overtaken,
    since: lock?.since ?? stack.view.version,
  };
}

/** Adds the services that a write of the deploy is the first to change, as they were in `before`. */
export function withReplaced(lock: StackLock, before: Stack, names: readonly string[], down: ReadonlySet<string>) {
  const known = lock.deploy?.replaced ?? [];
  const added = names
    .filter((name) => !known.some((each) => each.name === name))
    .map((name) => ReleasedService.fromPartial({ ...stateBefore(before, lock, name, down.has(name)), name }));
  return [...known, ...added];
}

/** Undefined: the service did not exist. One that is only down counts as in its last release. */
function stateBefore(stack: Stack, lock: StackLock, name: string, isDown: boolean) {
  const service = stack.services.get(name);
  const released = stack.releases.filter((each) => each.number !== lock.release && memberOf(each, name));
  if (service === undefined) return isDown ? memberOf(released[0], name) : undefined;
  if (lock.deploy?.services.some((each) => each.name === name))
    return { serviceId: service.id, revision: revisionInEffect(stack, service) };
  // The deploy removes the service, and only a release keeps a revision after that. So this takes the newest release
  // from which the service differs in nothing important, or else the newest that has it.
  return memberOf(released.find((each) => isMinor(stack.changesSince(each, name))) ?? released[0], name);
}

/**
 * The revision to return to: the current one, or the last good one if the current one's update has failed or has not
 * reached all tasks. A return to such an update would roll it out over the tasks that work.
 */
function revisionInEffect({ view }: Stack, service: Service): number {
  const { state, canary } = service.updateStatus ?? {};
  const tasks = [...view.table("task").by("service", service.id)].filter(isWanted);
  const isRolledOut = !canary && tasks.every((task) => isTaskRunning(view, task) && isUpToDate(view, task));
  const isUnfinished = state === UpdateState.PAUSED || (state === UpdateState.UPDATING && !isRolledOut);
  const good = isUnfinished ? lastGoodRevisionOf(view, service) : undefined;
  return good !== undefined && view.table("revision").get(revisionId(service.id, good)) ? good : service.revision;
}

/**
 * Whether somebody changed the service after the deploy did. A scale, a rotated secret and the service's own automatic
 * rollback do not count.
 */
function isOvertaken(stack: Stack, own: Release, name: string): boolean {
  const sent = stack.specIn(own, name);
  const service = stack.services.get(name);
  // True if somebody removed a service that the deploy sent, or recreated one that the deploy removed.
  if (!sent || !service) return !sent !== !service;
  if (service.rolledBack?.isAutomatic) return false;
  const { view } = stack;
  return !isMinor(stack.changesBetween(withoutRevoked(view, sent), withoutRevoked(view, stack.specOf(service))));
}

function hasSameServices(stack: Stack, release: Release, services: readonly ReleasedService[]): boolean {
  const lasting = services.filter((each) => !stack.runsOnce(each));
  return (
    lasting.length === release.services.filter((each) => !stack.runsOnce(each)).length &&
    lasting.every((each) => {
      const released = stack.specIn(release, each.name);
      return released && isMinor(stack.changesBetween(released, stack.specOf(each)));
    })
  );
}

const revisionIn = ({ id, revision }: Service) => ({ serviceId: id, revision });
