// The functions of this area as the API calls them.

import type { ProblemFilter } from "../../docker/index.ts";
import type { View } from "../../store/index.ts";
import { type Control, type ServiceRequest, type StackRequest } from "../control/index.ts";
import { listBackups } from "./backups/backups.ts";
import { drainStatus } from "./drain-status.ts";
import { explain } from "./explain/explain.ts";
import { outputsOf } from "./explain/output.ts";
import { runStatusOf } from "./one-off.ts";
import { Overview } from "./overview.ts";
import { type NodeRequest, planNode } from "./plan/drain.ts";
import { plan, type Turn } from "./plan/plan.ts";
import { rebalancePlan } from "./plan/rebalance.ts";
import { planStack } from "./plan/stack.ts";
import { selectProblems } from "./problems/select.ts";
import { type ProblemSource, trackerOf } from "./problems/tracker.ts";
import { releaseEvaluator } from "./releases.ts";
import { siteChanges, siteHistory } from "./sites/history.ts";
import { SiteEvaluator } from "./sites/sites.ts";
import { convergenceWithWarnings } from "./volumes/anonymous.ts";
import { type AskedNodes, withMoveFacts } from "./volumes/move-facts.ts";
import { buildSurvey } from "./volumes/survey.ts";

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
    sites: (control: Control, nowMs: number, view = control.view) => new SiteEvaluator(view, control.proxies(), nowMs),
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
    prepareProblems: (source: ProblemSource, visible: View, nowMs: number, isRepeat?: boolean) =>
      trackerOf(source).prepare(nowMs, visible, isRepeat),
    problems: (source: ProblemSource, visible: View, filter: ProblemFilter, nowMs: number) =>
      selectProblems(visible, trackerOf(source).list(nowMs, visible), filter, nowMs),
    overview: (source: ProblemSource, view: View) =>
      new Overview({ view, managerStatuses: source.managerStatuses }, (nowMs) => trackerOf(source).list(nowMs, view)),
  };
}
