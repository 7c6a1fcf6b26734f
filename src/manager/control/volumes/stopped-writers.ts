// A deploy may give the data of a stopped orphan to a new service. The orphan must then stay stopped. Pure.

import { millis, SwarmError } from "../../../base/index.js";
import type { Service } from "../../../gen/skep/v1/objects.js";
import { dataName, isJob, replicasOf, singleWriterUsesOf } from "../../../model/index.js";
import { memberOf, type Stack } from "../releases/stack.js";
import { takesOver } from "./second-writers.js";

/** Refuses to start a service whose data another service has taken over while it was stopped, if either is an orphan. */
export function requireNoSuccessor(stack: Stack, service: Service): void {
  const spec = stack.specOf(service);
  const isOrphan = ({ name }: Service): boolean => memberOf(stack.releases[0], name)?.isOrphan === true;
  for (const use of isJob(spec) || replicasOf(spec) === 0 ? [] : singleWriterUsesOf(spec)) {
    if (!stack.view.table("volume").get(use.id)?.home) continue;
    const successor = [...stack.services.values()].find((other) => {
      const theirs = stack.specOf(other);
      const isLater = millis(other.meta?.createdAt) > millis(service.stoppedAt);
      if (!isLater || isJob(theirs) || replicasOf(theirs) === 0 || !(isOrphan(service) || isOrphan(other)))
        return false;
      return singleWriterUsesOf(theirs).some(
        ({ id, mount }) => id === use.id && takesOver(spec, use, theirs, mount.target),
      );
    });
    if (successor)
      throw new SwarmError(
        "FailedPrecondition",
        `${successor.name} has taken over the ${dataName(use.id)} from ${service.name}, and two writers can corrupt a database. Remove one of them with 'skep service rm'`,
      );
  }
}
