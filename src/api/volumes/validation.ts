// Lets the data validator ask the nodes, before a change or its plan.

import { type ServiceSpec, UpdateOrder } from "../../gen/skep/v1/specs.js";
import {
  changeOfService,
  type DataValidation,
  NodeFacts,
  onlyReads,
  validateDataChange,
} from "../../manager/control/index.js";
import { type CopiesQuery, effectiveUpdateConfig, httpRoutes } from "../../model/index.js";
import type { LeaderCall } from "../call.js";

export function withNodeFacts<T>(call: LeaderCall, validate: (facts: NodeFacts) => T): Promise<T> {
  const { node, clock } = call.shared.modules;
  const facts = new NodeFacts(call.control.view);
  // A manager that no longer leads reaches no node, and its write fails in any case.
  const list = async (query: CopiesQuery) => (await node.leading()?.volumes?.list(query)) ?? [];
  return facts.settle({ list }, clock, () => validate(facts));
}

/** Validates the create, the update or the rollback of one service. */
export function validateServiceData(
  call: LeaderCall,
  spec: ServiceSpec,
  before?: ServiceSpec,
  isRollback = false,
): Promise<DataValidation> {
  const { view } = call.control;
  const change = changeOfService(view, spec, before, isRollback);
  const wouldStartFirst =
    httpRoutes.textIn(spec) !== undefined ||
    effectiveUpdateConfig(spec, isRollback, true).order === UpdateOrder.START_FIRST;
  return withNodeFacts(call, (facts) => ({
    findings: validateDataChange(view, change, facts),
    mayOverlap: wouldStartFirst && before !== undefined && onlyReads(view, before, spec, facts),
    searched: facts.searchedFolders,
  }));
}
