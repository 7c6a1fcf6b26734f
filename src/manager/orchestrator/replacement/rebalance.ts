// Carries out one step of a rebalance. The rebalancer asks for it in `service.rebalance.move`, and withdraws the request
// if the candidate fails.

import { type RequestedStep, type Task, TaskState } from "../../../gen/skep/v1/objects.ts";
import { effectiveUpdateConfig, hasStaging, readSlot, replacementOf, stateOf } from "../../../model/index.ts";
import { removeStep } from "../action.ts";
import { hasUpdate, isUnreachable, type ServiceContext } from "../service-context.ts";
import { startsFirst } from "./order.ts";
import { type RuleDecision, stop, wait } from "./rule-decision.ts";

/** A change in another slot does not concern this slot, so a wait for the other replicas looks again after this time. */
const recheckMs = 1_000;

/** Whether the task runs, and a rebalance has made a candidate (its replacement on another node) or asks for one. */
export function isRebalanced(context: ServiceContext, task: Task, slot: readonly Task[]): boolean {
  if (stateOf(task) !== TaskState.RUNNING) return false;
  if (candidateFor(task, slot) !== undefined) return true;
  const request = requestOf(context);
  const isAsked = request?.taskId === "" && request.slot === task.slot && request.fromNodeId === task.nodeId;
  return isAsked && readSlot(slot).replicas.length === 1;
}

export function decideRebalance(context: ServiceContext, old: Task, slot: readonly Task[]): RuleDecision {
  const request = requestOf(context);
  const candidate = candidateFor(old, slot);
  if (candidate === undefined) return request ? begin(context, request, slot) : wait;
  // The request was withdrawn, so the candidate is removed and the old task stays.
  if (request?.taskId !== candidate.id) return { kind: "wait", step: removeStep(candidate) };
  if (candidate.nodeId !== request.toNodeId || isUnreachable(context, candidate)) return wait;
  // The candidate runs or, under stop-first, has its container.
  if (stateOf(candidate) !== candidate.desiredState) return wait;
  // A node whose clients use the old task cannot reach the candidate's node.
  if (context.losesVisitor(candidate, old)) return stop(candidate);
  // Under stop-first, the old task stops only while all other replicas run. Under start-first, it stops once the
  // candidate has run for `monitor`.
  if (candidate.desiredState === TaskState.READY)
    return context.runsOtherSlots(old.slot) ? stop(old) : { kind: "wait", requeueAfterMs: recheckMs };
  const requeueAfterMs = context.waitLeftMs(candidate, effectiveUpdateConfig(context.spec, false).monitorMs);
  return requeueAfterMs > 0 ? { kind: "wait", requeueAfterMs } : stop(old);
}

function begin(context: ServiceContext, { toNodeId }: RequestedStep, slot: readonly Task[]): RuleDecision {
  const id = context.newId();
  const desiredState = startsFirst(context, slot) ? TaskState.RUNNING : TaskState.READY;
  return {
    kind: "begin",
    candidate: { id, desiredState, targetNodeId: toNodeId },
    step: [{ kind: "rebalancing", serviceId: context.service.id, taskId: id }],
  };
}

/** A new spec, an update and staging each end the request. */
function requestOf({ service }: ServiceContext): RequestedStep | undefined {
  const request = service.rebalance?.move;
  return request?.revision === service.revision && !hasUpdate(service) && !hasStaging(service) ? request : undefined;
}

function candidateFor(old: Task, slot: readonly Task[]): Task | undefined {
  if (slot.length < 2) return undefined;
  return readSlot(slot).replicas.find((task) => {
    const replacement = replacementOf(task);
    return replacement?.cause === "rebalance" && replacement.of === old.id;
  });
}
