// Keeps a project from writing to data of which only a part is restored.
//
// A restore in place stops the tasks only while its request lasts. So before the first rename, their services are
// stopped in the store, as by `stack stop`. They start again once all volumes are recorded. After a failure or the
// leader's death, they stay stopped.

import type { Service } from "../../../gen/skep/v1/objects.ts";
import { deepEqual, isJob, isOnNode, isStopped, stackOf, withoutStop, withStop } from "../../../model/index.ts";
import { specOf, type Transaction } from "../../../store/index.ts";
import { Stack } from "../releases/stack.ts";
import { volumeUsers } from "./users.ts";

export interface HeldWriter extends Pick<Service, "id" | "stoppedAt"> {
  readonly stack: string;
}

/** Stops the volumes' writers that have no task left, so a restore that succeeds costs no further downtime. */
export function holdWriters(tx: Transaction, volumes: readonly string[], nowMs: number): readonly HeldWriter[] {
  const users = volumeUsers(tx);
  const writers = volumes.flatMap((id) => users.get(id) ?? []).filter(({ isOnlyCopy }) => isOnlyCopy);
  return [...new Set(writers.map(({ service }) => service))].flatMap((service) => {
    const spec = specOf(tx, service);
    const stack = stackOf(spec);
    // A start could run a job or a migration again. Without a stack, no command would start the service.
    if (!stack || isStopped(service) || isJob(spec) || new Stack(tx, stack).runsOnce(service)) return [];
    if ([...tx.table("task").by("service", service.id)].some(isOnNode)) return [];
    const stopped = withStop(service, spec, nowMs);
    tx.put("service", { ...stopped, specVersion: tx.version + 1 });
    return { id: service.id, stoppedAt: stopped.stoppedAt, stack };
  });
}

/** A service that a user has started and stopped meanwhile stays stopped. */
export function releaseWriters(tx: Transaction, held: readonly HeldWriter[], nowMs: number): void {
  for (const { id, stoppedAt } of held) {
    const service = tx.table("service").get(id);
    if (service && deepEqual(service.stoppedAt, stoppedAt))
      tx.put("service", { ...withoutStop(service, specOf(tx, service), nowMs), specVersion: tx.version + 1 });
  }
}
