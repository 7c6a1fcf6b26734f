// Plans the migration of one Docker Swarm service: whether it may briefly run in both swarms, on which node each
// replica has its data, and whether it is a job that has finished.
//
// A service is *single* if it must stop in Docker before it starts in Skep, for example because it writes a volume or
// has a host port. `--single` and `--twice` override that, except for host ports and jobs.

import { isJob, type Mount, type Service, type ServiceSpec, type Task, type TaskState } from "../../../docker/index.ts";
import type { Home, PlannedService, SingleReason } from "../plan.ts";
import type { Choices } from "./choices.ts";

const endedStates: readonly TaskState[] = ["complete", "shutdown", "failed", "rejected", "remove", "orphaned"];

/** `hostNetworks`: the ids by which services name the network `host`. */
export function planService(
  service: Service,
  tasks: readonly Task[],
  hostNetworks: ReadonlySet<string>,
  choices: Choices,
): PlannedService {
  const { ID: id, Spec: spec } = service;
  const name = spec.Name ?? "";
  const job = jobState(service, tasks);
  const reason = singleReason(spec, hostNetworks, job !== undefined);
  const mayOverlap = choices.twice?.includes(name) && reason !== "host port" && reason !== "job";
  const single = mayOverlap ? undefined : (reason ?? (choices.single?.includes(name) ? "chosen" : undefined));
  const ports = service.Endpoint?.Ports ?? [];
  return { id, name, spec, homes: homesOf(spec, tasks), ports, ...(single && { single }), ...(job && { job }) };
}

export function networkTargets({ TaskTemplate, Networks }: ServiceSpec): readonly string[] {
  return (TaskTemplate.Networks?.length ? TaskTemplate.Networks : (Networks ?? [])).map(({ Target = "" }) => Target);
}

export function mountsOf({ TaskTemplate }: ServiceSpec): readonly Mount[] {
  return TaskTemplate.ContainerSpec?.Mounts ?? [];
}

/** Docker's API calls a mount without a type a bind mount. */
export function isBind({ Type }: Mount): boolean {
  return !Type || Type === "bind";
}

/** Whether it mounts Docker's socket. Each side gives a task its own API at this path, so the mount holds no data. */
export function isDockerSocket(mount: Mount): boolean {
  return isBind(mount) && /^(\/var)?\/run\/docker\.sock$/.test(mount.Source ?? "");
}

export function writtenMounts(spec: ServiceSpec): readonly Mount[] {
  return mountsOf(spec).filter(
    (mount) => !mount.ReadOnly && Boolean(mount.Source) && (mount.Type === "volume" || isBind(mount)),
  );
}

/** The volumes and directories that the service writes. */
export function dataOf(spec: ServiceSpec): readonly string[] {
  return writtenMounts(spec).flatMap((mount) => (isDockerSocket(mount) ? [] : (mount.Source ?? [])));
}

/** Whether the service has data that only one swarm may write. */
export function hasExclusiveData({ single, spec }: PlannedService): boolean {
  return single !== undefined && dataOf(spec).length > 0;
}

/** The reasons that no user can override come first. */
function singleReason(spec: ServiceSpec, hostNetworks: ReadonlySet<string>, isJob: boolean): SingleReason | undefined {
  if (isJob) return "job";
  const hasHostPort = spec.EndpointSpec?.Ports?.some((port) => port.PublishMode === "host" && port.PublishedPort);
  if (hasHostPort || networkTargets(spec).some((id) => hostNetworks.has(id))) return "host port";
  const written = writtenMounts(spec);
  if (written.length > 0) return written.every(isBind) ? "bind mount" : "volume";
  const hasOneReplica = spec.Mode.Replicated && (spec.Mode.Replicated.Replicas ?? 1) === 1;
  return hasOneReplica && spec.UpdateConfig?.Order !== "start-first" ? "one replica" : undefined;
}

/** Finds the node of each slot. A slot of a smaller number may be missing, because a scale-down removes any slots. */
function homesOf({ Mode }: ServiceSpec, tasks: readonly Task[]): readonly Home[] {
  if (!Mode.Replicated) return [];
  const slots = [...Map.groupBy(tasks.filter(isKept), ({ Slot = 0 }) => Slot)].flatMap(([slot, all]) => {
    const nodeId = newestFirst(all).toSorted((a, b) => dataRank(b) - dataRank(a))[0]?.NodeID;
    return slot > 0 && nodeId ? [{ slot, nodeId, isLive: all.some((task) => !hasEnded(task)) }] : [];
  });
  return slots
    .toSorted((a, b) => Number(b.isLive) - Number(a.isLive) || a.slot - b.slot)
    .slice(0, Mode.Replicated.Replicas ?? 1)
    .map(({ slot, nodeId }) => ({ slot, nodeId }))
    .toSorted((a, b) => a.slot - b.slot);
}

/** Ranks a task as a sign of the data. The data is where a task runs, or else where one last had a container. */
function dataRank({ Status, NodeID }: Task): number {
  if (!NodeID) return 0;
  if (Status.State === "running") return 3;
  return Status.ContainerStatus?.ContainerID && Status.State !== "ready" ? 2 : 1;
}

function jobState({ Spec, JobStatus }: Service, tasks: readonly Task[]): PlannedService["job"] {
  if (!isJob(Spec)) return hasCompleted(Spec, tasks) ? "finished" : undefined;
  const current = tasks.filter(
    ({ JobIteration }) => (JobIteration?.Index ?? 0) === (JobStatus?.JobIteration?.Index ?? 0),
  );
  return current.every(hasEnded) ? "finished" : "running";
}

/** Whether all slots have completed. Stack files run their one-time steps as services that do not restart. */
function hasCompleted({ TaskTemplate }: ServiceSpec, tasks: readonly Task[]): boolean {
  if ((TaskTemplate.RestartPolicy?.Condition ?? "any") === "any") return false;
  const slots = [...Map.groupBy(tasks.filter(isKept), ({ Slot, NodeID }) => Slot ?? NodeID).values()];
  return slots.length > 0 && slots.every((all) => newestFirst(all)[0]?.Status.State === "complete");
}

function isKept({ DesiredState }: Task): boolean {
  return DesiredState !== "remove";
}

export function hasEnded({ Status }: Task): boolean {
  return endedStates.includes(Status.State);
}

function newestFirst(tasks: readonly Task[]): readonly Task[] {
  return tasks.toSorted((a, b) => Date.parse(b.CreatedAt ?? "") - Date.parse(a.CreatedAt ?? ""));
}
