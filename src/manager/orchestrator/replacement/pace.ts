// Limits how fast tasks are replaced after most nodes have stopped responding at once, so that the few
// remaining nodes are not overloaded. A task whose replacement waits for this is *deferred*.
//
// For example, a service has 16 replicas, and all of their nodes are cut off:
//
// 1. The service has no other task, so one replacement is created at once.
// 2. The others wait for `deferralMs`, in case the nodes return.
// 3. The service then grows to at most 2, 4, 8 and 16 tasks, doubling once in each `doublingMs`.

import { millis } from "../../../base/index.ts";
import type { Node } from "../../../gen/skep/v1/objects.ts";
import { createdAtMs, deferralMs, doublingMs, isLive, isResponsive, replacementOf } from "../../../model/index.ts";
import type { Step } from "../action.ts";
import { deferredIn, type Slot } from "../replicated/slots.ts";
import { isUnreachable, remainingMs, type ServiceContext } from "../service-context.ts";
import { beginDeferred } from "./rules.ts";

/**
 * Time that deferred replacements pause after a node recovers.
 * Nodes return one after the other. So replacements pause for this long after each return.
 */
const returnPauseMs = 30_000;
/**
 * Time into an outage during which a recovering node pauses deferred replacements.
 * The pauses end at this age of the outage. Otherwise a node that often fails and returns would stop all replacements.
 */
const pausedMaxMs = 10 * 60_000;

export interface PaceResult {
  /** Each step is made only when it is taken. */
  readonly steps: Iterable<Step>;
  /** When to decide again, in milliseconds from now. Undefined: no task is deferred. */
  readonly requeueAfterMs: number | undefined;
}

/** `slots`: the live slots of the service, in order. `returnMs`: the result of `lastReturnMs`. */
export function pace(context: ServiceContext, slots: readonly Slot[], returnMs: number): PaceResult {
  const deferred = slots.filter(deferredIn);
  if (deferred.length === 0) return { steps: [], requeueAfterMs: undefined };
  let requeueAfterMs = doublingMs;
  // Whether a wait is over. If it is not, this also schedules the next decision for its end.
  const isOver = (sinceMs: number, waitMs: number): boolean => {
    const leftMs = remainingMs(sinceMs + waitMs, context.nowMs, waitMs);
    if (leftMs > 0) requeueAfterMs = Math.min(requeueAfterMs, leftMs);
    return leftMs === 0;
  };
  // `recent` counts the replacements of the last `doublingMs`, and `settled` the other reachable tasks. Each settled
  // task allows one recent replacement, so the service at most doubles in that time.
  let settled = 0;
  let recent = 0;
  for (const { replica } of slots) {
    const task = replica.find((each) => isLive(each) && !isUnreachable(context, each));
    if (task === undefined) continue;
    if (replacementOf(task)?.cause === "outage" && !isOver(createdAtMs(task), doublingMs)) recent += 1;
    else settled += 1;
  }
  // Right after a node has returned, others may follow, so a task waits until its outage is `pausedMaxMs` old.
  const waitMs = isOver(returnMs, returnPauseMs) ? deferralMs : pausedMaxMs;
  const due = deferred.filter((slot) => isOver(millis(deferredIn(slot)?.outage?.startedAt), waitMs));
  const next = settled + recent === 0 ? deferred.slice(0, 1) : due.slice(0, Math.max(0, settled - recent));
  function* steps(): Iterable<Step> {
    for (const slot of next) yield beginDeferred(context, slot);
  }
  return { steps: steps(), requeueAfterMs };
}

/** When the last of the nodes that answer came back, or joined. */
export function lastReturnMs(nodes: Iterable<Node>): number {
  let lastMs = 0;
  for (const node of nodes) if (isResponsive(node)) lastMs = Math.max(lastMs, millis(node.status?.since));
  return lastMs;
}
