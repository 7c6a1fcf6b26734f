// The writes of a rollback that restores data. The stack is stopped while the data is swapped, and the steps that follow
// start it again, so neither release ever runs on the other's data.

import { type RestorePoint } from "../../../gen/skep/v1/points.ts";
import { RollbackStep, type StackLock } from "../../../gen/skep/v1/releases.ts";
import { isStopped, isTerminal, stateOf, withStop } from "../../../model/index.ts";
import { isDataStep, type Transaction } from "../../../store/index.ts";
import { memberOf, Stack } from "./stack.ts";

/** Stops the services, and stores the steps that start them. A migration that has not finished stays stopped. */
export function stopForData(tx: Transaction, lock: StackLock, nowMs: number): void {
  const stack = new Stack(tx, lock.id);
  const hasTask = (id: string): boolean =>
    [...tx.table("task").by("service", id)].some((task) => !isTerminal(stateOf(task)));
  // A service that runs once, such as a migration, counts only while it has a live task.
  const running = [...stack.services.values()].filter(
    (each) => !isStopped(each) && (!stack.runsOnce(each) || hasTask(each.id)),
  );
  if (lock.rollback === undefined || running.length === 0) return;
  const ids = new Set([...stack.allServices.values()].map(({ id }) => id));
  // Deletes the one-off jobs of these services, as from `compose run`, because they may use the data too.
  for (const run of [...tx.table("service").all()]) if (ids.has(run.oneOffOf ?? "")) tx.delete("service", run.id);
  for (const service of running)
    tx.put("service", { ...withStop(service, stack.specOf(service), nowMs), specVersion: tx.version + 1 });
  const stopped = new Map(running.flatMap((each) => (stack.runsOnce(each) ? [] : [[each.name, each.id]])));
  // A planned step that creates or changes a service also starts it. Every other stopped service gets a "start" step.
  const plannedSteps = lock.rollback.steps.map((step) =>
    step.kind === "service" && (step.action === "create" || stopped.has(step.name)) ? { ...step, starts: true } : step,
  );
  const target = stack.release(stack.release(lock.release)?.rollbackTo);
  const starts = [...stopped]
    .filter(([name]) => !plannedSteps.some((step) => step.starts && step.name === name))
    .map(([name, id]) =>
      RollbackStep.fromPartial({
        action: "start",
        kind: "service",
        name,
        id,
        after: memberOf(target, name)?.after ?? [],
      }),
    );
  tx.put("stackLock", { ...lock, rollback: { ...lock.rollback, steps: [...starts, ...plannedSteps] } });
}

/** Belongs in the transaction that records the restore of a volume. `replaced`: its former data. */
export function finishDataStep(
  tx: Transaction,
  { id, token, release: number }: StackLock,
  replaced: RestorePoint,
): void {
  const release = new Stack(tx, id).release(number);
  if (release) tx.put("release", { ...release, points: [...release.points, replaced] });
  const lock = tx.table("stackLock").get(id);
  if (lock?.token !== token || lock.rollback === undefined) return;
  const steps = lock.rollback.steps.filter((step) => !isDataStep(step) || step.name !== replaced.volume);
  tx.put("stackLock", { ...lock, rollback: { ...lock.rollback, steps } });
}
