// The functions of this area as the API calls them.

import type { ProblemFilter } from "../../docker/index.js";
import type { View } from "../../store/index.js";
import { type Control, type ServiceRequest, type StackRequest } from "../control/index.js";
import { listBackups } from "./backups/backups.js";
import { drainStatus } from "./drain-status.js";
import { explain } from "./explain/explain.js";
import { outputsOf } from "./explain/output.js";
import { runStatusOf } from "./one-off.js";
import { Overview } from "./overview.js";
import { type NodeRequest, planNode } from "./plan/drain.js";
import { plan, type Turn } from "./plan/plan.js";
import { rebalancePlan } from "./plan/rebalance.js";
import { planStack } from "./plan/stack.js";
import { selectProblems } from "./problems/select.js";
import { type ProblemSource, trackerOf } from "./problems/tracker.js";
import { releaseEvaluator } from "./releases.js";
import { siteChanges, siteHistory } from "./sites/history.js";
import { SiteEvaluator } from "./sites/sites.js";
import { convergenceWithWarnings } from "./volumes/anonymous.js";
import { type AskedNodes, withMoveFacts } from "./volumes/move-facts.js";
import { buildSurvey } from "./volumes/survey.js";

export function createInsight(turn: Turn) {
  return {
    convergence: convergenceWithWarnings,
    explain,
    drainStatus,
    releaseEvaluator,
    runStatus: runStatusOf,
    siteHistory,
    buildSurvey,
    siteChanges,
    backups: listBackups,
    outputs: outputsOf,
    sites: (control: Control, nowMs: number) => new SiteEvaluator(control.view, control.proxies(), nowMs),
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
      planNode(control, request, nowMs, turn, nodes),
    planRebalance: (view: View, ids: readonly string[], nowMs: number) => rebalancePlan(view, ids, nowMs, turn),
    problems: (source: ProblemSource, visible: View, filter: ProblemFilter, nowMs: number) =>
      selectProblems(visible, trackerOf(source).list(nowMs, visible), filter, nowMs),
    overview: (source: ProblemSource, view: View) =>
      new Overview({ view, managerStatuses: source.managerStatuses }, (nowMs) => trackerOf(source).list(nowMs, view)),
  };
}
