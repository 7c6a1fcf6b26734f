// A deploy may give the data of a stopped orphan to a new service. Only one of the two may then run. Pure.

import { millis, SwarmError } from "../../../base/index.js";
import type { Service } from "../../../gen/skep/v1/objects.js";
import {
  createdAtMs,
  dataName,
  isJob,
  isLive,
  isStopped,
  replicasOf,
  singleWriterUsesOf,
} from "../../../model/index.js";
import { memberOf, type Stack } from "../releases/stack.js";
import { takesOver } from "./second-writers.js";

/**
 * Refuses to start a service beside one that has taken over its data while it was stopped, if either is an orphan.
 * `starting`: all the services that the command starts.
 */
export function requireNoSuccessor(stack: Stack, service: Service, starting: readonly Service[]): void {
  const spec = stack.specOf(service);
  const isOrphan = ({ name }: Service): boolean => memberOf(stack.releases[0], name)?.isOrphan === true;
  for (const use of isJob(spec) || replicasOf(spec) === 0 ? [] : singleWriterUsesOf(spec)) {
    if (!stack.view.table("volume").get(use.id)?.home) continue;
    const successor = [...stack.services.values()].find((other) => {
      const theirs = stack.specOf(other);
      if (other.id === service.id || !(isOrphan(service) || isOrphan(other))) return false;
      const willRun =
        !isStopped(other) || starting.some(({ id }) => id === other.id) || tasksOf(stack, other).some(isLive);
      if (!willRun || isJob(theirs) || replicasOf(theirs) === 0 || ranBeside(stack, other, service)) return false;
      return singleWriterUsesOf(theirs).some(
        ({ id, mount }) => id === use.id && takesOver(spec, use, theirs, mount.target),
      );
    });
    if (successor)
      throw new SwarmError(
        "FailedPrecondition",
        `${successor.name} has taken over the ${dataName(use.id)} from ${service.name}, and two writers can corrupt a database. Run only one of them, or remove the other with 'skep service rm'`,
      );
  }
}

/** Whether `other` had a task between the last start of `stopped` and its stop. */
function ranBeside(stack: Stack, other: Service, stopped: Service): boolean {
  const startedMs = Math.max(millis(stopped.meta?.createdAt), ...tasksOf(stack, stopped).map(createdAtMs));
  return tasksOf(stack, other).some(
    (task) =>
      createdAtMs(task) <= millis(stopped.stoppedAt) && (isLive(task) || millis(task.status?.timestamp) > startedMs),
  );
}

const tasksOf = ({ view }: Stack, { id }: Service) => [...view.table("task").by("service", id)];
