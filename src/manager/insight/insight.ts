// The functions of this area as the API calls them.

import type { View } from "../../store/index.js";
import { type Control, type ServiceRequest, type StackRequest } from "../control/index.js";
import { convergenceOf } from "./convergence.js";
import { type NodeRequest, planNode } from "./drain.js";
import { explain } from "./explain.js";
import { outputsOf } from "./output.js";
import { Overview } from "./overview.js";
import { plan, type Turn } from "./plan.js";
import { rebalancePlan } from "./rebalance.js";
import { planStack } from "./stack-plan.js";

export function createInsight(turn: Turn) {
  return {
    convergence: convergenceOf,
    explain,
    outputs: outputsOf,
    plan: (control: Control, request: ServiceRequest, nowMs: number) => plan(control, request, nowMs, turn),
    planStack: (control: Control, request: StackRequest, nowMs: number) => planStack(control, request, nowMs, turn),
    planNode: (control: Control, request: NodeRequest, nowMs: number) => planNode(control, request, nowMs, turn),
    planRebalance: (view: View, ids: readonly string[], nowMs: number) => rebalancePlan(view, ids, nowMs, turn),
    overview: (control: Pick<Control, "view" | "managerStatuses">) => new Overview(control),
  };
}
