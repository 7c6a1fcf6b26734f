// Checks the final state: every service is as its user wants it, nothing is left of deleted objects, and all managers
// have the same rows. It returns what is still missing.

import { type Service, type Task, TaskState, UpdateState } from "../../../src/gen/skep/v1/objects.ts";
import { NodeRole } from "../../../src/gen/skep/v1/specs.ts";
import { replicasOf } from "../../../src/model/index.ts";
import { specOf, type View } from "../../../src/store/index.ts";
import { leakedAddress } from "./checks/network.ts";
import { tableMismatch } from "./checks/network-tables.ts";
import { satisfiesAll } from "./checks/placement.ts";
import { misplacedSecret } from "./checks/secrets.ts";
import type { SimCluster } from "./cluster.ts";
import type { SimContainer } from "./containers.ts";
import { waitsForData } from "./data-waits.ts";
import type { SimHost } from "./host.ts";
import type { Candidate, DesiredService, Model } from "./model.ts";
import { isAutoscaled, restsAt } from "./policies/autoscale.ts";
import { hasCanaries } from "./policies/canary.ts";
import { isJob, type SimServiceOptions, serviceSpec } from "./spec.ts";

const historyMax = 5;
/** The number of older specs kept per service, besides those that tasks use. */
const revisionsMax = 20;

/** The hosts on which the service may run when all are healthy. */
export function eligible(serviceOptions: SimServiceOptions, cluster: SimCluster): readonly SimHost[] {
  const spec = serviceSpec(serviceOptions);
  return cluster.members.filter((host) => satisfiesAll(spec, cluster.node(host.name)));
}

/**
 * Finds out which of the candidates the service is. Throws when it is none of them: then a request had an unintended
 * effect.
 */
export function resolveCandidate(name: string, candidates: readonly Candidate[], { store }: SimCluster): Candidate {
  const service = [...store.table("service").by("name", name)][0];
  const spec = service && specOf(store, service);
  const image = spec?.task?.container?.image;
  const replicas = spec?.mode?.$case === "replicated" ? spec.mode.value.replicas : undefined;
  const hasReplicas = ({ options, replicas: wanted }: DesiredService): boolean =>
    isAutoscaled(options) ? (wanted === 0) === (replicas === 0) : wanted === (replicas ?? wanted);
  const isMatch = (candidate: Candidate): boolean =>
    candidate
      ? (candidate.image === image || (spec && hasCanaries(candidate.options)) === true) && hasReplicas(candidate)
      : !spec;
  const found = candidates.find(isMatch);
  if (!found && spec) throw new Error(`${name} is ${image} × ${replicas}, and nobody ever asked for that`);
  if (!found && !candidates.includes(undefined)) throw new Error(`${name} is gone, and nobody ever asked for that`);
  return found;
}

/** The first thing that is still missing; undefined when the state is final. */
export function convergenceProblem(cluster: SimCluster, model: Model): string | undefined {
  // A leader that stalled continues while it confirms its leadership.
  if (!cluster.managers.raftLeader) return "nobody leads";
  return (
    unsettledManagers(cluster) ??
    leftovers(cluster, model) ??
    unsettledMoves(cluster) ??
    unsettledServices(cluster, model) ??
    misplacedSecret(cluster.members, cluster.store) ??
    (model.hasPolicies ? cluster.checks.restProblem(cluster.store) : undefined)
  );
}

/** The state of each host and manager, to find out why one does not come back. */
export function statusSummary({ members, managers }: SimCluster): readonly string[] {
  return members.map(({ name, isConnected, isDaemonUp, knownManagers }) => {
    const { manager, raftId } = managers.get(name) ?? {};
    const { role, term, leader, membership } = manager?.raftStatus ?? {};
    const part =
      manager && `, raft id ${raftId}, ${role} of ${leader} in term ${term}, voters ${membership?.voters.join(" ")}`;
    const session = isConnected ? "has a session" : `has no session, knows ${knownManagers.join(" ")}`;
    return `${name} ${isDaemonUp ? session : "is down"}${part ?? ""}`;
  });
}

/** The ids of the tasks whose containers do not run, and whose end the store does not have. */
export function unreportedStops(containers: readonly SimContainer[], view: View | undefined): readonly string[] {
  const ids = containers.filter(({ isRunning }) => !isRunning).map(({ taskId }) => taskId);
  return ids.filter((id) => (view?.table("task").get(id)?.status?.state ?? TaskState.NEW) <= TaskState.RUNNING);
}

/** Notes the tasks that are being prepared. The result gives the ids of those whose pull has since timed out. */
export function watchPulls(view: View | undefined): (later: View) => readonly string[] {
  const tasks = [...(view?.table("task").all() ?? [])];
  const ids = tasks.filter(({ status }) => status?.state === TaskState.PREPARING).map(({ id }) => id);
  return (later) => ids.filter((id) => later.table("task").get(id)?.status?.err.includes("made no progress"));
}

/** The names of the services whose update is paused because one of these tasks failed. */
export function pausedBy(taskIds: readonly string[], { store }: SimCluster): readonly string[] {
  const isHit = ({ updateStatus: status }: Service): boolean =>
    status?.state === UpdateState.PAUSED && taskIds.some((id) => status.message.endsWith(`of task ${id}`));
  return [...store.table("service").all()].filter(isHit).map(({ name }) => name);
}

/** Managers that have not applied everything. */
export function laggingManagers({ managers, store }: SimCluster): readonly string[] {
  return managers.all.filter((each) => each.store?.version !== store.version).map(({ name }) => name);
}

function unsettledMoves({ store }: SimCluster): string | undefined {
  for (const { id, move } of store.table("volume").all()) if (move) return `volume ${id} still moves`;
  return undefined;
}

function unsettledServices(cluster: SimCluster, model: Model): string | undefined {
  for (const [name, wanted] of model.services) {
    const problem = serviceProblem(name, wanted, cluster);
    if (problem !== undefined) return `${name} ${problem}`;
  }
  return undefined;
}

/** Lists what differs. Every kernel must match the rows, and the rows must belong to networks that somebody wants. */
export function unsettledNetworks({ store, members }: SimCluster, { networks }: Model): string | undefined {
  const rows = [...store.table("network").all()].filter(({ spec }) => spec && !spec.ingress);
  const names = rows.map(({ name }) => name);
  if (rows.length !== networks.size || names.some((name) => !networks.has(name))) {
    return `there are the networks ${names.join(" ")}, and not ${[...networks.keys()].join(" ")}`;
  }
  for (const host of members) {
    const problem = tableMismatch(host, store);
    if (problem !== undefined) return problem;
    const stored = store.table("node").get(host.nodeId)?.description?.overlay?.warnings?.texts ?? [];
    const [warning] = [...host.networkWarnings, ...stored];
    if (warning !== undefined) return `${host.name} still warns: ${warning}`;
  }
  return leakedAddress(store);
}

/** Every node that should be a manager must vote, and no other. */
function unsettledManagers({ store, voters, members }: SimCluster): string | undefined {
  // If a request to join had no answer and was repeated, an unused node row is left.
  const known = new Set(members.map(({ nodeId }) => nodeId));
  const rows = [...store.table("node").all()].filter(({ id }) => known.has(id));
  const wanted = rows.filter(({ spec }) => spec?.desiredRole === NodeRole.MANAGER);
  const places = wanted.map(({ manager }) => manager?.raftId ?? 0);
  if (rows.some(({ spec, role }) => role !== spec?.desiredRole)) return "not every node has the role it is to have";
  if (places.length !== voters.length || places.some((id) => !voters.includes(id))) {
    return `${voters.length} managers vote: ${voters.join(" ")}, wanted are ${places.join(" ")}`;
  }
  return undefined;
}

/** Tasks and containers of deleted services, and tasks beyond the history limit. */
function leftovers(cluster: SimCluster, { services }: Model): string | undefined {
  const { store } = cluster;
  const containers = cluster.containers();
  const foreign = containers.find(({ isRunning, serviceName }) => isRunning && !services.has(serviceName));
  if (foreign) return `a container of ${foreign.serviceName} still runs on ${foreign.host}`;
  const lost = containers.find(({ taskId }) => !store.table("task").get(taskId));
  if (lost) return `a container is left on ${lost.host} of a task that is gone`;
  const tasks = [...store.table("task").all()];
  const orphan = tasks.find(({ serviceId }) => !store.table("service").get(serviceId));
  if (orphan) return `task ${orphan.id} is left of a service that is gone`;
  const revisions = [...store.table("revision").all()].length;
  if (revisions > services.size * (revisionsMax + 1) + tasks.length) return `${revisions} revisions are kept`;
  return tasks.length > tasksMax(tasks, services) ? `${tasks.length} tasks are kept` : undefined;
}

/** The bound on the tasks' rows. Docker keeps five ended tasks per slot, and those of slots that were scaled away. */
function tasksMax(tasks: readonly Task[], services: Model["services"]): number {
  const known = new Set(tasks.map(({ serviceId, slot, nodeId }) => `${serviceId}/${slot || nodeId}`)).size;
  const wanted = [...services.values()].reduce((sum, { replicas }) => sum + replicas, 0);
  return Math.max(known, wanted) * (historyMax + 1);
}

/** The first thing that a service still lacks. */
function serviceProblem(name: string, wanted: DesiredService, cluster: SimCluster): string | undefined {
  const service = [...cluster.store.table("service").by("name", name)][0];
  if (!service) return "is not there, although it was acknowledged";
  const tasks = [...cluster.store.table("task").by("service", service.id)];
  if (waitsForData(wanted.options, tasks, cluster)) return undefined;
  const running = cluster.running(name);
  if (isAutoscaled(wanted.options)) {
    const replicas = replicasOf(specOf(cluster.store, service)) ?? 0;
    if (!restsAt(replicas, wanted, cluster)) return `has ${replicas} replicas, which does not fit its load`;
    return runningProblem(service, tasks, { ...wanted, replicas }, running, cluster);
  }
  return isJob(wanted.options)
    ? jobProblem(service, tasks, wanted, running, cluster)
    : runningProblem(service, tasks, wanted, running, cluster);
}

function runningProblem(
  service: Service,
  tasks: readonly Task[],
  { options: serviceOptions, replicas, image }: DesiredService,
  running: readonly SimContainer[],
  cluster: SimCluster,
): string | undefined {
  const hosts = eligible(serviceOptions, cluster);
  const count = serviceOptions.mode === "global" ? hosts.length : replicas;
  if (running.length !== count) return `runs ${running.length} of ${count}`;
  if (serviceOptions.mode === "global" && new Set(running.map(({ host }) => host)).size !== count)
    return "is not on every node";
  const waiting = tasks.filter(
    (task) => task.desiredState <= TaskState.COMPLETE && task.status?.state !== TaskState.RUNNING,
  );
  const members = new Set(cluster.members.map(({ nodeId }) => nodeId));
  // A node row without a host, left by a repeated join, runs nothing.
  const isReal = ({ nodeId }: Task): boolean => nodeId === "" || members.has(nodeId);
  if (waiting.some(isReal)) return `has ${waiting.length} tasks that are not RUNNING`;
  if (tasks.some(isStopping)) return "has tasks that still stop";
  const state = service.updateStatus?.state;
  if (state === UpdateState.UPDATING || state === UpdateState.ROLLBACK_STARTED) return "is being updated";
  const final = hasCanaries(serviceOptions) ? specOf(cluster.store, service).task?.container?.image : image;
  const old = running.filter((container) => container.image !== final).length;
  return old > 0 ? `runs ${old} of another image than ${final}` : undefined;
}

/** Whether the task was told to stop, and is not known to have stopped. */
function isStopping({ desiredState, status }: Task): boolean {
  const state = status?.state ?? TaskState.NEW;
  return desiredState > TaskState.COMPLETE && state >= TaskState.ASSIGNED && state <= TaskState.RUNNING;
}

function jobProblem(
  service: Service,
  tasks: readonly Task[],
  { options: serviceOptions, replicas, image }: DesiredService,
  running: readonly SimContainer[],
  cluster: SimCluster,
): string | undefined {
  if (running.length > 0) return `still runs ${running.length}`;
  const iteration = service.jobStatus?.iteration ?? 0;
  const done = tasks.filter(
    (task) => (task.jobIteration ?? 0) === iteration && task.status?.state === TaskState.COMPLETE,
  );
  if (serviceOptions.mode === "replicated-job") {
    // A task that was told to stop may have completed before it heard so. Its replacement then completes, too.
    const unstopped = done.filter(({ desiredState }) => desiredState <= TaskState.COMPLETE).map(({ slot }) => slot);
    if (new Set(unstopped).size < unstopped.length) return "has completed a slot twice";
    const { size } = new Set(done.map(({ slot }) => slot));
    return size === replicas ? undefined : `${size} of ${replicas} are complete, of ${image}`;
  }
  const nodes = new Set(done.map(({ nodeId }) => nodeId));
  const missing = eligible(serviceOptions, cluster).filter(({ nodeId }) => !nodes.has(nodeId));
  return missing.length > 0 ? `is not complete on ${missing.map(({ name }) => name).join(", ")}` : undefined;
}
