// A deploy may give the data of a stopped orphan to a new service. Only one of the two may then run. Pure.

import { millis, SwarmError } from "../../../base/index.js";
import type { Service, Task } from "../../../gen/skep/v1/objects.js";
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
      if (!willRun || isJob(theirs) || replicasOf(theirs) === 0 || ranTogether(stack, other, service)) return false;
      // Unlike a deploy, a start prints no warning. So another image at the same path counts as a successor too.
      return singleWriterUsesOf(theirs).some(
        ({ id, mount: { target } }) => id === use.id && takesOver(spec, theirs, target, target === use.mount.target),
      );
    });
    if (successor)
      throw new SwarmError(
        "FailedPrecondition",
        `${successor.name} has taken over the ${dataName(use.id)} from ${service.name}, and two writers can corrupt a database. Run only one of them, or remove the other with 'skep service rm'`,
      );
  }
}

/** Whether the task history shows that the two have shared the data before. */
function ranTogether(stack: Stack, one: Service, other: Service): boolean {
  const endsAfter = (a: Task, b: Task): boolean => isLive(a) || millis(a.status?.timestamp) > createdAtMs(b);
  const theirs = tasksOf(stack, other);
  return tasksOf(stack, one).some((a) => theirs.some((b) => endsAfter(a, b) && endsAfter(b, a)));
}

const tasksOf = ({ view }: Stack, { id }: Service) => [...view.table("task").by("service", id)];
