// The functions of this area as the API calls them.

import type { View } from "../../store/index.js";
import type { Control, ServiceWish } from "../control/index.js";
import { planDrain } from "./drain.js";
import { explain } from "./explain.js";
import { outputsOf } from "./output.js";
import { Overview } from "./overview.js";
import { plan, type Turn } from "./plan.js";

export function createInsight(turn: Turn) {
  return {
    explain,
    outputs: outputsOf,
    plan: (control: Control, wish: ServiceWish, nowMs: number) => plan(control, wish, nowMs, turn),
    planDrain: (view: View, node: string, nowMs: number) => planDrain(view, node, nowMs, turn),
    overview: (control: Control) => new Overview(control),
  };
}
