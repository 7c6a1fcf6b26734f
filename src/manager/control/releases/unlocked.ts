// Records a change that needs a restore point as a release, although no deploy holds the stack's lock. That gives
// `stack rollback --data` a release to return to.
//
// For example, `docker stack deploy` updates `worker`, `web` and the job `migrate`, one request each:
//
// 1. `worker` gets only a new variable, which needs no point.
// 2. `web` gets a new image. The revisions that have last worked become release 1, unless a release has them already.
//    Release 2 has the present revisions.
// 3. `migrate` joins release 2, because that has no result yet. The leader finds the result, as for a detached deploy.

import { type Service, UpdateState } from "../../../gen/skep/v1/objects.ts";
import type { Release, ReleasedService } from "../../../gen/skep/v1/releases.ts";
import { isReady, isStopped, replicasOf } from "../../../model/index.ts";
import { lastGoodRevisionOf, type Transaction } from "../../../store/index.ts";
import { addRelease, dropSurplus, hasCompleted } from "./record.ts";
import { isMinor, memberOf, type Stack } from "./stack.ts";

/** `before`: the service's row before the write. */
export function openUnlockedRelease(
  tx: Transaction,
  stack: Stack,
  service: Service,
  before: Service | undefined,
): void {
  const rows = [...stack.services.values()].flatMap((each) => (each.id === service.id ? (before ?? []) : each));
  const earlier = recordPast(tx, stack, rows);
  const services = [...stack.services.values()].map((each) => memberFor(stack, each));
  const changed = [...new Set([service.name, ...differing(stack, earlier, services)])].sort();
  addRelease(tx, stack.name, { result: "deploying", services, changed });
  dropSurplus(tx, stack.name);
}

/** Adds the changed service to the open release that no deploy made. False: no such release is under way. */
export function joinUnlockedRelease(
  tx: Transaction,
  stack: Stack,
  service: Service,
  before: Service | undefined,
): boolean {
  const [newest] = stack.releases;
  if (newest?.result !== "deploying" || newest.origin !== undefined) return false;
  const member = memberFor(stack, service);
  if (before && differing(stack, newest.services, [member]).length === 0) return true;
  const services = [...newest.services.filter(({ name }) => name !== service.name), member];
  tx.put("release", { ...newest, services, changed: [...new Set([...newest.changed, service.name])].sort() });
  return true;
}

/**
 * Records a one-off command that runs a new image. It changes no service, so its release only keeps the restore points,
 * and never becomes a rollback's target.
 */
export function recordRun(tx: Transaction, stack: Stack): void {
  // The points of a release that is under way precede the run too.
  if (stack.releases[0]?.result === "deploying") return;
  const services = recordPast(tx, stack, [...stack.services.values()]);
  addRelease(tx, stack.name, { result: "superseded", services, error: "a one-off command ran a new image" });
  dropSurplus(tx, stack.name);
}

/** Stores the revisions that have last worked, unless the newest releases have them. Returns the services of that state. */
function recordPast(tx: Transaction, stack: Stack, rows: readonly Service[]): Release["services"] {
  const [newest] = stack.releases;
  if (newest?.result === "deploying") tx.put("release", { ...newest, result: "superseded" });
  const services = rows.map((each) => ({
    ...memberFor(stack, each),
    revision: lastGoodRevisionOf(tx, each) ?? each.revision,
    hasCompleted: hasCompleted(stack, each),
  }));
  const known = stack.recent.flatMap((each) => each.services);
  const changed = differing(stack, known, services);
  if (changed.length === 0) return newest?.services ?? services;
  const result = rows.every((each) => works(stack, each)) ? "converged" : "failed";
  addRelease(tx, stack.name, { result, services, changed });
  return services;
}

/** The names of the members whose spec none of the known ones has, apart from its replicas. */
function differing(stack: Stack, known: Release["services"], members: Release["services"]): readonly string[] {
  const byName = Map.groupBy(known, ({ name }) => name);
  const isKnown = (member: ReleasedService): boolean =>
    byName.get(member.name)?.some((each) => isMinor(stack.changesBetween(stack.specOf(each), stack.specOf(member)))) ??
    false;
  return members.flatMap((member) => (isKnown(member) ? [] : member.name));
}

/**
 * Whether the service counts as working in the state before the change. Docker's deploy runs every job again, and may
 * have begun to restart a service, so this asks less than convergence.
 */
function works(stack: Stack, service: Service): boolean {
  const { view } = stack;
  if (service.updateStatus?.state === UpdateState.PAUSED) return false;
  if (service.jobStatus || isStopped(service) || replicasOf(stack.specOf(service)) === 0) return true;
  const isServing = [...view.table("task").by("service", service.id)].some(isReady);
  return isServing || lastGoodRevisionOf(view, service) !== undefined || hasCompleted(stack, service);
}

function memberFor(stack: Stack, { name, id, revision }: Service): ReleasedService {
  const { after = [], isOrphan = false } = memberOf(stack.releases[0], name) ?? {};
  return { name, serviceId: id, revision, after, isOrphan, hasCompleted: false };
}
