// Says which tasks a request to rebalance would move to other nodes, and why the other services stay as they are. It
// writes nothing.

import type { Service } from "../../gen/skep/v1/objects.ts";
import { placementStrategy } from "../../model/index.ts";
import type { RebalanceStep } from "../../scheduler/index.ts";
import { specOf, type View } from "../../store/index.ts";
import { blockerOf } from "./subjects.ts";
import { allSteps, subjectOf, survey } from "./survey.ts";

/** A plan ends after this many steps. */
const plannedMax = 1_000;

export interface RebalancePlan {
  readonly steps: readonly RebalanceStep[];
  readonly isComplete: boolean;
  /** The services without a step. `text` is a clause without a full stop. */
  readonly staying: readonly { readonly service: Service; readonly reason: string; readonly text: string }[];
}

export function* planRebalance(view: View, ids: readonly string[], nowMs: number): Generator<void, RebalancePlan> {
  const found = yield* survey(view, nowMs);
  const evaluated = [];
  for (const id of ids.toSorted()) {
    const service = view.table("service").get(id);
    if (service === undefined) continue;
    // A `blocker` says why the service cannot be rebalanced at all. Without one, its `subject` has the tasks that may
    // move, and the nodes that may take them.
    const blocker = service.rebalance?.move ? undefined : blockerOf(view, service);
    const subject = blocker ? undefined : subjectOf(view, found, service, () => true);
    evaluated.push({ service, subject, why: blocker ?? restingReason(view, service) });
    yield;
  }
  const subjects = evaluated.flatMap(({ subject }) => subject ?? []);
  const steps = yield* allSteps(found, subjects, plannedMax);
  const busy = new Set(steps.map(({ subject }) => subject.group.serviceId));
  const isComplete = steps.length < plannedMax;
  // If the plan was cut short, a service without a step might still get one, so only blocked services are listed.
  const staying = evaluated
    .filter(({ service, subject }) => !busy.has(service.id) && (isComplete || subject === undefined))
    .map(({ service, why: { reason, text } }) => ({ service, reason, text }));
  return { steps, isComplete, staying };
}

function restingReason(view: View, service: Service): { readonly reason: string; readonly text: string } {
  if (service.rebalance?.move) return { reason: "moving", text: "its last move is in progress" };
  if (placementStrategy.of(specOf(view, service)) === "pack")
    return { reason: "packed", text: "it packs its tasks onto as few nodes as possible" };
  return { reason: "balanced", text: "no other node is better for its tasks" };
}
