// Mounts the anonymous volumes of other services' containers. The engine's own option would also share their secrets.

import { millis, SwarmError } from "../../base/index.js";
import type { Container, EngineMount } from "../../engine/index.js";
import type { VolumeSource } from "../../gen/skep/v1/dispatcher.js";
import { TaskState } from "../../gen/skep/v1/objects.js";
import { cleanPath, isTerminal } from "../../model/index.js";
import type { LocalTask } from "../tasks/local-task.js";
import { isRunning } from "../tasks/step.js";
import { endTask } from "../tasks/stop-once.js";
import type { MakeTaskStep } from "./task-step.js";

/** Time that a task waits for its node to be assigned a service of its `volumes_from`. */
const absentMaxMs = 60_000;

export const volumesFromStep: MakeTaskStep = (task, { neighbours, engine, clock }) => {
  const sources = task.assignment.ties?.volumesFrom ?? [];
  if (sources.length === 0) return undefined;
  const ownTargets = task.assignment.spec?.container?.mounts.map(({ target }) => cleanPath(target)) ?? [];
  const volumesOf = ({ anonymous }: Container) =>
    anonymous?.mounts.filter(({ path }) => !ownTargets.includes(path)) ?? [];
  const namesOf = (container: Container): string =>
    volumesOf(container)
      .map(({ name }) => name)
      .sort()
      .join();

  /** The task's owner, or else the source's running task, its next one, or its last one. */
  const taskOf = ({ serviceId }: VolumeSource): LocalTask | undefined => {
    const owner = neighbours.ownerOf(task)?.task;
    if (owner?.assignment.serviceId === serviceId) return owner;
    const rank = ({ isWanted, status: { state } }: LocalTask): number => (isWanted && !isTerminal(state) ? state : 0);
    return neighbours
      .ofService(serviceId)
      .filter((each) => rank(each) > 0 || each.status.container?.containerId)
      .sort((a, b) => rank(b) - rank(a) || millis(b.status.timestamp) - millis(a.status.timestamp))[0];
  };

  const containerOf = async (source: VolumeSource): Promise<Container> => {
    const untilMs = clock.monotonic() + absentMaxMs;
    for (; ; await task.wake.waitAtMost(clock, absentMaxMs, task.waits)) {
      const other = taskOf(source);
      if (other && other.status.state < TaskState.READY) continue;
      const container = other && (await engine.inspect(other.memo.adoption?.containerId ?? other.name, task.waits));
      if (container) return container;
      task.announce({
        message: `waiting for a container of ${source.serviceName}`,
        awaitedServiceId: source.serviceId,
      });
      if (clock.monotonic() >= untilMs)
        throw new SwarmError(
          "FailedPrecondition",
          `it mounts the volumes of ${source.serviceName}, which has no container on this node`,
        );
    }
  };

  const hasNewVolumes = (source: VolumeSource): boolean => {
    const other = taskOf(source);
    const observed = other?.isWanted && other.status.state === TaskState.RUNNING ? other.container.observed : undefined;
    const mounted = task.memo.volumesFrom?.[source.serviceId];
    return !!observed && "id" in observed && mounted !== undefined && namesOf(observed) !== mounted;
  };

  return {
    async prepare(config) {
      const mounts = new Map<string, EngineMount>(
        config.HostConfig.Mounts?.map((each) => [cleanPath(each.Target), each]),
      );
      for (const source of sources) {
        const container = await containerOf(source);
        task.note({ volumesFrom: { ...task.memo.volumesFrom, [source.serviceId]: namesOf(container) } });
        for (const { name: Source, path: Target } of volumesOf(container))
          mounts.set(Target, {
            Type: "volume",
            Source,
            Target,
            ReadOnly: source.readOnly,
            VolumeOptions: { NoCopy: true },
          });
      }
      return { ...config, HostConfig: { ...config.HostConfig, Mounts: [...mounts.values()] } };
    },
    /** Ends a task that has outdated volumes. As it did not fail, it is replaced under any restart policy. */
    follow(signal) {
      const { assignment, status, container } = task;
      const runs =
        assignment.desiredState === TaskState.RUNNING && !isTerminal(status.state) && isRunning(container.observed);
      const source = runs ? sources.find(hasNewVolumes) : undefined;
      return (
        source &&
        endTask(task, { state: TaskState.SHUTDOWN, message: `${source.serviceName} has new volumes` }, clock, signal)
      );
    },
  };
};
