// The functions of this area as the API calls them.

import type { Control, ServiceWish } from "../control/index.js";
import { convergenceOf } from "./convergence.js";
import { type NodeWish, planNode } from "./drain.js";
import { explain } from "./explain.js";
import { outputsOf } from "./output.js";
import { Overview } from "./overview.js";
import { plan, type Turn } from "./plan.js";

export function createInsight(turn: Turn) {
  return {
    convergence: convergenceOf,
    explain,
    outputs: outputsOf,
    plan: (control: Control, wish: ServiceWish, nowMs: number) => plan(control, wish, nowMs, turn),
    planNode: (control: Control, wish: NodeWish, nowMs: number) => planNode(control, wish, nowMs, turn),
    overview: (control: Control) => new Overview(control),
  };
}
