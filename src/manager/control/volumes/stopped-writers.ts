// Keeps two services from writing the same data after one has been renamed. An *orphan* is a service that is still in
// the stack, but no longer in its Compose file. Pure.
//
// For example:
//
// 1. A user stops `db`, renames it to `postgres` in the file, and deploys without `--remove-orphans`.
// 2. `db` is a stopped orphan, so `postgres` may take over its volume, and starts.
// 3. The user starts `db` again. `requireNoSuccessor` refuses, because two database servers would corrupt the volume.

import { millis, SwarmError } from "../../../base/index.ts";
import type { Service, Task } from "../../../gen/skep/v1/objects.ts";
import type { Release } from "../../../gen/skep/v1/releases.ts";
import {
  bringsSettings,
  createdAtMs,
  dataName,
  isJob,
  isLive,
  isStopped,
  replicasOf,
  singleWriterUsesOf,
  stackOf,
} from "../../../model/index.ts";
import { hasFirmHome, releasesOf, specOf, type View } from "../../../store/index.ts";
import { memberOf, Stack } from "../releases/stack.ts";
import { takesOver } from "./second-writers.ts";

/**
 * Refuses to start a service beside one that has taken over its data while it was stopped, if either is an orphan.
 * `starting`: all the services that the command starts.
 */
export function requireNoSuccessor(stack: Stack, service: Service, starting: readonly Service[]): void {
  const spec = stack.specOf(service);
  const isOrphan = ({ name }: Service): boolean => memberOf(stack.releases[0], name)?.isOrphan === true;
  for (const use of isJob(spec) || replicasOf(spec) === 0 ? [] : singleWriterUsesOf(spec)) {
    if (!hasFirmHome(stack.view, use.id)) continue;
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

/** The same refusal for a stopped service that an update in this transaction has started. */
export function requireNoSuccessorAfterUpdate(view: View, before: Service): void {
  const service = view.table("service").get(before.id);
  if (!isStopped(before) || service === undefined || isStopped(service)) return;
  const stack = stackOf(specOf(view, service));
  if (stack) requireNoSuccessor(new Stack(view, stack), service, []);
}

/**
 * Finds a service of the file that writes a running orphan's data, although no stored release had both in its file. Only
 * the user knows whether they may share the files.
 */
export function runningSuccessorOf(view: View, service: Service): { name: string; dataId: string } | undefined {
  const spec = specOf(view, service);
  const name = stackOf(spec);
  const uses = isJob(spec) ? [] : singleWriterUsesOf(spec);
  if (!name || uses.length === 0 || !memberOf(releasesOf(view, name)[0], service.name)?.isOrphan) return undefined;
  const stack = new Stack(view, name);
  if (!tasksOf(stack, service).some(isLive)) return undefined;
  const isListed = (release: Release | undefined, each: Service) => memberOf(release, each.name)?.isOrphan === false;
  const homed = uses.filter(({ id, mount }) => hasFirmHome(view, id) && !bringsSettings(mount.target));
  for (const other of stack.services.values()) {
    const theirs = stack.specOf(other);
    if (other.id === service.id || isJob(theirs) || !tasksOf(stack, other).some(isLive)) continue;
    const wereTogether = stack.releases.some((release) => isListed(release, service) && isListed(release, other));
    if (wereTogether || !isListed(stack.releases[0], other)) continue;
    const shared = singleWriterUsesOf(theirs).find(({ id, mount }) =>
      homed.some((use) => use.id === id && use.mount.target === mount.target),
    );
    if (shared) return { name: other.name, dataId: shared.id };
  }
  return undefined;
}

/** Whether the task history shows that the two have shared the data before. */
function ranTogether(stack: Stack, one: Service, other: Service): boolean {
  const theirs = tasksOf(stack, other);
  return tasksOf(stack, one).some((a) =>
    theirs.some((b) => endsAfter(a, createdAtMs(b)) && endsAfter(b, createdAtMs(a))),
  );
}

const endsAfter = (task: Task, ms: number): boolean => isLive(task) || millis(task.status?.timestamp) > ms;
const tasksOf = ({ view }: Stack, { id }: Service) => [...view.table("task").by("service", id)];
