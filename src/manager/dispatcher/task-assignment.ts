// One task as its agent gets it, joined from the store's rows. Pure.

import { parseImage } from "../../base/index.ts";
import type { ImageLogin, TaskAddress, TaskAssignment } from "../../gen/skep/v1/dispatcher.ts";
import { type Task, TaskState } from "../../gen/skep/v1/objects.ts";
import type { DeployedFiles } from "../../gen/skep/v1/projects.ts";
import { type Mount, MountType, type ServiceSpec, type TaskSpec } from "../../gen/skep/v1/specs.ts";
import {
  allMountsOf,
  asNamedMount,
  desiredStateOnNode,
  isJob,
  isWanted,
  keepsUnnamed,
  keptMountsOf,
  loginAuthFor,
  overrideMounts,
  roleOf,
  routedPortsOf,
  shownSlot,
  siteClaimsOf,
  stackOf,
  stateOf,
  tlsPortsOf,
  withSocketPlaceholders,
  withTaggedImage,
} from "../../model/index.ts";
import {
  borrowedMountsOf,
  claimedFilesOf,
  confinementOf,
  idleServiceOfRun,
  nodeLevel,
  openPortsOf,
  serviceConfinement,
  taskSpecOf,
  taskTakenOverBy,
  type View,
  withOpenConsents,
  withPreviews,
} from "../../store/index.ts";
import { ipOf } from "./networks/rows.ts";
import { backoffVersionOf } from "./pre-pulls.ts";
import { seniorityOf } from "./seniority.ts";
import { taskData } from "./task-data.ts";
import { taskTies } from "./task-ties.ts";

/** Whether the node must know the task: it was placed there and is not deleted yet, ended or not (R-1011). */
export function isAssigned(task: Task, nodeId: string): boolean {
  return task.nodeId === nodeId && stateOf(task) >= TaskState.ASSIGNED;
}

/** Above every desired state. */
const desiredStatesMax = 1_024;

/**
 * The version of a task's assignment. Task id and version identify the content. Once a task is assigned, its spec,
 * slot, networks and generic resources never change. Only the desired state still moves, and only forward, and a later
 * deploy may send other files to its synced directories.
 */
export function assignmentVersion(view: View, task: Task): number {
  // Both numbers only grow, so they are packed into one: the newest deploy of files, then the desired state.
  const order = filesOf(view, task).reduce((most, each) => Math.max(most, each.order), 0);
  return desiredStateOnNode(task) + desiredStatesMax * order;
}

/** The project files that the node must put into the task's synced directories. A task that is to stop gets none. */
function filesOf(view: View, task: Task): readonly DeployedFiles[] {
  const isTold = isWanted(task) && view.table("node").get(task.nodeId) !== undefined;
  return isTold ? claimedFilesOf(view, taskSpecOf(view, task)) : [];
}

/**
 * Builds what an agent gets for a task. Name and labels are those that the service had when the task was made. The spec
 * may hold a registry secret, so it is never logged.
 */
export function taskAssignment(view: View, task: Task): TaskAssignment {
  const spec = taskSpecOf(view, task);
  // Set if a deployer (a credential that is limited to certain stacks) made the service. The node then checks the
  // task's mounts against that deployer's grants.
  const mark = serviceConfinement(view, task.serviceId);
  const stacks = mark && withPreviews(view, mark).stacks;
  const isOfDeployer = stacks !== undefined;
  const networks = networkNames(view, task);
  // In the host's network, a container has the host's name.
  const hostname = networks.includes("host") ? undefined : task.identity?.hostname;
  const resolved = withHostname(withOpenConsents(view, task, withResolvedMounts(view, task, spec)), hostname);
  const taskSpec = isOfDeployer ? withTaggedImage(resolved) : resolved;
  const confinement = isOfDeployer ? confinementOf(view, task.serviceId, spec) : undefined;
  // Set for a one-off run of a service that is not running. "Unnamed", here and below, means anonymous volumes.
  const keepsUnnamedFor = idleServiceOfRun(view, task)?.name;
  return {
    id: task.id,
    version: assignmentVersion(view, task),
    serviceId: task.serviceId,
    serviceName: spec.annotations?.name ?? "",
    serviceLabels: spec.annotations?.labels ?? {},
    slot: shownSlot(task),
    desiredState: desiredStateOnNode(task),
    spec: withSocketPlaceholders(mayPull(task) ? withLogin(view, taskSpec) : taskSpec),
    endpoint: spec.endpoint && {
      ...spec.endpoint,
      ports: openPortsOf(view, view.table("service").get(task.serviceId), spec.endpoint.ports),
    },
    logDriver: spec.task?.logDriver ?? view.cluster?.spec?.taskDefaults?.logDriver,
    assignedGeneric: task.assignedGeneric,
    networks,
    status: task.status,
    addresses: taskAddresses(view, task),
    nodeLocalNetworks: task.networkIds
      .flatMap((id) => view.table("network").get(id) ?? [])
      .filter(({ nodeLocal }) => nodeLocal),
    restart: task.restart?.backoffMs ? task.restart : undefined,
    data: taskData(view, task, spec),
    files: filesOf(view, task),
    mountLogins: mayPull(task) ? mountLoginsOf(view, taskSpec) : [],
    ...(task.identity?.nodeId === task.nodeId && { adoptedContainerId: task.identity.containerId }),
    ...(hasStopOverride(view, task) && { stopOverride: task.stopOverride }),
    ...(roleOf(task) === "canary" && { isCanary: true }),
    ...(keepsUnnamed(spec) && namesVolumesOf(view, task, spec) && { keepsUnnamed: true }),
    // `seniority` lets the node sort the tasks with bind mounts by their time of creation.
    ...(resolved?.container?.mounts.some(({ type }) => type === MountType.BIND) && {
      seniority: seniorityOf(view, task),
    }),
    // A higher spec version ends the node's backoff after failed pulls.
    ...(mayPull(task) && { specVersion: backoffVersionOf(view, task.serviceId) }),
    ...(mayPull(task) && { tagsImage: true }),
    ...(keepsUnnamedFor && { keepsUnnamedFor }),
    // The task will take the place of one that still serves on another node.
    ...(mayPull(task) && taskTakenOverBy(view, task) && { takesOver: true }),
    // The task waits, or has waited, for a backup of its data before it starts.
    ...(task.startHold && { startHold: task.startHold }),
    ...(confinement && { confinement }),
    ...taskTies(view, task, spec),
    ...(isOfDeployer &&
      stacks.length > 0 && { deployerStacks: { names: [...new Set([stacks, stackOf(spec) ?? []].flat())] } }),
    ...(spec.sites && {
      routed: {
        ports: routedPortsOf(spec),
        isCanary: roleOf(task) === "canary",
        siteName: siteClaimsOf(spec)[0]?.name,
        tlsPorts: tlsPortsOf(spec),
      },
    }),
  };
}

function withHostname(spec: TaskSpec | undefined, hostname: string | undefined): TaskSpec | undefined {
  return hostname && spec?.container ? { ...spec, container: { ...spec.container, hostname } } : spec;
}

/** Whether the stop options of a user's request apply to the task. A later change of the service cancels them. */
function hasStopOverride(view: View, task: Task): boolean {
  if (task.stopOverride === undefined || isWanted(task)) return false;
  const service = view.table("service").get(task.serviceId);
  return service === undefined || service.specVersion === task.stopOverride.specVersion;
}

/**
 * The task's spec with all its mounts. A retained volume is an anonymous one that Skep reuses for the next task. To a
 * node it is an ordinary mount, which gets an explicit name if the node's agent is too old to handle it.
 */
function withResolvedMounts(view: View, task: Task, spec: ServiceSpec): TaskSpec | undefined {
  const isUnknown = ({ source }: Mount): boolean =>
    !namesVolumesOf(view, task, spec) ||
    (isOlderAgent(view, task) && view.table("volume").get(source)?.keptAt?.hasImageFiles === true);
  const named = keptMountsOf(spec)
    .filter(isUnknown)
    .map((mount) => asNamedMount(mount));
  const mounts = overrideMounts(
    overrideMounts(allMountsOf(spec), named),
    isJob(spec) ? borrowedMountsOf(view, task) : [],
  );
  if (spec.task?.container === undefined || mounts === spec.task.container.mounts) return spec.task;
  return { ...spec.task, container: { ...spec.task.container, mounts } };
}

/** @compat 0.10: its agent gives a retained volume another name outside a stack, and refuses one over an image's files. */
function isOlderAgent(view: View, { nodeId }: Task): boolean {
  const node = view.table("node").get(nodeId);
  return node === undefined || nodeLevel(node) < 11;
}

/** Whether the agent derives the names of the task's retained volumes itself, as the leader would. */
function namesVolumesOf(view: View, task: Task, spec: ServiceSpec): boolean {
  return stackOf(spec) !== undefined || !isOlderAgent(view, task);
}

/** Whether the task has yet to start, and so may still pull its image. Only such a task gets registry logins. */
function mayPull(task: Task): boolean {
  return isWanted(task) && stateOf(task) < TaskState.RUNNING;
}

/** Adds the registry login. The swarm's current login replaces the login from the deploy, which may have expired. */
function withLogin(view: View, spec: TaskSpec | undefined): TaskSpec | undefined {
  if (spec?.container === undefined) return spec;
  const registryAuth = loginAuthFor(view.table("login"), spec.container.image);
  return registryAuth === undefined ? spec : { ...spec, container: { ...spec.container, registryAuth } };
}

/** The login from the deploy goes only to the registry of the task's own image. */
function mountLoginsOf(view: View, spec: TaskSpec | undefined): readonly ImageLogin[] {
  const { image: own = "", registryAuth: deployed = "", mounts = [] } = spec?.container ?? {};
  return mounts.flatMap(({ type, source: image }) => {
    if (type !== MountType.IMAGE) return [];
    const isSameRegistry = parseImage(image)?.domain === parseImage(own)?.domain;
    const registryAuth = loginAuthFor(view.table("login"), image) ?? (isSameRegistry ? deployed : "");
    return registryAuth === "" ? [] : { image, registryAuth };
  });
}

/** The task's addresses in its overlay networks, in the order of the spec. */
export function taskAddresses(view: View, task: Task): readonly TaskAddress[] {
  if (task.networkIds.length === 0) return [];
  const rows = new Map([...view.table("address").by("owner", task.id)].map((row) => [row.networkId, row]));
  return task.networkIds.flatMap((networkId) => {
    const row = rows.get(networkId);
    return row ? [{ networkId, ip: ipOf(row) }] : [];
  });
}

function networkNames(view: View, task: Task): string[] {
  return task.networkIds.flatMap((id) => view.table("network").get(id)?.name ?? []);
}
