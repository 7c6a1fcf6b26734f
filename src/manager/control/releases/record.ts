// Writes a stack's release history while a deploy or a rollback holds the stack's lock.
//
// For example, `shop` is at release 4, and a user has since changed its service `api` by hand:
//
// 1. A deploy updates `web`. `recordWrite` sees its first change, and calls `openRelease`.
// 2. No release has the present state, so that is stored first, as release 5. The deploy gets release 6, `deploying`.
// 3. Each later write of the deploy adds its service to release 6.
// 4. `endLock` stores the result, such as `converged`. If the CLI is killed before it has sent all services, the result
//    is `interrupted`.
//
// A deploy that changes nothing makes no release, unless it fails: then `recordRefusal` stores that.

import { type Service, TaskState } from "../../../gen/skep/v1/objects.ts";
import type { DeployedFiles } from "../../../gen/skep/v1/projects.ts";
import { Release, type ReleasedService, type StackLock } from "../../../gen/skep/v1/releases.ts";
import { RestartCondition, type ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import {
  effectiveRestartPolicy,
  isTerminal,
  type ReleaseResult,
  replicasOf,
  sitePayloads,
  stateOf,
} from "../../../model/index.ts";
import { projectOf, releaseId, releasesOf, type Transaction } from "../../../store/index.ts";
import { withSettledFiles } from "../projects/files.ts";
import { updateProject } from "../projects/record.ts";
import { isMinor, memberOf, releaseChanges, Stack } from "./stack.ts";
import { withReplaced } from "./undo.ts";

/** @limit Stacks: releases in `stack history`, besides the last two that converged */
const releasesKept = 10;
/** @limit Stacks: older releases that stay for their restore points */
const pointsKept = 5;

/** Runs one write of the lock's holder, and adds the services that it changes to the holder's release. */
export function recordWrite<T>(tx: Transaction, lock: StackLock, write: () => T): T {
  const before = new Stack(tx, lock.id);
  // The deploy's services that are absent only because they were taken down.
  const down = new Set(lock.deploy?.services.flatMap(({ name }) => (before.isDown(name) ? name : [])));
  // `isRun`: the lock's holder runs a one-off command, and makes no release. `wasTarget`: a rollback would return to
  // the newest release, so the run must not add its changes to that release.
  const wasTarget = lock.isRun && before.rollbackTarget === before.releases[0];
  const result = write();
  if (lock.isRun) markPlaceholders(tx, before);
  const after = new Stack(tx, lock.id);
  const names = new Set([...before.services.keys(), ...after.services.keys()]);
  const written = [...names].filter((name) => before.services.get(name) !== after.services.get(name));
  const ofSites = lock.rollback ? [] : withChangedSites(tx, after, written);
  if (written.length + ofSites.length === 0) return result;
  // The services that were down and come back with their last good spec. They do not count as changed.
  const returned = lock.rollback
    ? []
    : written.filter((name) => down.has(name) && !ofSites.includes(name) && isAsReleased(after, name, lock));
  // The services that were created, removed or given another spec. In a rollback, every written service counts.
  const respecified = written.filter((name) => {
    const old = before.services.get(name);
    const now = after.services.get(name);
    if (returned.includes(name)) return false;
    return lock.rollback || !old || !now || releaseChanges(before.specOf(old), after.specOf(now)).length > 0;
  });
  const changed = [...new Set([...respecified, ...ofSites])];
  const opens = changed.length > 0 && !lock.isRun;
  // The holder's first real change opens its release, and later writes add to that.
  const release = before.release(lock.release) ?? (opens ? openRelease(tx, before, lock) : undefined);
  // What a run starts, or `up` brings back, joins the newest release, so that the next rollback keeps its target.
  const joined = lock.isRun && !wasTarget ? [...returned, ...changed] : returned;
  const [newest] = before.releases;
  if (release && changed.length + returned.length > 0)
    tx.put("release", withChanges(withMembers(release, returned, after, lock), changed, after, lock));
  else if (newest && joined.length > 0)
    tx.put("release", withCompleted(withMembers(newest, joined, after, lock), newest));
  // The lock tracks the deploy's progress: which services it has sent, and how they were before (`replaced`).
  const isSent = (name: string): boolean => written.includes(name) && after.services.has(name);
  const deploy = lock.deploy && {
    ...lock.deploy,
    replaced: lock.rollback || lock.isRun ? [] : withReplaced(lock, before, changed, down),
    services: lock.deploy.services.map((each) => (isSent(each.name) ? { ...each, isPending: false } : each)),
  };
  tx.put("stackLock", { ...lock, deploy, release: release?.number ?? 0 });
  return result;
}

/** Counts a service as changed although its spec may be the same, as that of a job that migrates again after a rollback. */
export function addToRelease(tx: Transaction, lock: StackLock, name: string): void {
  const stack = new Stack(tx, lock.id);
  const release = stack.release(lock.release) ?? openRelease(tx, stack, lock);
  tx.put("release", withChanges(release, [name], stack, lock));
  tx.put("stackLock", { ...lock, release: release.number });
}

/**
 * The services whose sites the transaction changes in a way that no spec need show. A rollback restores the label of
 * an access rule but not the rule, and the proxy reads passwords, pages and certificates by name.
 */
function withChangedSites(tx: Transaction, stack: Stack, written: readonly string[]): readonly string[] {
  const changes = tx.pending ?? [];
  const hasNewRule = changes.some((change) => change.kind !== "status" && change.table === "protection");
  const payloads = changes.flatMap((change) =>
    change.kind === "put" && (change.table === "secret" || change.table === "config")
      ? { kind: change.table, name: change.row.spec?.annotations?.name }
      : [],
  );
  const readsNewPayload = ({ sites }: ServiceSpec): boolean =>
    [...sitePayloads, { kind: "secret", field: "certificate" } as const].some(({ kind, field }) =>
      payloads.some((each) => each.kind === kind && each.name === sites?.[field]),
    );
  return [...stack.services].flatMap(([name, service]) =>
    (hasNewRule && written.includes(name)) || readsNewPayload(stack.specOf(service)) ? name : [],
  );
}

/** Marks the services that a one-off run has created without replicas, only because its task needs a service. */
function markPlaceholders(tx: Transaction, before: Stack): void {
  const after = new Stack(tx, before.name);
  for (const [name, service] of after.services)
    if (!before.services.has(name) && replicasOf(after.specOf(service)) === 0)
      tx.put("service", { ...service, isPlaceholder: true });
}

/** Whether a service that was down has the spec again with which it last worked. */
function isAsReleased(stack: Stack, name: string, lock: StackLock): boolean {
  const earlier = stack.releases.filter(({ number }) => number !== lock.release);
  const last = earlier.find((each) => memberOf(each, name));
  return (
    earlier[0]?.result === "converged" && last?.result === "converged" && stack.changesSince(last, name).length === 0
  );
}

/** Stores the holder's release with the services as they are. A state that no release has gets its own release first. */
export function openRelease(tx: Transaction, stack: Stack, lock: StackLock, target?: Release): Release {
  const [newest] = stack.releases;
  if (newest?.result === "deploying") tx.put("release", { ...newest, result: "superseded" });
  const present = [...stack.services.values()];
  const wasConverged = lock.deploy?.wasConverged === true;
  // No release has the present state if the stack has none yet, or was changed by hand. A rollback, which has a
  // `target`, records such changes only if the stack worked with them.
  if (present.length > 0 && (newest === undefined || (stack.hasDrifted && (wasConverged || !target)))) {
    addRelease(tx, stack.name, {
      result: wasConverged ? "converged" : "failed",
      services: present.map((each) => ({ ...memberFor(each, lock), hasCompleted: hasCompleted(stack, each) })),
      changed: stack.differences().map(({ name }) => name),
    });
  }
  const release = addRelease(tx, stack.name, {
    origin: lock.origin,
    result: "deploying",
    services: present.map((each) => memberFor(each, lock)),
    ...(target && { rollbackTo: target.number, previous: target.previous }),
  });
  // The step for a volume names the release with its restore point.
  const named = new Set(lock.rollback?.steps.map(({ id }) => id));
  for (const { id } of surplus(releasesOf(tx, stack.name))) if (!named.has(id)) tx.delete("release", id);
  return release;
}

/** deploying → any result. A failure counts as rolled back if the services have already returned by themselves. */
export function concludeRelease(tx: Transaction, release: Release, result: ReleaseResult, error = ""): void {
  const stack = new Stack(tx, release.stack);
  const isBack = result === "failed" && stack.lastGood && stack.matches(stack.lastGood) && !stack.matches(release);
  const services = release.services.map((member) => {
    const service = stack.services.get(member.name);
    // A rollback does not repeat a job, such as a migration, that had completed in the release it returns to.
    const ranOnce = release.rollbackTo > 0 && memberOf(stack.release(release.rollbackTo), member.name)?.hasCompleted;
    return { ...member, hasCompleted: ranOnce || (service !== undefined && hasCompleted(stack, service)) };
  });
  const files = result === "converged" ? settleFiles(tx, stack) : [];
  tx.put("release", { ...release, services, files, error, result: isBack ? "rolled back" : result });
  // Once a rollback has converged, the failed release before it counts as rolled back.
  const undone = result === "converged" && release.rollbackTo ? stack.release(release.number - 1) : undefined;
  if (undone?.result === "failed") tx.put("release", { ...undone, result: "rolled back" });
}

/** failed → converged, for a release that has begun to work by itself. Otherwise a later rollback would undo it too. */
export function confirmRelease(tx: Transaction, { releases: [newest] }: Stack, number: number | undefined): void {
  if (newest?.result === "failed" && newest.number === number) concludeRelease(tx, newest, "converged");
}

/** deploying → interrupted. A stopped service has converged, which says nothing about a release that is on its way. */
export function suspendRelease(tx: Transaction, stack: Stack): void {
  const [newest] = stack.releases;
  if (newest?.result !== "deploying") return;
  concludeRelease(tx, { ...newest, awaitsStart: true }, "interrupted", "the stack was stopped");
  settleFiles(tx, stack);
}

/** interrupted → deploying. Otherwise a release that works after the start would never become a rollback's target. */
export function resumeRelease(tx: Transaction, { releases: [newest] }: Stack): void {
  if (newest?.awaitsStart && newest.result === "interrupted")
    tx.put("release", { ...newest, result: "deploying", error: "", awaitsStart: undefined });
}

/** Makes the files that the services have now the files of all their tasks, and returns them. */
export function settleFiles(tx: Transaction, stack: Stack): readonly DeployedFiles[] {
  const specs = [...stack.services.values()].map((each) => stack.specOf(each));
  updateProject(tx, stack.name, (project) => withSettledFiles(project, specs));
  return projectOf(tx, stack.name).files;
}

/**
 * Frees the stack. Without a result, a release whose services were all sent stays open, and the leader evaluates it.
 */
export function endLock(tx: Transaction, lock: StackLock, result?: ReleaseResult, error = ""): void {
  tx.delete("stackLock", lock.id);
  if (lock.isRun) return;
  const release = tx.table("release").get(releaseId(lock.id, lock.release));
  const pending = lock.deploy?.services.flatMap(({ name, isPending }) => (isPending ? name : [])) ?? [];
  const stack = new Stack(tx, lock.id);
  // The holder has seen somebody else's change converge, which says nothing about its own release.
  const other = result === "converged" && release?.changed.find((name) => !isMinor(stack.changesSince(release, name)));
  if (release && other) return concludeRelease(tx, release, "superseded", `${other} was changed in the meantime`);
  // Without a result, services that were never sent mean that the deploy was cut short.
  if (release && (result || pending.length > 0))
    return concludeRelease(tx, { ...release, pending }, result ?? "interrupted", error);
  if (result === "failed" && !lock.rollback) return recordRefusal(tx, stack, lock);
  if (result !== "converged") return;
  // A deploy without a change has seen the last release work after all, for example after a timeout.
  const [newest] = stack.releases;
  const isRunning = newest?.changed.every((name) => stack.changesSince(newest, name).length === 0);
  if (newest && newest !== stack.lastGood && isRunning) concludeRelease(tx, newest, result);
}

/** Stores a deploy that failed before its first change. Otherwise the next rollback would undo the good release. */
function recordRefusal(tx: Transaction, { name, releases: [newest] }: Stack, { origin }: StackLock): void {
  if (newest?.result !== "converged") return markRefusal(tx, name, true);
  addRelease(tx, name, { origin, result: "failed", services: newest.services });
  dropSurplus(tx, name);
}

/** Notes whether the last deploy ended without a change and without a release, so that a rollback has nothing to undo. */
export function markRefusal(tx: Transaction, stack: string, isRefused: boolean): void {
  const [newest] = releasesOf(tx, stack);
  if (newest && (newest.precedesRefusal ?? false) !== isRefused)
    tx.put("release", { ...newest, precedesRefusal: isRefused || undefined });
}

/** Frees the stack of a deploy that did not reach its end. */
export function abortLock(tx: Transaction, lock: StackLock, result?: ReleaseResult, error = ""): void {
  endLock(tx, lock, result, error);
  // Release 0 means that the deploy has changed nothing, and so has opened no release.
  if (lock.release === 0 && !lock.isRemoval && !lock.isRun) markRefusal(tx, lock.id, true);
}

export function addRelease(
  tx: Transaction,
  stack: string,
  fields: Partial<Release> & { result: ReleaseResult },
): Release {
  const earlier = releasesOf(tx, stack);
  const number = (earlier[0]?.number ?? 0) + 1;
  const previous = earlier.find(({ result }) => result === "converged")?.number ?? 0;
  const release = { ...Release.fromPartial({ id: releaseId(stack, number), stack, number, previous }), ...fields };
  tx.put("release", release);
  return release;
}

export function dropSurplus(tx: Transaction, stack: string): void {
  for (const { id } of surplus(releasesOf(tx, stack))) tx.delete("release", id);
}

/** The releases to delete. No series of failures pushes out the targets of a rollback. */
function surplus(newestFirst: readonly Release[]): readonly Release[] {
  const newest = newestFirst[0];
  const good = newestFirst.find(({ result }) => result === "converged");
  // The deploys that took restore points, which are backups of volumes from just before the deploy.
  const saving = newestFirst.filter(({ points, rollbackTo }) => points[0] && !rollbackTo);
  // A restore point holds the data from before its release, so the release before it stays too.
  const ofPoints = saving.slice(0, pointsKept).flatMap(({ number }) => [number, number - 1]);
  // The first of many failed deploys has the data of the good release.
  const ofGood = saving.findLast(({ number }) => number > (good?.number ?? Infinity));
  const needed = [ofGood?.number, good?.number, good?.previous, newest?.rollbackTo, ...ofPoints];
  return newestFirst.slice(releasesKept).filter(({ number }) => !needed.includes(number));
}

function withChanges(release: Release, names: readonly string[], stack: Stack, lock: StackLock): Release {
  return { ...withMembers(release, names, stack, lock), changed: [...new Set([...release.changed, ...names])].sort() };
}

function withMembers(release: Release, names: readonly string[], stack: Stack, lock: StackLock): Release {
  const written = names.flatMap((name) => stack.services.get(name) ?? []).map((each) => memberFor(each, lock));
  return { ...release, services: [...release.services.filter(({ name }) => !names.includes(name)), ...written] };
}

/** A release that has its result is not evaluated again, so its members keep what was found then. */
function withCompleted(release: Release, concluded: Release): Release {
  const hadCompleted = (name: string): boolean => memberOf(concluded, name)?.hasCompleted ?? false;
  return { ...release, services: release.services.map((each) => ({ ...each, hasCompleted: hadCompleted(each.name) })) };
}

function memberFor({ name, id, revision }: Service, { deploy }: StackLock): ReleasedService {
  const listed = deploy?.services.find((each) => each.name === name);
  return { name, serviceId: id, revision, after: listed?.after ?? [], isOrphan: !listed, hasCompleted: false };
}

/** Whether the service has run to its end, like a migration: all tasks have ended, and at least one has succeeded. */
export function hasCompleted(stack: Stack, service: Service): boolean {
  if (effectiveRestartPolicy(stack.specOf(service).task?.restart).condition === RestartCondition.ANY) return false;
  const states = [...stack.view.table("task").by("service", service.id)].map(stateOf);
  return states.includes(TaskState.COMPLETE) && states.every(isTerminal);
}
