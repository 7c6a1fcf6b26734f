// A stop-first update stops no running task whose replacement has no address. Where addresses may run out, it
// makes the candidate first and delays it. The old task stops when the allocator has served the candidate.

import { type Task, TaskState } from "../../../gen/skep/v1/objects.js";
import { replacementOf, stateOf } from "../../../model/index.js";
import { isTaskDirty, type ServiceContext } from "../service-context.js";
import { isSlotStartFirst } from "./order.js";
import { rivalsIn } from "./overlap.js";
import { stop, type Verdict, wait } from "./verdict.js";

export function waitsForAddresses(context: ServiceContext, _task: Task, slot: readonly Task[]): boolean {
  return candidateIn(context, slot) !== undefined && !isSlotStartFirst(context, slot);
}

export function judgeAddresses(context: ServiceContext, _task: Task, slot: readonly Task[]): Verdict {
  if (unaddressedIn(context, slot) !== undefined) return wait;
  const candidate = candidateIn(context, slot);
  return stop(...rivalsIn(context, slot).filter((task) => task !== candidate));
}

/** The candidate that has no addresses yet, while the task that it replaces still runs. */
export function unaddressedIn(context: ServiceContext, slot: readonly Task[]): Task | undefined {
  const candidate = candidateIn(context, slot);
  return candidate && stateOf(candidate) === TaskState.NEW ? candidate : undefined;
}

function candidateIn(context: ServiceContext, slot: readonly Task[]): Task | undefined {
  return slot.find((task) => {
    if (task.desiredState !== TaskState.READY || stateOf(task) > TaskState.ASSIGNED) return false;
    const replacement = replacementOf(task);
    if (replacement?.cause !== "addresses") return false;
    const old = rivalsIn(context, slot).find(({ id }) => id === replacement.of);
    return old && stateOf(old) === TaskState.RUNNING && isTaskDirty(context, old) && !isTaskDirty(context, task);
  });
}
