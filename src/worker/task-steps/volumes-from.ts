// Mounts the anonymous volumes of other services' containers. The engine's own option would also share their secrets.

import { millis, SwarmError } from "../../base/index.ts";
import type { Container, EngineMount } from "../../engine/index.ts";
import type { VolumeSource } from "../../gen/skep/v1/dispatcher.ts";
import { TaskState } from "../../gen/skep/v1/objects.ts";
import { cleanPath, isTerminal } from "../../model/index.ts";
import type { LocalTask } from "../tasks/local-task.ts";
import { isRunning } from "../tasks/step.ts";
import { endTask } from "../tasks/stop-once.ts";
import type { MakeTaskStep } from "./task-step.ts";

/** Time that a task waits for its node to be assigned a service of its `volumes_from`. */
const absentMaxMs = 60_000;

type Volumes = readonly { readonly name: string; readonly path: string }[];

const volumesIn = ({ anonymous }: Container): Volumes => anonymous?.mounts ?? [];

export const volumesFromStep: MakeTaskStep = (task, { neighbours, engine, clock }) => {
  const sources = task.assignment.ties?.volumesFrom ?? [];
  if (sources.length === 0) return undefined;
  const ownTargets = task.assignment.spec?.container?.mounts.map(({ target }) => cleanPath(target)) ?? [];
  const mounted = (volumes: Volumes): Volumes => volumes.filter(({ path }) => !ownTargets.includes(path));
  const namesOf = (volumes: Volumes): string =>
    mounted(volumes)
      .map(({ name }) => name)
      .sort()
      .join();

  /**
   * The task whose volumes to mount: for a sidecar of the source, the task that it runs beside. Otherwise the source's
   * running task, its next one, or its last one.
   */
  const taskOf = ({ serviceId }: VolumeSource): LocalTask | undefined => {
    const owner = neighbours.ownerOf(task)?.task;
    if (owner?.assignment.serviceId === serviceId) return owner;
    const rank = ({ isWanted, status: { state } }: LocalTask): number => (isWanted && !isTerminal(state) ? state : 0);
    return neighbours
      .ofService(serviceId)
      .filter((each) => rank(each) > 0 || each.status.container?.containerId)
      .sort((a, b) => rank(b) - rank(a) || millis(b.status.timestamp) - millis(a.status.timestamp))[0];
  };

  /**
   * The volumes that a job or a failed task reported before its container was pruned. Any other source gets a new
   * container, so the caller waits for that.
   */
  const volumesLeftBy = async ({ status, assignment }: LocalTask): Promise<Volumes | undefined> => {
    const isJob = assignment.desiredState === TaskState.COMPLETE;
    const volumes = status.container?.unnamed?.volumes ?? [];
    if (volumes.length === 0 || !(status.state === TaskState.FAILED || (isJob && isTerminal(status.state))))
      return undefined;
    // The engine would create a missing volume empty.
    for (const { name } of mounted(volumes))
      if ((await engine.describeVolumes(task.waits, name)).length === 0) return undefined;
    return volumes;
  };

  const volumesOf = async (source: VolumeSource): Promise<Volumes> => {
    const untilMs = clock.monotonic() + absentMaxMs;
    for (; ; await task.wake.waitAtMost(clock, absentMaxMs, task.waits)) {
      const other = taskOf(source);
      // The source's task is on this node, but has yet to create its container. This wait has no timeout.
      if (other && other.status.state < TaskState.READY) continue;
      const container = other && (await engine.inspect(other.memo.adoption?.containerId ?? other.name, task.waits));
      const volumes = container ? volumesIn(container) : other && (await volumesLeftBy(other));
      if (volumes) return volumes;
      task.announce({
        message: `waiting for a container of ${source.serviceName}`,
        awaitedServiceId: source.serviceId,
      });
      if (clock.monotonic() >= untilMs)
        throw new SwarmError(
          "FailedPrecondition",
          `it mounts the volumes of ${source.serviceName}, which has no container on this node: run it again with 'skep service update --force ${source.serviceName}'`,
        );
    }
  };

  /** Whether the source now runs with other volumes than those that this task mounted, which `prepare` has noted. */
  const hasNewVolumes = (source: VolumeSource): boolean => {
    const other = taskOf(source);
    const observed = other?.isWanted && other.status.state === TaskState.RUNNING ? other.container.observed : undefined;
    const names = task.memo.volumesFrom?.[source.serviceId];
    return !!observed && "id" in observed && names !== undefined && namesOf(volumesIn(observed)) !== names;
  };

  return {
    async prepare(config) {
      const mounts = new Map<string, EngineMount>(
        config.HostConfig.Mounts?.map((each) => [cleanPath(each.Target), each]),
      );
      for (const source of sources) {
        const volumes = await volumesOf(source);
        task.note({ volumesFrom: { ...task.memo.volumesFrom, [source.serviceId]: namesOf(volumes) } });
        for (const { name: Source, path: Target } of mounted(volumes))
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
