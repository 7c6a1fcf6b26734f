// The functions of this area as the API calls them.

import type { ProblemFilter } from "../../docker/index.js";
import type { View } from "../../store/index.js";
import { type Control, type ServiceRequest, type StackRequest } from "../control/index.js";
import { convergenceWithWarnings } from "./anonymous-volumes.js";
import { listBackups } from "./backups.js";
import { type NodeRequest, planNode } from "./drain.js";
import { explain } from "./explain.js";
import { type AskedNodes, withMoveFacts } from "./move-facts.js";
import { outputsOf } from "./output.js";
import { Overview } from "./overview.js";
import { plan, type Turn } from "./plan.js";
import { selectProblems } from "./problems/select.js";
import { type ProblemSource, trackerOf } from "./problems/tracker.js";
import { rebalancePlan } from "./rebalance.js";
import { SiteJudge } from "./sites.js";
import { planStack } from "./stack-plan.js";

export function createInsight(turn: Turn) {
  return {
    convergence: convergenceWithWarnings,
    explain,
    backups: listBackups,
    outputs: outputsOf,
    sites: (control: Control, nowMs: number) => new SiteJudge(control.view, control.proxies(), nowMs),
    plan: (control: Control, request: ServiceRequest, nowMs: number, nodes?: AskedNodes) =>
      withMoveFacts(
        control.view,
        nodes,
        (facts) => plan(control, request, nowMs, turn, facts),
        (planned) => planned.plan,
      ),
    planStack: (control: Control, request: StackRequest, nowMs: number, nodes?: AskedNodes) =>
      withMoveFacts(
        control.view,
        nodes,
        (facts) => planStack(control, request, nowMs, turn, facts),
        (all) => ({ Data: all.flatMap((each) => each.plan.Data ?? []) }),
      ),
    planNode: (control: Control, request: NodeRequest, nowMs: number, nodes?: AskedNodes) =>
      withMoveFacts(
        control.view,
        nodes,
        (facts) => planNode(control, request, nowMs, turn, facts),
        (planned) => planned,
      ),
    planRebalance: (view: View, ids: readonly string[], nowMs: number) => rebalancePlan(view, ids, nowMs, turn),
    problems: (source: ProblemSource, visible: View, filter: ProblemFilter, nowMs: number) =>
      selectProblems(visible, trackerOf(source).list(nowMs, visible), filter, nowMs),
    overview: (source: ProblemSource, view: View) =>
      new Overview({ view, managerStatuses: source.managerStatuses }, (nowMs) => trackerOf(source).list(nowMs, view)),
  };
}
