// Finds the containers of Docker's swarm that would write the data of a service that Skep runs. Pure.

import { listSome } from "../../base/index.ts";
import type { ContainerSummary } from "../../engine/index.ts";
import type { MigrationState } from "../../gen/skep/v1/dispatcher.ts";
import { type DockerConflict } from "../../gen/skep/v1/objects.ts";
import { clusterLabel, hasTaskName } from "../../worker/container/names.ts";
import { type Writer, writerOfContainer } from "../../worker/volumes/write-conflicts.ts";

/** A container of Docker's swarm that should not be there. */
export interface Intruder {
  readonly container: ContainerSummary;
  /** The service in Skep. */
  readonly service: string;
  /** The volume or directory that a running task of Skep writes, too. */
  readonly data: string | undefined;
}

export function isDockerTask(container: Pick<ContainerSummary, "name" | "labels">): boolean {
  return hasTaskName(container) && !(clusterLabel in container.labels);
}

export function isWriting({ state }: ContainerSummary): boolean {
  return state === "running" || state === "paused" || state === "restarting";
}

/**
 * The data that both would write. A directory counts only within one service, because unrelated services mount
 * directories such as /etc/localtime without `readonly`.
 */
export function sharedData(migration: MigrationState, skep: Writer, docker: Writer): string | undefined {
  // These services may run in both swarms at once.
  if (migration.sharedServices.includes(skep.serviceName)) return undefined;
  const isSameService = skep.serviceName === docker.serviceName;
  const isVolume = (id: string): boolean => !id.startsWith("/");
  const common = skep.data.filter((id) => docker.data.includes(id));
  return isSameService ? common[0] : common.find(isVolume);
}

/** `own`: this node's containers. */
export function intrudersAmong(
  migration: MigrationState,
  own: readonly ContainerSummary[],
  all: readonly ContainerSummary[],
): readonly Intruder[] {
  const writers = own.filter(isWriting).map(writerOfContainer);
  const live = all.filter(isDockerTask).filter((each) => isWriting(each) || each.state === "created");
  return live.flatMap((container): Intruder[] => {
    const docker = writerOfContainer(container);
    for (const skep of writers) {
      const data = sharedData(migration, skep, docker);
      if (data !== undefined) return [{ container, service: skep.serviceName, data }];
    }
    const service = docker.serviceName;
    // Even without shared data, Docker must not run a service that Skep has taken over.
    return migration.releasedServices.includes(service) ? [{ container, service, data: undefined }] : [];
  });
}

/**
 * Conflicts with Docker's swarm that a node reports; with more, the last entry counts the others. Bounds the node's
 * description.
 */
const conflictsMax = 500;
const namesMax = 20;

/** `messages`: by service, the worst first. */
export function reportedConflicts(messages: ReadonlyMap<string, string>): readonly DockerConflict[] {
  const all = [...messages].map(([service, message]) => ({ service, message }));
  if (all.length <= conflictsMax) return all;
  const others = [...messages.keys()].slice(conflictsMax - 1);
  const message = `Docker Swarm also conflicts with ${listSome(others, namesMax)}. Stop deploying to the old swarm.`;
  return [...all.slice(0, conflictsMax - 1), { service: "", message }];
}
