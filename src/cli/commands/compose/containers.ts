// Presents the tasks of a project as Compose's containers: one for each replica.

import { containerNameOf, isJob, type PortConfig, type Service, type Task } from "../../../docker/index.ts";
import { metadataLabels } from "../../../model/index.ts";
import type { Client } from "../../client.ts";
import { chooseMembers, keyOf, type Outline } from "../../deploy/decide/keys.ts";
import { byName, listStackObjects, refuseUnseenStack } from "../../deploy/read/members.ts";
import { CliError } from "../../errors.ts";

export interface Container {
  readonly name: string;
  /** The service's name in the Compose file. */
  readonly key: string;
  /** Counts from 1, also in a job. It is 0 in a global service. */
  readonly number: number;
  readonly service: Service;
  readonly task: Task;
  /** The replica's other tasks, newest first. */
  readonly earlier: readonly Task[];
}

/** The containers of these keys, or of the whole project. Those of `run` come last, and only if they have a name. */
export async function listContainers(
  project: Outline,
  keys: readonly string[],
  client: Client,
): Promise<readonly Container[]> {
  const [all, tasks] = await Promise.all([
    listStackObjects(project.name, "services", client, { status: true }),
    listStackObjects(project.name, "tasks", client),
  ]);
  if (all.length === 0) await refuseUnseenStack(project.name, client);
  const services = byName(all)
    .filter(({ OneOffOf, Spec }) => !OneOffOf || containerNameOf(Spec.TaskTemplate.ContainerSpec?.Labels, 1))
    .sort((a, b) => Number(Boolean(a.OneOffOf)) - Number(Boolean(b.OneOffOf)));
  return (keys.length > 0 ? chooseMembers(project, services, keys) : services).flatMap((each) =>
    containersOf(each, tasks),
  );
}

/** The containers that one key and `--index` select, running ones first. @throws CliError if there is none */
export async function findContainers(
  project: Outline,
  key: string,
  { index, mayHaveExited }: { readonly index?: number | undefined; readonly mayHaveExited?: boolean },
  client: Client,
): Promise<readonly [Container, ...Container[]]> {
  const [first, ...rest] = containersWith(await listContainers(project, [], client), key, index)
    .filter(({ task }) => isRunning(task) || (mayHaveExited && hasContainer(task)))
    .sort((a, b) => Number(isRunning(b.task)) - Number(isRunning(a.task)));
  if (first === undefined) throw notRunning(key, index);
  return [first, ...rest];
}

/** The containers of one key. With `index`, only that replica, and no container of `run`. */
export function containersWith(all: readonly Container[], key: string, index: number | undefined): Container[] {
  const own = all.filter((each) => each.key === key);
  return index ? own.filter(({ number, service }) => number === index && !service.OneOffOf) : own;
}

export function notRunning(key: string, index?: number): CliError {
  return new CliError(`service "${key}" is not running${index ? ` container #${index}` : ""}`);
}

function containersOf(service: Service, tasks: readonly Task[]): readonly Container[] {
  const { ID, Stopped, Spec, CreatedAt } = service;
  const isUp = ({ Status, DesiredState }: Task) => Number(Status.State === "running" && DesiredState !== "shutdown");
  const own = tasks
    .filter(({ ServiceID, DesiredState }) => ServiceID === ID && DesiredState !== "remove")
    .sort((a, b) => isUp(b) - isUp(a) || Date.parse(b.CreatedAt) - Date.parse(a.CreatedAt));
  // After `create`, a service has no task yet.
  if (Stopped && own.length === 0)
    own.push({ CreatedAt, Spec: Spec.TaskTemplate, Status: { State: "new", Timestamp: CreatedAt } } as Task);
  return [...Map.groupBy(own, (task) => replicaOf(service, task)).values()]
    .flatMap(([task, ...earlier]) => {
      if (task === undefined) return [];
      const number = (task.Slot ?? 0) + Number(isJob(Spec));
      const name = containerNameOf(task.Spec.ContainerSpec?.Labels, number) ?? `${Spec.Name}.${number}`;
      return { name, key: keyOf(Spec), number, service, task, earlier };
    })
    .sort((a, b) => a.number - b.number);
}

/** A task stays in the state "starting" until its container is healthy. */
export function isRunning(task: Task): boolean {
  const { State } = task.Status;
  return State === "starting" ? hasContainer(task) : State === "running";
}

function hasContainer({ Status }: Task): boolean {
  return Boolean(Status.ContainerStatus?.ContainerID);
}

/** The task's slot, or its node in a global service. The API omits the slot 0, with which a replicated job begins. */
function replicaOf({ Spec }: Service, { Slot, NodeID }: Task): number | string | undefined {
  return Slot ?? (Spec.Mode.ReplicatedJob ? 0 : NodeID);
}

export function hasHealthCheck({ Spec, HasImageHealthcheck = false }: Task): boolean {
  return HasImageHealthcheck || (Spec.ContainerSpec?.Healthcheck?.Test?.[0] ?? "NONE") !== "NONE";
}

/** `SERVICE.SLOT`, for the routes of `service exec`. */
export function targetOf({ service, task }: Container): string {
  return `${service.ID}.${replicaOf(service, task)}`;
}

/** Only the task knows the number that its node has chosen for a host port. */
export function portsOf({ service, task }: Container): readonly PortConfig[] {
  const chosen = task.Status.PortStatus?.Ports ?? [];
  const isOnHost = ({ PublishMode }: PortConfig): boolean => PublishMode === "host";
  const inMesh = service.Endpoint?.Ports?.filter((port) => !isOnHost(port)) ?? [];
  return [...inMesh, ...(service.Spec.EndpointSpec?.Ports?.filter(isOnHost) ?? [])].map((port) => {
    const own = chosen.find(({ TargetPort, Protocol }) => TargetPort === port.TargetPort && Protocol === port.Protocol);
    return { ...port, PublishedPort: port.PublishedPort || (own?.PublishedPort ?? 0) };
  });
}

const portMax = 65_535;

/** The ports under `expose` that are not published. An invalid entry is skipped, because a deploy accepts it. */
export function exposedPortsOf(container: Container): readonly { TargetPort: number; Protocol: string }[] {
  const seen = new Set(portsOf(container).map(({ TargetPort, Protocol }) => `${TargetPort}/${Protocol}`));
  const ports = [];
  for (const entry of container.service.Spec.Labels?.[metadataLabels.expose]?.split(",") ?? []) {
    const [, first, last = first, Protocol = "tcp"] = /^(\d+)(?:-(\d+))?(?:\/(tcp|udp|sctp))?$/.exec(entry) ?? [];
    for (let port = Number(first); port <= Math.min(Number(last), portMax); port++) {
      if (!seen.has(`${port}/${Protocol}`)) ports.push({ TargetPort: port, Protocol });
      seen.add(`${port}/${Protocol}`);
    }
  }
  return ports.sort((a, b) => a.TargetPort - b.TargetPort);
}
