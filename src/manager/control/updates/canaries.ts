// Decides whether an update begins with canaries, and what it does to waiting canaries or a paused update (R-420 to
// It runs in the transaction that stores the spec, so no old task is ever restarted with the new spec.
//
// For example, `web` runs revision 1, the *stable* revision, and has `skep.canary=1`:
//
// 1. An update stores revision 2 with a new image. `withRollout` sets `updateStatus.canary`, and the old tasks stay.
// 2. Another update stores revision 3 with a third image. The canaries start over, and revision 1 is still the stable
//    one.
// 3. An update that also changed the published ports would be refused, because that affects the old tasks at once.

import { rpcError } from "../../../base/index.ts";
import { type Service, type Task, TaskState, UpdateState, type UpdateStatus } from "../../../gen/skep/v1/objects.ts";
import { EndpointMode, type ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import {
  canaryCount,
  deepEqual,
  ingressPortsOf,
  isStaged,
  isWanted,
  placementConstraints,
  replacesAllTasks,
  retainsForOneWriter,
  roleOf,
  routeKey,
  satisfiesAll,
  siteClaimsOf,
  stableRevisionOf,
  stateOf,
  withKeptMounts,
  withoutNote,
} from "../../../model/index.ts";
import { revisionId, revisionOf, rollbackBlocker, specOf, type Transaction, type View } from "../../../store/index.ts";
import { checkUnnamedVolumes } from "../volumes/unnamed.ts";

/** `after`: the row as an update without canaries and without a pause would write it. Its revision is stored. */
export function withRollout(tx: Transaction, before: Service, after: Service): Service {
  // A rollback brings a status of its own, and has been validated.
  if (after.updateStatus === undefined) checkUnnamedVolumes(tx, before.id, specOf(tx, before), specOf(tx, after));
  const stable = stableRevisionFor(tx, before, after);
  const status = before.updateStatus;
  // This update has no canaries. It ends those that wait, and keeps a user's pause only if it replaces no task.
  if (stable === undefined && status?.canary) return withoutNote(after, "canary");
  if (stable === undefined) {
    const staysPaused = status?.isPausedByUser && after.updateStatus === undefined && !changesTasks(tx, before, after);
    return staysPaused ? { ...after, updateStatus: status } : after;
  }
  requireSameTraffic(tx, revisionOf(tx, before.id, stable).spec, specOf(tx, after));
  const kept = withStableRevision(tx, after, stable);
  // A failed canary is always rolled back.
  const blocker = rollbackBlocker(tx, kept);
  if (blocker)
    throw rpcError(
      "InvalidArgument",
      `canaries cannot test this update, because ${blocker}: make this change in an update without the label ${canaryCount.name}`,
    );
  // The canaries begin, or start over with other tasks. Otherwise the waiting ones stay, as after a change of scale.
  if (status?.canary === undefined || changesTasks(tx, before, after))
    return withoutNote({ ...kept, updateStatus: canariesStarting }, "canary");
  // A new revision shows them as starting again, unless the user has paused the update.
  const isAsBefore = status.isPausedByUser || after.revision === before.revision;
  const { state, message } = isAsBefore ? status : canariesStarting;
  return { ...kept, updateStatus: { ...status, state, message } };
}

/** The updater adds the time and the counts. */
const canariesStarting: UpdateStatus = {
  state: UpdateState.UPDATING,
  message: "canaries are starting",
  startedAt: undefined,
  completedAt: undefined,
  total: 0,
  done: 0,
  failed: 0,
  canary: { wanted: 0, running: 0, promoteAt: undefined },
};

/** The revision that the old tasks keep beside canaries; undefined if this update has none. */
function stableRevisionFor(view: View, before: Service, after: Service): number | undefined {
  const spec = specOf(view, after);
  if (canaryCount.of(spec) === undefined) return undefined;
  // No canaries for a service that has not started yet (staged), or whose retained anonymous volume allows only one
  // writer. A user's update of the latter is refused elsewhere, but a secret's rotation gets here.
  if (isStaged(before) || retainsForOneWriter(spec)) return undefined;
  const waiting = stableRevisionOf(before);
  // Canaries are already waiting. They go on unless the new spec returns to what the stable tasks run.
  if (waiting !== undefined) {
    const stable = revisionOf(view, before.id, waiting).spec;
    return replacesAllTasks(stable, spec) || !deepEqual(stable.task?.placement, spec.task?.placement)
      ? waiting
      : undefined;
  }
  // A rollback goes back to a spec that has run before.
  if (after.updateStatus !== undefined || !changesTasks(view, before, after)) return undefined;
  const tasks = wantedTasks(view, before);
  if (tasks.length === 0) return undefined;
  const stable = mostRunningRevision(view, before, tasks);
  return changesTasks(view, { ...before, revision: stable }, after) ? stable : undefined;
}

/** Whether the step from one spec to the other replaces a task. */
export function changesTasks(view: View, before: Service, after: Service): boolean {
  const from = specOf(view, before);
  const to = specOf(view, after);
  if (replacesAllTasks(from, to)) return true;
  if (deepEqual(from.task?.placement, to.task?.placement)) return false;
  const constraints = placementConstraints(to);
  return wantedTasks(view, before).some(({ nodeId }) => {
    const node = view.table("node").get(nodeId);
    return node === undefined || !satisfiesAll(node, constraints);
  });
}

/**
 * The current revision, unless an unfinished update left more tasks running with an older spec. A failed canary must
 * not roll out the spec of an update that has failed, too.
 */
function mostRunningRevision(view: View, service: Service, tasks: readonly Task[]): number {
  const current = specOf(view, service);
  const counts = new Map([[service.revision, 0]]);
  for (const task of tasks) {
    if (stateOf(task) !== TaskState.RUNNING || roleOf(task) === "canary") continue;
    const isOlder = replacesAllTasks(revisionOf(view, service.id, task.revision).spec, current);
    const revision = isOlder ? task.revision : service.revision;
    counts.set(revision, (counts.get(revision) ?? 0) + 1);
  }
  return [...counts].reduce((most, each) => (each[1] > most[1] ? each : most))[0];
}

function wantedTasks(view: View, { id }: Service): readonly Task[] {
  return [...view.table("task").by("service", id)].filter(isWanted);
}

/** Gives both specs the same replicas, so that the rollback of a canary neither adds nor removes a task. */
function withStableRevision(tx: Transaction, service: Service, stable: number): Service {
  const { spec } = revisionOf(tx, service.id, stable);
  const { mode } = revisionOf(tx, service.id, service.revision).spec;
  if (deepEqual(spec.mode, mode)) return { ...service, previousRevision: stable };
  const number = service.lastRevision + 1;
  const row = { id: revisionId(service.id, number), meta: undefined, serviceId: service.id, number };
  tx.put("revision", { ...row, spec: withKeptMounts({ ...spec, mode }, []), author: tx.author });
  return { ...service, previousRevision: number, lastRevision: number };
}

/** Refuses canaries that change how traffic reaches the service. */
function requireSameTraffic(view: View, stable: ServiceSpec, spec: ServiceSpec): void {
  // Ports, networks, aliases and the endpoint mode change for the whole service at once, so the old tasks would lose traffic.
  const change = trafficChange(view, stable, spec);
  if (change === undefined) return;
  throw rpcError(
    "InvalidArgument",
    `canaries cannot test an update that ${change}, because that also affects the old tasks immediately: make this change in an update without the label ${canaryCount.name}`,
  );
}

function trafficChange(view: View, stable: ServiceSpec, spec: ServiceSpec): string | undefined {
  const modeOf = ({ endpoint }: ServiceSpec): EndpointMode => endpoint?.mode ?? EndpointMode.VIP;
  if (modeOf(stable) !== modeOf(spec)) return "changes the endpoint mode";
  const portsOf = (each: ServiceSpec): readonly string[] =>
    ingressPortsOf(each)
      .map(({ protocol, publishedPort, targetPort }) => [protocol, publishedPort, targetPort].join())
      .sort();
  // Old tasks that have no published port are not in the routing mesh, so a first port reaches only the canaries.
  if (portsOf(stable).length > 0 && !deepEqual(portsOf(stable), portsOf(spec))) return "changes the published ports";
  const routesOf = (each: ServiceSpec): readonly string[] =>
    siteClaimsOf(each).map((claim) =>
      [routeKey(claim), claim.isH2c, claim.speaksTls, claim.isPlain, claim.redirectTo].join(),
    );
  // The old tasks would get no request, so nothing could be compared with the canaries' answers.
  if (stable.sites === undefined && spec.sites !== undefined) return "adds the first route";
  if (routesOf(stable).some((route) => !routesOf(spec).includes(route))) return "removes or changes a route";
  for (const { target, aliases } of stable.task?.networks ?? []) {
    const kept = spec.task?.networks.filter((each) => each.target === target) ?? [];
    if (kept.length === 0) return `leaves the network ${view.table("network").get(target)?.name ?? target}`;
    const dropped = aliases.find((alias) => !kept.some((each) => each.aliases.includes(alias)));
    if (dropped !== undefined) return `drops the network alias ${dropped}`;
  }
  return undefined;
}
