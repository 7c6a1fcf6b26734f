// Lets a new task of a Compose service reuse the container of its slot's previous task, so that a restart keeps the
// container's files.
//
// 1. The leader names the container in the task's assignment, and `planAdoption` checks that it fits the task's config.
// 2. Once the previous task has ended, `adopt` renames the container, and connects it with the new task's addresses.
//
// The name alone says which task has a container, its *holder*, so every step is safe to repeat after a crash.

import { SwarmError } from "../../base/index.ts";
import type { Container, CreateContainer } from "../../engine/index.ts";
import { deepEqual, isTerminal, startingText } from "../../model/index.ts";
import { hasTaskName, taskIdOf, taskLabel } from "../container/names.ts";
import { inheritedPostStart } from "../task-steps/hooks.ts";
import type { StepModules } from "../task-steps/task-step.ts";
import type { LocalTask } from "./local-task.ts";
import { isRunning } from "./step.ts";

const pollMs = 200;
/** Time that a task waits for the previous task of its container to be told to stop. */
const stopRequestWaitMs = 60_000;

/** Chooses the container that the leader names, if it fits `config`. Its task may still run. False: create one. */
export async function planAdoption(task: LocalTask, config: CreateContainer, modules: StepModules): Promise<boolean> {
  const { adoptedContainerId: containerId } = task.assignment;
  if (!containerId) return false;
  const { container, holder } = (await findAdoptable(task, modules)) ?? {};
  if (container === undefined) return false;
  const fits =
    hasVolumesOf(config, container) &&
    hasSameOwner(task, container, modules) &&
    deepEqual(holder?.assignment.assignedGeneric, task.assignment.assignedGeneric);
  if (!fits) return false;
  if (config.NetworkingConfig && !(await hasFirstNetwork(container, task, modules))) return false;
  // Users restart a service to deploy a local tag that they have rebuilt, so a requested restart gets a new container
  // if the tag has moved. After a crash or a reboot, the container and its files are kept even then.
  const isRequested = holder?.assignment.spec?.forceUpdate !== task.assignment.spec?.forceUpdate;
  const mayWantNewImage = isRequested && !config.Image.includes("@");
  if (mayWantNewImage && (await modules.engine.isRetagged?.(config.Image, containerId, task.calls))) return false;
  task.note({ adoption: { containerId, creatorId: container.labels[taskLabel] ?? "", isPending: true } });
  await task.payloads?.moveTo(task.creatorId);
  await task.container.inspect(task.calls);
  return true;
}

/** Takes over the chosen container once its task has ended. False: the container is gone. */
export async function adopt(task: LocalTask, config: CreateContainer, modules: StepModules): Promise<boolean> {
  const { engine } = modules;
  const found = await untilStopped(task, modules);
  if (found === undefined) {
    task.note({ adoption: undefined, postStart: undefined });
    await task.payloads?.moveTo(task.id);
    return false;
  }
  const { container, holder } = found;
  if (holder !== task) {
    const adoption = task.memo.adoption && { ...task.memo.adoption, atMs: Math.floor(modules.clock.now()) };
    task.note({ adoption, postStart: inheritedPostStart(holder) });
    holder.container.release();
    await holder.payloads?.release();
    await engine.rename(container.id, task.name, task.calls);
  }
  await task.container.inspect(task.calls);
  if (!config.NetworkingConfig || container.ownerId || isRunning(container)) return true;
  // Each task has its own addresses, and the engine ignores new settings for a network that the container has joined.
  for (const network of container.networks ?? []) await engine.disconnect(container.id, network, task.calls);
  for (const [network, endpoint] of Object.entries(config.NetworkingConfig.EndpointsConfig))
    await engine.connect(container.id, network, endpoint, task.calls);
  return true;
}

/** Restores the record of an adoption from the container's labels, after the node has lost its local state. */
export async function recallAdoption(task: LocalTask, { id, labels }: Container): Promise<void> {
  task.note({ adoption: { containerId: id, creatorId: labels[taskLabel] ?? "", isPending: false } });
  await task.payloads?.moveTo(task.creatorId);
}

async function untilStopped(task: LocalTask, modules: StepModules): ReturnType<typeof findAdoptable> {
  const { clock } = modules;
  const endMs = clock.monotonic() + stopRequestWaitMs;
  for (let isFirst = true; ; isFirst = false) {
    const found = await findAdoptable(task, modules);
    if (found === undefined || found.holder === task) return found;
    const { container, holder } = found;
    if (isTerminal(holder.status.state) && !isRunning(container)) return found;
    if (holder.isWanted && clock.monotonic() >= endMs)
      throw new SwarmError("FailedPrecondition", `its container is still in use by ${holder.name}`);
    if (isFirst) task.announce({ message: startingText(`waiting for ${holder.name} to stop`) });
    await task.wake.waitAtMost(clock, pollMs, task.waits);
  }
}

/** A container that has never run holds nothing worth keeping. */
async function findAdoptable(task: LocalTask, { engine, neighbours }: StepModules) {
  const container = await engine.inspect(task.assignment.adoptedContainerId ?? "", task.calls);
  if (!container || !hasTaskName(container)) return undefined;
  const hasRun = container.state.kind === "exited" || isRunning(container);
  if (!hasRun) return undefined;
  const holder = neighbours.find(taskIdOf(container));
  return holder && !holder.isRemoved ? { container, holder } : undefined;
}

/** A container may name its first network by ID. Without that network, the container can never start again. */
async function hasFirstNetwork({ networkMode }: Container, task: LocalTask, { engine }: StepModules): Promise<boolean> {
  if (!networkMode) return true;
  const networks = await engine.networks({}, task.calls);
  return networks.some(({ id, name }) => [id, name].includes(networkMode));
}

/** Retained volumes and those of `volumes_from` can change while the spec stays the same. */
function hasVolumesOf({ HostConfig: { Mounts = [] } }: CreateContainer, { volumes = [] }: Container): boolean {
  return Mounts.every(({ Type, Source }) => Type !== "volume" || !Source || volumes.includes(Source));
}

/** A sidecar's container can only join the container that it was created for. */
function hasSameOwner(task: LocalTask, { ownerId }: Container, { neighbours }: StepModules): boolean {
  const owner = neighbours.ownerOf(task)?.task;
  return ownerId === undefined || ownerId === (owner?.memo.adoption ?? owner?.status.container)?.containerId;
}
